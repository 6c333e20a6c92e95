// The card that acts on all markets of an event, and reports a match's score.

import { get, send, write } from "../core/api.js";
import { h } from "../core/dom.js";
import { dateTime } from "../core/format.js";
import { parseDecimal } from "../core/parse.js";
import { may } from "../core/rights.js";
import { watch } from "../core/store.js";
import { voidSpanButton } from "../staff/corrections.js";
import { refusalText } from "../staff/deeds.js";
import { followPending, pendingText, scoreText } from "../trading/score.js";
import { nameInput, requiredText, select } from "../ui/controls.js";
import { decimalInput, field, openForm, showFailure } from "../ui/dialog.js";
import { button, card, link, notice, statusBadge } from "../ui/parts.js";
import { resource } from "../ui/resource.js";
import { table } from "../ui/table.js";
import { confirmButton, readResults } from "./result.js";

/** @typedef {{ event: number, name: string }} Named */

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
      const body = [notice(h("b", "", words)), h("p", "", effect)];
      confirm(match, "score", { [period.value]: score }, body, done, period.value !== "live");
    },
  });
}

/**
 * @param {Named} match @param {string} verb @param {object} fields @param {Child} body @param {() => void} done
 * @param {boolean} [rests] Whether its results rest even if the operator's token gives them.
 */
function confirm({ event, name }, verb, fields, body, done, rests) {
  const atOnce = h("input", { type: "checkbox" });
  openForm({
    title: `Confirm for ${name}`,
    action: "Confirm",
    danger: true,
    body: [body, rests && h("p", "muted", "A new result rests before it pays, so that a wrong one can be replaced."),
      rests && may("operate") && h("label", "row", atOnce, "Pay at once")],
    explained: true,
    submit: (reference, options) => write("POST", `/matches/${event}/${verb}`,
      { ...fields, reference, confirmed: atOnce.checked || undefined }, options).then(done),
  });
}

/** @param {Match} match @param {() => void} done */
const openAbandonment = (match, done) => confirm(match, "abandon", {}, [
  notice(h("b", "", `Abandoned: ${scoreText({ ...match, live: match.live ?? { home: 0, away: 0 } })}.`)),
  h("p", "", "What this score has decided stands, line by line. All other bets become void."),
], done, true);

/** @param {Match} match @param {() => void} done */
function openTeams(match, done) {
  const [home, away] = [match.home ?? "", match.away ?? ""].map(nameInput);
  openForm({
    title: "Rename the teams",
    action: "Rename",
    explained: true,
    body: [h("div", "field-pairs", field("Home", home), field("Away", away)),
      h("p", "", "The event and the runners take these names. A bet on the home team stays on the home team.")],
    submit: (reference, options) => write("POST", `/matches/${match.event}/teams`,
      { home: requiredText(home, "home team"), away: requiredText(away, "away team"), reference }, options).then(done),
  });
}

/** @param {Match} match @param {() => void} done */
function openPostponement({ event }, done) {
  const time = h("input", { type: "datetime-local" });
  openForm({
    title: "Postpone the event",
    action: "Postpone",
    body: field("New start", time, "Leave it empty to suspend the event until it has one."),
    explained: true,
    submit(reference, options) {
      const start = time.value ? new Date(time.value).getTime() : null;
      return write("POST", `/matches/${event}/postpone`, { start, reference }, options).then(done);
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
function openCommission({ event }, done) {
  const rate = decimalInput();
  openForm({
    title: "Change the commission",
    action: "Save",
    explained: true,
    body: field("Commission in %", rate, "Markets that have an order or are in play keep theirs."),
    submit: (reference, options) => write("POST", `/matches/${event}/commission`,
      { commission_bp: parseDecimal(rate.value, 2, "commission"), reference }, options).then(done),
  });
}

/** @param {Named} match @param {() => void} done */
export const openVoid = (match, done) => confirm(match, "void", {},
  h("p", "", "Every market without a result becomes void, and its stakes are returned."), done);

/** @param {Named} match @param {() => void} done */
export const openKeep = (match, done) => confirm(match, "keep", {},
  h("p", "", "The bets stand for the new date. The markets stay shut until you open them."), done);

/** @param {Match} match @param {() => void} done */
function actions(match, done) {
  const atOnce = (/** @type {string} */ verb) => () =>
    send("POST", `/matches/${match.event}/${verb}`).then(done, showFailure);
  const unsettled = match.markets.filter(({ status, shut }) => status !== "CLOSED" && shut !== "RESULT_PENDING");
  return h("div", "row pad",
    match.home && button("Report score", () => openScore(match, done), { class: "button primary" }),
    unsettled.length > 0 && [
      button("Suspend all", atOnce("suspend")),
      button("Open all", atOnce("open")),
      button("All in play", () => openKickOff(match, done)),
      button("Postpone", () => openPostponement(match, done)),
      button("Commission", () => openCommission(match, done)),
      button("Void all", () => openVoid(match, done)),
      unsettled.some(({ shut }) => shut === "MATCH_MOVED") && button("Keep bets", () => openKeep(match, done)),
    ],
    match.home && !match.full_time && button("Abandon", () => openAbandonment(match, done)),
    match.home && unsettled.length === match.markets.length && button("Teams", () => openTeams(match, done)));
}

/** @param {Match["markets"][0] & { pending_result?: PendingResult }} market @param {() => void} done */
function note({ market, name, shut, disagrees, pending_result }, done) {
  if (pending_result) return pendingText(pending_result);
  if (!shut) return disagrees && "Its result is not the score's";
  return h("div", "row", refusalText(shut), shut === "RELATED_MARKET_CHANGED" && may("runMarkets")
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
  /** @type {Match["markets"]} */
  let resting = [];
  // The list of pending results spares its readers a call for each market.
  const withPending = followPending(signal, () => (may("readResults") ? [] : resting));
  async function load() {
    /** @type {Match} */
    const match = await get(`/matches/${event}`);
    resting = match.markets.filter(({ shut }) => shut === "RESULT_PENDING");
    return { match, results: resting.length ? (await readResults()).results.filter((row) => row.event === event) : [] };
  }
  const view = resource(signal, load, ({ match, results }) => {
    const rows = match.markets.map((row) =>
      ({ ...withPending(row), ...results.find(({ market }) => market === row.market) }));
    return (match.home || rows.length > 1) && card("The whole event", [
      h("p", "pad", scoreText(match) || (match.start ? `Starts ${dateTime(match.start)}` : "No start is set.")),
      may("runMarkets") && actions(match, done),
      table({
        label: "Markets of the event", rows, key: ({ market }) => market, none: "No markets.",
        columns: [
          ["Market", ({ market, name }) => link(name, `#/operator/markets/${market}`), "name-cell"],
          ["Status", statusBadge],
          ["Note", (market) => note(market, done), "anywhere"],
        ],
      }),
    ], confirmButton("Confirm all results", results, done), voidSpanButton({ event }, done));
  }, POLL_MS);
  watch(signal, view.redraw);
  return view.element;
}
