// Cash-out: a button that shows the quote for the whole position, and a form that chooses the share.

import { ApiError, get } from "../core/api.js";
import { h, patch } from "../core/dom.js";
import { messageOf, money, odds, percent, plural, word } from "../core/format.js";
import { canBet } from "../core/store.js";
import { coalesce, every } from "../core/tasks.js";
import { openForm } from "../ui/dialog.js";
import { badge, button, chip, loading, notice, profit } from "../ui/parts.js";
import { cashOut } from "./bets.js";

export const QUOTE_POLL_MS = 1000;
const WHOLE_BP = 10000;
const SHARES_BP = [2500, 5000, 7500, WHOLE_BP];

/**
 * The quote for a whole position. `value` is absent if that is refused now, though a smaller share may not be.
 * @typedef {{ value?: number }} Offer
 */

/**
 * `null` if there is nothing to cash out.
 * @param {Market} market @param {MarketPosition | null} position @returns {Promise<Offer | null>}
 */
export async function loadOffer(market, position) {
  if (market.status === "CLOSED" || !position?.runners.some(({ if_win, if_lose }) => if_win !== if_lose)) return null;
  if (market.status !== "OPEN") return {};
  try {
    return await get(`/markets/${market.market}/cash-out`);
  } catch (error) {
    return error instanceof ApiError && error.code === "NOTHING_TO_CASH_OUT" ? null : {};
  }
}

/** @param {Market} market @param {Offer | null} offer */
export function cashOutButton(market, offer) {
  return offer && button(["Cash out", offer.value !== undefined && [" ", profit(offer.value)]],
    () => openCashOut(market.market), { class: "button cash-out", disabled: !canBet(market) });
}

/** @param {number} id The market. */
function openCashOut(id) {
  const [shares, details] = [h("div", { class: "row", role: "group", "aria-label": "Share" }), h("div", "stack")];
  const polling = new AbortController();
  let shareBp = WHOLE_BP;
  /** @type {{ market: Market, quote: CashOutQuote } | null} What the form shows. */
  let shown = null;
  const refresh = coalesce(async () => {
    if (!details.isConnected) return polling.abort();
    const asked = shareBp;
    try {
      const [market, quote] =
        await Promise.all([get(`/markets/${id}`), get(`/markets/${id}/cash-out`, { share_bp: asked })]);
      if (asked !== shareBp) return;
      shown = { market, quote };
      patch(details, quoteDetails(market, quote));
    } catch (error) {
      if (asked !== shareBp) return;
      shown = null;
      patch(details, notice(messageOf(error), "warn"));
    }
  });
  /** @param {number} chosen */
  function choose(chosen) {
    [shareBp, shown] = [chosen, null];
    patch(shares, SHARES_BP.map((share) => chip(percent(share), share === shareBp, () => choose(share))));
    patch(details, loading());
    refresh();
  }
  openForm({
    title: "Cash out",
    action: "Cash out",
    body: [shares, details],
    submit(reference) {
      if (!shown) throw new Error("There is no quote for this share.");
      cashOut(shown.market, shareBp, shown.quote.value, reference);
    },
  });
  choose(WHOLE_BP);
  every(polling.signal, QUOTE_POLL_MS, refresh);
}

/** @param {Market} market @param {CashOutQuote} quote */
function quoteDetails(market, { value, exposure, funds_needed, cancelled_orders, hedges }) {
  const runners = new Map(market.runners.map((runner) => [runner.runner, runner]));
  // The node bounds only a cash-out that names no least value, and this form names the quote.
  const isPoor = hedges.some(({ runner, side, price }) =>
    ((runners.get(runner)?.last_price ?? price) / price - 1) * (side === "BACK" ? 1 : -1) > 0.1);
  /** @param {string} name @param {Child} amount */
  const fact = (name, amount) => h("div", { class: "fact", "data-key": name }, h("dt", "", name), h("dd", "", amount));
  return [
    hedges.map(({ runner, side, price, size }) => h("p", { class: "row hedge", "data-key": runner },
      badge(word(side), side === "BACK" ? "back" : "lay"), h("span", "grow", runners.get(runner)?.name),
      h("b", "", `${money(size)} at ${odds(price)} or better`))),
    h("dl", "",
      fact("Your result, at worst", h("b", "", profit(value))),
      fact("Held until settlement", money(exposure)),
      funds_needed > 0 && fact("Reserve to add from your balance", money(funds_needed))),
    isPoor && notice("These prices are much worse than the last traded ones.", "warn"),
    cancelled_orders > 0 && notice(`This also cancels your ${plural(cancelled_orders, "unmatched bet")} here.`, "warn"),
    h("small", "muted", "If prices move against you first, nothing happens. Profit is paid at settlement, less any " +
      "commission. A void market or a non-runner can change the result."),
  ];
}
