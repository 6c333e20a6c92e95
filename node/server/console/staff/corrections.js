// Corrections: the forms, their previews, and the debts that hold gains.

import { get, send, write } from "../core/api.js";
import { h } from "../core/dom.js";
import { dateTime, decimalOdds, money, plural } from "../core/format.js";
import { parseDecimal } from "../core/parse.js";
import { may } from "../core/rights.js";
import { parsePercent, select, tidy } from "../ui/controls.js";
import { decimalInput, field, openForm } from "../ui/dialog.js";
import { button, card, notice, profit, toast, toastError } from "../ui/parts.js";
import { resource } from "../ui/resource.js";
import { table } from "../ui/table.js";
import { accountLink, gapWarning, marketLink } from "./deeds.js";

const POLL_MS = 5000;
const NOTE_CHARS_MAX = 200;
const SUSPENDS = "An open market is suspended, and a trader must open it again.";

/**
 * @typedef {{ kind: string, market?: number }} Fix
 * @typedef {{ account: number, least: number, most: number, collected: number, would_owe: number }} Impact
 * @typedef {{ account: number, market: number, since: number, amount: number }} Debt
 */

/** @param {Fix} fix */
export async function preview(fix) {
  const { matches, stake, accounts, more_accounts, would_owe } = await send("POST", "/correction-previews", { fix });
  /** @type {Impact[]} */
  const rows = accounts;
  return [
    matches > 0 && h("p", "", `This changes ${plural(matches, "matched bet")} over ${money(stake)}.`),
    table({
      label: "Preview", rows, key: ({ account }) => account, none: "No matched bet changes.",
      columns: [
        ["Bettor", ({ account }) => accountLink(account)],
        ["Gains", ({ least, most }) => [profit(least), least !== most && [" to ", profit(most)]], "num"],
        ["Is charged", (row) => [money(row.collected),
          row.would_owe > 0 && h("small", "ink-warn", `${money(row.would_owe)} of it as debt`)], "num"],
      ],
    }),
    !["factor", "reprice"].includes(fix.kind) && h("p", "", "This cannot be undone."),
    more_accounts > 0 && h("p", "note", `${plural(more_accounts, "further account")}.`),
    would_owe > 0 && notice(`This leaves ${money(would_owe)} of debt. Other customers' gains from it are held until `
      + "that is paid or written off.", "warn"),
  ];
}

/** @param {string} title @param {Fix} fix @param {() => void} [done] */
async function openPreviewed(title, fix, done) {
  const note = h("input", { autocomplete: "off", maxlength: NOTE_CHARS_MAX });
  openForm({
    title, action: fix.kind === "write_off" ? "Write off" : "Correct", danger: true, explained: true,
    body: [await preview(fix), fix.market != null && fix.kind !== "write_off" && h("p", "muted", SUSPENDS),
      field("Note to customers", note, "Optional. Everyone concerned reads it in their statement.")],
    async submit(reference, options) {
      await write("POST", "/corrections", { fix, note: tidy(note.value), reference }, options);
      toast("Corrected.");
      done?.();
    },
  });
}

/**
 * A button that asks for the `fields`, if there are any, and then shows the preview.
 * @param {string} label @param {string} title @param {() => { fields?: Child, fix: () => Fix }} form
 * @param {() => void} [done]
 */
function correctionButton(label, title, form, done) {
  return may("correct") && button(label, () => {
    const { fields, fix } = form();
    if (fields) openForm({ title, action: "Preview", body: fields, submit: () => openPreviewed(title, fix(), done) });
    else openPreviewed(title, fix(), done).catch(toastError);
  }, { "aria-label": title });
}

/** @param {string} label @param {string} title @param {object} bets A market, and which of its bets.
 * @param {() => void} [done] */
export const voidButton = (label, title, bets, done) =>
  correctionButton(label, title, () => ({ fix: () => ({ kind: "void_bets", ...bets }) }), done);

/** @param {number} market @param {() => void} done */
export const voidSpanButton = (market, done) => correctionButton("Void a span", "Void a span of time", () => {
  const [first, last] = [0, 1].map(() => h("input", { type: "datetime-local", step: 1, required: true }));
  const only = decimalInput();
  return {
    fields: [field("First second", first), field("Last second", last),
      field("Account", only, "Optional. Without one, everybody's bets are voided.")],
    fix: () => ({
      kind: "void_bets", market, orders: [], from: Date.parse(first.value), to: Date.parse(last.value) + 999,
      account: only.value.trim() ? parseDecimal(only.value, 0, "account") : null,
    }),
  };
}, done);

/** @param {number} market @param {{ runner: number, name: string, removed?: number | null }} runner
 * @param {() => void} done */
export function nonRunnerButton(market, { runner, name, removed }, done) {
  const [label, kind] = removed == null ? ["Non-runner", "non_runner"] : ["Correct factor", "factor"];
  return correctionButton(label, `${label}: ${name}`, () => {
    const factor = decimalInput(removed == null ? "" : String(removed / 1000));
    return {
      fields: field("Reduction factor", factor, "In percent. Tickets follow it too, and are not in the preview."),
      fix: () => ({ kind, market, runner, factor: parsePercent(factor.value, 3, "reduction factor") }),
    };
  }, done);
}

/** @param {Ticket} ticket */
export const ticketButton = ({ ticket, legs }) => correctionButton("Correct", `Correct ticket ${ticket}`, () => {
  const which = select([["", "The whole ticket"], ...legs.map(({ price }, index) =>
    /** @type {[string, string]} */ ([String(index), `Leg ${index + 1}, at ${decimalOdds(price)}`]))]);
  const right = decimalInput();
  function fix() {
    const leg = which.value ? Number(which.value) : null;
    if (!right.value.trim()) return { kind: "void_ticket", ticket, leg };
    if (leg == null && legs.length > 1) throw new Error("Choose the leg that gets these odds.");
    return { kind: "reprice", ticket, leg: leg ?? 0, price: parseDecimal(right.value, 2, "odds") };
  }
  return { fields: [field("Part", which), field("Right odds", right, "Decimal. Leave it empty to void.")], fix };
});

/** @param {AbortSignal} signal */
export function heldDebts(signal) {
  /** @type {() => Promise<{ debts: Debt[], complete: boolean }>} */
  const load = () => get("/corrections");
  const view = resource(signal, load, ({ debts, complete }) => [gapWarning(complete), table({
    label: "Debts", rows: debts, key: ({ account, market }) => `${account}/${market}`, none: "No debt holds a gain.",
    columns: [
      ["Debtor", ({ account, market }) => [accountLink(account), h("small", "", marketLink(market))]],
      ["Since", ({ since }) => dateTime(since), "wide"],
      ["Owes", ({ amount }) => money(amount), "num"],
      ["", ({ account, market }) => correctionButton("Write off", `Write off the debt of account ${account}`,
        () => ({ fix: () => ({ kind: "write_off", account, market }) })), "num"],
    ],
  })], POLL_MS);
  return card("Debts from corrections", view.element);
}
