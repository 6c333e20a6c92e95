// One market, with the operator's actions that its state allows.

import { get, send, write } from "../core/api.js";
import { h } from "../core/dom.js";
import { dateTime, money, odds, percent, word } from "../core/format.js";
import { parseDecimal } from "../core/parse.js";
import { may, maySendOdds } from "../core/rights.js";
import { offerCards } from "../sportsbook/offer.js";
import { nonRunnerButton } from "../staff/corrections.js";
import { restText, winnersText } from "../trading/score.js";
import { checkboxes, parsePercent } from "../ui/controls.js";
import { decimalInput, field, openForm, showFailure } from "../ui/dialog.js";
import { badge, button, card, heading, notice, toastError } from "../ui/parts.js";
import { resource } from "../ui/resource.js";
import { table } from "../ui/table.js";
import { marketBets } from "./bets.js";
import { stateBadge } from "./markets.js";
import { matchCard } from "./match.js";
import { openNewMarket } from "./new-market.js";
import { otherMarkets, sameRunner, showSuspended } from "./related.js";
import { confirmButton, confirmResult, inWords, openResult, readResults } from "./result.js";

const POLL_MS = 1000;
const STATES = {
  INACTIVE: "Accepts no orders until you open it.",
  OPEN: "Accepts orders and cancels.",
  SUSPENDED: "Accepts only cancels.",
  CLOSED: "The result can be corrected until it is final.",
};

/** @param {Market} market @param {() => void} done */
function openInPlay({ market, bet_delay_s, reconciliation }, done) {
  const delay = decimalInput(String(bet_delay_s));
  openForm({
    title: "Turn the market in play",
    action: "Turn in play",
    body: [
      h("p", "", reconciliation === "PENDING" && "Bets at the starting price are matched first. ",
        "Unmatched orders lapse unless they persist. This cannot be undone."),
      field("Bet delay (s)", delay, "From 0 to 30."),
    ],
    submit: () =>
      send("POST", `/markets/${market}/in-play`, { bet_delay_s: parseDecimal(delay.value, 0, "bet delay") }).then(done),
  });
}

/** @param {Market} market */
async function openDelayRules({ market }) {
  const path = `/markets/${market}/delay-rules`;
  const rules = await get(path);
  const meanings = {
    firm: "A bet cannot be undone during its delay. This cannot change in play.",
    fill_or_kill: "Such orders and cash-outs are taken in play, though an accomplice can spoil one.",
  };
  const names = /** @type {(keyof typeof meanings)[]} */ (Object.keys(meanings));
  const { element, read } = checkboxes("Rules", meanings, names.filter((name) => rules[name]));
  openForm({
    title: "Rules for the bet delay",
    action: "Save",
    body: element,
    submit: () => send("PUT", path, Object.fromEntries(names.map((name) => [name, read().includes(name)]))),
  });
}

/** @param {Market} market @param {() => void} done */
function openReconcile({ market }, done) {
  openForm({
    title: "Fix the starting prices",
    action: "Reconcile",
    body: h("p", "", "The market is suspended, and bets at the starting price are matched. This cannot be undone."),
    submit: () => send("POST", `/markets/${market}/reconcile`).then(done),
  });
}

/** @param {Market} own @param {Runner} runner @param {() => void} done */
async function openRemoval(own, runner, done) {
  const markets = [own, ...(await otherMarkets(own)).filter((it) => it.non_runners !== "NONE")];
  const rows = markets.flatMap((market) => {
    const same = sameRunner(market, runner);
    return same ? { ...market, input: decimalInput(same.factor == null ? "" : String(same.factor / 1000)) } : [];
  });
  openForm({
    title: `Remove ${runner.name}`,
    action: "Remove runner",
    danger: true,
    body: [
      h("p", "", "Its bets become void, unmatched lays on other runners are cancelled, and an open market is ",
        "suspended. This cannot be undone.",
        rows.some((it) => it.non_runners === "UNCOVERED") && " It can leave accounts in debt."),
      field("Reduction factor (%)", rows[0].input, "Lowers the matched prices of the other runners."),
      rows.slice(1).map(({ name, input }) => field(`Factor in ${name} (%)`, input, "Empty leaves the runner there.")),
    ],
    explained: true,
    submit(reference, options) {
      const [{ factor }, ...others] = rows.filter(({ input }, at) => !at || input.value.trim())
        .map(({ market, input }) => ({ market, factor: parsePercent(input.value, 3, "reduction factor") }));
      const body = { runner: runner.runner, factor, others, reference };
      return write("POST", `/markets/${own.market}/remove-runner`, body, options).then(showSuspended).then(done);
    },
  });
}

/** @param {Market} market @param {MarketResult} result @param {() => void} done */
function openFinalise(market, result, done) {
  openForm({
    title: "Make the result final",
    action: "Finalise",
    danger: true,
    body: [notice(inWords(market, result)), h("p", "", "A final result can never be corrected.")],
    explained: true,
    submit: (_, options) => send("POST", `/markets/${market.market}/finalise`, {}, options).then(done),
  });
}

