// The screens, their addresses and who may see them.

import { accountDetailScreen, accountsScreen } from "./operator/accounts.js";
import { forecastScreen } from "./operator/forecast.js";
import { manageMarketScreen } from "./operator/market.js";
import { manageMarketsScreen } from "./operator/markets.js";
import { membersScreen } from "./operator/members.js";
import { moneyScreen } from "./operator/money.js";
import { nodesScreen } from "./operator/nodes.js";
import { overviewScreen } from "./operator/overview.js";
import { accountScreen } from "./trading/account.js";
import { marketScreen } from "./trading/market.js";
import { marketsScreen } from "./trading/markets.js";
import { positionsScreen } from "./trading/positions.js";

/**
 * `path` is a regular expression, and plain text for a route with a `tab`. A role's first tab is its home.
 * @type {{ path: string, screen: ConsoleScreen, role?: "bettor" | "operator", tab?: string }[]}
 */
export const ROUTES = [
  { path: "/operator/overview", screen: overviewScreen, role: "operator", tab: "Overview" },
  { path: "/operator/nodes", screen: nodesScreen, role: "operator", tab: "Nodes" },
  { path: "/operator/members", screen: membersScreen, role: "operator", tab: "Members" },
  { path: "/operator/forecast", screen: forecastScreen, role: "operator", tab: "Forecast" },
  { path: "/operator/money", screen: moneyScreen, role: "operator", tab: "Money" },
  { path: "/operator/markets", screen: manageMarketsScreen, role: "operator", tab: "Markets" },
  { path: "/operator/markets/(\\d+)", screen: manageMarketScreen, role: "operator" },
  { path: "/operator/accounts", screen: accountsScreen, role: "operator", tab: "Accounts" },
  { path: "/operator/accounts/(\\d+)", screen: accountDetailScreen, role: "operator" },
  { path: "/markets", screen: marketsScreen, tab: "Exchange" },
  { path: "/markets/(\\d+)(?:/(ladder|chart))?", screen: marketScreen },
  { path: "/positions", screen: positionsScreen, role: "bettor", tab: "Positions" },
  { path: "/account", screen: accountScreen, role: "bettor", tab: "Account" },
];
