// The ticket slip. On a narrow screen it folds into a bar, so that it does not cover the prices.

import { h, patch } from "../core/dom.js";
import { count, money, odds, plural } from "../core/format.js";
import { parseMoney } from "../core/parse.js";
import { store, watch } from "../core/store.js";
import { select } from "../ui/controls.js";
import { decimalInput, field } from "../ui/dialog.js";
import { button, empty, link, notice } from "../ui/parts.js";
import { chosenSystem, clear, draft, edit, place, reset, toggle } from "./draft.js";
import { legName, runnerName } from "./names.js";
import { greatestReturn, lineCount, systemsFor } from "./systems.js";

/** @type {[PricePolicy, string][]} */
const POLICIES = [["BETTER", "Accept higher prices"], ["EXACT", "Accept no change"], ["ANY", "Accept any price"]];

/** @typedef {NewLeg & { now: number | null | undefined, divisor: number | undefined }} QuotedLeg */

/**
 * `focus` moves the keyboard to the slip, and Escape moves it back.
 * @param {AbortSignal} signal @param {() => Map<number, Odds> | null} prices `null` while they are unknown.
 */
export function ticketSlip(signal, prices) {
  const [system, unit, policy] = [select([]), decimalInput(), select(POLICIES)];
  const eachWay = h("input", { type: "checkbox" });
  const [head, legList, foot] = [h("header"), h("ol", "legs"), h("div", "stack")];
  const inputs = h("fieldset", "stack",
    h("div", "pair", field("System", system), field("Unit stake", unit)),
    field("Price changes", policy), h("label", "row", eachWay, "Each-way"));
  const form = h("form", "", legList, h("div", "stack pad", inputs, foot));
  const hint = empty("Choose prices to add legs. From a price, the key S leads here.");
  const element = h("section", { class: "card ticket-slip", "aria-label": "Ticket slip" }, head, form, hint);
  let isUnfolded = false;
  /** @type {Element | null} */
  let opener = null;

  function draw() {
    const legs = draft.legs.map((leg) => quote(leg, prices()));
    isUnfolded &&= legs.length > 0;
    element.classList.toggle("folded", !isUnfolded);
    element.classList.toggle("unused", !legs.length);
    // The keyboard must not be left on a hidden form.
    if (!legs.length && element.contains(document.activeElement)) leave();
    [form.hidden, hint.hidden] = [!legs.length, legs.length > 0];
    patch(head, h("h2", "", "Ticket slip", legs.length > 0 && ` · ${plural(legs.length, "leg")}`),
      button(isUnfolded ? "Hide" : "Show", () => unfold(!isUnfolded),
        { class: "button primary fold", "aria-expanded": `${isUnfolded}` }));
    patch(legList, legs.map((leg, index) => legRow(leg, index, () => {
      toggle(draft.legs[index]);
      unit.focus({ preventScroll: true });
    })));
    patch(system, systemsFor(legs.length).map(({ name }) => h("option", { value: name, "data-key": name }, name)));
    show(system, chosenSystem().name);
    show(unit, draft.unit);
    show(policy, draft.policy);
    eachWay.checked = draft.eachWay;
    eachWay.disabled = !draft.eachWay && !legs.every(({ divisor }) => divisor);
    // Unlike `disabled`, this keeps the focus in the field.
    unit.readOnly = draft.state !== "";
    patch(foot, legs.length > 0 && [summary(legs), actions(legs)]);
  }
  /** @param {boolean} value */
  function unfold(value) {
    isUnfolded = value;
    draw();
  }
  function leave() {
    if (opener instanceof HTMLElement && opener.isConnected) opener.focus({ preventScroll: true });
  }
  /** @param {Partial<typeof draft>} values */
  function change(values) {
    edit(values);
    draw();
  }
  system.onchange = () => change({ system: system.value });
  unit.oninput = () => change({ unit: unit.value });
  policy.onchange = () => change({ policy: POLICIES[policy.selectedIndex][0] });
  eachWay.onchange = () => change({ eachWay: eachWay.checked });
  form.onsubmit = (event) => {
    event.preventDefault();
    if (draft.legs.length) place();
  };
  element.onkeydown = ({ key }) => {
    if (key !== "Escape") return;
    unfold(false);
    leave();
  };
  watch(signal, draw);
  function focus() {
    opener = document.activeElement;
    unfold(true);
    unit.focus();
    unit.select();
  }
  return { element, focus };
}

