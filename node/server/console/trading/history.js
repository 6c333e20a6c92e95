// The chart view: a runner's traded price and volume over time, with the account's fills.

import { get } from "../core/api.js";
import { h, patch } from "../core/dom.js";
import { decimalOdds, shortMoney } from "../core/format.js";
import { store } from "../core/store.js";
import { chart } from "../ui/chart.js";
import { card, chip, empty, notice } from "../ui/parts.js";
import { resource } from "../ui/resource.js";

/** @type {[name: string, bucketMs: number][]} */
const PERIODS = [["5 min", 1000], ["1 hour", 12000], ["1 day", 288000], ["30 days", 8640000]];
const BUCKETS = 300;
const POLL_MS = 2000;

/** @type {import("./market.js").MarketView} */
export function chartView(root, signal, state) {
  if (state.book.market.finalised) {
    root.append(card("Traded price", empty("A final market has no price history.")));
    return;
  }
  const choice = { runner: state.book.market.runners[0].runner, stepMs: PERIODS[0][1] };
  const [picker, periods] = [h("div", "picker"), h("div", "row")];
  const [price, volume] = [chart(signal, "Traded price", "tall"), chart(signal, "Traded volume", "short")];
  const view = resource(signal, () => load(state, { ...choice }), ({ candles, truncated, orders, end, stepMs }) => {
    price.element.hidden = volume.element.hidden = !candles.length;
    if (!candles.length) return empty("No trades in this period.");
    const last = candles[candles.length - 1];
    const range = { from: candles[0].at - stepMs, to: Math.max(end, last.at + stepMs), stepMs };
    /** @type {[number, number][]} */
    const points = [...candles, { ...last, at: range.to }].map(({ at, close }) => [at, close]);
    const marks = [fills(orders, "BACK", range.from), fills(orders, "LAY", range.from)];
    price.draw({
      ...range, format: decimalOdds, fit: true,
      series: [{ name: "Price", kind: "line", colour: "accent", points }, ...marks.filter((own) => own.points.length)],
    });
    volume.draw({
      ...range, format: shortMoney,
      series: [{ name: "Volume", kind: "bars", colour: "muted", points: candles.map((bar) => [bar.at, bar.volume]) }],
    });
    return truncated && notice("The period's oldest trades are left out.");
  }, POLL_MS);

  /** @param {Partial<typeof choice>} change */
  function choose(change) {
    Object.assign(choice, change);
    patch(picker, state.book.market.runners.map(({ runner, name }) =>
      chip(name, runner === choice.runner, () => choose({ runner }))));
    patch(periods, PERIODS.map(([name, stepMs]) => chip(name, stepMs === choice.stepMs, () => choose({ stepMs }))));
    view.refresh();
  }
  choose({});
  root.append(picker, card("Traded price", [view.element, price.element, volume.element], periods));
}

/** @param {import("./market-state.js").MarketState} state @param {{ runner: number, stepMs: number }} choice */
async function load({ path, book }, { runner, stepMs }) {
  const end = book.market.settled_at ?? Date.now();
  /** @type {[Prices, { orders: Order[] }]} */
  const [{ runners }, { orders }] = await Promise.all([
    get(`${path}/prices`, { runner, bucket_ms: stepMs, from: end - BUCKETS * stepMs }),
    store.account ? get(`${path}/orders`, { limit: 1000 }) : { orders: [] },
  ]);
  const { candles, truncated } = runners[0] ?? { candles: [] };
  return { candles, truncated, orders: orders.filter((order) => order.runner === runner), end, stepMs };
}

/** @param {Order[]} orders @param {Side} side @param {number} from @returns {import("../ui/chart.js").Series} */
function fills(orders, side, from) {
  const own = orders.flatMap((order) => (order.side === side && order.fills) || []).filter(({ at }) => at >= from);
  /** @type {[number, number][]} */
  const points = own.sort((a, b) => a.at - b.at).map(({ at, original_price }) => [at, original_price]);
  return side === "BACK"
    ? { name: "Your backs", kind: "up", colour: "back", points }
    : { name: "Your lays", kind: "down", colour: "lay", points };
}
