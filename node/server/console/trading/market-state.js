// What the views of one market share: its book with traded volume, and the account's orders, position and result.

import { get, getPages } from "../core/api.js";
import { h } from "../core/dom.js";
import { changed, on, store } from "../core/store.js";
import { coalesce, every, keepLoaded } from "../core/tasks.js";
import { profit } from "../ui/parts.js";
import { QUOTE_POLL_MS, loadOffer } from "./cash-out.js";
import { takesSp } from "./starting-price.js";

const ORDER_PAGES_MAX = 5;

export class MarketState {
  /** @param {AbortSignal} signal @param {import("../core/book.js").Book} book */
  constructor(signal, book) {
    const id = book.market.market;
    this.book = book;
    this.path = `/markets/${id}`;
    /** @type {Map<number, Order>} */
    this.orders = new Map();
    /** @type {Set<number>} Orders that the stream has changed since their list was requested. */
    this.streamed = new Set();
    /** @type {MarketPosition | null} */
    this.position = null;
    /** @type {import("./cash-out.js").Offer | null} */
    this.cashOut = null;
    this.refreshCashOut = coalesce(async () => {
      this.cashOut = await loadOffer(this.book.market, this.position);
      changed();
    });
    /** @type {ClearedMarket | null} */
    this.cleared = null;
    /** @type {RunnerSp[]} */
    this.startingPrices = [];
    on(signal, ["image"], () => (this.book = store.books.get(id) ?? this.book));
    this.loads = [keepLoaded(signal, ["image", "definition"], () => this.book.loadTraded(get(`${this.path}/traded`)))];
    if (takesSp(book.market)) this.loads.push(keepLoaded(signal, ["image", "delta"], () => this.loadStartingPrices()));
    if (!store.account) return;
    on(signal, ["order"], (/** @type {Order} */ order) => {
      if (order.market !== id) return;
      this.orders.set(order.order, order);
      this.streamed.add(order.order);
    });
    this.loads.push(
      keepLoaded(signal, ["image", "definition", "cancelled"], () => this.loadOrders()),
      keepLoaded(signal, ["image", "definition", "cancelled", "order"], () => this.loadPosition()),
    );
    every(signal, QUOTE_POLL_MS, () => this.cashOut && this.refreshCashOut());
  }

  get loaded() {
    return this.loads.every((load) => load.loaded);
  }

  get problem() {
    return this.loads.find((load) => load.problem)?.problem;
  }

  async loadStartingPrices() {
    if (takesSp(this.book.market)) this.startingPrices = (await get(`${this.path}/starting-prices`)).runners;
  }

  async loadOrders() {
    this.streamed.clear();
    /** @param {boolean} open */
    const list = (open) => getPages(`${this.path}/orders`, "orders", { open, limit: 1000 }, ORDER_PAGES_MAX);
    const { rows, more } = await list(false);
    if (more) rows.push(...(await list(true)).rows);
    const newer = [...this.orders.values()].filter(({ order }) => this.streamed.has(order));
    this.orders = new Map([...rows, ...newer].map((order) => [order.order, order]));
  }

  async loadPosition() {
    const { market, result } = this.book.market;
    this.position = result ? null : await get(`${this.path}/position`);
    this.refreshCashOut();
    if (result) this.cleared = (await get(`/accounts/me/cleared/${market}`)).cleared;
  }
}

/**
 * The profit if a runner wins, once a bet has matched.
 * @param {MarketPosition | null} position @param {number} id
 */
export function runnerProfit(position, id) {
  const own = position?.runners.find(({ runner }) => runner === id);
  if (!own || !position?.runners.some(({ if_win, if_lose }) => if_win || if_lose)) return null;
  if (own.market_if_win == null) return h("b", "profit", "win ", profit(own.if_win), ", lose ", profit(own.if_lose));
  return h("b", { class: "profit", title: "Profit if it wins" }, profit(own.market_if_win));
}
