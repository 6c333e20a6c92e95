// All that waits for a decision that the caller can make.

import { caseList } from "../cases/queue.js";
import { get, send } from "../core/api.js";
import { h, patch } from "../core/dom.js";
import { dateTime, money } from "../core/format.js";
import { may } from "../core/rights.js";
import { manageLink, pendingTable, readResults } from "../operator/result.js";
import { waitingMatches } from "../operator/waiting.js";
import { paymentQueue } from "../payments/all.js";
import { winnersText } from "../trading/score.js";
import { openForm } from "../ui/dialog.js";
import { pendingIdentities } from "../ui/identity.js";
import { button, card, counted, heading, link, statusBadge } from "../ui/parts.js";
import { resource } from "../ui/resource.js";
import { table } from "../ui/table.js";
import { pendingApprovals } from "./approvals.js";
import { heldDebts } from "./corrections.js";
import { accountLink, gapWarning, readStaff } from "./deeds.js";

const POLL_MS = 10000;
const RESULTS_POLL_MS = 3000;
const OVERDUE_HOURS = 3;
const MARKETS_MAX = 100;

/** The node lists the markets in play first, so each kind is read by itself. Both come earliest first. */
async function loadOverdue() {
  const read = (/** @type {boolean} */ in_play) =>
    get("/catalogue/markets", { statuses: "open,suspended", in_play, limit: MARKETS_MAX });
  /** @type {FoundMarket[]} */
  const markets = (await Promise.all([read(true), read(false)])).flatMap((page) => page.markets);
  const pending = new Set((await readResults()).results.map(({ market }) => market));
  return markets.filter(({ market, market_time }) =>
    !pending.has(market) && (market_time ?? Infinity) < Date.now() - OVERDUE_HOURS * 3600000);
}

/** @param {FoundMarket[]} rows */
const overdueCard = (rows) => card(counted("Overdue for a result", rows.length), table({
  label: "Overdue markets", rows, key: ({ market }) => market,
  none: `No market is unsettled ${OVERDUE_HOURS} hours after its start.`,
  columns: [
    ["Market", (row) => [link(row.event_name || row.market, `#/operator/markets/${row.market}`),
      h("small", "muted", row.name)], "anywhere"],
    ["Start", (row) => dateTime(row.market_time ?? 0)],
    ["Status", statusBadge],
    ["Matched", (row) => money(row.matched), "num wide"],
  ],
}));

/** @param {WrongResult[]} rows */
const wrongCard = (rows) => card(counted("Results that contradict the score", rows.length), [table({
  label: "Wrong results", rows, key: ({ market }) => market, none: "",
  columns: [
    ["Market", manageLink, "name-cell"],
    ["By the score", ({ due, winners }) => winnersText({ result: due, winners }), "name-cell"],
  ],
}), h("p", "note", "Each has ignored a corrected score. Open it and choose Correct.")]);

/** @param {AbortSignal} signal */
function results(signal) {
  /** @type {ReturnType<typeof resource>} */
  const view = resource(signal, () => Promise.all([readResults(), readStaff()]), ([all, staff]) => {
    const own = all.results.filter((row) => row.can_confirm);
    return [
      gapWarning(all.complete),
      own.length > 0 && card(counted("Results to confirm", own.length), pendingTable(own, staff, view.refresh)),
      all.wrong.length > 0 && wrongCard(all.wrong),
    ];
  }, RESULTS_POLL_MS);
  return view.element;
}

/** @param {LostWithdrawal} lost @param {() => void} done */
function lostActions({ account, amount, reference }, done) {
  /** @param {string} action @param {string} route @param {object} body @param {string} advice */
  const form = (action, route, body, advice) => button(action, () => openForm({
    title: `${action}: ${money(amount)} of account ${account}`, action, danger: true, explained: true,
    body: h("p", "", advice),
    submit: (_, options) => send("POST", `/accounts/${account}/${route}`, body, options).then(done),
  }));
  return h("div", "row end",
    may("pay") && form("Book again", "withdraw", { amount, reference },
      "Do this if the money was paid out. What the wallet lacks becomes debt."),
    may("restrict") && form("Dismiss", "dismiss-lost-withdrawal", { reference },
      "The money stays in the wallet, and can be withdrawn again."));
}

/** @param {AbortSignal} signal */
function lostWithdrawals(signal) {
  /** @type {ReturnType<typeof resource>} */
  const view = resource(signal, () => get("/lost-withdrawals"), ({ withdrawals, complete }) =>
    withdrawals.length > 0 && card(counted("Withdrawals that a restore has lost", withdrawals.length), [table({
      label: "Lost withdrawals", rows: withdrawals, key: (row) => `${row.account} ${row.reference}`, none: "",
      columns: [
        ["Account", (row) => [accountLink(row.account), h("small", "muted anywhere", row.reference)]],
        ["Amount", (row) => money(row.amount), "num"],
        ["", (row) => lostActions(row, view.refresh)],
      ],
    }), gapWarning(complete), h("p", "note", "Each holds its account's withdrawals.")]), POLL_MS);
  return view.element;
}

/** @param {string} title @param {(onCount: OnCount) => Child} list @param {Child} [action] */
function queueCard(title, list, action) {
  const name = h("span", "", title);
  return card(name, list((size, hasMore) => patch(name, counted(title, size, hasMore))), action);
}

/** @param {AbortSignal} signal */
function openCases(signal) {
  const cases = h("div");
  let show = () => {};
  return queueCard("Open cases", (onCount) => {
    show = () => cases.replaceChildren(caseList(signal, { status: "open" }, "No case is open.", onCount));
    show();
    return cases;
  }, button("Refresh", () => show()));
}

/** @type {ConsoleScreen} */
export function inboxScreen(root, signal) {
  /** @param {string} title @param {string} status */
  const payments = (title, status) =>
    queueCard(title, (onCount) => paymentQueue(signal, { status }, "None waits.", "/payments", onCount));
  root.append(heading("Inbox", "What waits for your decision."), h("div", "stack inbox",
    may("runMarkets") && results(signal),
    pendingApprovals(signal),
    may("runMarkets") && waitingMatches(signal),
    (may("pay") || may("restrict")) && lostWithdrawals(signal),
    may("pay") && [
      payments("Withdrawals to approve", "awaiting_approval"), payments("Requested payments", "requested"),
      payments("Withdrawals being sent", "sending"),
    ],
    may("restrict") && [pendingIdentities(signal), openCases(signal)],
    may("correct") && heldDebts(signal, true),
    may("runMarkets") && resource(signal, loadOverdue, overdueCard, POLL_MS).element));
}
