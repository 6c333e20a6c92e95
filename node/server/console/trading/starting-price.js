// Describes bets at the starting price (SP).

import { money, odds } from "../core/format.js";

/** @param {Market} market */
export const takesSp = (market) => market.reconciliation === "PENDING" && market.status !== "CLOSED";

/**
 * The SP if the runner's auction ran now.
 * @param {RunnerSp[]} prices @param {number} id
 */
export function nearSp(prices, id) {
  const near = prices.find(({ runner }) => runner === id)?.near;
  return near ? odds(near) : "–";
}

/** @param {Side} side @param {SpTerms} terms */
export const spPrice = (side, { limit }) => (limit ? `SP ${side === "BACK" ? "≥" : "≤"} ${odds(limit)}` : "SP");

/** @param {Side} side @param {SpTerms} terms */
export const spAmount = (side, { liability }) => `${money(liability)}${side === "LAY" ? " liability" : ""}`;

/** @param {Side} side @param {SpTerms} terms */
export const spBet = (side, terms) => `${spAmount(side, terms)} at ${spPrice(side, terms)}`;
