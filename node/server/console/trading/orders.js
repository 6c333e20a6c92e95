// The account's orders in a market: their list, and cancelling and editing them.

import { send, write } from "../core/api.js";
import { h } from "../core/dom.js";
import { decimalOdds, money, odds, word } from "../core/format.js";
import { canBet, emit } from "../core/store.js";
import { parsePrice } from "../core/ticks.js";
import { decimalInput, field, openForm } from "../ui/dialog.js";
import { badge, button, card, empty, link, loading, notice, toast, toastError } from "../ui/parts.js";
import { move } from "./bets.js";
import { cashOutButton } from "./cash-out.js";
import { nearSp, spBet } from "./starting-price.js";

const ROWS_MAX = 50;
const AT_THE_OFF = { LAPSE: "", PERSIST: "Kept in play", MARKET_ON_CLOSE: "Takes SP" };

/** @param {Side} side */
export const sideBadge = (side) => badge(word(side), side === "BACK" ? "back" : "lay");

/** @param {Order[]} orders Of one market. */
export function cancel(orders) {
  const body = { orders: orders.map(({ order }) => ({ order })) };
  write("POST", `/markets/${orders[0].market}/orders/cancel`, body).then(reportCancel, toastError);
}

/**
 * Sent once, because a retry could cancel later bets.
 * @param {number} [market] By default, all markets.
 */
export function cancelAll(market) {
  send("POST", "/orders/cancel-all", { market }).then(reportCancel, toastError);
}

/** @param {{ orders: { cancelled: number, message?: string }[] }} answer */
function reportCancel({ orders }) {
  const total = orders.reduce((sum, order) => sum + order.cancelled, 0);
  const refusal = orders.find((order) => order.message)?.message;
  if (refusal) toast(refusal, "warn");
  else toast(total ? `Cancelled ${money(total)}.` : "Any unmatched bets were cancelled.");
  emit("cancelled");
}

/** @param {import("./market-state.js").MarketState} state @param {Order} order */
function openEditor(state, order) {
  const input = decimalInput(decimalOdds(order.price));
  openForm({
    title: `${word(order.side)} ${state.book.runnerName(order.runner)}`,
    action: "Move",
    body: field("New price", input, "The unmatched part loses its place in the queue."),
    submit() {
      const price = parsePrice(input.value);
      if (price !== order.price) move(state.book, [order], price);
    },
  });
}

/** @param {import("./market-state.js").MarketState} state */
export function ordersCard(state) {
  const { book } = state;
  const orders = [...state.orders.values()].sort((a, b) => b.order - a.order);
  const [open, matched] = [orders.filter((order) => order.remaining), orders.filter((order) => order.matched)];
  const unmatched = open.filter(({ sp }) => !sp);
  /** @param {string} title @param {Order[]} rows @param {(order: Order) => Child} details */
  const group = (title, rows, details) => rows.length > 0 && h("div", { class: "orders", "data-key": title },
    h("h3", "", title, rows.length > ROWS_MAX && ` (${ROWS_MAX} of ${rows.length})`),
    h("ul", "", rows.slice(0, ROWS_MAX).map((order) => h("li", { "data-key": order.order },
      sideBadge(order.side), h("span", "grow", book.runnerName(order.runner)), details(order)))));
  const groups = [
    group("Unmatched", unmatched, (order) => [
      h("b", "", `${money(order.remaining)} at ${odds(order.price)}`),
      h("div", "row",
        h("small", "muted grow", AT_THE_OFF[order.persistence]),
        button("Move", () => openEditor(state, order), { disabled: !canBet(book.market) }),
        button("Cancel", () => cancel([order]))),
    ]),
    group("Starting price", open.filter(({ sp }) => sp), ({ runner, side, sp }) => sp && [
      h("small", "muted", `Near SP ${nearSp(state.startingPrices, runner)}`),
      h("b", "row end", spBet(side, sp)),
    ]),
    group("Matched", matched, (order) => h("b", "", `${money(order.matched)} at ${odds(order.average_price ?? 0)}`)),
  ];
  const exposure = state.position?.exposure ?? 0;
  return card("Your bets", [
    state.problem && notice(state.problem, "bad"),
    groups.some(Boolean) ? groups : state.loaded ? empty("No bets in this market yet.") : loading(),
    exposure > 0 && h("p", "row spread total", "Exposure", h("b", { id: "exposure" }, money(exposure))),
    state.cashOut && h("p", "row end total", cashOutButton(book.market, state.cashOut)),
  ], orders.length > 0 && link("Receipts", `#/markets/${book.market.market}/receipts`),
  unmatched.length > 0 && button("Cancel all", () => cancelAll(book.market.market)));
}
