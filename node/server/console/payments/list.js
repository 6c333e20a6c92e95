// A list of payments, for their owner and for the operator.

import { get } from "../core/api.js";
import { h } from "../core/dom.js";
import { dateTime, money, word } from "../core/format.js";
import { every } from "../core/tasks.js";
import { badge } from "../ui/parts.js";
import { pagedResource } from "../ui/resource.js";
import { table } from "../ui/table.js";

const PAGE_ROWS = 20;
/** The stream has no event for a change that moves no money. */
const POLL_MS = 2000;
const TONES = /** @type {const} */ ({
  AWAITING_APPROVAL: "warn", REQUESTED: "", OPEN: "warn", CAPTURED: "good", SENDING: "", PAID: "good", FAILED: "bad",
  RETURNED: "bad",
});

/** @param {Payment} payment */
const status = ({ status: name, refunded, disputed }) => [
  badge(name === "OPEN" ? "Unpaid" : word(name), TONES[name]),
  refunded > 0 && h("small", "", `${money(refunded)} refunded`),
  disputed > 0 && h("small", "", `${money(disputed)} charged back`),
];

/**
 * @param {AbortSignal} signal @param {string} path @param {{ status?: string }} query @param {string} none
 * @param {import("../ui/table.js").Column<Payment>[]} more The last columns. @param {OnCount} [onCount]
 */
export function paymentList(signal, path, query, none, more, onCount) {
  const list = pagedResource(signal, async (cursor) => {
    const { payments, next } = await get(path, { ...query, cursor, limit: PAGE_ROWS });
    return { rows: payments, next };
  }, (/** @type {Payment[]} */ rows) => table({
    label: "Payments", rows, key: (row) => row.payment, none,
    columns: [
      ["Payment", (row) => [h("b", "", word(row.flow)), h("small", "muted", dateTime(row.created))], "nowrap"],
      ["Amount", (row) => money(row.amount), "num"],
      ["Status", status],
      ...more,
    ],
  }), onCount);
  every(signal, POLL_MS, list.refresh);
  return list;
}
