// The audit: where all the money is, and whether it adds up.

import { get } from "../core/api.js";
import { h } from "../core/dom.js";
import { clock, count, money, plural } from "../core/format.js";
import { button, card, heading, link, notice, tiles } from "../ui/parts.js";
import { resource } from "../ui/resource.js";
import { table } from "../ui/table.js";

/** @param {Audit} audit */
export const isBalanced = ({ conserved, sum, problems }) => conserved && sum === 0 && !problems.length;

/**
 * JSON numbers are rounded above 2^53.
 * @param {number} minor
 */
const total = (minor) => `${Number.isSafeInteger(minor) ? "" : "≈ "}${money(minor)}`;

/** @param {Audit} audit */
function classes(audit) {
  const { stakes = 0, result = 0 } = audit.sportsbook ?? {};
  /** @type {[name: string, meaning: string, amount: number][]} */
  const rows = [
    ["Wallets", "Available to bet or withdraw", audit.available],
    ["Margin", "Covers the largest possible losses in markets", audit.margin - stakes],
    ["Ticket stakes", "Of the sportsbook's open tickets", stakes],
    ["Held", "For orders that await further funding, and withdrawals under way", audit.held],
    ["In transit", "Sent by one cell and not yet received by another", audit.in_flight],
    ["Clearing", "Results that are being paid out", audit.clearing],
    ["Owed", "Debts from non-runners, corrected results and chargebacks", audit.owed],
    ["House: commission", "Charged on net winnings", audit.commission],
    ["House: rounding", "Remainders of settlements", audit.rounding - audit.cross - result],
    ["House: cross-matching", "Surplus of matches across runners", audit.cross],
    ["House: sportsbook", "Stakes less returns of decided tickets", result],
    ["External", "Withdrawals minus deposits", -audit.external],
    ["Sum", "Zero unless money was created or lost", audit.sum],
  ];
  return table({
    label: "Ledger classes", rows, key: ([name]) => name, none: "",
    columns: [
      ["Class", ([name, meaning]) => [h("b", "", name), h("small", "muted", meaning)]],
      ["Amount", ([, , amount]) => total(amount), "num"],
    ],
  });
}

/** @param {NonNullable<Audit["worst_case"]>} worst */
function worstCase({ ticket_risk, debt, unrecoverable_winnings: winnings, total: sum }) {
  /** @type {[name: string, meaning: string, amount: string][]} */
  const rows = [
    ["Ticket risk", "If every open ticket wins", total(ticket_risk)],
    ["Debt", "If no account pays what it owes", total(debt)],
    ["Unrecoverable winnings", "Paid by markets and tickets that are not final, and no longer in the wallets",
      winnings == null ? "Not known" : total(winnings)],
    ["Total", winnings == null ? "At least; a cell did not answer" : "If all of this happens", total(sum)],
  ];
  return card("The house's worst case", table({
    label: "Worst case", rows, key: ([name]) => name, none: "",
    columns: [
      ["Loss", ([name, meaning]) => [h("b", "", name), h("small", "muted", meaning)]],
      ["Amount", ([, , amount]) => amount, "num"],
    ],
  }));
}

/** @param {Audit} audit */
function report(audit) {
  const balanced = isBalanced(audit);
  const verdict = balanced ? "the ledgers balance." : "the ledgers do not add up. Stop payouts.";
  return [
    notice(h("b", "", `Audit at ${clock(Date.now())}: ${verdict}`), balanced ? "good" : "bad"),
    audit.problems.map((problem) => notice(problem, "bad")),
    audit.warnings.map((warning) => notice(warning, "warn")),
    tiles([
      ["Audit sum", total(audit.sum), `Over ${plural(audit.cells, "cell")}`],
      ["Net deposits", total(audit.external), "Deposits minus withdrawals"],
      ["House income", total(audit.commission + audit.rounding), "The sum of the house's classes"],
      ["Debts", total(-audit.owed), audit.owed ? link("Find the accounts", "#/operator/accounts") : "No account owes"],
    ]),
    audit.worst_case && worstCase(audit.worst_case),
    h("div", "main-and-side",
      card("Where the money is", classes(audit)),
      card("Ledgers", table({
        label: "Ledgers", rows: audit.ledgers, key: ({ cell }) => cell, none: "No cell has a ledger yet.",
        columns: [
          ["Cell", ({ cell }) => h("b", "", cell)],
          ["Postings", ({ postings }) => count(postings), "num"],
          ["Hash of all postings", ({ hash }) => h("code", "anywhere", hash)],
        ],
      }))),
  ];
}

/** @type {ConsoleScreen} */
export function moneyScreen(root, signal) {
  const run = button("Run audit", () => audit.refresh(), { class: "button primary" });
  const audit = resource(signal, () => {
    run.textContent = "Auditing…";
    return get("/audit").finally(() => (run.textContent = "Run audit"));
  }, report);
  root.append(heading("Money", "An audit adds up every ledger at one cut, without pausing bets.", run), audit.element);
}
