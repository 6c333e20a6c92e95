// A match's score, and results that rest before they pay, in words.

import { get, sleep } from "../core/api.js";
import { changed, watch } from "../core/store.js";
import { coalesce, every } from "../core/tasks.js";

const NAMES_SHOWN = 3;
const POLL_MS = 2000;
const READ_GAP_MS = 150;

/**
 * Empty before the first report.
 * @param {Match | undefined} match
 */
export function scoreText(match) {
  if (!match?.live) return "";
  const { home, away, live, half_time, full_time } = match;
  const half = half_time ? ` (half-time ${half_time.home}-${half_time.away})` : "";
  return `${full_time ? "Full time: " : ""}${home} ${live.home}-${live.away} ${away}${half}`;
}

/** @param {Pick<PendingResult, "result" | "winners">} outcome */
export function winnersText({ result, winners }, namesMax = NAMES_SHOWN) {
  if (result.void || !winners.length) return result.void ? "Void" : "No winner";
  const more = winners.length > namesMax ? ` and ${winners.length - namesMax} more` : "";
  const isShared = result.fractions.some(({ numerator, denominator }) => numerator > 0 && numerator < denominator);
  const title = `${winners.length > 1 ? "Winners" : "Winner"}${isShared ? ", not all in full" : ""}`;
  return `${title}: ${winners.slice(0, namesMax).join(", ")}${more}`;
}

/** @param {PendingResult} pending */
export function restText({ stopped, seconds_left }) {
  if (stopped) return "Payout stopped for a review";
  return seconds_left == null ? "Waits for confirmation" : `Pays in about ${seconds_left}\u00a0s`;
}

/** @param {PendingResult} pending */
export const pendingText = (pending) => `${restText(pending)} · ${winnersText(pending)}`;

/**
 * Neither the stream nor a list has pending results, so this polls the suspended ones of the `shown` markets, one at a
 * time. The returned function adds a market's pending result to it.
 * @param {AbortSignal} signal @param {() => { market: number, status: MarketStatus }[]} shown
 */
export function followPending(signal, shown) {
  /** @type {Map<number, PendingResult | undefined>} */
  const known = new Map();
  const suspended = () => shown().filter(({ status }) => status === "SUSPENDED").map(({ market }) => market);
  const read = coalesce(async () => {
    for (const id of known.keys()) if (!suspended().includes(id)) known.delete(id);
    for (const id of suspended()) {
      if (signal.aborted) return;
      known.set(id, known.get(id));
      // Once it has paid, the last words stay until the screen shows the market closed.
      await get(`/markets/${id}`).then((now) => now.result || known.set(id, now.pending_result), () => null);
      changed();
      await sleep(READ_GAP_MS);
    }
  });
  every(signal, POLL_MS, read);
  watch(signal, () => suspended().some((id) => !known.has(id)) && read());
  /** @template {{ market: number, status: MarketStatus }} Row @param {Row} row */
  return (row) => ({ ...row, pending_result: row.status === "SUSPENDED" ? known.get(row.market) : undefined });
}
