// The bet slip. Its draft survives a reload, and has a reference that changes only with its content.

import { newReference } from "../core/api.js";
import { h, patch } from "../core/dom.js";
import { decimalOdds, messageOf, money, oddsStyle, shortMoney, word } from "../core/format.js";
import { parseDecimal, parseMoney } from "../core/parse.js";
import { restore, save } from "../core/saved.js";
import { canBet, changed, store, watch } from "../core/store.js";
import { nextTick, parsePrice } from "../core/ticks.js";
import { decimalInput, field } from "../ui/dialog.js";
import { button, card, chip, empty, notice } from "../ui/parts.js";
import { pendingBets, place, placeSp } from "./bets.js";
import { nearSp, takesSp } from "./starting-price.js";

export const STAKES = [200, 500, 1000, 2500, 5000];
const SP_LIABILITY_MIN = 1000;
/** The slip's check boxes, of which at most one is set. */
const OPTIONS = /** @type {const} */ ([
  ["PERSIST", "Keep unmatched part in play"], ["MARKET_ON_CLOSE", "Take SP for unmatched part"], ["SP", "Bet at SP"],
]);

/** @typedef {{ market: number, runner: number, side: Side, price: string, stake: string,
 *   option?: Persistence | "SP" }} Draft */

/**
 * Fills the slip of a market that is about to be shown.
 * @param {number} market @param {number} runner @param {Side} side @param {number} price
 */
export function prepareSlip(market, runner, side, price) {
  save("draft", { market, runner, side, price: decimalOdds(price), stake: "", reference: newReference() });
}

export class Slip {
  /** @param {AbortSignal} signal @param {import("./market-state.js").MarketState} state */
  constructor(signal, state) {
    const saved = restore("draft");
    this.signal = signal;
    this.state = state;
    /** @type {Draft & { reference: string } | null} */
    this.draft = saved?.market === state.book.market.market ? saved : null;
    this.problem = "";
    /** @type {Element | null} Gets the focus back when the slip closes. */
    this.opener = null;
    this.price = decimalInput();
    this.stake = decimalInput();
    this.fields = [field("Price", this.price), field("Stake", this.stake)];
    this.options = OPTIONS.map(([option, label]) => {
      const box = h("input", { type: "checkbox" });
      box.onchange = () => this.edit({ option: box.checked ? option : "LAPSE" });
      return { option, box, row: h("label", "row", box, label) };
    });
    this.head = h("div", "row");
    this.foot = h("div", "stack");
    this.form = this.buildForm();
    this.pending = h("div");
    this.element = card("Bet slip", [this.form, this.pending]);
    this.element.classList.add("slip");
    watch(signal, () => this.draw());
  }

  buildForm() {
    /** @param {string} sign @param {string} label @param {number} direction */
    const stepper = (sign, label, direction) =>
      button(sign, () => this.step(direction), { class: "button step", "aria-label": label });
    const form = h("form", "stack pad",
      this.head,
      h("div", "inputs",
        stepper("−", "One tick down", -1), this.fields[0], stepper("+", "One tick up", 1), this.fields[1]),
      h("div", "row", STAKES.map((size) =>
        button(shortMoney(size), () => this.edit({ stake: money(size) }), { class: "chip grow" }))),
      this.options.map(({ row }) => row),
      this.foot);
    this.price.oninput = this.stake.oninput = () => this.edit({ price: this.price.value, stake: this.stake.value });
    form.onsubmit = (event) => {
      event.preventDefault();
      this.submit();
    };
    form.onkeydown = (event) => {
      const direction = { ArrowUp: 1, ArrowDown: -1 }[event.key];
      if (event.key === "Escape") this.close();
      else if (event.target === this.price && direction) this.step(direction);
      else return;
      event.preventDefault();
    };
    return form;
  }

  /** @param {number} runner @param {Side} side @param {number} [price] @param {string} [stake] */
  open(runner, side, price, stake = this.draft?.stake ?? "") {
    this.opener = document.activeElement;
    const { market } = this.state.book.market;
    this.set({ market, runner, side, price: price ? decimalOdds(price) : "", stake });
    const input = price ? this.stake : this.price;
    input.focus({ preventScroll: true });
    input.select();
  }

  /** @param {number} runner */
  openSp(runner) {
    this.open(runner, "BACK");
    this.edit({ option: "SP" });
    this.stake.focus({ preventScroll: true });
  }

  close() {
    this.set(null);
    if (this.opener instanceof HTMLElement) this.opener.focus({ preventScroll: true });
  }

