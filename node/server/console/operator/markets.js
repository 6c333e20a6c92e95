// The operator's list of markets.

import { get } from "../core/api.js";
import { h } from "../core/dom.js";
import { dateTime, money } from "../core/format.js";
import { may } from "../core/rights.js";
import { every } from "../core/tasks.js";
import { fullName } from "../sportsbook/names.js";
import { gapWarning, readStaff } from "../staff/deeds.js";
import { searchCard } from "../ui/controls.js";
import { Finder } from "../ui/finder.js";
import { badge, button, chip, heading, link, statusBadge } from "../ui/parts.js";
import { pagedResource, resource } from "../ui/resource.js";
import { table } from "../ui/table.js";
import { openNewMarket } from "./new-market.js";
import { pendingTable, readResults } from "./result.js";

const PAGE_ROWS = 50;
const POLL_MS = 3000;
/** @type {Record<string, object>} */
const FILTERS = {
  Unsettled: { statuses: "INACTIVE,OPEN,SUSPENDED" },
  Inactive: { statuses: "INACTIVE" },
  "In play": { statuses: "OPEN,SUSPENDED", in_play: true },
  Suspended: { statuses: "SUSPENDED" },
  Closed: { statuses: "CLOSED" },
};

/** @param {MarketSummary} market */
export const stateBadge = (market) => (market.finalised ? badge("Final") : statusBadge(market));

/** @param {MarketSummary[]} rows @param {Finder} [finder] */
function marketTable(rows, finder) {
  return table({
    label: "Markets", rows, key: ({ market }) => market, none: "No market matches.",
    columns: [
      ["Market", ({ market, name, event_name, event_details }) => {
        const event = event_name || event_details?.name;
        return link([event && [h("b", "", event), " · "], name], `#/operator/markets/${market}`);
      }, "anywhere"],
      ["Sport", (market) => market.event_details?.sport?.name ?? "–", "wide"],
      ["Event", (event) => (finder ? chip(event.event, false, () => finder.choose({ event })) : event.event), "wide"],
      ["Start", ({ market_time }) => (market_time ? dateTime(market_time) : "–"), "wide"],
      ["Status", stateBadge],
      ["Matched", ({ matched }) => money(matched), "num"],
      ["Number", ({ market }) => market, "num wide muted"],
    ],
  });
}

/**
 * Includes the final markets, by number.
 * @param {AbortSignal} signal @param {string} text
 */
function history(signal, text) {
  const view = pagedResource(signal, async (after) => {
    const { markets, next } = await get("/markets", { include_final: true, text, after, limit: PAGE_ROWS });
    return { rows: markets, next };
  }, marketTable);
  every(signal, POLL_MS, view.refresh);
  return view.element;
}

/** @param {AbortSignal} signal @param {string} text */
function pending(signal, text) {
  const matches = (/** @type {MarketName} */ row) => fullName(row).toLowerCase().includes(text.toLowerCase());
  /** @type {ReturnType<typeof resource>} */
  const view = resource(signal, () => Promise.all([readResults(), readStaff()]), ([{ results, complete }, staff]) =>
    [gapWarning(complete), pendingTable(results.filter(matches), staff, view.refresh)], POLL_MS);
  return view.element;
}

/** @type {ConsoleScreen} */
export function manageMarketsScreen(root, signal) {
  const create = may("runMarkets") && button("New market", () => openNewMarket(), { class: "button primary" });
  const finder = new Finder();
  /** @param {AbortSignal} shown @param {string} text @param {string} filter */
  function list(shown, text, filter) {
    if (filter === "All") return history(shown, text);
    if (filter === "Result pending") return pending(shown, text);
    Object.assign(finder.choice, { text, cursors: [] });
    const view = resource(shown, () => finder.load({ ...FILTERS[filter], limit: PAGE_ROWS }), (found) =>
      [h("div", "stack pad", finder.picker(found)), marketTable(found.markets, finder), finder.pager(found)], POLL_MS);
    finder.onchange = view.refresh;
    return view.element;
  }
  const filters = [...Object.keys(FILTERS), ...(may("readResults") ? ["Result pending"] : []), "All"];
  root.append(heading("Markets", create && "Choose a market to run or settle it.", create),
    searchCard(signal, "Search markets", filters, list));
}
