// A market's screen: its event, its status, the grid, ladder or chart, and the slip.

import { get } from "../core/api.js";
import { h, patch } from "../core/dom.js";
import { money, percent, plural, startTime } from "../core/format.js";
import { site } from "../core/site.js";
import { store, watch } from "../core/store.js";
import { follow } from "../core/stream.js";
import { every, keepLoaded } from "../core/tasks.js";
import { heading, link, loading, notice, profit } from "../ui/parts.js";
import { gridView } from "./grid.js";
import { chartView } from "./history.js";
import { ladderView } from "./ladders.js";
import { MarketState } from "./market-state.js";
import { ordersCard } from "./orders.js";
import { followPending, restText, scoreText, winnersText } from "./score.js";
import { Slip } from "./slip.js";

/** @typedef {(root: HTMLElement, signal: AbortSignal, state: MarketState, slip: Slip | null) => void} MarketView */

const SCORE_POLL_MS = 2000;
/** @type {Record<string, [title: string, view: MarketView]>} */
const VIEWS = { "": ["Grid", gridView], ladder: ["Ladder", ladderView], chart: ["Chart", chartView] };

/** @param {number} market @param {string} view */
const address = (market, view) => `#/markets/${market}${view && `/${view}`}`;

/** @type {ConsoleScreen} */
export function marketScreen(root, signal, [id, view = ""]) {
  follow([Number(id)]);
  let isShown = false;
  watch(signal, () => {
    if (isShown) return;
    const book = store.books.get(Number(id));
    isShown = book !== undefined;
    if (book) show(root, signal, new MarketState(signal, book), view);
    else patch(root, store.problem ? [heading(`Market ${id}`, ""), notice(store.problem, "bad")] : loading());
  });
}

/** @param {HTMLElement} root @param {AbortSignal} signal @param {MarketState} state @param {string} view */
function show(root, signal, state, view) {
  const { event, event_name, name } = state.book.market;
  const slip = store.account && new Slip(signal, state);
  const [head, content, orders] = [h("div", "card market-head"), h("div", "stack"), h("div")];
  /** @type {MarketSummary[]} */
  let siblings = [];
  keepLoaded(signal, [], async () => (siblings = (await get("/markets", { events: event, limit: 200 })).markets));
  const score = liveScore(signal, event);
  const withPending = followPending(signal, () => [state.book.market]);
  document.title = `${event_name} · ${name} · ${site.name}`;
  root.replaceChildren(h("div", slip ? "trading" : "",
    h("div", "stack", head, score, content),
    slip && h("div", "stack side", slip.element, orders)));
  watch(signal, () => {
    root.classList.toggle("stale", !store.live);
    content.classList.toggle("paused", state.book.market.status !== "OPEN");
    patch(head, header(state, siblings, view), banner(state, withPending(state.book.market)));
    if (slip) patch(orders, ordersCard(state));
  });
  VIEWS[view][1](content, signal, state, slip);
}

/**
 * Hidden until the event has a score. An event that is no match is read once.
 * @param {AbortSignal} signal @param {number} event
 */
function liveScore(signal, event) {
  const element = h("p", { class: "card pad", id: "score", hidden: true, "aria-live": "polite" });
  let isMatch = Number.isSafeInteger(event);
  async function read() {
    /** @type {Match | undefined} */
    const match = isMatch ? await get(`/matches/${event}`).catch(() => undefined) : undefined;
    if (match) isMatch = match.home != null;
    if (element.textContent !== scoreText(match)) element.textContent = scoreText(match);
    element.hidden = !element.textContent;
  }
  read();
  every(signal, SCORE_POLL_MS, read);
  return element;
}

/** @param {MarketState} state @param {MarketSummary[]} siblings The event's markets. @param {string} view */
function header({ book }, siblings, view) {
  const { market } = book;
  const event = siblings[0]?.event_details;
  const others = siblings.filter((other) => other.market !== market.market && other.status !== "CLOSED");
  const context = [event?.sport?.name, event?.competition?.name ?? event?.venue, startTime(market)].filter(Boolean);
  return [
    h("div", "title",
      h("h1", { title: market.event_name }, market.event_name),
      h("b", { id: "matched" }, money(book.matched)),
      h("small", "muted", context.join(" · ")),
      h("small", "muted", "matched")),
    h("div", "views",
      h("nav", { class: "tabs grow", "aria-label": "Markets of the event" },
        [market, ...others].sort((a, b) => a.market - b.market)
          .map((other) => link(other.name, address(other.market, view), other === market))),
      h("nav", { class: "tabs", "aria-label": "Views" },
        Object.entries(VIEWS).map(([key, [title]]) => link(title, address(market.market, key), key === view)),
        !store.account && link("Manage", `#/operator/markets/${market.market}`))),
  ];
}

/**
 * One line until betting has ended, so that a change of status moves nothing below it.
 * @param {MarketState} state @param {Market} market
 */
function banner({ cleared }, market) {
  /** @param {string} tone @param {string} title @param {Child[]} text */
  const line = (tone, title, ...text) => h("p", { class: `banner ${tone}`, role: "status" }, h("b", "", title), text);
  const commission = market.commission_bp ? `${percent(market.commission_bp)} commission` : "no commission";
  const terms = `${market.winners > 1 ? `${plural(market.winners, "winner")} · ` : ""}${commission}`;
  if (!store.live) return line("bad", "Prices are out of date", store.problem);
  if (market.status === "INACTIVE") return line("", "Not open yet");
  if (market.pending_result) {
    // A screen reader would announce every step of the countdown.
    return line("warn pending", "Result pending", winnersText(market.pending_result), " · ",
      h("span", { "aria-live": "off" }, restText(market.pending_result)));
  }
  if (market.status === "SUSPENDED") return line("warn", "Suspended", "You can cancel, but not bet.");
  if (market.status === "CLOSED") {
    const own = cleared && ["Your result after commission: ", profit(cleared.net - cleared.commission)];
    return market.result?.void ? line("", "Void", "All stakes are returned.") : line("", "Settled", own);
  }
  if (market.in_play) return line("good", "In play", `Bet delay ${market.bet_delay_s} s · ${terms}`);
  return line("", "Open", `Minimum stake ${money(market.min_stake)} · ${terms}`);
}
