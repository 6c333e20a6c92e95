// A bet's receipt from the ledger log. The page reads the proofs, and `stakehold verify receipt` checks them.

import { ApiError, get } from "../core/api.js";
import { h } from "../core/dom.js";
import { clock, count, dateTime, money, odds, word } from "../core/format.js";
import { every } from "../core/tasks.js";
import { fact } from "../security/login.js";
import { button, card, download, heading, link, notice } from "../ui/parts.js";
import { pagedResource, resource } from "../ui/resource.js";
import { table } from "../ui/table.js";
import { sideBadge } from "./orders.js";
import { spAmount, spBet, spPrice } from "./starting-price.js";

const PAGE_ROWS = 50;
/** Requests for proofs without asking the user, since each counts ten times against the rate limit. */
const REQUESTS_MAX = 10;
const RETRY_MS = 2000;
/** @type {Record<string, string>} */
const GAPS = {
  LOG_OFF: "This exchange keeps no ledger log, so it gives no receipts.",
  LOG_RESTORED: "The exchange was restored from a backup. Receipts return when the operator reopens its log.",
  LOG_PENDING: "No signed checkpoint covers the latest record of this bet yet. This page keeps asking.",
};

/** @param {Market} market @param {number | string} id */
const runnerName = ({ runners }, id) => runners.find(({ runner }) => runner === Number(id))?.name ?? `Runner ${id}`;

/**
 * The readable fields of a C2SP `tlog-proof` of an order or a fill.
 * @param {string} proof
 */
function readProof(proof) {
  const [[, extra, index], [origin, treeSize]] = proof.split("\n\n").map((part) => part.split("\n"));
  const leaf = atob(extra.split(" ")[1]);
  const [, at, kind, order, account, market, runner, side, price, size, reference] = leaf.split(" ");
  return {
    kind, order, account, market, runner, side, reference, origin, treeSize: BigInt(treeSize),
    at: Number(at), price: Number(price), size: Number(size), index: BigInt(index.split(" ")[1]),
  };
}

/**
 * @param {Market} market @param {Order} order @param {string[]} proofs
 * @param {{ cell: number, key: string | null }[]} logs
 */
function proofCards(market, { side, sp }, proofs, logs) {
  const leaves = proofs.map(readProof);
  // The order is recorded after its immediate fills, and again with the same fields after each later one.
  const placed = leaves.filter(({ kind }) => kind === "order").slice(0, 1);
  const rows = [...placed, ...leaves.filter(({ kind }) => kind === "fill")];
  const [first, last] = [rows[0], leaves[leaves.length - 1]];
  const key = logs.find(({ cell }) => new RegExp(`/c${cell}/e\\d+$`).test(last.origin))?.key;
  const file = `receipt-${first.order}.json`;
  return h("div", "columns top",
    card("What it proves", [
      h("dl", "pad", fact("Account", first.account), fact("Market", first.market),
        placed.map(({ reference }) => fact("Reference", reference))),
      table({
        label: "Records", rows, key: ({ index }) => index, none: "",
        columns: [
          ["Record", (row) => [
            row.kind === "fill" ? "Matched" : "Placed",
            h("small", "muted", dateTime(row.at), clock(row.at).slice(5)),
          ]],
          ["Bet", ({ side, runner }) => `${word(side)} ${runnerName(market, runner)}`],
          ["Stake", ({ kind, size }) => (sp && kind === "order" ? spAmount(side, sp) : money(size)), "num"],
          ["Price", ({ kind, price }) => (sp && kind === "order" ? spPrice(side, sp) : odds(price)), "num"],
          ["Leaf", ({ index }) => count(index), "num wide muted"],
        ],
      }),
      h("p", "note", "The exchange has signed a log with these records, so it cannot change or deny them unnoticed."),
    ]),
    card("Check it", [
      h("dl", "pad", fact("Log", last.origin), fact("Checkpoint", `${count(last.treeSize)} records`)),
      h("div", "note stack",
        h("p", "", "This page does not check the signature. Download the receipt, and check it offline:"),
        h("code", "command", `stakehold verify receipt ${file} --key '${key?.replaceAll("'", "'\\''") ?? "KEY"}'`),
        h("p", "", "Compare the key with the one that the operator has published elsewhere.")),
    ], button("Download", () => download(file, JSON.stringify({ proofs, next: null })), { class: "button primary" })));
}

/** @type {ConsoleScreen} */
export function receiptScreen(root, signal, [id, number]) {
  const path = `/markets/${id}/orders/${number}`;
  /** @type {string[]} */
  const proofs = [];
  /** The route answers for one time at once, so the receipt grows by the time of each fill. */
  let [provenAt, gap] = [0, ""];
  /** @type {number | undefined} */
  let after;
  async function load() {
    /** @type {[Market, Order]} */
    const [market, order] = await Promise.all([get(`/markets/${id}`), get(path)]);
    const times = [order.placed, ...(order.fills ?? []).map(({ at }) => at)];
    const next = () => times.filter((at) => at > provenAt).sort((a, b) => a - b)[0];
    gap = "";
    try {
      for (let requests = 0; requests < REQUESTS_MAX && next(); requests++) {
        const page = await get(`${path}/receipt`, { at: next(), after });
        proofs.push(...page.proofs);
        after = page.next;
        if (after == null) provenAt = next();
      }
    } catch (error) {
      if (!(error instanceof ApiError && error.code in GAPS)) throw error;
      gap = error.code;
    }
    const logs = proofs.length ? (await get("/log")).cells : [];
    return { market, order, logs, proven: [...proofs], why: GAPS[gap], more: Boolean(next()) };
  }
  function refresh() {
    view.refresh();
  }
  const view = resource(signal, load, ({ market, order, logs, proven, why, more }) => [
    h("p", "", link(`${market.event_name} · ${market.name}`, `#/markets/${id}`)),
    why ? notice(why, "warn")
      : more ? notice(["This bet has later fills.", button("Add them", refresh)], "warn")
        : !proven.length && notice("This bet is older than the ledger log.", "warn"),
    proven.length > 0 && proofCards(market, order, proven, logs),
  ]);
  every(signal, RETRY_MS, () => gap === "LOG_PENDING" && refresh());
  root.append(heading(`Receipt for bet ${number}`, "", link("All bets in this market", `#/markets/${id}/receipts`)),
    view.element);
}

/** @type {ConsoleScreen} */
export function receiptsScreen(root, signal, [id]) {
  /** @type {Market} */
  let market;
  const list = pagedResource(signal, async (after) => {
    market ??= await get(`/markets/${id}`);
    const { orders, next } = await get(`/markets/${id}/orders`, { after, limit: PAGE_ROWS });
    return { rows: orders, next };
  }, (/** @type {Order[]} */ rows) => card(`${market.event_name} · ${market.name}`, table({
    label: "Bets", rows, key: ({ order }) => order, none: "You have no bets in this market.",
    columns: [
      ["Bet", ({ side, runner }) => [sideBadge(side), " ", runnerName(market, runner)], "anywhere"],
      ["Placed", ({ placed }) => placed > 0 && dateTime(placed), "wide"],
      ["Order", ({ side, sp, size, price }) => (sp ? spBet(side, sp) : `${money(size)} at ${odds(price)}`)],
      ["Matched", ({ matched }) => money(matched), "num"],
      ["", ({ order }) => link("Receipt", `#/markets/${id}/receipts/${order}`), "num"],
    ],
  })));
  root.append(heading("Receipts", "Your bets in one market, including cancelled ones.",
    link("Market", `#/markets/${id}`)), list.element);
}
