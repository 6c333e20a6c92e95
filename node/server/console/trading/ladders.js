// The ladder view: up to four runners side by side, with the stake and the one-click switch.

import { h, patch } from "../core/dom.js";
import { money, shortMoney } from "../core/format.js";
import { parseMoney } from "../core/parse.js";
import { changed, watch } from "../core/store.js";
import { decimalInput } from "../ui/dialog.js";
import { chip, toastError } from "../ui/parts.js";
import { move, place } from "./bets.js";
import { virtualLegend } from "./grid.js";
import { Ladder } from "./ladder.js";
import { cancelAll } from "./orders.js";
import { STAKES } from "./slip.js";

const LADDERS_MAX = 4;
const LADDER_WIDTH_PX = 260;
const HELP = "Click to back or lay. Click your order to cancel it, or drag it to another price. " +
  "Keys: arrows move, B backs, L lays, C centres, Esc cancels all.";

/** @type {import("./market.js").MarketView} */
export function ladderView(root, signal, state, slip) {
  const [stake, oneClick] = [decimalInput(money(STAKES[1])), h("input", { type: "checkbox" })];
  const [picker, presets, board] = [h("div", "picker"), h("div", "row wide"), h("div", "ladders")];
  const capacity = () => Math.min(Math.floor(root.clientWidth / LADDER_WIDTH_PX) || 1, LADDERS_MAX);
  const runners = () => state.book.market.runners;
  /** @type {Ladder[]} */
  const ladders = [];
  /** @type {import("./ladder.js").LadderActions} */
  const actions = {
    bet: (runner, side, price) => reportErrors(() => {
      if (!oneClick.checked) slip?.open(runner, side, price, stake.value);
      else place(state.book, { runner, side, price, size: parseMoney(stake.value, "stake"), persistence: "LAPSE" });
    }),
    move: (orders, price) => reportErrors(() => move(state.book, orders, price)),
  };

  /**
   * Shows or hides a runner. A full board drops its first ladder.
   * @param {number} runner
   */
  function toggle(runner) {
    const index = ladders.findIndex((ladder) => ladder.runner === runner);
    if (index < 0) {
      const ladder = new Ladder(state, runner, actions);
      while (ladders.length >= capacity()) ladders.shift()?.element.remove();
      ladders.push(ladder);
      board.append(ladder.element);
      ladder.centre();
    } else if (ladders.length > 1) {
      ladders.splice(index, 1)[0].element.remove();
    }
    changed();
  }

  addEventListener("resize", () => {
    for (const { element } of ladders.splice(capacity())) element.remove();
    changed();
  }, { signal });
  root.append(picker, board, virtualLegend([state.book.market]) || "");
  if (slip) {
    stake.oninput = changed;
    picker.after(h("div", "row stakes",
      h("label", "row", "Stake", stake), presets, h("label", "row one-click", oneClick, "One-click betting")));
    board.after(h("small", "muted wide", HELP));
    addEventListener("keydown", (event) => {
      const isTaken = event.repeat || event.defaultPrevented || document.querySelector("dialog");
      if (event.key === "Escape" && !isTaken) cancelAll(state.book.market.market);
    }, { signal });
  }
  for (const { runner } of runners().filter(({ removed }) => removed == null).slice(0, capacity())) toggle(runner);
  watch(signal, () => {
    patch(picker, runners().map(({ runner, name, removed }) => chip([name, removed != null && " (non-runner)"],
      ladders.some((ladder) => ladder.runner === runner), () => toggle(runner))));
    patch(presets, STAKES.map((size) => chip(shortMoney(size), stake.value === money(size), () => {
      stake.value = money(size);
      changed();
    })));
    for (const ladder of ladders) ladder.draw();
  });
}

/** @param {() => void} action */
function reportErrors(action) {
  try {
    action();
  } catch (error) {
    toastError(error);
  }
}
