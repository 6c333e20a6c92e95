// Enters a market's result, says in words what it means before it is sent, and confirms results that rest.

import { get, write } from "../core/api.js";
import { h } from "../core/dom.js";
import { messageOf, money, plural } from "../core/format.js";
import { parseDecimal } from "../core/parse.js";
import { may } from "../core/rights.js";
import { fullName } from "../sportsbook/names.js";
import { actorName } from "../staff/deeds.js";
import { restText, winnersText } from "../trading/score.js";
import { select } from "../ui/controls.js";
import { decimalInput, field, openForm } from "../ui/dialog.js";
import { button, link, notice, toast } from "../ui/parts.js";
import { table } from "../ui/table.js";
import { linesInWords } from "./lines.js";
import { otherMarkets, sameRunner, showSuspended } from "./related.js";

/** The positions behind the winner that each-way terms can pay. */
const PLACES = ["2nd", "3rd", "4th"];

/** @param {string[]} names */
const listed = (names) => [names.slice(0, -1).join(", "), names.at(-1)].filter(Boolean).join(" and ");

/** @param {Market} market @param {MarketResult} result */
export function inWords({ runners, winners }, result) {
  if (result.void) return "The market is void: all stakes are returned, without commission.";
  if (result.score) return `The final score is ${result.score.home}-${result.score.away}.`;
  if (!winners) return linesInWords(runners);
  const names = new Map(runners.map(({ runner, name }) => [runner, name]));
  const paid = result.fractions.filter(({ numerator }) => numerator > 0);
  if (!paid.length) return "Every listed runner loses.";
  const won = paid.filter((share) => share.numerator === share.denominator).map(({ runner }) => `${names.get(runner)}`);
  const tied = paid.filter((share) => share.numerator < share.denominator)
    .map(({ runner, numerator, denominator }) => `${names.get(runner)} on ${numerator}/${denominator}`);
  return [
    won.length && `${listed(won)} ${won.length > 1 ? "win" : "wins"}.`,
    tied.length && `A dead heat pays ${listed(tied)} of the stake.`,
    paid.length < result.fractions.length && "Every other runner loses.",
  ].filter(Boolean).join(" ");
}

/**
 * The runners in a dead heat share the places that the outright winners leave.
 * @param {Market} market @param {{ runner: number, outcome: string }[]} outcomes
 */
function winFractions({ winners, complete }, outcomes) {
  const places = Math.min(winners, outcomes.length);
  const [won, tied] = ["won", "tied"].map((kind) => outcomes.filter(({ outcome }) => outcome === kind).length);
  const left = places - won;
  if (left < 0 || (left > 0 && !tied && complete)) {
    throw new Error(`The market has ${plural(places, "winner")}, and you marked ${won}. For a tie, use Dead heat.`);
  }
  if (tied && !left) throw new Error("The winners leave no place for a dead heat.");
  if (tied && tied <= left) throw new Error(`This dead heat needs at least ${left + 1} runners.`);
  return outcomes.map(({ runner, outcome }) => (outcome === "tied"
    ? { runner, numerator: left, denominator: tied }
    : { runner, numerator: Number(outcome === "won"), denominator: 1 }));
}

/**
 * The runners by position, unless only a winner is marked.
 * @param {(Runner & { choice: HTMLSelectElement })[]} rows
 */
function finishingOrder(rows) {
  const marked = ["won", "tied", ...PLACES].map((position) => rows.filter(({ choice }) => choice.value === position));
  PLACES.forEach((place, at) => {
    const ahead = marked.slice(0, at + 2).flat().length;
    if (marked[at + 2].length && ahead !== at + 1) {
      throw new Error(`No runner can be ${place} behind ${plural(ahead, "runner")}.`);
    }
  });
  return marked.flat().length > 1 ? marked.filter((tied) => tied.length) : undefined;
}

/**
 * Settles the market, or corrects it if it has a result.
 * @param {Market} market @param {MarketResult} result @param {() => void} done
 * @param {Runner[][]} [order] The runners by finishing position, if the result names places.
 * @param {string} [also] The names of the other markets that the order settles.
 */
export function confirmResult(market, result, done, order, also) {
  const { result: previous, pending_result: pending } = market;
  const payout = may("operate") ? "at once" : "after the result's rest, or when a second person has agreed";
  openForm({
    title: previous ? "Confirm the correction" : "Confirm the result",
    action: "Confirm",
    danger: true,
    body: [
      h("p", "muted", [market.event_name, market.name, `${money(market.matched)} matched`].filter(Boolean).join(" · ")),
      notice(h("b", "", inWords(market, result))),
      order && h("p", "", `In order: ${order.map((tied) => tied.map(({ name }) => name).join(" = ")).join(", ")}.`),
      also && notice(`This also settles ${also}.`, "warn"),
      previous && h("p", "", `This replaces: ${inWords(market, previous)}`),
      pending && h("p", "", `This replaces the pending result. ${winnersText(pending)}.`),
      h("p", "", previous
        ? "The earlier payout is reversed. What an account cannot repay becomes debt."
        : `Betting ends, unmatched orders lapse and accounts are paid ${payout}.`),
    ],
    explained: true,
    async submit(reference, options) {
      const ids = order?.map((tied) => tied.map(({ runner }) => runner));
      const named = ids ? { order: ids } : result.score ? { score: result.score } : { fractions: result.fractions };
      const body = { ...(result.void ? { void: true } : named), reference, ...(also && { all_markets: true }) };
      await write("POST", `/markets/${market.market}/${previous ? "resettle" : "settle"}`, body, options)
        .then(showSuspended);
      done();
    },
  });
}

