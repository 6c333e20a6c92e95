// The screens, their addresses and who may see them.

import { h } from "./core/dom.js";
import { forecastScreen } from "./operator/forecast.js";
import { manageMarketsScreen } from "./operator/markets.js";
import { membersScreen } from "./operator/members.js";
import { moneyScreen } from "./operator/money.js";
import { nodesScreen } from "./operator/nodes.js";
import { overviewScreen } from "./operator/overview.js";
import { accountScreen } from "./trading/account.js";
import { marketScreen } from "./trading/market.js";
import { marketsScreen } from "./trading/markets.js";
import { positionsScreen } from "./trading/positions.js";
import { loading, notice } from "./ui/parts.js";

/**
 * A screen whose code is fetched at its first visit.
 * @template {string} Name
 * @param {() => Promise<Record<Name, ConsoleScreen>>} load @param {Name} name @returns {ConsoleScreen}
 */
const lazy = (load, name) => async (root, signal, params) => {
  const state = root.appendChild(h("div", "", loading()));
  const module = await load().catch(() => null);
  if (!module) return state.replaceChildren(notice("This screen could not be loaded. Reload the page.", "bad"));
  state.remove();
  if (!signal.aborted) module[name](root, signal, params);
};

const settingsScreen = lazy(() => import("./operator/settings.js"), "settingsScreen");
const manageMarketScreen = lazy(() => import("./operator/market.js"), "manageMarketScreen");
const accountsScreen = lazy(() => import("./operator/accounts.js"), "accountsScreen");
const accountDetailScreen = lazy(() => import("./operator/accounts.js"), "accountDetailScreen");
const inboxScreen = lazy(() => import("./staff/inbox.js"), "inboxScreen");
const approvalsScreen = lazy(() => import("./staff/approvals.js"), "approvalsScreen");
const actsScreen = lazy(() => import("./staff/acts.js"), "actsScreen");
const staffScreen = lazy(() => import("./staff/list.js"), "staffScreen");
const personScreen = lazy(() => import("./staff/person.js"), "personScreen");
const casesScreen = lazy(() => import("./cases/queue.js"), "casesScreen");
const caseScreen = lazy(() => import("./cases/case.js"), "caseScreen");
const paymentsScreen = lazy(() => import("./payments/all.js"), "paymentsScreen");
const ownPaymentsScreen = lazy(() => import("./payments/own.js"), "ownPaymentsScreen");
const limitsScreen = lazy(() => import("./protection/screen.js"), "limitsScreen");
const sportsbookScreen = lazy(() => import("./sportsbook/screen.js"), "sportsbookScreen");
const ticketsScreen = lazy(() => import("./sportsbook/tickets.js"), "ticketsScreen");
const houseScreen = lazy(() => import("./sportsbook/house.js"), "houseScreen");
const receiptsScreen = lazy(() => import("./trading/receipt.js"), "receiptsScreen");
const receiptScreen = lazy(() => import("./trading/receipt.js"), "receiptScreen");
const securityScreen = lazy(() => import("./security/screen.js"), "securityScreen");

/**
 * `path` is a regular expression, and plain text for a route with a `tab`. The tabs about the cluster are
 * shown apart from the others.
 * @type {{ path: string, screen: ConsoleScreen, right: string, tab?: string, isCluster?: boolean }[]}
 */
export const ROUTES = [
  { path: "/operator/overview", screen: overviewScreen, right: "oversee", tab: "Overview", isCluster: true },
  { path: "/operator/nodes", screen: nodesScreen, right: "oversee", tab: "Nodes", isCluster: true },
  { path: "/operator/members", screen: membersScreen, right: "oversee", tab: "Members", isCluster: true },
  { path: "/operator/forecast", screen: forecastScreen, right: "oversee", tab: "Forecast", isCluster: true },
  { path: "/operator/settings", screen: settingsScreen, right: "oversee", tab: "Settings", isCluster: true },
  { path: "/operator/inbox", screen: inboxScreen, right: "oversee", tab: "Inbox" },
  { path: "/operator/money", screen: moneyScreen, right: "audit", tab: "Money" },
  { path: "/operator/markets", screen: manageMarketsScreen, right: "oversee", tab: "Markets" },
  { path: "/operator/markets/(\\d+)", screen: manageMarketScreen, right: "oversee" },
  { path: "/operator/sportsbook", screen: houseScreen, right: "readSportsbook", tab: "Sportsbook" },
  { path: "/operator/accounts", screen: accountsScreen, right: "readAccounts", tab: "Accounts" },
  { path: "/operator/accounts/(\\d+)", screen: accountDetailScreen, right: "readAccounts" },
  { path: "/operator/payments", screen: paymentsScreen, right: "readAccounts", tab: "Payments" },
  { path: "/operator/cases", screen: casesScreen, right: "readCases", tab: "Cases" },
  { path: "/operator/cases/(\\d+)", screen: caseScreen, right: "readCases" },
  { path: "/operator/approvals", screen: approvalsScreen, right: "oversee", tab: "Approvals" },
  { path: "/operator/approvals/(\\d+)", screen: approvalsScreen, right: "oversee" },
  { path: "/operator/acts", screen: actsScreen, right: "readActs", tab: "Acts" },
  { path: "/operator/acts/(staff|account|market)/(\\d+)", screen: actsScreen, right: "readActs" },
  { path: "/operator/staff", screen: staffScreen, right: "oversee", tab: "Staff" },
  { path: "/operator/staff/(\\d+)", screen: personScreen, right: "readStaffLogins" },
  { path: "/markets", screen: marketsScreen, right: "readMarkets", tab: "Exchange" },
  { path: "/markets/(\\d+)(?:/(ladder|chart))?", screen: marketScreen, right: "readMarkets" },
  { path: "/markets/(\\d+)/receipts", screen: receiptsScreen, right: "ownAccount" },
  { path: "/markets/(\\d+)/receipts/(\\d+)", screen: receiptScreen, right: "ownAccount" },
  { path: "/sportsbook", screen: sportsbookScreen, right: "ownAccount", tab: "Sportsbook" },
  { path: "/sportsbook/tickets(/final)?", screen: ticketsScreen, right: "ownAccount" },
  { path: "/positions", screen: positionsScreen, right: "ownAccount", tab: "Positions" },
  { path: "/account", screen: accountScreen, right: "ownAccount", tab: "Account" },
  { path: "/payments", screen: ownPaymentsScreen, right: "ownAccount", tab: "Payments" },
  { path: "/limits", screen: limitsScreen, right: "ownAccount", tab: "Limits" },
  { path: "/security", screen: securityScreen, right: "ownLogin", tab: "Security" },
];
