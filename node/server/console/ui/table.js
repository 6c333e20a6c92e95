// Data tables.

import { h } from "../core/dom.js";
import { empty } from "./parts.js";

/**
 * The class `num` aligns a column to the right, and `wide` hides it on narrow screens.
 * @template Row
 * @typedef {[title: string, cell: (row: Row) => Child, classes?: string]} Column
 */

/**
 * @template Row
 * @param {{ label: string, rows: Row[], key: (row: Row) => unknown, none: string, columns: Column<Row>[] }} spec
 */
export function table({ label, rows, key, none, columns }) {
  if (!rows.length) return empty(none);
  const titles = columns.map(([title, , classes]) =>
    h("th", { scope: "col", class: classes }, title || h("span", "sr-only", "Actions")));
  const body = rows.map((row) =>
    h("tr", { "data-key": key(row) }, columns.map(([, cell, classes]) => h("td", classes, cell(row)))));
  return h("div", { class: "scroll", tabindex: 0, role: "group", "aria-label": label },
    h("table", "data", h("thead", "", h("tr", "", titles)), h("tbody", "", body)));
}