/** @param {Market} market @param {() => void} done */
function openScore(market, done) {
  const [home, away] = ["", ""].map(decimalInput);
  openForm({
    title: market.result ? "Correct the result" : "Settle the market",
    action: "Review",
    body: h("div", "field-pairs", field("Home goals", home), field("Away goals", away)),
    submit() {
      const score = { home: parseDecimal(home.value, 0, "goals"), away: parseDecimal(away.value, 0, "goals") };
      confirmResult(market, { void: false, fractions: [], score }, done);
    },
  });
}

/** @param {Market} market @param {() => void} done */
export async function openResult(market, done) {
  if (!market.winners) return openScore(market, done);
  const live = market.runners.filter(({ removed }) => removed == null);
  const others = (market.result || market.winners > 1 ? [] : await otherMarkets(market))
    .filter(({ runners }) => runners.every((runner) => runner.removed != null || sameRunner(market, runner)));
  const paid = Math.min(Math.max(...others.map(({ winners }) => winners)), live.length);
  const [all, also] = [h("input", { type: "checkbox" }), listed(others.map(({ name }) => name))];
  const places = market.winners === 1 && (live.length > 4 || paid > 1) ? PLACES : [];
  const choice = () => select([["lost", "Lost"], ["won", "Won"], ["tied", "Dead heat"],
    ...places.map((place) => /** @type {[string, string]} */ ([place, place]))]);
  const rows = live.map((runner) => ({ ...runner, choice: choice() }));
  openForm({
    title: market.result ? "Correct the result" : "Settle the market",
    action: "Review",
    body: [
      h("div", "", rows.map(({ name, choice }) => h("label", "fact", h("span", "anywhere", name), choice))),
      paid > 1 && h("label", "row", all, `Also settle ${also}`),
    ],
    submit() {
      const fractions = winFractions(market, rows.map(({ runner, choice }) => ({ runner, outcome: choice.value })));
      const order = places.length ? finishingOrder(rows) : undefined;
      if (all.checked && (order?.flat().length ?? 0) < paid) throw new Error(`Mark the first ${paid} runners.`);
      confirmResult(market, { void: false, fractions }, done, order, all.checked ? also : "");
    },
  });
}

/** @returns {Promise<PendingResults>} Empty for those who may not read them. */
export const readResults = async () =>
  (may("readResults") ? get("/pending-results") : { results: [], wrong: [], complete: true });

/**
 * Pays the results one by one. A confirmation does not name its result, so this checks that none has been replaced.
 * @param {PendingMarket[]} shown @param {() => void} done
 */
function openConfirmation(shown, done) {
  openForm({
    title: `Confirm ${plural(shown.length, "result")}`,
    action: "Confirm and pay",
    danger: true,
    explained: true,
    body: [
      shown.map((row) => h("div", "notice deed", h("b", "", winnersText(row.pending_result, Infinity)),
        h("p", "", `${fullName(row)} · ${money(row.at_stake)} at stake`))),
      h("p", "", "Check with a source of your own. Accounts are paid at once."),
    ],
    async submit(_, options) {
      const { results, complete } = await readResults();
      if (!complete) throw new Error("A cell did not answer. Try again.");
      const replaced = shown.find(({ market, pending_result: { given } }) =>
        results.some((now) => now.market === market && now.pending_result.given !== given));
      if (replaced) throw new Error(`${replaced.name} has another result now. Close this form and check it.`);
      for (const [paid, { market, name }] of shown.entries()) {
        await write("POST", `/markets/${market}/confirm`, {}, options).catch((error) => {
          throw new Error(`${name}: ${messageOf(error)} ${paid} of ${shown.length} confirmed.`);
        });
      }
      toast("Confirmed.");
      done();
    },
  });
}

/**
 * Confirms those of the rows that the caller can, if there are any.
 * @param {string} label @param {PendingMarket[]} rows @param {() => void} done
 */
export function confirmButton(label, rows, done) {
  const own = rows.filter((row) => row.can_confirm);
  return own.length > 0 && button(label, () => openConfirmation(own, done), { "data-key": "confirm" });
}

/** @param {MarketName} row */
export const manageLink = (row) => link(fullName(row), `#/operator/markets/${row.market}`);

/** @param {PendingMarket[]} rows @param {StaffName[]} staff @param {() => void} done */
export function pendingTable(rows, staff, done) {
  /** @param {PendingMarket} row */
  function actions(row) {
    const all = rows.filter(({ event, can_confirm }) => event === row.event && can_confirm);
    return h("div", "row end", confirmButton("Confirm", [row], done),
      all.length > 1 && all[0] === row && confirmButton(`Confirm all ${all.length}`, all, done));
  }
  return table({
    label: "Pending results", rows, key: ({ market }) => market, none: "No result is pending.",
    columns: [
      ["Market", (row) => [manageLink(row), h("small", "muted", "By ", actorName(row.giver, staff))], "name-cell"],
      ["Result", ({ pending_result: it }) => [winnersText(it), h("small", "ink-warn", restText(it))], "name-cell"],
      ["At stake", (row) => money(row.at_stake), "num wide"],
      ["", actions],
    ],
  });
}
