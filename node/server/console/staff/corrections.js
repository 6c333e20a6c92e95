// Corrections: the forms, their previews, and the debts that hold gains.

import { get, send, write } from "../core/api.js";
import { h, patch } from "../core/dom.js";
import { dateTime, decimalOdds, messageOf, money, plural } from "../core/format.js";
import { parseDecimal } from "../core/parse.js";
import { may } from "../core/rights.js";
import { watch } from "../core/store.js";
import { marketOf } from "../sportsbook/names.js";
import { parsePercent, select, tidy } from "../ui/controls.js";
import { decimalInput, field, openForm } from "../ui/dialog.js";
import { button, card, counted, notice, profit, toast, toastError } from "../ui/parts.js";
import { resource } from "../ui/resource.js";
import { table } from "../ui/table.js";
import { accountLink, gapWarning, marketLink } from "./deeds.js";

const POLL_MS = 5000;
const NOTE_CHARS_MAX = 200;
const SUSPENDS = "An open market is suspended, and a trader must open it again.";

/**
 * @typedef {{ kind: string, market?: number, event?: number, orders?: number[] }} Fix
 * @typedef {{ account: number, least: number, most: number, collected: number, would_owe: number }} Impact
 * @typedef {{ account: number, market: number, since: number, amount: number }} Debt
 * @typedef {{ ticket: number, account: number, stake: number, least: number, most: number }} VoidedTicket
 * @typedef {{ account: number, market: number, order: number, stake: number, counterparties: number[] }} Hedge
 */

/** @param {{ least: number, most: number }} gain */
const range = ({ least, most }) => [profit(least), least !== most && [" to ", profit(most)]];

/** @param {VoidedTicket[]} rows */
const ticketTable = (rows) => table({
  label: "Tickets", rows, key: ({ ticket }) => ticket, none: "",
  columns: [
    ["Ticket", ({ account, ticket }) => [accountLink(account), h("small", "muted", `Ticket ${ticket}`)]],
    ["Stake", ({ stake }) => money(stake), "num"],
    ["Gains", range, "num"],
  ],
});

/** @param {Hedge[]} rows @param {(order: number) => void} [add] */
const hedgeTable = (rows, add) => table({
  label: "Hedges", rows, key: ({ order }) => order, none: "",
  columns: [
    ["Debtor", ({ account, order }) => [accountLink(account), h("small", "muted", `Order ${order}`)]],
    ["Who gains", ({ counterparties }) => counterparties.map((other) => h("div", "", accountLink(other)))],
    ["Stake", ({ stake, order }) => [money(stake),
      add && h("div", "", button("Void too", () => add(order), { "aria-label": `Void too: order ${order}` }))], "num"],
  ],
});

/** @param {Fix} fix @param {(order: number) => void} [add] Adds a hedge's order to the correction. */
export async function preview(fix, add) {
  const {
    matches, stake, accounts, more_accounts, would_owe, tickets, more_tickets, house_least, house_most, hedges,
  } = await send("POST", "/correction-previews", { fix });
  /** @type {Impact[]} */
  const rows = accounts;
  return [
    matches > 0 && h("p", "", `This changes ${plural(matches, "matched bet")} over ${money(stake)}.`),
    table({
      label: "Preview", rows, key: ({ account }) => account, none: "No matched bet changes.",
      columns: [
        ["Bettor", ({ account }) => accountLink(account)],
        ["Gains", range, "num"],
        ["Is charged", (row) => [money(row.collected),
          row.would_owe > 0 && h("small", "ink-warn", `${money(row.would_owe)} as debt`)], "num"],
      ],
    }),
    more_accounts > 0 && h("p", "note", `${plural(more_accounts, "further account")}.`),
    (house_least !== 0 || house_most !== 0)
      && h("p", "", "The house's rounding of cross-matches: ", range({ least: house_least, most: house_most }), "."),
    tickets.length > 0
      && [h("p", "", `It voids legs of ${plural(tickets.length + more_tickets, "ticket")}.`), ticketTable(tickets)],
    more_tickets > 0 && h("p", "note", `${plural(more_tickets, "further ticket")}.`),
    would_owe > 0 && notice(`This leaves ${money(would_owe)} of debt. Up to that much is held of those who gain from `
      + "it, until it is paid or written off.", "warn"),
    hedges.length > 0 && [h("p", "", "These bets of the debtors would stand."), hedgeTable(hedges, add),
      !fix.orders?.length && h("p", "muted", "This correction names no orders, so a hedge needs one of its own.")],
    !["factor", "reprice"].includes(fix.kind) && h("p", "", "This cannot be undone."),
  ];
}

