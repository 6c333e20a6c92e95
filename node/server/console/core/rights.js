// What the caller may do. The node enforces these rights; the console only hides what it would refuse.

import { noAnswer } from "./api.js";
import { store } from "./store.js";

/** @type {Record<Role, string>} */
export const ROLES = {
  trader: "Creates, runs and settles markets; sets fixed odds",
  odds: "Sends fixed odds; a key cannot without it",
  payments: "Deposits, withdrawals and discounts",
  support: "Resets logins, ends sessions, revokes keys, lowers limits",
  risk: "Caps, limits, blocks, holds, cases and the bankroll",
  auditor: "Reads everything",
  admin: "Staff and the four-eyes policy",
};

/** @type {Record<string, string[]>} The roles and kinds of caller that have each right. */
let holders = {};

export async function loadRights() {
  const response = await fetch("rights.json").catch(noAnswer);
  holders = response.ok ? await response.json().catch(noAnswer) : noAnswer();
}

/** @param {string} right */
export function may(right) {
  const { account, staff, roles, scopes } = store.me;
  const kind = staff != null ? "staff" : account == null ? "operator" : scopes ? "key" : "account";
  return [kind, ...roles].some((name) => holders[right]?.includes(name));
}

export const maySendOdds = () => may("runMarkets") || store.me.roles.includes("odds");
