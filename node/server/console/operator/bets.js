// Orders and tickets for staff: those of a market, and those of an account.

import { get } from "../core/api.js";
import { h, patch } from "../core/dom.js";
import { clock, dateTime, money, odds } from "../core/format.js";
import { watch } from "../core/store.js";
import { legName, runnerName } from "../sportsbook/names.js";
import { ticketList } from "../sportsbook/tickets.js";
import { ticketButton, voidButton, voidSpanButton } from "../staff/corrections.js";
import { accountLink } from "../staff/deeds.js";
import { sideBadge } from "../trading/orders.js";
import { spBet } from "../trading/starting-price.js";
import { button, card, chip } from "../ui/parts.js";
import { pagedResource } from "../ui/resource.js";
import { table } from "../ui/table.js";

const PAGE_ROWS = 25;
const PAGE_MARKETS = 5;
/** Of one account in one market. */
const ORDERS_MAX = 100;

/** @param {import("../ui/table.js").Column<Order>[]} first @param {Order[]} rows @param {() => void} done */
const orderTable = (first, rows, done) => table({
  label: "Bets", rows, key: ({ order }) => order, none: "No bets.",
  columns: [
    ...first,
    ["Placed", ({ placed, order }) => [placed > 0 && [dateTime(placed), clock(placed).slice(5)],
      h("small", "muted", `Order ${order}`)], "wide"],
    ["Order", ({ side, sp, size, price }) =>
      [sideBadge(side), " ", sp ? spBet(side, sp) : `${money(size)} at ${odds(price)}`]],
    ["Matched", ({ matched, average_price: price, remaining, voided }) => [
      matched > 0 ? `${money(matched)} at ${odds(price ?? 0)}` : "–",
      remaining > 0 && h("small", "muted", `${money(remaining)} waits`),
      voided > 0 && h("small", "ink-warn", `${money(voided)} void`),
    ], "num"],
    ["", ({ market, order, matched }) =>
      matched > 0 && voidButton("Void", `Void order ${order}`, { market, orders: [order] }, done), "num"],
  ],
});

/** @param {AbortSignal} signal @param {string} market */
export function marketBets(signal, market) {
  const list = pagedResource(signal, async (after) => {
    const { orders, next } = await get(`/markets/${market}/orders`, { after, limit: PAGE_ROWS });
    return { rows: orders, next };
  }, (rows) =>
    orderTable([["Bettor", (row) => [accountLink(row.account ?? 0), h("small", "", runnerName(row))]]], rows,
      done));
  function done() {
    list.refresh();
  }
  watch(signal, list.redraw);
  return card("Bets, oldest first", list.element,
    voidSpanButton({ market: Number(market) }, done), button("Refresh", done));
}

/**
 * The orders of a few markets to a page.
 * @param {AbortSignal} signal @param {string} account
 * @param {(cursor: unknown) => Promise<{ markets: number[], next: unknown }>} loadMarkets
 */
function orderList(signal, account, loadMarkets) {
  let isCut = false;
  const list = pagedResource(signal, async (cursor) => {
    const { markets, next } = await loadMarkets(cursor);
    const read = (/** @type {number} */ market) => get(`/markets/${market}/orders`, { account, limit: ORDERS_MAX });
    // A final market has no orders.
    const pages = await Promise.all(markets.map((market) =>
      read(market).catch((error) => (error.code === "MARKET_FINAL" ? { orders: [] } : Promise.reject(error)))));
    isCut = pages.some((page) => page.next != null);
    return { rows: pages.flatMap((page) => page.orders), next };
  }, (rows) => [
    orderTable([["Bet", (row) => h("a", { href: `#/operator/markets/${row.market}` }, legName(row))]], rows, done),
    isCut && h("p", "note", `Only the first ${ORDERS_MAX} orders of a market are listed.`),
  ]);
  function done() {
    list.refresh();
  }
  watch(signal, list.redraw);
  return list.element;
}

/** @param {AbortSignal} signal @param {string} account */
export function accountBets(signal, account) {
  const path = `/accounts/${account}`;
  /** @param {unknown} skipped */
  async function entered(skipped) {
    /** @type {Account} */
    const { markets } = await get(path);
    const [first, end] = [Number(skipped ?? 0), Number(skipped ?? 0) + PAGE_MARKETS];
    return { markets: markets.sort((a, b) => b - a).slice(first, end), next: end < markets.length ? end : null };
  }
  /** @param {unknown} cursor */
  async function settled(cursor) {
    const { markets, next } = await get(`${path}/cleared`, { cursor, limit: PAGE_MARKETS });
    return { markets: markets.map((/** @type {ClearedMarket} */ row) => row.market), next };
  }
  /** @type {Record<string, (signal: AbortSignal) => HTMLElement>} */
  const views = {
    "Current orders": (shown) => orderList(shown, account, entered),
    "Settled orders": (shown) => orderList(shown, account, settled),
    Tickets: (shown) => h("div", "pad", ticketList(shown, account, false, ticketButton)),
    "Final tickets": (shown) => h("div", "pad", ticketList(shown, account, true)),
  };
  let current = new AbortController();
  const [chips, results] = [h("div", "row"), h("div")];
  /** @param {string} chosen */
  function show(chosen) {
    current.abort();
    current = new AbortController();
    patch(chips, Object.keys(views).map((name) => chip(name, name === chosen, () => show(name))));
    results.replaceChildren(views[chosen](current.signal));
  }
  signal.addEventListener("abort", () => current.abort());
  show("Current orders");
  return card("Bets", results, chips);
}