/** @param {Market} market @param {() => void} done */
function actions(market, done) {
  const { status, result, pending_result: pending } = market;
  const given = result ?? pending?.result;
  const trading = !given && status !== "INACTIVE";
  const change = status === "OPEN" ? "suspend" : "open";
  /** @param {string} label @param {() => void} act */
  const action = (label, act) => button(label, act, { "data-key": label });
  // Sent once: a late retry could undo a later change.
  const toggle = button(word(change), () => send("POST", `/markets/${market.market}/${change}`).then(done, showFailure),
    { class: "button primary", "data-key": change });
  return [
    status === "OPEN" && toggle,
    trading && !market.in_play && market.flags?.in_play !== false
      && action("Turn in play", () => openInPlay(market, done)),
    trading && market.reconciliation === "PENDING" && action("Reconcile", () => openReconcile(market, done)),
    (trading || given) && action(given ? "Correct" : "Settle", () => openResult(market, done).catch(toastError)),
    !given?.void && action("Void", () => confirmResult(market, { void: true, fractions: [] }, done)),
    result && action("Finalise", () => openFinalise(market, result, done)),
    // Away from Suspend, so that a click just after the market suspends itself does not reopen it.
    !given && status !== "OPEN" && toggle,
  ];
}

/** @param {Market} market @param {() => void} done */
function runnerTable(market, done) {
  const removable = may("runMarkets") && market.status !== "CLOSED" && market.non_runners !== "NONE";
  return table({
    label: "Runners", rows: market.runners, key: ({ runner }) => runner, none: "The market has no runners.",
    columns: [
      ["Runner", ({ name, starting_price: sp }) => [h("b", "anywhere", name), sp && h("small", "", `SP ${odds(sp)}`)]],
      ["Status", ({ status, removed }) =>
        badge([word(status), removed != null && ` at ${removed / 1000}%`], status === "WINNER" ? "good" : "")],
      ["Last price", ({ last_price }) => (last_price ? odds(last_price) : "–"), "num wide"],
      ["Matched", ({ matched }) => money(matched), "num wide"],
      ["", (runner) => [
        removable && runner.removed == null && button("Remove",
          () => openRemoval(market, runner, done).catch(toastError), { "aria-label": `Remove ${runner.name}` }),
        !market.finalised && market.non_runners !== "NONE" && (runner.removed != null || runner.status === "LOSER")
          && nonRunnerButton(market.market, runner, done),
      ], "num"],
    ],
  });
}

/** @param {Market} market */
function facts(market) {
  return h("dl", "pad", Object.entries({
    Matched: money(market.matched),
    Start: market.market_time && dateTime(market.market_time),
    "Suspends itself": market.start && dateTime(market.start),
    Winners: market.winners,
    Commission: percent(market.commission_bp),
    "Bet delay in play": `${market.bet_delay_s} s`,
    "Minimum stake": money(market.min_stake),
    "Non-runners": word(market.non_runners),
    "Cross-matching": market.flags?.cross_matching && "On",
    "Starting prices": market.reconciliation && word(market.reconciliation),
    "Paid out": market.settled_at && dateTime(market.settled_at),
    Corrections: Math.max(market.settlement - 1, 0),
  }).map(([name, value]) => (value ? h("div", "fact", h("dt", "muted", name), h("dd", "", value)) : null)));
}

/** @param {Market} market @param {PendingMarket[]} resting Its row, if it has one. @param {() => void} done */
function page(market, resting, done) {
  const { event, event_name, finalised, result, pending_result: pending } = market;
  const state = finalised ? "The result cannot change." : pending ? restText(pending) : STATES[market.status];
  return [
    heading(event_name || market.name, `${market.name} · Market ${market.market}`,
      may("runMarkets") && Number.isSafeInteger(event)
        && button("Add market", () => openNewMarket({ event, name: event_name })),
      h("a", { class: "button", href: `#/markets/${market.market}` }, "View prices")),
    h("div", "card pad row spread lifecycle",
      h("p", "row", stateBadge(market), state),
      h("div", "row", may("runMarkets") && !finalised && actions(market, done))),
    pending && notice([market.winners ? inWords(market, pending.result) : winnersText(pending, Infinity),
      confirmButton("Confirm", resting, done)], "warn"),
    result && notice(inWords(market, result), "good"),
    h("div", "main-and-side", card("Runners", runnerTable(market, done)), card("Details", facts(market),
      may("runMarkets") && !result && !pending
        && button("Delay rules", () => openDelayRules(market).catch(toastError)))),
  ];
}

/** @type {ConsoleScreen} */
export function manageMarketScreen(root, signal, [id]) {
  function done() {
    view.refresh();
  }
  const whole = h("div");
  async function load() {
    /** @type {Market} */
    const market = await get(`/markets/${id}`);
    const results = market.pending_result ? (await readResults()).results : [];
    return { market, resting: results.filter((row) => row.market === market.market) };
  }
  const view = resource(signal, load, ({ market, resting }) => {
    if (!whole.firstChild && Number.isSafeInteger(market.event)) whole.append(matchCard(signal, market.event));
    return page(market, resting, done);
  }, POLL_MS);
  root.append(view.element, whole);
  if (may("readSportsbook") || maySendOdds()) root.append(offerCards(signal, id));
  if (may("readAccounts") || may("runMarkets")) root.append(marketBets(signal, id));
}
