// Puts limits, bars and their refusals into words.

import { ApiError, send } from "../core/api.js";
import { dateTime, money } from "../core/format.js";

const REFUSALS = ["DEPOSIT_LIMIT", "STAKE_LIMIT", "LOSS_LIMIT", "EXCLUDED"];
const EXPLAIN_TIMEOUT_MS = 2000;
const PERIODS = { DAY: "daily", WEEK: "weekly", MONTH: "monthly" };

/** @param {Pick<Limit, "kind" | "period">} limit */
export const limitName = ({ kind, period }) => `${PERIODS[period]} ${kind.toLowerCase()} limit`;

/** @param {Limit} limit */
export const left = ({ amount, used }) => Math.max(amount - used, 0);

/**
 * Empty unless the account is barred.
 * @param {Protection | null} protection
 */
export function barText(protection) {
  const { exclusion, time_out_ends } = protection ?? {};
  const ends = Math.max(exclusion ? exclusion.ends ?? Infinity : 0, time_out_ends ?? 0);
  if (!ends) return "";
  const until = ends < Infinity ? ` until ${dateTime(ends)}` : "";
  return `This account ${exclusion ? "is self-excluded" : "has a time-out"}, and cannot bet or deposit${until}.`;
}

/**
 * Gives a refusal by a limit or a bar its figures, if they can be read. Other errors pass unchanged.
 * @param {unknown} error @param {number | "me"} account
 */
export async function withFigures(error, account) {
  if (!(error instanceof ApiError && REFUSALS.includes(error.code))) return error;
  /** @type {Protection | null} */
  const protection = await send("GET", `/accounts/${account}/limits`, undefined, { timeoutMs: EXPLAIN_TIMEOUT_MS })
    .catch(() => null);
  const [tightest] = (protection?.limits ?? []).filter(({ kind }) => `${kind}_LIMIT` === error.code)
    .sort((a, b) => left(a) - left(b));
  if (tightest) {
    error.message = `This would exceed the ${limitName(tightest)} of ${money(tightest.amount)}, `
      + `which has ${money(left(tightest))} left.`;
  } else if (error.code === "EXCLUDED") {
    error.message = barText(protection) || error.message;
  }
  return error;
}
