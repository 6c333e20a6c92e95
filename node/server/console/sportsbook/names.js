// The names of events, markets and runners, which odds, tickets and acts lack. Each is read when it is first drawn.

import { get } from "../core/api.js";
import { h } from "../core/dom.js";
import { changed } from "../core/store.js";

const READS_MAX = 3;
const ENTRIES_MAX = 1000;
const RETRY_MS = 3000;

/** @type {Map<string, { body?: any, at: number }>} By path, with the time of the last read. */
const entries = new Map();
let reads = 0;

/** @param {string} path */
async function read(path) {
  const entry = entries.get(path) ?? { at: 0 };
  if (entries.size >= ENTRIES_MAX) entries.delete(entries.keys().next().value);
  entries.set(path, Object.assign(entry, { at: Infinity }));
  reads++;
  entry.body = await get(path).catch(() => entry.body);
  entry.at = Date.now();
  reads--;
  changed();
}

/**
 * The body, if it is known. Otherwise a later frame will have it.
 * @param {string} path @param {number} ageMsMax After this time it is read again.
 */
function known(path, ageMsMax) {
  const { body, at = 0 } = entries.get(path) ?? {};
  if (reads < READS_MAX && Date.now() - at > (body ? ageMsMax : RETRY_MS)) read(path);
  return body;
}

/** @param {number} id @returns {Market | undefined} */
export const marketOf = (id, ageMsMax = Infinity) => known(`/markets/${id}`, ageMsMax);

/** @param {string} id @param {number} ageMsMax @returns {Match | undefined} */
export const eventOf = (id, ageMsMax) => known(`/matches/${id}`, ageMsMax);

/** @param {{ event_name: string, name: string }} market */
export const fullName = ({ event_name, name }) => [event_name, name].filter(Boolean).join(" · ");

/** @param {{ market: number, runner: number }} leg */
export const runnerName = ({ market, runner }) =>
  marketOf(market)?.runners.find((known) => known.runner === runner)?.name ?? `Runner ${runner}`;

/** @param {{ market: number, runner: number }} leg */
export function legName(leg) {
  const market = marketOf(leg.market);
  const where = market ? fullName(market) : `Market ${leg.market}`;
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
