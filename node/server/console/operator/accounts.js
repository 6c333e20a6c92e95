// The operator's search for accounts, and one account's page.

import { caseList } from "../cases/queue.js";
import { get, send } from "../core/api.js";
import { h } from "../core/dom.js";
import { count, money } from "../core/format.js";
import { may } from "../core/rights.js";
import { paymentQueue } from "../payments/all.js";
import { protectionCards } from "../protection/screen.js";
import { searchCard, tidy } from "../ui/controls.js";
import { identityCard } from "../ui/identity.js";
import { button, card, heading, link, notice } from "../ui/parts.js";
import { pagedResource, resource } from "../ui/resource.js";
import { statement } from "../ui/statement.js";
import { table } from "../ui/table.js";
import { balances, openTransfer } from "../ui/wallet.js";
import { openCap, openDiscount, openNewAccount } from "./account-forms.js";
import { accountBets } from "./bets.js";
import { loginCards } from "./login.js";

const PAGE_ROWS = 50;
const SCAN_ROWS = 1000;
const SCAN_MAX = 10000;
const POLL_MS = 2000;

/**
 * Without case and accents.
 * @param {string} text
 */
const fold = (text) => tidy(text).normalize("NFKD").replace(/\p{M}/gu, "").toLowerCase();

/**
 * One page of matches. The API lists accounts only by number, so this reads up to `SCAN_MAX` of them.
 * @param {AbortSignal} signal @param {unknown} after @param {(account: AccountSummary) => boolean} matches
 */
async function scan(signal, after, matches) {
  /** @type {AccountSummary[]} */
  const rows = [];
  for (let read = 0; read < SCAN_MAX && !signal.aborted; read += SCAN_ROWS) {
    const { accounts } = await get("/accounts", { after, limit: SCAN_ROWS });
    rows.push(...accounts.filter(matches));
    if (rows.length > PAGE_ROWS) return { rows: rows.slice(0, PAGE_ROWS), next: rows[PAGE_ROWS - 1].account };
    if (accounts.length < SCAN_ROWS) return { rows, next: null };
    after = accounts.at(-1).account;
  }
  return { rows, next: after, partial: true };
}

/**
 * The account whose number, login name or e-mail address is `text`, if any.
 * @param {string} text @returns {Promise<Account | null>}
 */
async function exactMatch(text) {
  const number = Number(/^#?(\d+)$/.exec(text)?.[1]
    ?? (text && (await send("POST", "/account-lookups", { user: text })).account));
  if (!number || !Number.isSafeInteger(number)) return null;
  return get(`/accounts/${number}`).catch((error) => (error.status === 404 ? null : Promise.reject(error)));
}

/** @param {AccountSummary[]} rows */
function accountTable(rows) {
  return table({
    label: "Accounts", rows, key: ({ account }) => account, none: "No account matches.",
    columns: [
      ["Name", ({ account, name }) => link(h("b", "anywhere", name || account), `#/operator/accounts/${account}`)],
      ["Number", ({ account }) => account, "wide muted"],
      ["Available", ({ available }) => money(available), "num"],
      ["In markets", ({ in_markets }) => money(in_markets), "num wide"],
      ["Owed", ({ owed }) => (owed ? h("b", "loss", money(owed)) : "–"), "num"],
    ],
  });
}

/** @param {AbortSignal} signal @param {string} text @param {string} filter */
function list(signal, text, filter) {
  const [wanted, passes] = [fold(text), (/** @type {AccountSummary} */ { owed }) => filter === "All" || owed > 0];
  let partial = false;
  return pagedResource(signal, async (after) => {
    const exact = await exactMatch(text);
    const page = await scan(signal, after, (row) =>
      row.account !== exact?.account && passes(row) && fold(row.name).includes(wanted));
    if (exact && after == null && passes(exact)) page.rows.unshift(exact);
    partial = Boolean(page.partial);
    return page;
  }, (rows) => [
    accountTable(rows),
    partial && notice(`Searched ${count(SCAN_MAX)} accounts. Choose Next to search further.`, "warn"),
  ]).element;
}

/** @type {ConsoleScreen} */
export function accountsScreen(root, signal) {
  const create = may("operate") && button("New account", openNewAccount, { class: "button primary" });
  root.append(heading("Accounts", "Choose an account for its bets, payments, limits and logins.", create),
    searchCard(signal, "Search by name, number, login or e-mail", ["All", "In debt"], list));
}

/** @type {ConsoleScreen} */
export function accountDetailScreen(root, signal, [id]) {
  const [lines, protection] = [statement(signal, Number(id)), protectionCards(signal, id)];
  function done() {
    view.refresh();
    lines.refresh();
    protection.refresh();
  }
  const view = resource(signal, () => get(`/accounts/${id}`), (account) => [
    heading(account.name || id, `Account ${id}`,
      may("pay") && button("Deposit", () => openTransfer("deposit", account, done), { class: "button primary" }),
      may("pay") && button("Withdraw", () => openTransfer("withdraw", account, done)),
      may("restrict") && button("Set cap", () => openCap(account, done)),
      may("pay") && button("Set discount", () => openDiscount(account, done)),
      may("readActs") && h("a", { class: "button", href: `#/operator/acts/account/${id}` }, "View acts")),
    balances(account),
  ], POLL_MS);
  const cases = may("readCases") && card("Cases", caseList(signal, { account: id }, "No case names this account."));
  root.append(view.element, identityCard(signal, Number(id)), accountBets(signal, id),
    card("Payments", paymentQueue(signal, {}, "No payments.", `/accounts/${id}/payments`)),
    protection.element, cases || "", loginCards(signal, id),
    card("Statement", lines.element, button("Refresh", done)));
}
