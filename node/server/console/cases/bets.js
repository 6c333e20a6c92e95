// The bets that a case cites, read from the ledger log, on their runners' price charts.

import { get, request } from "../core/api.js";
import { h, patch } from "../core/dom.js";
import { clock, dateTime, decimalOdds, money, odds } from "../core/format.js";
import { watch } from "../core/store.js";
import { legName, runnerName } from "../sportsbook/names.js";
import { voidButton } from "../staff/corrections.js";
import { accountLink } from "../staff/deeds.js";
import { sideBadge } from "../trading/orders.js";
import { chart } from "../ui/chart.js";
import { card, chip } from "../ui/parts.js";
import { resource } from "../ui/resource.js";
import { table } from "../ui/table.js";

const TILE_LEAVES = 256;
const BUCKETS = 300;
/** Shown before the first bet and after the last. */
const MARGIN_MS = 30000;

/**
 * @typedef {{ key: string, at: number, order: string, account: number, market: number, runner: number, side: Side,
 *   price: number, size: number, now?: Order }} CitedBet `now` is the order as it stands, if it can be read.
 */

/**
 * The first leaves of a tile. Each follows its length in two bytes.
 * @param {number} cell @param {number} tile @param {number} count
 */
async function readLeaves(cell, tile, count) {
  const part = count < TILE_LEAVES ? `.p/${count}` : "";
  const bytes = await (await request(`/log/${cell}/tile/entries/${tile}${part}`, {})).arrayBuffer();
  const leaves = [];
  for (let at = 0; at < bytes.byteLength;) {
    const length = new DataView(bytes).getUint16(at);
    leaves.push(new TextDecoder().decode(bytes.slice(at + 2, at + 2 + length)));
    at += 2 + length;
  }
  return leaves;
}

/** @param {Case["leaves"]} cited @returns {Promise<CitedBet[]>} Oldest first. */
async function readBets(cited) {
  /** @type {Map<string, string[]>} */
  const tiles = new Map();
  /** @type {CitedBet[]} */
  const bets = [];
  // The latest leaf of a tile comes first, so that one read covers the others.
  for (const { cell, sequence } of [...cited].sort((a, b) => b.sequence - a.sequence)) {
    const [tile, index] = [Math.floor((sequence - 1) / TILE_LEAVES), (sequence - 1) % TILE_LEAVES];
    const leaves = tiles.get(`${cell}/${tile}`) ?? await readLeaves(cell, tile, index + 1);
    tiles.set(`${cell}/${tile}`, leaves);
    const [, time, kind, order, owner, id, selection, side, hundredths, stake] = leaves[index].split(" ");
    const [at, account, market, runner, price, size] = [time, owner, id, selection, hundredths, stake].map(Number);
    const bet = { key: `${cell}:${sequence}`, at, order, account, market, runner, price, size };
    if (kind === "fill") bets.push({ ...bet, side: side === "back" ? "BACK" : "LAY" });
  }
  for (const order of new Set(bets.map((bet) => bet.order))) {
    const now = await get(`/orders/${order}`).catch(() => undefined);
    for (const bet of bets) if (bet.order === order) bet.now = now;
  }
  return bets.sort((a, b) => a.at - b.at);
}

/** @param {CitedBet[]} rows */
const betTable = (rows) => table({
  label: "Cited bets", rows, key: ({ key }) => key, none: "The case cites no matched bet.",
  columns: [
    ["Time", ({ at, order }) => [dateTime(at), clock(at).slice(5), h("small", "muted", `Order ${order}`)]],
    ["Bettor", ({ account }) => accountLink(account), "wide"],
    ["Runner", (bet) => h("a", { href: `#/operator/markets/${bet.market}` }, legName(bet))],
    ["Bet", ({ side, size, price, now }) => [sideBadge(side), ` ${money(size)} at ${odds(price)}`,
      now?.voided ? h("small", "ink-warn", `${money(now.voided)} of the order is void`) : null], "num"],
  ],
});

/** @param {AbortSignal} signal @param {CitedBet[]} bets At least one. */
function priceChart(signal, bets) {
  const keyOf = (/** @type {CitedBet} */ { market, runner }) => `${market}/${runner}`;
  const runners = [...new Map(bets.map((bet) => [keyOf(bet), bet])).values()];
  const [picker, plot] = [h("div", "row pad"), chart(signal, "Traded price", "tall")];
  let chosen = runners[0];
  async function load() {
    const own = bets.filter((bet) => keyOf(bet) === keyOf(chosen));
    const [from, to] = [own[0].at - MARGIN_MS, own[own.length - 1].at + MARGIN_MS];
    const stepMs = Math.ceil((to - from) / BUCKETS / 1000) * 1000;
    /** @type {Prices} */
    const prices =
      await get(`/markets/${chosen.market}/prices`, { runner: chosen.runner, bucket_ms: stepMs, from, to });
    return { own, range: { from, to, stepMs }, candles: prices.runners[0]?.candles ?? [] };
  }
  const view = resource(signal, load, ({ own, range, candles }) => {
    /** @param {Side} side @returns {[number, number][]} */
    const marks = (side) => own.filter((bet) => bet.side === side).map(({ at, price }) => [at, price]);
    /** @type {import("../ui/chart.js").Series[]} */
    const series = [
      { name: "Price", kind: "line", colour: "accent", points: candles.map(({ at, close }) => [at, close]) },
      { name: "Cited backs", kind: "up", colour: "back", points: marks("BACK") },
      { name: "Cited lays", kind: "down", colour: "lay", points: marks("LAY") },
    ];
    plot.draw({ ...range, format: decimalOdds, fit: true, series: series.filter(({ points }) => points.length) });
    return null;
  });
  const drawPicker = () => patch(picker, runners.map((bet) => chip(runnerName(bet), bet === chosen, () => {
    chosen = bet;
    drawPicker();
    view.refresh();
  })));
  watch(signal, drawPicker);
  return h("div", "", picker, view.element, plot.element);
}

/** @param {AbortSignal} signal @param {Case["leaves"]} cited */
export function citedBets(signal, cited) {
  const prices = h("div");
  const view = resource(signal, () => readBets(cited), (bets) => {
    if (bets.length && !prices.firstChild) prices.append(priceChart(signal, bets));
    const standing = bets.filter(({ now }) => now?.matched !== 0);
    return [betTable(bets), h("div", "row pad", [...new Set(standing.map(({ market }) => market))].map((market) => {
      const own = standing.filter((bet) => bet.market === market);
      const [orders, from, to] = [own.map(({ order }) => Number(order)), own[0].at, own[own.length - 1].at];
      const label = `Void the cited bets in market ${market}`;
      return voidButton(label, label, { market, orders, from, to }, done);
    }))];
  });
  function done() {
    view.refresh();
  }
  watch(signal, view.redraw);
  return card("Bets", [prices, view.element]);
}
