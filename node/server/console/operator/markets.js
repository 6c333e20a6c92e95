// The operator's list of markets.

import { get } from "../core/api.js";
import { h } from "../core/dom.js";
import { dateTime, money } from "../core/format.js";
import { may } from "../core/rights.js";
import { every } from "../core/tasks.js";
import { searchCard } from "../ui/controls.js";
import { badge, button, heading, link, statusBadge } from "../ui/parts.js";
import { pagedResource } from "../ui/resource.js";
import { table } from "../ui/table.js";
import { openNewMarket } from "./new-market.js";

const PAGE_ROWS = 50;
const POLL_MS = 3000;
/** @type {Record<string, object>} */
const FILTERS = {
  Unsettled: { statuses: "INACTIVE,OPEN,SUSPENDED" },
  Inactive: { statuses: "INACTIVE" },
  "In play": { statuses: "OPEN,SUSPENDED", in_play: true },
  Suspended: { statuses: "SUSPENDED" },
  Closed: { statuses: "CLOSED" },
  All: { include_final: true },
};

/** @param {MarketSummary} market */
export const stateBadge = (market) => (market.finalised ? badge("Final") : statusBadge(market));

/** @param {MarketSummary[]} rows */
function marketTable(rows) {
  return table({
    label: "Markets", rows, key: ({ market }) => market, none: "No market matches.",
    columns: [
      ["Market", ({ market, name, event_name, event_details }) => {
        const event = event_name || event_details?.name;
        return link([event && [h("b", "", event), " · "], name], `#/operator/markets/${market}`);
      }, "anywhere"],
      ["Sport", (market) => market.event_details?.sport?.name ?? "–", "wide"],
      ["Start", ({ market_time }) => (market_time ? dateTime(market_time) : "–"), "wide"],
      ["Status", stateBadge],
      ["Matched", ({ matched }) => money(matched), "num"],
      ["Number", ({ market }) => market, "num wide muted"],
    ],
  });
}

/** @param {AbortSignal} signal @param {string} text @param {string} filter */
function list(signal, text, filter) {
  const view = pagedResource(signal, async (after) => {
    const { markets, next } = await get("/markets", { ...FILTERS[filter], text, after, limit: PAGE_ROWS });
    return { rows: markets, next };
  }, marketTable);
  every(signal, POLL_MS, view.refresh);
  return view.element;
}

/** @type {ConsoleScreen} */
export function manageMarketsScreen(root, signal) {
  const create = may("runMarkets") && button("New market", () => openNewMarket(), { class: "button primary" });
  root.append(heading("Markets", create && "Choose a market to run or settle it.", create),
    searchCard(signal, "Search markets", Object.keys(FILTERS), list));
}
