// An account's balances, statement and transfers, for its owner and for the operator.

import { get, write } from "../core/api.js";
import { dateTime, money, percent, word } from "../core/format.js";
import { parseMoney } from "../core/parse.js";
import { store } from "../core/store.js";
import { withFigures } from "../protection/words.js";
import { decimalInput, field, openForm } from "./dialog.js";
import { link, profit, tiles, toast } from "./parts.js";
import { pagedResource } from "./resource.js";
import { table } from "./table.js";

const PAGE_LINES = 20;
/** @type {Record<string, string>} */
const KINDS = {
  fund: "To market", release: "From market", return: "Returned unused", settle: "Settlement", withdraw: "Withdrawal",
  correct: "Correction", collect: "Collection",
};
/** @type {Record<string, string>} */
const TICKET_KINDS = { fund: "Ticket stake", return: "Ticket refused", settle: "Ticket return" };
/** A line's amount has no sign. */
const DEBITS = ["withdraw", "fund", "collect", "reversal"];

/** @param {Account} account */
export function balances({ available, in_markets, owed, cap, discount_bp }) {
  return tiles([
    ["Available", money(available), "To bet or withdraw"],
    ["In markets", money(in_markets), cap == null ? "No exposure cap" : `Capped at ${money(cap)}`],
    ["Owed", money(owed), owed ? "Credits repay this first" : "No debt"],
    ["Discount", percent(discount_bp), "On commission"],
  ]);
}

/** @param {AbortSignal} signal @param {number} account */
export function statement(signal, account) {
  /** @param {unknown} before */
  async function load(before) {
    /** @type {{ lines: StatementLine[] }} */
    const { lines } = await get(`/accounts/${account}/statement`, { before, limit: PAGE_LINES + 1 });
    return { rows: lines.slice(0, PAGE_LINES), next: lines[PAGE_LINES] && lines[PAGE_LINES - 1].number };
  }
  return pagedResource(signal, load, (rows) => table({
    label: "Statement", rows, key: (line) => line.number, none: "No money has moved yet.",
    columns: [
      ["Time", (line) => dateTime(line.at)],
      ["Entry", ({ kind, market, reference }) =>
        (!market && reference?.startsWith("ticket-") && TICKET_KINDS[kind]) || (KINDS[kind] ?? word(kind))],
      ["Market", ({ market }) => market && link(market, `#/markets/${market}`), "wide"],
      ["Amount", ({ kind, amount }) => profit(DEBITS.includes(kind) ? -amount : amount), "num"],
      ["Available", (line) => money(line.available), "num"],
    ],
  }));
}

/** @param {"deposit" | "withdraw"} kind @param {Account} account @param {() => void} done */
export function openTransfer(kind, { account, name, available }, done) {
  const input = decimalInput();
  openForm({
    title: word(kind),
    action: word(kind),
    body: field("Amount", input, `${name} has ${money(available)} available.`),
    explained: !store.account,
    async submit(reference, options) {
      const amount = parseMoney(input.value, "amount");
      await write("POST", `/accounts/${account}/${kind}`, { amount, reference }, options)
        .catch(async (error) => Promise.reject(await withFigures(error, account)));
      toast(`${kind === "deposit" ? "Deposited" : "Withdrew"} ${money(amount)}.`);
      done();
    },
  });
}
