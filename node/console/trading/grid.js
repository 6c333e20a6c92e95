// The grid: each runner's three best back and lay prices.

import { h, patch } from "../core/dom.js";
import { money, odds, shortMoney, word } from "../core/format.js";
import { canBet, watch } from "../core/store.js";
import { badge, button } from "../ui/parts.js";
import { runnerProfit } from "./market-state.js";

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
          h("small", "muted", lastPrice ? `Last ${odds(lastPrice)} · ${shortMoney(matched)} matched` : "No trades")),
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
      rules && h("details", "card pad rules", h("summary", "", "Rules"), rules));
  });
}

/** @param {Book} book @param {Runner} runner @param {Side} side @param {number} depth
 * @param {(price?: number) => void} choose */
export function priceButton(book, { runner, name }, side, depth, choose) {
  const [price, size] = book.runner(runner).best(side)[depth] ?? [];
  const content = price ? [h("b", "", odds(price)), h("small", "", shortMoney(size))] : "–";
  return button(content, () => choose(price), {
    class: `price ${side.toLowerCase()} ${depth ? "wide" : "best"}`,
    "aria-label": `${word(side)} ${name}${price ? ` at ${odds(price)}, ${money(size)} available` : ", no offer"}`,
    "data-flash": depth === 0 && (price ?? 0),
    disabled: !canBet(book.market),
  });
}

/**
 * The book percentage: the sum of the best prices' implied probabilities.
 * @param {Book} book @param {Side} side
 */
function overround(book, side) {
  const active = book.market.runners.filter(({ status }) => status === "ACTIVE");
  const sum = active.reduce((sum, { runner }) => sum + 10000 / book.runner(runner).best(side)[0]?.[0], 0);
  return h("small", { title: "Book percentage" }, sum ? `${sum.toFixed(1)}%` : "–");
}

/** @param {Market} market @param {Runner} runner */
function outcome({ result }, { runner, status, removed }) {
  if (removed != null) return badge(`Non-runner, ${removed / 1000}%`, "warn");
  if (status !== "WINNER") return badge(word(status));
  const share = result?.fractions.find((row) => row.runner === runner && row.numerator < row.denominator);
  return badge(share ? `Dead heat, ${share.numerator}/${share.denominator}` : "Winner", "good");
}
