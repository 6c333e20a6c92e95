// The list of markets, by sport and start time, with live prices.

import { h } from "../core/dom.js";
import { plural, shortMoney, startTime } from "../core/format.js";
import { store, watch } from "../core/store.js";
import { follow } from "../core/stream.js";
import { Finder } from "../ui/finder.js";
import { badge, button, card, empty, heading, notice, statusBadge } from "../ui/parts.js";
import { resource } from "../ui/resource.js";
import { priceButton, virtualLegend } from "./grid.js";
import { followPending, pendingText } from "./score.js";
import { prepareSlip } from "./slip.js";

const PAGE_ROWS = 30;
const RUNNERS_SHOWN = 3;
const POLL_MS = 4000;

/** Kept while the user visits a market. */
const finder = new Finder();

/** @type {ConsoleScreen} */
export function marketsScreen(root, signal) {
  const load = () => finder.load({ statuses: "open,suspended", per_event: !finder.choice.event, limit: PAGE_ROWS });
  /** @type {FoundMarket[]} */
  let shown = [];
  const withPending = followPending(signal, () => shown);
  const list = resource(signal, load, (found) => {
    shown = found.markets.map(withPending);
    const { text, inPlay } = finder.choice;
    follow(shown.map(({ market }) => market));
    return [
      finder.picker(found, finder.inPlayChip()),
      !store.live && store.problem && notice(`Prices are out of date. ${store.problem}`, "bad"),
      section("In play", shown.filter((row) => row.in_play)),
      section("Coming up", shown.filter((row) => !row.in_play)),
      virtualLegend(shown),
      !shown.length
        && h("div", "card", empty(found.groups.length || text || inPlay ? "No market matches." : "No open markets.")),
      finder.pager(found),
    ];
  }, POLL_MS);
  finder.onchange = list.refresh;
  root.append(heading("Exchange", "Back an outcome to happen, or lay it not to.", finder.searchBox()), list.element);
  watch(signal, () => {
    root.classList.toggle("stale", !store.live);
    list.redraw();
  });
}

/** @param {string} title @param {FoundMarket[]} rows */
function section(title, rows) {
  return rows.length > 0 && h("div", { "data-key": title }, card(title, h("ul", "coupon", rows.map(marketRow))));
}

/** @param {FoundMarket} summary */
function marketRow(summary) {
  const book = store.books.get(summary.market);
  const market = { ...(book?.market ?? summary), pending_result: summary.pending_result };
  const href = `#/markets/${market.market}`;
  const runners = book?.market.runners.filter(({ status }) => status === "ACTIVE") ?? [];
  const { event_details: event, score, others } = summary;
  const details = [
    market.name, (event?.competition ?? event?.sport)?.name,
    runners.length > RUNNERS_SHOWN && `${runners.length} runners`,
  ];
  const quotes = book && runners.slice(0, RUNNERS_SHOWN).map((runner) => h("div", "quote",
    h("small", "", runner.name),
    /** @type {Side[]} */ (["BACK", "LAY"]).map((side) => priceButton(book, runner, side, 0, (price) => {
      if (price) prepareSlip(market.market, runner.runner, side, price);
      location.hash = href;
    }))));
  return h("li", { "data-key": market.market, class: market.status !== "OPEN" && "paused" },
    h("small", "when muted", market.status === "OPEN" && !market.in_play ? startTime(market) : statusBadge(market)),
    h("div", "row",
      h("a", { href }, h("b", "", market.event_name, score && [" ", badge(`${score.home}-${score.away}`)]),
        h("small", "muted", details.filter(Boolean).join(" · ")),
        market.status === "SUSPENDED" && market.pending_result
          && h("small", "ink-warn", pendingText(market.pending_result))),
      others > 0 && button(`+${others}`, () => finder.choose({ event: summary }),
        { class: "chip", "aria-label": `${plural(others, "more market")} of ${market.event_name}` })),
    h("small", "volume muted wide", h("b", "", shortMoney(book?.matched ?? market.matched)), " matched"),
    h("div", "quotes", quotes));
}
