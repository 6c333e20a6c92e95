// The markets that the sportsbook offers, with their prices, beside the ticket slip.

import { getPages } from "../core/api.js";
import { h } from "../core/dom.js";
import { count, odds, startTime } from "../core/format.js";
import { changed, store, watch } from "../core/store.js";
import { button, card, empty, loading, notice, statusBadge } from "../ui/parts.js";
import { resource } from "../ui/resource.js";
import { isPicked, toggle } from "./draft.js";
import { eachWayText, marketOf, runnerName } from "./names.js";
import { ticketSlip } from "./slip.js";
import { sportsbookHeading } from "./tickets.js";

const POLL_MS = 2000;
const LIST_AGE_MS = 15000;
const PAGES_MAX = 5;
const PAGE_ROWS = 20;

/** @typedef {MarketSummary & { odds: Odds }} Offered */

/** @param {MarketSummary} market */
const timeOf = (market) => market.market_time ?? Number.MAX_SAFE_INTEGER;

/** Reads the odds at each call, and the markets' names and times when an epoch has changed or they are old. */
function offeredMarkets() {
  let list = { rows: /** @type {MarketSummary[]} */ ([]), more: false, epochs: "", at: 0 };
  return async () => {
    const all = await getPages("/sportsbook/odds", "markets", { limit: 200 }, PAGES_MAX);
    /** @type {Map<number, Odds>} */
    const prices = new Map(all.rows.map((row) => [row.market, row]));
    const epochs = String(all.rows.map(({ market, epoch, status }) => [market, epoch, status]));
    if (epochs !== list.epochs || Date.now() > list.at + LIST_AGE_MS) {
      const query = { statuses: "open,suspended", limit: 200 };
      list = { ...(await getPages("/markets", "markets", query, PAGES_MAX)), epochs, at: Date.now() };
    }
    const rows = list.rows.flatMap((market) => {
      const known = prices.get(market.market);
      return known ? [{ ...market, status: known.status, odds: known }] : [];
    });
    rows.sort((a, b) => Number(a.in_play) - Number(b.in_play) || timeOf(a) - timeOf(b) || a.market - b.market);
    return { prices, rows, more: all.more || list.more };
  };
}

/** @type {ConsoleScreen} */
export function sportsbookScreen(root, signal) {
  /** @type {Map<number, Odds> | null} `null` before the first read and after a failed one. */
  let prices = null;
  let page = 0;
  const [read, slip] = [offeredMarkets(), ticketSlip(signal, () => prices)];
  async function load() {
    try {
      const offered = await read();
      prices = offered.prices;
      return offered;
    } catch (error) {
      prices = null;
      throw error;
    } finally {
      changed();
    }
  }
  /** @param {number} to */
  function turn(to) {
    page = to;
    list.redraw();
  }
  const list = resource(signal, load, ({ rows, more }) => {
    const lastPage = Math.max(Math.ceil(rows.length / PAGE_ROWS) - 1, 0);
    page = Math.min(page, lastPage);
    const shown = rows.slice(page * PAGE_ROWS, (page + 1) * PAGE_ROWS);
    return [
      section("Coming up", shown.filter((row) => !row.in_play), prices !== null),
      section("In play", shown.filter((row) => row.in_play), prices !== null),
      !shown.length && h("div", "card", empty("No market is on offer.")),
      more && notice(`Only the first ${count(PAGES_MAX * 200)} markets were read.`),
      lastPage > 0 && h("div", "row end",
        button("Previous", () => turn(page - 1), { disabled: page === 0 }),
        button("Next", () => turn(page + 1), { disabled: page === lastPage })),
    ];
  }, POLL_MS);
  list.element.onkeydown = (event) => {
    if (event.key.toLowerCase() !== "s" || event.ctrlKey || event.metaKey || event.altKey) return;
    event.preventDefault();
    slip.focus();
  };
  root.append(sportsbookHeading(), h("div", "sportsbook", list.element, slip.element));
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
