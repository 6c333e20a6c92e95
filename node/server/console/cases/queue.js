// Lists of cases: the queue, and those that name one account.

import { get } from "../core/api.js";
import { h, patch } from "../core/dom.js";
import { dateTime, word } from "../core/format.js";
import { watch } from "../core/store.js";
import { heldDebts } from "../staff/corrections.js";
import { accountLink, gapWarning, marketLink } from "../staff/deeds.js";
import { badge, button, chip, heading, link } from "../ui/parts.js";
import { pagedResource } from "../ui/resource.js";
import { table } from "../ui/table.js";

const PAGE_ROWS = 25;
const FILTERS = ["open", "confirmed", "dismissed", "all"];
const TONES = /** @type {const} */ ({ OPEN: "warn", CONFIRMED: "bad", DISMISSED: "" });

/** @param {Case} found */
export const caseBadge = ({ status }) => badge(word(status), TONES[status]);

/** @param {Case} found */
export const subject = ({ account, market }) =>
  (account != null ? accountLink(account) : market != null ? marketLink(market) : "The cluster");

/**
 * @param {AbortSignal} signal @param {{ status?: string, account?: string }} query @param {string} none
 * @param {OnCount} [onCount]
 */
export function caseList(signal, query, none, onCount) {
  let complete = true;
  const list = pagedResource(signal, async (cursor) => {
    const page = await get("/cases", { ...query, cursor, limit: PAGE_ROWS });
    complete = page.complete;
    return { rows: page.cases, next: page.next };
  }, (/** @type {Case[]} */ rows) => [gapWarning(complete), table({
    label: "Cases", rows, key: (row) => row.case, none,
    columns: [
      ["Case", (row) => [
        link(h("b", "", word(row.rule)), `#/operator/cases/${row.case}`), h("small", "muted", dateTime(row.opened)),
      ], "nowrap"],
      ["About", subject],
      ["Evidence", (row) => row.summary, "wide anywhere"],
      ["Status", (row) => [caseBadge(row), row.held && h("small", "", "Withdrawals held")]],
    ],
  })], onCount);
  watch(signal, list.redraw);
  return list.element;
}

/** @type {ConsoleScreen} */
export function casesScreen(root, signal) {
  let filter = FILTERS[0];
  const [chips, results] = [h("div", "row pad"), h("div")];
  function show(chosen = filter) {
    filter = chosen;
    const status = filter === "all" ? "" : filter;
    patch(chips, FILTERS.map((name) => chip(word(name), name === filter, () => show(name))));
    results.replaceChildren(caseList(signal, { status }, status ? `No case is ${status}.` : "There are no cases."));
  }
  show();
  root.append(heading("Cases", "Suspected fraud, newest first.", button("Refresh", () => show())),
    h("div", "stack", h("section", "card", chips, results), heldDebts(signal)));
}
