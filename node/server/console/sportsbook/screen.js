// The markets that the sportsbook offers, with their prices, beside the ticket slip.

import { get } from "../core/api.js";
import { h } from "../core/dom.js";
import { odds, startTime } from "../core/format.js";
import { changed, store, watch } from "../core/store.js";
import { followPending, pendingText } from "../trading/score.js";
import { Finder } from "../ui/finder.js";
import { button, card, empty, loading, statusBadge } from "../ui/parts.js";
import { resource } from "../ui/resource.js";
import { draft, isPicked, toggle } from "./draft.js";
import { eachWayText, marketOf, runnerName } from "./names.js";
import { ticketSlip } from "./slip.js";
import { sportsbookHeading } from "./tickets.js";

const POLL_MS = 2000;
const LIST_AGE_MS = 15000;
const PAGE_ROWS = 20;

/** @typedef {MarketSummary & { odds: Odds }} Offered */

const finder = new Finder();

/** Reads the odds at each call, and the page of markets when the choice or an epoch has changed, or it is old. */
function offeredMarkets() {
  /** @type {{ found: FoundMarkets, state: string, at: number } | undefined} */
  let list;
  return async () => {
    /** @type {{ markets: Odds[], next?: number }} */
    const first = await get("/sportsbook/odds", { limit: 200 });
    const state = JSON.stringify([finder.choice, first.markets.map(({ market, epoch }) => [market, epoch])]);
    if (state !== list?.state || Date.now() > list.at + LIST_AGE_MS) {
      const found = await finder.load({ statuses: "open,suspended", offered: true, limit: PAGE_ROWS });
      list = { found, state, at: Date.now() };
    }
    const { found } = list;
    const prices = new Map(first.markets.map((row) => [row.market, row]));
    const missing = [...found.markets, ...draft.legs].filter(({ market }) => first.next && !prices.has(market));
    await Promise.all(missing.map(async ({ market }) => prices.set(market, await get(`/markets/${market}/odds`))));
    const rows = found.markets.flatMap((market) => {
      const known = prices.get(market.market);
      return known ? [{ ...market, status: known.status, odds: known }] : [];
    });
    return { prices, rows, found };
  };
}

/** @type {ConsoleScreen} */
export function sportsbookScreen(root, signal) {
  /** @type {Map<number, Odds> | null} `null` before the first read and after a failed one. */
  let prices = null;
  const [read, slip] = [offeredMarkets(), ticketSlip(signal, () => prices)];
  async function load() {
    try {
      const offered = await read();
      [prices, shown] = [offered.prices, offered.rows];
      return offered;
    } catch (error) {
      prices = null;
      throw error;
    } finally {
      changed();
    }
  }
  /** @type {Offered[]} */
  let shown = [];
  const withPending = followPending(signal, () => shown);
  const list = resource(signal, load, ({ rows, found }) => [
    finder.picker(found, finder.inPlayChip()),
    section("Coming up", rows.filter((row) => !row.in_play).map(withPending), prices !== null),
    section("In play", rows.filter((row) => row.in_play).map(withPending), prices !== null),
    !rows.length && h("div", "card", empty("No market is on offer.")),
    finder.pager(found),
  ], POLL_MS);
  finder.onchange = list.refresh;
  list.element.onkeydown = (event) => {
    if (event.key.toLowerCase() !== "s" || event.ctrlKey || event.metaKey || event.altKey) return;
    event.preventDefault();
    slip.focus();
  };
  root.append(sportsbookHeading("", finder.searchBox()), h("div", "sportsbook", list.element, slip.element));
  watch(signal, list.redraw);
}

/** @param {string} title @param {Offered[]} rows @param {boolean} isLive */
function section(title, rows, isLive) {
  return rows.length > 0
    && h("div", { "data-key": title }, card(title, h("ul", "offers", rows.map((row) => marketRow(row, isLive)))));
}

/** @param {Offered} row @param {boolean} isLive */
function marketRow(row, isLive) {
  const { market, odds: { each_way, runners } } = row;
  const details = [row.name, row.event_details?.sport?.name, each_way && eachWayText(each_way, runners.length)];
  return h("li", { "data-key": market },
    h("div", "row spread",
      h("h3", "anywhere", row.event_name, " ", h("small", "muted", details.filter(Boolean).join(" · "))),
      h("small", "muted", row.status === "OPEN" && !row.in_play ? startTime(row) : statusBadge(row))),
    row.pending_result && h("small", "ink-warn anywhere", pendingText(row.pending_result)),
    marketOf(market) ? h("div", { class: "picks", role: "group", "aria-label": `${row.event_name} ${row.name}` },
      runners.map(({ runner, price }) => pick({ market, runner, price: (isLive && price) || 0 }))) : loading());
}

/**
 * A runner without a price keeps the focus, which `disabled` would drop at each suspension.
 * @param {NewLeg} leg Its price is 0 if it has none.
 */
function pick(leg) {
  const isUsable = isPicked(leg) || (leg.price > 0 && !store.bar);
  const label = [h("span", "", runnerName(leg)), " ", h("b", "", leg.price ? odds(leg.price) : "–")];
  return button(label, () => isUsable && toggle(leg), {
    class: "button pick", "data-key": leg.runner, "data-flash": leg.price,
    "aria-pressed": `${isPicked(leg)}`, "aria-disabled": `${!isUsable}`,
  });
}
