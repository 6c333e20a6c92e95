// The form that creates a market, and its event if that is new.

import { getPages, write } from "../core/api.js";
import { h } from "../core/dom.js";
import { messageOf } from "../core/format.js";
import { parseDecimal } from "../core/parse.js";
import { nameInput, parsePercent, requiredText, select, tidy } from "../ui/controls.js";
import { decimalInput, field, openForm } from "../ui/dialog.js";
import { toast } from "../ui/parts.js";
import { lineRunners } from "./lines.js";

const EVENT_PAGES_MAX = 5;

/** An id that grows with time and stays below 2^53. */
const newId = () => Date.now() * 1000 + Math.floor(Math.random() * 1000);

/** The choice between a new event and an existing one. */
function eventFields() {
  const [choice, name, id] = [select([["", "New event"]]), nameInput(), newId()];
  const [sport, suggestions] = [h("input", { list: "sports", maxlength: 100 }), h("datalist", { id: "sports" })];
  const details = h("div", "field-pairs", field("Event name", name), field("Sport", sport), suggestions);
  const hint = h("div", "muted");
  /** @type {SportingEvent[]} */
  let events = [];
  choice.onchange = () => (details.hidden = choice.value !== "");
  const loaded = getPages("/catalogue/events", "events", { limit: 200 }, EVENT_PAGES_MAX).then(({ rows, more }) => {
    events = rows.filter(({ event }) => Number.isSafeInteger(event)).reverse();
    choice.append(...events.map((event) => h("option", { value: event.event }, event.name || event.event)));
    const sports = new Set(events.flatMap((event) => event.sport?.name ?? []));
    suggestions.append(...[...sports].map((value) => h("option", { value })));
    if (more) hint.append("There are more events. To use one, choose Add market on one of its markets.");
  }, (error) => hint.append(`The events cannot be listed. ${messageOf(error)}`));
  /** @returns {Promise<SportingEvent & { isNew?: boolean }>} */
  async function read() {
    await loaded;
    const typed = tidy(sport.value);
    const known = events.find((event) => event.sport?.name.toLowerCase() === typed.toLowerCase())?.sport;
    return events.find(({ event }) => String(event) === choice.value) ?? {
      event: id, name: requiredText(name, "event name"), isNew: true,
      sport: typed ? known ?? { id, name: typed } : null,
    };
  }
  return { body: [field("Event", choice), hint, details], read };
}

/** @param {string} text */
function parseRunners(text) {
  const names = text.split("\n").map(tidy).filter(Boolean);
  if (!names.length) throw new Error("Enter the runners, one per line.");
  const repeated = names.find((name, index) => names.indexOf(name) < index);
  if (repeated) throw new Error(`${repeated} is listed twice.`);
  return names.map((name) => ({ name }));
}

function marketFields() {
  const [name, runners] = [nameInput("Winner"), h("textarea", { rows: 4 })];
  const [winners, commission, delay] = ["1", "5", "5"].map(decimalInput);
  const time = h("input", { type: "datetime-local" });
  const policy = select([
    ["", "The cluster's default"], ["COVERED", "Covered by margin"],
    ["UNCOVERED", "Uncovered: can cause debt"], ["NONE", "Not allowed"],
  ]);
  const [cross, sp] = [h("input", { type: "checkbox" }), h("input", { type: "checkbox" })];
  const kind = select([["", "Ordinary"], ["ASIAN_HANDICAP", "Handicap"], ["ALT_TOTAL_GOALS", "Goal lines"]]);
  const [first, last] = ["", ""].map(nameInput);
  const lines = h("div", { class: "field-pairs", hidden: true },
    field("First line", first, "The home team's, or the goals."), field("Last line", last, "In steps of 0.25."));
  const listed = field("Runners", runners, "One per line. In a handicap market: home, then away.");
  kind.onchange = () => {
    [lines.hidden, listed.hidden, winners.disabled] = [!kind.value, kind.value === "ALT_TOTAL_GOALS", !!kind.value];
  };
  function readRunners() {
    if (!kind.value) {
      const places = parseDecimal(winners.value, 0, "number of winners");
      if (!places) throw new Error("A market has at least one winner.");
      return { runners: parseRunners(runners.value), winners: places, market_type: places > 1 ? "PLACE" : "WIN" };
    }
    const pair = parseRunners(listed.hidden ? "Under\nOver" : runners.value);
    return { runners: lineRunners(listed.hidden, pair, first.value, last.value), winners: 0, market_type: kind.value };
  }
  function read() {
    const start = time.value ? new Date(time.value).getTime() : null;
    if (start != null && !(start > Date.now())) throw new Error("The start must be in the future.");
    if (cross.checked && !["", "NONE"].includes(policy.value)) throw new Error("Cross-matching allows no non-runners.");
    return {
      name: requiredText(name, "market name"), ...readRunners(), start, non_runners: policy.value || null,
      flags: { cross_matching: cross.checked, starting_price: sp.checked },
      commission_bp: parsePercent(commission.value, 2, "commission"),
      bet_delay_s: parseDecimal(delay.value, 0, "bet delay"),
    };
  }
  const body = [
    h("div", "field-pairs", field("Market name", name), field("Kind", kind)),
    listed,
    lines,
    h("div", "field-pairs",
      field("Winners", winners), field("Commission (%)", commission), field("Bet delay in play (s)", delay),
      field("Start", time, "Optional. Suspends the market."), field("Non-runners", policy)),
    h("div", "field-pairs", h("label", "row", cross, "Cross-matching"), h("label", "row", sp, "SP betting")),
  ];
  return { body, read };
}

/** @param {SportingEvent} [given] */
export function openNewMarket(given) {
  const events = given ? { body: [], read: async () => ({ ...given, isNew: false }) } : eventFields();
  const definition = marketFields();
  openForm({
    title: given?.name ? `New market in ${given.name}` : "New market",
    action: "Create market",
    body: [events.body, definition.body],
    async submit(reference) {
      const { event, name, sport, isNew } = await events.read();
      // The market comes first, so that its refusal leaves no event behind.
      const created = await write("POST", "/markets", { ...definition.read(), event, event_name: name, reference });
      if (isNew) {
        const record = { name, sport, open_date: created.start, reference: `${reference}-event` };
        await write("PUT", `/catalogue/events/${event}`, record)
          .catch((error) => toast(`The market exists, but its event may lack a sport. ${messageOf(error)}`, "bad"));
      }
      location.hash = `/operator/markets/${created.market}`;
    },
  });
}
