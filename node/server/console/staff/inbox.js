// All that waits for staff, as far as the caller's roles show it.

import { caseList } from "../cases/queue.js";
import { get, send } from "../core/api.js";
import { h } from "../core/dom.js";
import { dateTime, money } from "../core/format.js";
import { may } from "../core/rights.js";
import { paymentQueue } from "../payments/all.js";
import { openForm } from "../ui/dialog.js";
import { pendingIdentities } from "../ui/identity.js";
import { button, card, heading, link, statusBadge } from "../ui/parts.js";
import { resource } from "../ui/resource.js";
import { table } from "../ui/table.js";
import { pendingApprovals } from "./approvals.js";
import { heldDebts } from "./corrections.js";
import { accountLink, gapWarning } from "./deeds.js";

const POLL_MS = 10000;
const OVERDUE_HOURS = 3;
const MARKETS_MAX = 100;

/** The node lists the markets in play first, so each kind is read by itself. Both come earliest first. */
async function loadOverdue() {
  const read = (/** @type {boolean} */ in_play) =>
    get("/catalogue/markets", { statuses: "open,suspended", in_play, limit: MARKETS_MAX });
  /** @type {FoundMarket[]} */
  const markets = (await Promise.all([read(true), read(false)])).flatMap((page) => page.markets);
  return markets.filter((market) => (market.market_time ?? Infinity) < Date.now() - OVERDUE_HOURS * 3600000);
}

/** @param {FoundMarket[]} rows */
const overdueTable = (rows) => table({
  label: "Overdue markets", rows, key: ({ market }) => market,
  none: `No market is unsettled ${OVERDUE_HOURS} hours after its start.`,
  columns: [
    ["Market", (row) => [link(row.event_name || row.market, `#/operator/markets/${row.market}`),
      h("small", "muted", row.name)], "anywhere"],
    ["Start", (row) => dateTime(row.market_time ?? 0)],
    ["Status", statusBadge],
    ["Matched", (row) => money(row.matched), "num wide"],
  ],
});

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
    withdrawals.length > 0 && card("Withdrawals that a restore has lost", [gapWarning(complete), table({
      label: "Lost withdrawals", rows: withdrawals, key: (row) => `${row.account} ${row.reference}`, none: "",
      columns: [
        ["Account", (row) => [accountLink(row.account), h("small", "muted anywhere", row.reference)]],
        ["Amount", (row) => money(row.amount), "num"],
        ["", (row) => lostActions(row, view.refresh)],
      ],
    }), h("p", "note", "Each holds its account's withdrawals.")]), POLL_MS);
  return view.element;
}

/** @type {ConsoleScreen} */
export function inboxScreen(root, signal) {
  const cases = h("div");
  const showCases = () => cases.replaceChildren(caseList(signal, { status: "open" }, "No case is open."));
  /** @param {string} title @param {string} status */
  const payments = (title, status) => card(title, paymentQueue(signal, { status }, "None waits."));
  if (may("readCases")) showCases();
  root.append(heading("Inbox", "What waits for a decision."), h("div", "stack",
    pendingApprovals(signal),
    may("readAccounts") && [
      lostWithdrawals(signal),
      payments("Withdrawals to approve", "awaiting_approval"), payments("Requested payments", "requested"),
      payments("Withdrawals being sent", "sending"), pendingIdentities(signal),
    ],
    may("readCases") && [card("Open cases", cases, button("Refresh", showCases)), heldDebts(signal)],
    card("Overdue for a result", resource(signal, loadOverdue, overdueTable, POLL_MS).element)));
}