  /** @param {Draft | null} draft @param {string} [problem] */
  set(draft, problem = "") {
    this.draft = draft && { ...draft, reference: newReference() };
    this.problem = problem;
    save("draft", this.draft);
    this.draw();
    changed();
  }

  /** @param {Partial<Draft>} change */
  edit(change) {
    if (this.draft) this.set({ ...this.draft, ...change });
  }

  /** @param {number} direction */
  step(direction) {
    try {
      this.edit({ price: decimalOdds(nextTick(parseDecimal(this.price.value || "1", 2, "price"), direction)) });
    } catch (error) {
      this.set(this.draft, messageOf(error));
    }
  }

  async submit() {
    const { draft } = this;
    if (!draft) return;
    try {
      const { option = "LAPSE", runner, side, reference } = draft;
      const verdict = option === "SP" ? placeSp(this.state.book, runner, side, toSpTerms(draft), reference) :
        place(this.state.book, { ...toOrder(draft), persistence: option }, reference);
      this.close();
      const refusal = await verdict;
      if (refusal && !this.draft && !this.signal.aborted) this.set(draft, refusal);
    } catch (error) {
      this.set(draft, messageOf(error));
    }
  }

  /** @param {Draft} draft @param {Market} market */
  drawInputs(draft, market) {
    if (this.price.value !== draft.price) this.price.value = draft.price;
    if (this.stake.value !== draft.stake) this.stake.value = draft.stake;
    const isSp = draft.option === "SP";
    this.price.placeholder = isSp ? "Any" : "";
    patch(this.fields[0].children[0], `${isSp ? "Limit" : "Price"}${oddsStyle === "Decimal" ? "" : ", decimal"}`);
    patch(this.fields[1].children[0], isSp && draft.side === "LAY" ? "Liability" : "Stake");
    for (const { option, box, row } of this.options) {
      box.checked = draft.option === option;
      row.hidden = !box.checked && (option === "PERSIST" ? market.flags?.persistence === false : !takesSp(market));
    }
  }

  draw() {
    const { draft, state: { book } } = this;
    const pending = pendingBets();
    this.form.hidden = !draft;
    this.element.classList.toggle("in-use", draft !== null || pending.length > 0);
    const hint = book.market.status === "CLOSED" ? "This market is closed."
      : store.bar || "Choose a price to back or lay.";
    patch(this.pending, pending, !draft && !pending.length && empty(hint));
    if (!draft) return;
    this.drawInputs(draft, book.market);
    this.form.dataset.side = draft.side;
    const sides = /** @type {Side[]} */ (["BACK", "LAY"]);
    patch(this.head, h("b", "grow", book.runnerName(draft.runner)),
      sides.map((side) => chip(word(side), side === draft.side, () => this.edit({ side }))));
    patch(this.foot,
      draft.option === "SP" ? spSummary(nearSp(this.state.startingPrices, draft.runner)) : summary(draft),
      (store.bar || this.problem) && notice(store.bar || this.problem, "bad"),
      h("div", "row",
        button("Clear", () => this.close()),
        h("button", { class: "button primary grow", disabled: !canBet(book.market) }, "Place bet")));
  }
}

/** @param {Draft} draft */
function toOrder({ runner, side, price, stake }) {
  return { runner, side, price: parsePrice(price), size: parseMoney(stake, "stake") };
}

/** @param {Draft} draft @returns {SpTerms} */
function toSpTerms({ side, price, stake }) {
  const liability = parseMoney(stake, side === "LAY" ? "liability" : "stake");
  if (side === "LAY" && liability < SP_LIABILITY_MIN) {
    throw new Error(`The liability must be at least ${money(SP_LIABILITY_MIN)}.`);
  }
  return { limit: price.trim() ? parsePrice(price) : null, liability };
}

/** @param {string} near */
const spSummary = (near) => [
  h("dl", "summary", h("dt", "", "Near SP"), h("dd", "", near)),
  h("small", "", "The starting price (SP) is set at the off. This bet cannot be cancelled."),
];

/**
 * What the bet risks and wins at its limit price.
 * @param {Draft} draft
 */
function summary(draft) {
  let amounts;
  try {
    const { size, price } = toOrder(draft);
    amounts = [money(size), money((BigInt(size) * BigInt(price - 100)) / 100n)];
  } catch {
    // Submitting explains what is wrong.
    amounts = ["–", "–"];
  }
  const [liability, gain] = draft.side === "BACK" ? amounts : amounts.reverse();
  return h("dl", "summary",
    h("dt", "", "Liability"), h("dd", "", liability),
    h("dt", "", `Profit if it ${draft.side === "BACK" ? "wins" : "loses"}`), h("dd", "", gain));
}
