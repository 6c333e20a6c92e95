// The list of markets, by sport and start time, with live prices.

import { getPages } from "../core/api.js";
import { h, patch } from "../core/dom.js";
import { count, shortMoney, startTime } from "../core/format.js";
import { store, watch } from "../core/store.js";
import { follow } from "../core/stream.js";
import { button, card, chip, empty, heading, notice, statusBadge } from "../ui/parts.js";
import { resource } from "../ui/resource.js";
import { priceButton, virtualLegend } from "./grid.js";
import { prepareSlip } from "./slip.js";

const PAGES_MAX = 5;
const PAGE_ROWS = 30;
const RUNNERS_SHOWN = 3;
const POLL_MS = 4000;

/** Kept while the user visits a market. */
const filter = { text: "", sport: "", inPlay: false, page: 0 };

/** @param {MarketSummary} market */
const sportOf = (market) => market.event_details?.sport?.name ?? "Other";
/** @param {MarketSummary} market */
const timeOf = (market) => market.market_time ?? Number.MAX_SAFE_INTEGER;

/** @returns {Promise<{ rows: MarketSummary[], more: boolean }>} */
async function load() {
  const query = { statuses: "open,suspended", text: filter.text.trim(), limit: 200 };
  const list = await getPages("/markets", "markets", query, PAGES_MAX);
  list.rows.sort((a, b) => b.in_play - a.in_play || timeOf(a) - timeOf(b) || a.event - b.event || a.market - b.market);
  return list;
}

/** @type {ConsoleScreen} */
export function marketsScreen(root, signal) {
  const search = h("input", {
    type: "search", value: filter.text, placeholder: "Event, venue or market", "aria-label": "Search", maxlength: 100,
  });
  const picker = h("div", "picker");
  const list = resource(signal, load, ({ rows, more }) => {
    const sports = [...new Set(["", filter.sport, ...rows.map(sportOf)])].sort();
    patch(picker,
      sports.map((sport) => chip(sport || "All sports", sport === filter.sport, () => choose({ sport }))),
      chip("In play only", filter.inPlay, () => choose({ inPlay: !filter.inPlay })));
    const found = rows.filter((row) => ["", sportOf(row)].includes(filter.sport) && (row.in_play || !filter.inPlay));
    const lastPage = Math.max(Math.ceil(found.length / PAGE_ROWS) - 1, 0);
    const page = Math.min(filter.page, lastPage);
    const shown = found.slice(page * PAGE_ROWS, (page + 1) * PAGE_ROWS);
    follow(shown.map(({ market }) => market));
    return [
      !store.live && store.problem && notice(`Prices are out of date. ${store.problem}`, "bad"),
      section("In play", shown.filter((row) => row.in_play)),
      section("Coming up", shown.filter((row) => !row.in_play)),
      virtualLegend(shown),
      !shown.length && h("div", "card", empty(rows.length || filter.text ? "No market matches." : "No open markets.")),
      more && notice(`Only ${count(rows.length)} markets were read. Search to find the others.`),
      lastPage > 0 && h("div", "row end",
        button("Previous", () => choose({ page: page - 1 }), { disabled: page === 0 }),
        button("Next", () => choose({ page: page + 1 }), { disabled: page === lastPage })),
    ];
  }, POLL_MS);

  /** @param {Partial<typeof filter>} change */
  function choose(change) {
    Object.assign(filter, { page: 0 }, change);
    list.redraw();
  }
  search.oninput = () => {
    choose({ text: search.value });
    list.refresh();
  };
  root.append(heading("Exchange", "Back an outcome to happen, or lay it not to.", search), picker, list.element);
  watch(signal, () => {
    root.classList.toggle("stale", !store.live);
    list.redraw();
  });
}

/** @param {string} title @param {MarketSummary[]} rows */
function section(title, rows) {
  return rows.length > 0 && h("div", { "data-key": title }, card(title, h("ul", "coupon", rows.map(marketRow))));
}

/** @param {MarketSummary} summary */
function marketRow(summary) {
  const book = store.books.get(summary.market);
  const market = book?.market ?? summary;
  const href = `#/markets/${market.market}`;
  const runners = book?.market.runners.filter(({ status }) => status === "ACTIVE") ?? [];
  const details = [market.name, sportOf(summary), runners.length > RUNNERS_SHOWN && `${runners.length} runners`];
  const quotes = book && runners.slice(0, RUNNERS_SHOWN).map((runner) => h("div", "quote",
    h("small", "", runner.name),
    /** @type {Side[]} */ (["BACK", "LAY"]).map((side) => priceButton(book, runner, side, 0, (price) => {
      if (price) prepareSlip(market.market, runner.runner, side, price);
      location.hash = href;
    }))));
  return h("li", { "data-key": market.market, class: market.status !== "OPEN" && "paused" },
    h("small", "when muted", market.status === "OPEN" && !market.in_play ? startTime(market) : statusBadge(market)),
    h("a", { href }, h("b", "", market.event_name), h("small", "muted", details.filter(Boolean).join(" · "))),
    h("small", "volume muted wide", h("b", "", shortMoney(book?.matched ?? market.matched)), " matched"),
    h("div", "quotes", quotes));
}
