// An account's statement in words, for a range of days, with totals and CSV.

import { get, write } from "../core/api.js";
import { h } from "../core/dom.js";
import { count, currency, dateTime, decimalOdds, money, odds, word } from "../core/format.js";
import { field, openMessage } from "./dialog.js";
import { button, download, link, profit, toastError } from "./parts.js";
import { pagedResource } from "./resource.js";
import { table } from "./table.js";

const PAGE_LINES = 20;
/** For totals and files. */
const LINES_MAX = 50000;

/**
 * All lines of a range, newest first.
 * @param {number} account @param {{ from?: number, to?: number }} [range] @returns {Promise<ActivityLine[]>}
 */
export async function allLines(account, range = {}) {
  const lines = [];
  for (let before = null; ;) {
    const query = Object.entries({ ...range, before, limit: 200 }).filter(([, value]) => value != null);
    // Unlike `get`, this waits out the rate limit.
    /** @type {{ lines: ActivityLine[], next: number | null }} */
    const page = await write("GET", `/accounts/${account}/activity?${query.map((pair) => pair.join("=")).join("&")}`);
    lines.push(...page.lines);
    if (page.next == null) return lines;
    if (lines.length >= LINES_MAX) throw new Error(`There are over ${count(LINES_MAX)} lines. Choose fewer days.`);
    before = page.next;
  }
}

/** @param {ActivityLine} line @param {(price: number) => string} style */
const bets = ({ bets, more_bets, note }, style) => [
  ...bets.map(({ event_name, market_name, runner_name, side, price, size }) => (size == null
    ? `${event_name}, ${market_name}: ${runner_name} at ${style(price)}`
    : `${word(side)} ${runner_name}, ${money(size)} at ${style(price)}`)),
  ...(more_bets ? [`${more_bets} more`] : []),
  ...(note ? [note] : []),
];

/** @param {ActivityLine[]} lines */
function asCsv(lines) {
  // A spreadsheet would run a text that begins like a formula.
  const text = (/** @type {string} */ value) =>
    `"${value.replace(/^(?=\s*[=+\-@]|['\t\r])/, "'").replaceAll('"', '""')}"`;
  const amount = (/** @type {number} */ minor) => money(minor).replaceAll(",", "").replace("−", "-");
  const rows = lines.map((line) => [
    new Date(line.at).toISOString(), line.entry, text(line.event_name ?? ""),
    text(line.market_name ?? (line.ticket ? `Ticket ${line.ticket}` : "")), text(bets(line, decimalOdds).join("; ")),
    amount(line.amount), amount(line.available),
  ].join(","));
  return `\ufeff${["time,entry,event,market,bets,amount,available", ...rows].join("\r\n")}\r\n`;
}

/** @param {ActivityLine[]} lines */
function showTotals(lines) {
  /** @type {Map<string, number>} */
  const sums = new Map();
  for (const { entry, amount } of lines) sums.set(entry, (sums.get(entry) ?? 0) + amount);
  /** @type {[string, number][]} */
  const rows = [...[...sums].sort(), ["Total", lines.reduce((sum, { amount }) => sum + amount, 0)]];
  openMessage("Totals", table({
    label: "Totals", rows, key: ([entry]) => entry, none: "",
    columns: [["Entry", ([entry]) => entry], [currency.currency, ([, sum]) => profit(sum), "num"]],
  }));
}

/** @param {ActivityLine[]} rows */
const lineTable = (rows) => table({
  label: "Statement", rows, key: (line) => line.number, none: "No money has moved.",
  columns: [
    ["Time", (line) => dateTime(line.at)],
    ["Entry", (line) => [
      line.entry,
      line.market && h("small", "", link(`${line.event_name} · ${line.market_name}`, `#/markets/${line.market}`)),
      bets(line, odds).map((bet) => h("small", "muted", bet)),
    ], "anywhere"],
    ["Amount", ({ amount }) => profit(amount), "num"],
    ["Available", (line) => money(line.available), "num"],
  ],
});

/** @param {AbortSignal} signal @param {number} account */
export function statement(signal, account) {
  const [first, last] = [0, 1].map(() => h("input", { type: "date", onchange: () => restart() }));
  /**
   * The start of a local day, so many days later.
   * @param {HTMLInputElement} input @param {number} later
   */
  function midnight({ value }, later) {
    const day = new Date(`${value}T00:00`);
    return value ? Math.max(0, day.setDate(day.getDate() + later)) : undefined;
  }
  const range = () => ({ from: midnight(first, 0), to: midnight(last, 1) });
  const list = pagedResource(signal, async (before) => {
    const { lines, next } = await get(`/accounts/${account}/activity`, { ...range(), before, limit: PAGE_LINES });
    return { rows: lines, next };
  }, lineTable);
  const { restart } = list;
  /** @param {string} label @param {(lines: ActivityLine[]) => void} use */
  const action = (label, use) => button(label, () => allLines(account, range()).then(use, toastError));
  const tools = h("div", "row pad bottom", field("First day", first), field("Last day", last),
    action("Totals", showTotals), action("CSV", (lines) => download(`statement-${account}.csv`, asCsv(lines))));
  return { ...list, element: h("div", "", tools, list.element) };
}
