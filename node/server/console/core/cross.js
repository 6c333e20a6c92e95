// Virtual offers, by the exchange's own arithmetic. A pot is a bet's stake plus its liability.

import { TICKS } from "./ticks.js";

const COMBINATIONS_MAX = 256;
const SIZE_MAX = 1e12;
/** A probability of 1 in fixed point. */
const CERTAIN = 1e13;
const DESCENDING = [...TICKS].reverse();

/**
 * The sizes by price that the other runners together offer to a bet on `side`.
 * @param {Side} side @param {Level[][]} others Each runner's resting orders of that side, best first.
 */
export function virtualOffers(side, others) {
  const queues = others.map((levels) =>
    levels.map(([price, size]) => ({ price, pot: (BigInt(size) * BigInt(price)) / 100n })));
  /** @type {Map<number, bigint>} */
  const pots = new Map();
  for (let count = 0; count < COMBINATIONS_MAX && queues.every((queue) => queue.length); count++) {
    const price = completingPrice(side, queues.map(([best]) => best.price));
    if (!price) break;
    const least = queues.map(([best]) => best.pot).reduce((a, b) => (a < b ? a : b));
    pots.set(price, (pots.get(price) ?? 0n) + least);
    for (const queue of queues) {
      queue[0].pot -= least;
      if (!queue[0].pot) queue.shift();
    }
  }
  /** @type {Level[]} */
  const levels = [...pots].map(([price, pot]) => [price, Math.min(Number((pot * 100n) / BigInt(price)), SIZE_MAX)]);
  return new Map(levels.filter(([, size]) => size));
}

/**
 * The best tick that makes a book of 100 % with `prices`.
 * @param {Side} side @param {number[]} prices
 */
function completingPrice(side, prices) {
  /** @param {number} price */
  const chance = (price) => (side === "BACK" ? Math.ceil : Math.floor)((100 * CERTAIN) / price);
  const rest = prices.reduce((rest, price) => rest - chance(price), CERTAIN);
  return side === "BACK" ? DESCENDING.find((tick) => chance(tick) >= rest) : TICKS.find((tick) => chance(tick) <= rest);
}
