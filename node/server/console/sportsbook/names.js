// The names of markets and runners, which odds and tickets lack. Each market is read once, when it is first drawn.

import { get, sleep } from "../core/api.js";
import { h } from "../core/dom.js";
import { changed } from "../core/store.js";

const READS_MAX = 3;
const MARKETS_MAX = 1000;
const RETRY_MS = 3000;

/** @type {Map<number, Market | undefined>} A market without a value is being read, or its read has just failed. */
const markets = new Map();
let reads = 0;

/** @param {number} id */
async function read(id) {
  if (markets.size >= MARKETS_MAX) markets.delete(markets.keys().next().value);
  markets.set(id, undefined);
  reads++;
  const market = await get(`/markets/${id}`).catch(() => undefined);
  reads--;
  markets.set(id, market);
  changed();
  if (!market) sleep(RETRY_MS).then(() => markets.delete(id));
}

/**
 * The market, if it is known. Otherwise a later frame will have it.
 * @param {number} id
 */
export function marketOf(id) {
  if (!markets.has(id) && reads < READS_MAX) read(id);
  return markets.get(id);
}

/** @param {{ market: number, runner: number }} leg */
export const runnerName = ({ market, runner }) =>
  marketOf(market)?.runners.find((known) => known.runner === runner)?.name ?? `Runner ${runner}`;

/** @param {{ market: number, runner: number }} leg */
export function legName(leg) {
  const market = marketOf(leg.market);
  const where = market ? [market.event_name, market.name].filter(Boolean).join(" · ") : `Market ${leg.market}`;
  return h("div", "grow anywhere", h("b", "", runnerName(leg)), h("small", "muted", where));
}

/**
 * Standard terms name the win market itself.
 * @param {EachWayTerms} terms @param {number} [runners] How many there are now, if that is known.
 */
export function eachWayText({ place_market, divisor }, runners) {
  if (divisor === 1) return "Each-way: win only";
  let places = marketOf(place_market)?.winners;
  if (places === 1 && !runners) return `Each-way 1/${divisor}, places by the runners at the off`;
  if (places === 1 && runners) places = runners < 8 ? 2 : runners < 16 || divisor === 5 ? 3 : 4;
  return `Each-way 1/${divisor}${places ? `, ${places} places` : ""}`;
}
