// Markets and prices without a login. A price leads to its market, by way of signing in.

import { noAnswer } from "../core/api.js";
import { h } from "../core/dom.js";
import { currency, odds, plural, shortMoney, startTime, word } from "../core/format.js";
import { oddsPicker } from "../ui/controls.js";
import { Finder } from "../ui/finder.js";
import { badge, button, empty, heading, statusBadge } from "../ui/parts.js";
import { resource } from "../ui/resource.js";

const POLL_MS = 2000;

const finder = new Finder();

/** The browser revalidates its copy by the ETag. */
async function load() {
  const given = Object.entries(finder.query()).filter(([, value]) => value != null && value !== "");
  const query = new URLSearchParams(given.map(([name, value]) => [name, String(value)]));
  const response = await fetch(`/v1/public/markets?${query}`, { cache: "no-cache" }).catch(noAnswer);
  const body = await response.json().catch(noAnswer);
  if (!response.ok) throw new Error(body.error?.message);
  return body;
}

/** @param {AbortSignal} signal */
export function publicMarkets(signal) {
  const list = resource(signal, load, (found) => [
    finder.picker(found, finder.inPlayChip()),
    h("div", "card", found.markets.length ? h("ul", "coupon", found.markets.map(row)) : empty("No open markets.")),
    finder.pager(found),
  ], POLL_MS);
  finder.onchange = list.refresh;
  const subtitle = `Back an outcome to happen, or lay it not to. Amounts are in ${currency.currency}.`;
  return h("div", "stack", heading("Exchange", subtitle, finder.searchBox(), oddsPicker(list.redraw)), list.element);
}

/** @param {PublicMarket} market */
function row(market) {
  const { event_details: event, score, others } = market;
  const href = `#/markets/${market.market}`;
  /** @param {PublicMarket["runners"][0]} runner @param {"back" | "lay"} side */
  function price(runner, side) {
    const { name, [side]: offer } = runner;
    const content = offer ? [h("b", "", odds(offer.price)), " ", h("small", "", shortMoney(offer.size))] : "–";
    const terms = offer ? ` at ${odds(offer.price)}, ${shortMoney(offer.size)} available` : ", no offer";
    const label = `${word(side)} ${name}${terms}`;
    return button(content, () => (location.hash = href), { class: `price best ${side}`, "aria-label": label });
  }
  return h("li", { "data-key": market.market, class: market.status !== "OPEN" && "paused" },
    h("small", "when muted", market.status === "OPEN" && !market.in_play ? startTime(market) : statusBadge(market)),
    h("div", "row",
      h("a", { href }, h("b", "", market.event_name || event?.name,
        score && [" ", badge(`${score.home}-${score.away}`)]),
        h("small", "muted", [market.name, (event?.competition ?? event?.sport)?.name].filter(Boolean).join(" · "))),
      others > 0 && button(`+${others}`, () => finder.choose({ event: market }),
        { class: "chip", "aria-label": `${plural(others, "more market")} of ${market.event_name}` })),
    h("small", "volume muted wide", h("b", "", shortMoney(market.matched)), " matched"),
    h("div", "quotes", market.runners.map((runner) =>
      h("div", "quote", h("small", "", runner.name), price(runner, "back"), price(runner, "lay")))));
}
