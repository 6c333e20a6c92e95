// The account's bets in all its markets: profit by runner, unmatched orders and fills.

import { get } from "../core/api.js";
import { h, patch } from "../core/dom.js";
import { dateTime, money, odds } from "../core/format.js";
import { on, watch } from "../core/store.js";
import { every } from "../core/tasks.js";
import { button, empty, heading, link, statusBadge } from "../ui/parts.js";
import { pagedResource } from "../ui/resource.js";
import { table } from "../ui/table.js";
import { pendingBets } from "./bets.js";
import { cashOutButton, loadOffer } from "./cash-out.js";
import { runnerProfit } from "./market-state.js";
import { cancel, cancelAll, sideBadge } from "./orders.js";
import { pendingText } from "./score.js";
import { nearSp, spAmount, spPrice } from "./starting-price.js";

const PAGE_MARKETS = 10;
const ROWS_MAX = 100;
const PRICES_POLL_MS = 3000;

/** @typedef {{ market: Market, position: MarketPosition, orders: Order[], unmatched: Order[],
 *   prices: RunnerSp[], offer: import("./cash-out.js").Offer | null }} Holding */

/** @type {ConsoleScreen} */
export function positionsScreen(root, signal) {
  const pending = h("div", "stack");
  const list = pagedResource(signal, load, (rows) => rows.length ? rows.map(holdingCard) :
    h("div", "card", empty("No open bets. ", link("Find a market", "#/markets"), ".")));
  on(signal, ["connected", "order", "post", "cancelled"], list.refresh);
  every(signal, PRICES_POLL_MS, () => list.element.querySelector(".sp, .cash-out, .badge.warn") && list.refresh());
  watch(signal, () => patch(pending, pendingBets()));
  root.append(
    heading("Positions", "Your bets in unsettled markets.", button("Cancel all unmatched", () => cancelAll())),
    pending, list.element);
}

/**
 * One market at a time, which leaves the browser a connection for a cancel.
 * @param {unknown} before A market's id.
 */
async function load(before) {
  /** @type {Account} */
  const { markets } = await get("/accounts/me");
  const ids = markets.filter((id) => !before || id < Number(before)).sort((a, b) => b - a);
  /** @type {Holding[]} */
  const rows = [];
  for (const id of ids) {
    if (rows.length === PAGE_MARKETS) return { rows, next: id + 1 };
    const path = `/markets/${id}`;
    /** @type {Market} */
    const market = await get(path);
    if (market.result) continue;
    /** @type {[MarketPosition, { orders: Order[], next?: number }]} */
    const [position, { orders, next }] =
      await Promise.all([get(`${path}/position`), get(`${path}/orders`, { limit: 1000 })]);
    /** @type {Order[]} */
    const unmatched = next ? (await get(`${path}/orders`, { open: true })).orders : orders.filter((o) => o.remaining);
    if (next || orders.some((order) => order.remaining || order.matched)) {
      const prices = unmatched.some(({ sp }) => sp) ? (await get(`${path}/starting-prices`)).runners : [];
      rows.push({ market, position, orders, unmatched, prices, offer: await loadOffer(market, position) });
    }
  }
  return { rows, next: null };
}

/** @param {Holding} holding */
function holdingCard({ market, position, orders, unmatched, prices, offer }) {
  const names = new Map(market.runners.map(({ runner, name }) => [runner, name]));
  const fills = orders.flatMap((order) => (order.matched && order.fills || []).map((fill, index) =>
    ({ ...fill, order, key: `${order.order}-${index}`, open: false })));
  const rows = [
    ...unmatched.map((order) =>
      ({ at: order.placed, price: order.price, size: order.remaining, order, key: `${order.order}`, open: true })),
    ...fills.sort((a, b) => b.at - a.at),
  ];
  /** @param {Order} order */
  const waiting = (order) => order.sp ? h("span", "sp", `Near SP ${nearSp(prices, order.runner)}`) :
    [h("span", "muted wide", "Unmatched "), button("Cancel", () => cancel([order]))];
  return h("section", { class: "card", "data-key": market.market },
    h("header", "",
      h("div", "row",
        h("h2", "", link(market.event_name, `#/markets/${market.market}`)), market.name, statusBadge(market),
        link("Receipts", `#/markets/${market.market}/receipts`)),
      h("div", "row",
        h("p", "", h("span", "muted", "Exposure "), h("b", "", money(position.exposure))),
        cashOutButton(market, offer))),
    market.pending_result && h("p", "banner warn pending", pendingText(market.pending_result)),
    h("div", "holding",
      table({
        label: "Bets", rows: rows.slice(0, ROWS_MAX), key: (row) => row.key, none: "No bets.",
        columns: [
          ["Bet", ({ order }) => [sideBadge(order.side), " ", names.get(order.runner)]],
          ["Time", ({ at }) => at > 0 && dateTime(at), "wide"],
          ["Price", ({ open, price, order: { side, sp } }) => (open && sp ? spPrice(side, sp) : odds(price)), "num"],
          ["Stake", ({ open, size, order: { side, sp } }) => (open && sp ? spAmount(side, sp) : money(size)), "num"],
          ["Status", ({ open, order }) => (open ? waiting(order) : "Matched"), "num"],
        ],
      }),
      table({
        label: "Profit", rows: position.runners, key: (row) => row.runner, none: "No runners.",
        columns: [
          ["Winner", ({ runner }) => names.get(runner)],
          ["Profit", ({ runner }) => runnerProfit(position, runner) ?? money(0), "num"],
        ],
      })),
    rows.length > ROWS_MAX && empty(`Only ${ROWS_MAX} bets are listed. Profit and exposure include all.`));
}
