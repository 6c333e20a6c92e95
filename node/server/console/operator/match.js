// The card that acts on all markets of an event, and reports a match's score.

import { get, send, write } from "../core/api.js";
import { h } from "../core/dom.js";
import { dateTime, word } from "../core/format.js";
import { parseDecimal } from "../core/parse.js";
import { may } from "../core/rights.js";
import { scoreText } from "../trading/score.js";
import { select } from "../ui/controls.js";
import { decimalInput, field, openForm } from "../ui/dialog.js";
import { button, card, link, notice, statusBadge, toastError } from "../ui/parts.js";
import { resource } from "../ui/resource.js";
import { table } from "../ui/table.js";

const POLL_MS = 1000;
/** @type {Record<string, [label: string, effect: string]>} */
const PERIODS = {
  live: ["Live", "A goal suspends all markets, and cancels the orders that do not persist."],
  half_time: ["Final at half-time", "This settles or corrects the markets that depend on the first half."],
  full_time: ["Final at full time", "This settles or corrects the markets. Leave out extra time and penalties."],
};

/** @param {Match} match @param {() => void} done */
function openScore(match, done) {
  const [home, away] = [match.live?.home ?? 0, match.live?.away ?? 0].map((goals) => decimalInput(String(goals)));
  const period = select(Object.entries(PERIODS).map(([key, [label]]) => [key, label]));
  const teams = h("div", "field-pairs", field(`${match.home}`, home), field(`${match.away}`, away));
  openForm({
    title: "Report the score",
    action: "Review",
    body: [teams, field("Period", period)],
    submit() {
      const score = { home: parseDecimal(home.value, 0, "goals"), away: parseDecimal(away.value, 0, "goals") };
      const [label, effect] = PERIODS[period.value];
      const words = `${label}: ${match.home} ${score.home}-${score.away} ${match.away}.`;
      confirm(match, "score", { [period.value]: score }, [notice(h("b", "", words)), h("p", "", effect)], done);
    },
  });
}

/** @param {Match} match @param {string} verb @param {object} fields @param {Child} body @param {() => void} done */
function confirm({ event, name }, verb, fields, body, done) {
  openForm({
    title: `Confirm for ${name}`,
    action: "Confirm",
    danger: true,
    body,
    explained: true,
    submit: (reference, options) =>
      write("POST", `/matches/${event}/${verb}`, { ...fields, reference }, options).then(done),
  });
}

/** @param {Match} match @param {() => void} done */
function openPostponement({ event }, done) {
  const time = h("input", { type: "datetime-local" });
  openForm({
    title: "Postpone the event",
    action: "Postpone",
    body: field("New start", time, "Leave it empty to suspend the event until it has one."),
    submit(reference) {
      const start = time.value ? new Date(time.value).getTime() : null;
      return write("POST", `/matches/${event}/postpone`, { start, reference }).then(done);
    },
  });
}

/** @param {Match} match @param {() => void} done */
function openKickOff({ event }, done) {
  openForm({
    title: "Turn the event in play",
    action: "Turn all in play",
    body: h("p", "", "Unmatched orders lapse unless they persist. This cannot be undone."),
    submit: () => send("POST", `/matches/${event}/in-play`).then(done),
  });
}

/** @param {Match} match @param {() => void} done */
function actions(match, done) {
  const atOnce = (/** @type {string} */ verb) => () =>
    send("POST", `/matches/${match.event}/${verb}`).then(done, toastError);
  const voiding = h("p", "", "Every market without a result becomes void, and its stakes are returned.");
  return h("div", "row pad",
    match.home && button("Report score", () => openScore(match, done), { class: "button primary" }),
    match.markets.some(({ status }) => status !== "CLOSED") && [
      button("Suspend all", atOnce("suspend")),
      button("Open all", atOnce("open")),
      button("All in play", () => openKickOff(match, done)),
      button("Postpone", () => openPostponement(match, done)),
      button("Void all", () => confirm(match, "void", {}, voiding, done)),
    ]);
}

/** @param {Match["markets"][0]} market @param {() => void} done */
function note({ market, name, shut, disagrees }, done) {
  if (!shut) return disagrees && "Its result is not the score's";
  return h("div", "row", word(shut), shut === "RELATED_MARKET_CHANGED" && may("runMarkets")
    && button("Dismiss", () => openForm({
      title: `Let ${name} open`, action: "Dismiss", danger: true, explained: true,
      body: h("p", "", "A market with the same runners has a non-runner or a result. Bettors may know it."),
      submit: (_, options) => send("POST", `/markets/${market}/dismiss`, {}, options).then(done),
    }), { "aria-label": `Dismiss for ${name}` }));
}

/**
 * Empty for an event with one market and no score.
 * @param {AbortSignal} signal @param {number} event
 */
export function matchCard(signal, event) {
  function done() {
    view.refresh();
  }
  const view = resource(signal, () => get(`/matches/${event}`), (/** @type {Match} */ match) =>
    (match.home || match.markets.length > 1) && card("The whole event", [
      h("p", "pad", scoreText(match) || (match.start ? `Starts ${dateTime(match.start)}` : "No start is set.")),
      may("runMarkets") && actions(match, done),
      table({
        label: "Markets of the event", rows: match.markets, key: ({ market }) => market, none: "No markets.",
        columns: [
          ["Market", ({ market, name }) => link(name, `#/operator/markets/${market}`), "anywhere"],
          ["Status", statusBadge],
          ["Note", (market) => note(market, done)],
        ],
      }),
    ]), POLL_MS);
  return view.element;
}
