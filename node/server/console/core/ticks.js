// The 350 valid prices, in hundredths.

import { decimalOdds, oddsStyle } from "./format.js";
import { parseDecimal } from "./parse.js";

/** Each band's highest price and its increment. */
const BANDS = [
  [200, 1], [300, 2], [400, 5], [600, 10], [1000, 20], [2000, 50], [3000, 100], [5000, 200], [10000, 500],
  [100000, 1000],
];

/** Ascending. */
export const TICKS = BANDS.flatMap(([top, step], band) => {
  const bottom = BANDS[band - 1]?.[0] ?? 100;
  return Array.from({ length: (top - bottom) / step }, (_, index) => bottom + (index + 1) * step);
});

/**
 * The next tick above or below any price, or the ladder's end.
 * @param {number} price @param {number} direction
 */
export function nextTick(price, direction) {
  if (direction > 0) return TICKS.find((tick) => tick > price) ?? TICKS[TICKS.length - 1];
  return TICKS.filter((tick) => tick < price).pop() ?? TICKS[0];
}

/** @param {string} text */
export function parsePrice(text) {
  // "+150" must not become a price of 150.
  if (oddsStyle !== "Decimal" && /[+\-−/]/.test(text.normalize("NFKC"))) {
    throw new Error("Enter the price as decimal odds, such as 2.50.");
  }
  const price = parseDecimal(text, 2, "price");
  if (TICKS.includes(price)) return price;
  const [below, above] = [nextTick(price, -1), nextTick(price, 1)];
  if (below === above) throw new Error("The price must be from 1.01 to 1000.");
  const nearest = [below, above].map(decimalOdds).join(" and ");
  throw new Error(`${decimalOdds(price)} is not a valid price. The nearest are ${nearest}.`);
}