/** @param {string} title @param {Fix} fix @param {() => void} [done] */
async function openPreviewed(title, fix, done) {
  const [note, shown] = [h("input", { autocomplete: "off", maxlength: NOTE_CHARS_MAX }), h("div", "stack")];
  const problem = h("div");
  /**
   * The form only ever sends the fix whose preview it shows.
   * @param {Fix} next @param {Child} [remark]
   */
  async function show(next, remark) {
    const parts = await preview(next, next.orders?.length ? add : undefined);
    fix = next;
    patch(shown, remark, parts);
    patch(problem);
  }
  /**
   * A match must meet all of a fix's conditions, so a span or an account could leave the hedge out.
   * @param {number} order
   */
  function add(order) {
    const orders = [...(fix.orders ?? []), order];
    show({ kind: fix.kind, market: fix.market, orders }, notice(`This voids orders ${orders.join(", ")} in full.`))
      .catch((error) => patch(problem, notice(messageOf(error), "bad")));
  }
  await show(fix);
  openForm({
    title, action: fix.kind === "write_off" ? "Write off" : "Correct", danger: true, explained: true,
    body: [shown, problem, (fix.market ?? fix.event) != null && fix.kind !== "write_off" && h("p", "muted", SUSPENDS),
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

/** @param {{ market: number } | { event: number }} where @param {() => void} done */
export function voidSpanButton(where, done) {
  const [kind, title] = "event" in where ? ["void_span", "Void a span in all markets"]
    : ["void_bets", "Void a span of time"];
  return correctionButton("Void a span", title, () => {
    const [first, last] = [0, 1].map(() => h("input", { type: "datetime-local", step: 1, required: true }));
    const only = decimalInput();
    return {
      fields: [field("First second", first), field("Last second", last),
        field("Account", only, "Optional. Without one, everybody's bets and tickets are voided.")],
      fix: () => ({
        kind, ...where, from: Date.parse(first.value), to: Date.parse(last.value) + 999,
        account: only.value.trim() ? parseDecimal(only.value, 0, "account") : null,
      }),
    };
  }, done);
}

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

/**
 * A debt can be written off once its market has a result, which may still repay it.
 * @param {AbortSignal} signal @param {boolean} [onlyDue] Leaves out the others.
 */
export function heldDebts(signal, onlyDue) {
  /** @type {() => Promise<{ debts: Debt[], complete: boolean }>} */
  const load = () => get("/corrections");
  const isDue = (/** @type {Debt} */ { market }) => marketOf(market, POLL_MS)?.status === "CLOSED";
  /** @param {Debt} debt */
  const writeOff = ({ account, market }) => correctionButton("Write off", `Write off the debt of account ${account}`,
    () => ({ fix: () => ({ kind: "write_off", account, market }) }));
  const view = resource(signal, load, ({ debts, complete }) => {
    const rows = onlyDue ? debts.filter(isDue) : debts;
    return card(counted("Debts from corrections", rows.length), [gapWarning(complete), table({
      label: "Debts", rows, key: ({ account, market }) => `${account}/${market}`,
      none: onlyDue ? "No debt can be written off." : "No debt holds a gain.",
      columns: [
        ["Debtor", ({ account, market }) => [accountLink(account), h("small", "anywhere", marketLink(market))]],
        ["Since", ({ since }) => dateTime(since), "wide"],
        ["Owes", ({ amount }) => money(amount), "num"],
        ["", (debt) => (isDue(debt) ? writeOff(debt) : h("small", "muted", "Awaits the result")), "num"],
      ],
    })]);
  }, POLL_MS);
  watch(signal, view.redraw);
  return view.element;
}
