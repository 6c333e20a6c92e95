// What the caller may do. The node enforces these rights; the console only hides what it would refuse.

import { store } from "./store.js";

/** @type {Record<Role, string>} */
export const ROLES = {
  trader: "Creates, runs and settles markets; sets fixed odds",
  payments: "Deposits, withdrawals and discounts",
  support: "Resets logins, ends sessions, revokes keys, lowers limits",
  risk: "Caps, limits, blocks, holds, cases and the bankroll",
  auditor: "Reads everything",
  admin: "Staff and the four-eyes policy",
};

const ANY_ROLE = Object.keys(ROLES);

/** Who has each right. `staff` needs no role, and `key` is an account that has signed in with an API key. */
const RIGHTS = {
  readMarkets: ["operator", "account", "key", ...ANY_ROLE],
  ownAccount: ["account", "key"],
  ownLogin: ["account", "staff"],
  oversee: ["operator", ...ANY_ROLE],
  operate: ["operator"],
  runMarkets: ["operator", "trader"],
  readSportsbook: ["operator", "trader", "risk", "auditor"],
  setSportsbook: ["operator", "risk"],
  readAccounts: ["operator", "payments", "support", "risk", "auditor"],
  audit: ["operator", "payments", "risk", "auditor"],
  pay: ["operator", "payments"],
  support: ["operator", "support"],
  restrict: ["operator", "risk"],
  protect: ["operator", "account", "support", "risk"],
  relaxLimits: ["operator", "account"],
  readCases: ["operator", "risk", "auditor"],
  readActs: ["operator", "risk", "auditor", "admin"],
  readStaffLogins: ["operator", "auditor", "admin"],
  manageStaff: ["operator", "admin"],
};

/** @typedef {keyof typeof RIGHTS} Right */

/** @param {Right} right */
export function may(right) {
  const { account, staff, roles, scopes } = store.me;
  const kind = staff != null ? "staff" : account == null ? "operator" : scopes ? "key" : "account";
  return [kind, ...roles].some((name) => RIGHTS[right].includes(name));
}
