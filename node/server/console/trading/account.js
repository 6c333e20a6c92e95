// The account's balances, identity, results and statement.

import { get } from "../core/api.js";
import { h, patch } from "../core/dom.js";
import { dateTime, money } from "../core/format.js";
import { on, store, watch } from "../core/store.js";
import { oddsPicker } from "../ui/controls.js";
import { identityCard } from "../ui/identity.js";
import { button, card, heading, link, profit, toastError } from "../ui/parts.js";
import { pagedResource } from "../ui/resource.js";
import { statement } from "../ui/statement.js";
import { table } from "../ui/table.js";
import { balances, openTransfer } from "../ui/wallet.js";

/** @type {ConsoleScreen} */
export function accountScreen(root, signal) {
  const account = () => /** @type {Account} */ (store.account);
  const [figures, lines] = [h("div"), statement(signal, account().account)];
  const results = pagedResource(signal, async (cursor) => {
    const { markets, next } = await get("/accounts/me/cleared", { cursor, limit: 10 });
    return { rows: markets, next };
  }, resultsTable);
  for (const list of [lines, results]) on(signal, ["connected", "post"], list.refresh);
  watch(signal, () => patch(figures, balances(account())));
  /** A provider that pays withdrawals replaces the instant one. */
  async function withdraw() {
    if ((await get("/payments/providers")).withdrawals) location.hash = "#/payments";
    else openTransfer("withdraw", account(), lines.refresh);
  }
  root.append(
    heading(account().name || "Account", `Account ${account().account}`, oddsPicker(lines.redraw),
      (store.me.scopes?.includes("withdraw") ?? true)
        && button("Withdraw", () => withdraw().catch(toastError))),
    figures,
    h("div", "columns top",
      h("div", "stack", !store.me.scopes && identityCard(signal, account().account),
        card("Settled markets", results.element)),
      card("Statement", lines.element)));
}

/** @param {ClearedMarket[]} rows */
function resultsTable(rows) {
  return table({
    label: "Settled markets", rows, key: (row) => row.market, none: "None of your markets has been settled yet.",
    columns: [
      ["Market", (row) => [
        link(row.event_name, `#/markets/${row.market}`),
        h("small", "muted", row.name, row.settlement > 1 && " · corrected", " · ",
          link("Receipts", `#/markets/${row.market}/receipts`)),
      ]],
      ["Settled", (row) => dateTime(row.settled_at), "wide"],
      ["Commission", (row) => money(row.commission), "num"],
      ["Result", (row) => profit(row.net - row.commission), "num"],
    ],
  });
}