/** @param {HTMLInputElement | HTMLSelectElement} control @param {string} value */
function show(control, value) {
  if (control.value !== value) control.value = value;
}

/**
 * `now` is `null` if the runner is not on offer, and `undefined` if that is unknown.
 * @param {NewLeg} leg @param {Map<number, Odds> | null} prices @returns {QuotedLeg}
 */
function quote(leg, prices) {
  const market = prices?.get(leg.market);
  const now = prices ? market?.runners.find(({ runner }) => runner === leg.runner)?.price ?? null : undefined;
  return { ...leg, now, divisor: market?.each_way?.divisor };
}

/** @param {QuotedLeg} leg @param {number} index @param {() => void} remove */
function legRow(leg, index, remove) {
  const { now, price } = leg;
  const isRefused = index === draft.refused;
  const notes = [
    isRefused && "Refused",
    now === null && "Not on offer",
    now && now !== price && `Now ${odds(now)}`,
    now && draft.eachWay && !leg.divisor && "No each-way",
  ].filter(Boolean);
  return h("li", { "data-key": leg.market, class: isRefused && "bad" },
    h("small", "muted", index + 1), legName(leg),
    h("div", "num", h("b", "", odds(price)), notes.map((note) => h("small", isRefused ? "" : "ink-warn", note))),
    button("×", remove, { "aria-label": `Remove ${runnerName(leg)}`, disabled: draft.state !== "" }));
}

/** @param {QuotedLeg[]} legs */
function summary(legs) {
  const { sizes } = chosenSystem();
  const lines = lineCount(legs.length, sizes) * (draft.eachWay ? 2 : 1);
  let [stake, most] = ["–", "–"];
  try {
    const unit = parseMoney(draft.unit, "unit stake");
    stake = money(BigInt(unit) * BigInt(lines));
    const priced = legs.map(({ price, now, divisor = 1 }) =>
      ({ price: (draft.policy === "ANY" && now) || price, divisor }));
    if (!draft.eachWay || legs.every(({ divisor }) => divisor)) {
      most = money(greatestReturn(unit, priced, sizes, draft.eachWay));
    }
  } catch {
    // Submitting explains what is wrong.
  }
  return h("dl", "", Object.entries({ Lines: count(lines), "Total stake": stake, "Greatest return": most })
    .map(([name, value]) => h("div", { class: "fact", "data-key": name }, h("dt", "", name), h("dd", "", value))));
}

/** @param {QuotedLeg[]} legs */
function actions(legs) {
  const { state, problem } = draft;
  if (state === "unknown") {
    return [
      notice([problem, " The ticket may have been placed: see ", link("your tickets", "#/sportsbook/tickets"),
        ". Sending it again cannot place it twice."], "bad"),
      h("div", "row", button("Dismiss", clear), h("button", "button primary grow", "Send again")),
    ];
  }
  const takePrices = () =>
    reset({ legs: legs.map(({ market, runner, price, now }) => ({ market, runner, price: now ?? price })) });
  const label = { "": "Place ticket", sending: "Placing…", checking: "Checking…" }[state];
  return [
    (store.bar || problem) && notice(store.bar || problem, "bad"),
    h("div", { class: "row", "data-key": "buttons" },
      button("Clear", clear, { disabled: state !== "" }),
      h("button", { class: "button primary grow", disabled: store.bar !== "", "aria-disabled": `${state !== ""}` },
        label)),
    button("Take the new prices", takePrices,
      { disabled: state !== "" || !legs.some(({ now, price }) => now && now !== price) }),
  ];
}
