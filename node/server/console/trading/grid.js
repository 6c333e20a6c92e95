// The grid: each runner's three best back and lay prices.

import { h, patch } from "../core/dom.js";
import { money, odds, shortMoney, word } from "../core/format.js";
import { canBet, watch } from "../core/store.js";
import { badge, button } from "../ui/parts.js";
import { runnerProfit } from "./market-state.js";
import { nearSp, takesSp } from "./starting-price.js";

/** @typedef {import("../core/book.js").Book} Book */

/** @type {[Side, number][]} The side and depth of each column. */
const COLUMNS = [["BACK", 2], ["BACK", 1], ["BACK", 0], ["LAY", 0], ["LAY", 1], ["LAY", 2]];

/** @type {import("./market.js").MarketView} */
export function gridView(root, signal, state, slip) {
  watch(signal, () => {
    const { book, position } = state;
    const { runners, status, rules } = book.market;
    const rows = runners.map((runner) => {
      const { lastPrice, matched } = book.runner(runner.runner);
      return h("tr", { "data-key": runner.runner },
        h("th", { scope: "row" },
          h("div", "row spread", h("span", "", runner.name), runnerProfit(position, runner.runner)),
          h("div", "row spread",
            h("small", "muted", lastPrice ? `Last ${odds(lastPrice)} · ${shortMoney(matched)} matched` : "No trades"),
            startingPrice(state, runner, () => slip?.openSp(runner.runner)))),
        h("td", "", runner.status !== "ACTIVE" ? outcome(book.market, runner) : h("div", "prices",
          COLUMNS.map(([side, depth]) =>
            priceButton(book, runner, side, depth, (price) => slip?.open(runner.runner, side, price))))));
    });
    const titles = status === "CLOSED" ? "Result" : h("div", "prices",
      h("span", "", overround(book, "BACK"), h("b", "ink-back", "Back")),
      h("span", "", h("b", "ink-lay", "Lay"), overround(book, "LAY")));
    patch(root,
      h("div", "card", h("table", "grid",
        h("thead", "", h("tr", "", h("th", { scope: "col" }, "Runner"), h("th", { scope: "col" }, titles))),
        h("tbody", "", rows))),
      virtualLegend([book.market]),
      rules && h("details", "card pad rules", h("summary", "", "Rules"), rules));
  });
}

/** @param {MarketSummary[]} markets */
export function virtualLegend(markets) {
  return markets.some(({ flags, status }) => flags?.cross_matching && status !== "CLOSED") &&
    h("small", "muted", "* Includes virtual offers, made from orders on the other runners.");
}

/** @param {import("./market-state.js").MarketState} state @param {Runner} runner @param {() => void} choose */
function startingPrice({ book: { market }, startingPrices }, { runner, status, starting_price }, choose) {
  if (starting_price) return h("small", "sp", `SP ${odds(starting_price)}`);
  return takesSp(market) && status === "ACTIVE" && button(`Near SP ${nearSp(startingPrices, runner)}`, choose,
    { class: "chip sp", title: "Bet at the starting price", disabled: !canBet(market) });
}

/** @param {Book} book @param {Runner} runner @param {Side} side @param {number} depth
 * @param {(price?: number) => void} choose */
export function priceButton(book, { runner, name }, side, depth, choose) {
  const { levels, virtual } = book.offers(runner, side);
  const [price, size] = levels[depth] ?? [];
  const part = virtual.get(price);
  // The label repeats the visible text, for voice control. The title has the exact amounts.
  const offer = price && ` at ${odds(price)}, ${shortMoney(size)} available`;
  const content = price ? [h("b", "", odds(price)), " ", h("small", part ? "virtual" : "", shortMoney(size))] : "–";
  return button(content, () => choose(price), {
    class: `price ${side.toLowerCase()} ${depth ? "wide" : "best"}`,
    "aria-label": `${word(side)} ${name}${offer || ", no offer"}`,
    title: price ? `${money(size)} available${part ? `, ${money(part)} virtual` : ""}` : "",
    "data-flash": depth === 0 && (price ?? 0),
    disabled: !canBet(book.market),
  });
}

/**
 * The book percentage: the sum of the best prices' implied probabilities.
 * @param {Book} book @param {Side} side
 */
function overround(book, side) {
  // Each line is a book of its own.
  if (book.market.winners === 0) return null;
  const active = book.market.runners.filter(({ status }) => status === "ACTIVE");
  const sum = active.reduce((sum, { runner }) => sum + 10000 / book.bestPrice(runner, side), 0);
  return h("small", { title: "Book percentage" }, sum ? `${sum.toFixed(1)}%` : "–");
}

/** @param {Market} market @param {Runner} runner */
function outcome({ result }, { runner, status, removed, line_result }) {
  if (line_result) return badge(word(line_result), status === "WINNER" ? "good" : "");
  if (removed != null) return badge(`Non-runner, ${removed / 1000}%`, "warn");
  if (status !== "WINNER") return badge(word(status));
  const share = result?.fractions.find((row) => row.runner === runner && row.numerator < row.denominator);
  return badge(share ? `Dead heat, ${share.numerator}/${share.denominator}` : "Winner", "good");
}
