// One runner's ladder: a row for each tick. Only the user scrolls it, so no row moves under the pointer.

import { flash, h, patch } from "../core/dom.js";
import { money, odds, shortMoney } from "../core/format.js";
import { TICKS } from "../core/ticks.js";
import { button } from "../ui/parts.js";
import { runnerProfit } from "./market-state.js";
import { cancel } from "./orders.js";

const PRICES = [...TICKS].reverse();
/** The browser skips the layout and paint of groups that are out of view. The style sheet fixes their height. */
const GROUP_ROWS = 14;
const TITLES = ["Mine", "Back", "Price", "Lay", "Mine", "Traded"];
const CLASSES = ["own back", "offer back", "tick", "offer lay", "own lay", "traded"];
const [OWN, OFFER, TRADED] = [{ BACK: 0, LAY: 4 }, { BACK: 1, LAY: 3 }, 5];
const SIDES = /** @type {const} */ (["BACK", "LAY"]);
/** @type {Record<string, number>} */
const KEY_STEPS = { ArrowUp: -1, ArrowDown: 1, PageUp: -10, PageDown: 10 };

/**
 * @typedef {object} LadderActions
 * @property {(runner: number, side: Side, price: number) => void} bet
 * @property {(orders: Order[], price: number) => void} move
 */

export class Ladder {
  /** @param {import("./market-state.js").MarketState} state @param {number} runner @param {LadderActions} actions */
  constructor(state, runner, actions) {
    this.state = state;
    this.runner = runner;
    this.actions = actions;
    this.rows = new Map(PRICES.map((price) => [price,
      h("tr", { id: `tick-${runner}-${price}`, "data-price": price },
        CLASSES.map((name) => h("td", name, name === "tick" && odds(price))))]));
    /** @type {Map<number, number>[]} The amounts on the screen, by column and price. */
    this.shown = CLASSES.map(() => new Map());
    /** @type {Record<Side, Map<number, number>>} The virtual offers that are marked. */
    this.virtual = { BACK: new Map(), LAY: new Map() };
    /** @type {Map<string, number | null>} The price whose row has each class. */
    this.marks = new Map();
    /** The volume that fills a bar. It grows in steps, so that bars are rarely rescaled. */
    this.tradedScale = 0;
    /** @type {{ orders: Order[], price: number } | null} */
    this.drag = null;
    const rows = [...this.rows.values()];
    this.table = h("table", { role: "grid", tabindex: 0, "aria-label": `Ladder of ${state.book.runnerName(runner)}` },
      h("thead", "", h("tr", "", TITLES.map((title) => h("th", { scope: "col" }, title)))),
      rows.map((_, at) => at % GROUP_ROWS === 0 && h("tbody", "", rows.slice(at, at + GROUP_ROWS))));
    this.head = h("header");
    this.element = h("section", { class: "card ladder", "data-runner": runner }, this.head, this.table);
    this.listen();
  }

  /**
   * The account's orders in the book.
   * @param {Side} side
   */
  resting(side) {
    const all = [...this.state.orders.values()].filter(({ sp }) => !sp);
    return all.filter((order) => order.remaining && order.runner === this.runner && order.side === side);
  }

  draw() {
    const { book, position } = this.state;
    const { traded, lastPrice, matched } = book.runner(this.runner);
    patch(this.head,
      h("h2", "", book.runnerName(this.runner)),
      button("Centre", () => this.centre()),
      h("small", "muted", `${shortMoney(matched)} matched`),
      h("small", "", runnerProfit(position, this.runner)));
    for (const side of SIDES) {
      const own = new Map();
      for (const { price, remaining } of this.resting(side)) own.set(price, (own.get(price) ?? 0) + remaining);
      this.drawColumn(OWN[side], own);
      const { levels, virtual } = book.offers(this.runner, side);
      this.drawColumn(OFFER[side], new Map(levels));
      for (const price of [...this.virtual[side].keys(), ...virtual.keys()]) {
        this.rows.get(price)?.cells[OFFER[side]].classList.toggle("virtual", virtual.has(price));
      }
      this.virtual[side] = virtual;
    }
    const most = Math.max(...traded.values());
    const rescale = most > this.tradedScale;
    if (rescale) this.tradedScale = most * 1.25;
    this.drawColumn(TRADED, traded, rescale);
    const moved = this.marks.has("last") && this.marks.get("last") !== lastPrice;
    const row = this.mark("last", lastPrice);
    if (moved && row) flash(row.cells[TRADED]);
  }

  /**
   * Writes the cells that differ.
   * @param {number} column @param {Map<number, number>} amounts
   */
  drawColumn(column, amounts, all = false) {
    const before = this.shown[column];
    for (const price of new Set([...before.keys(), ...amounts.keys()])) {
      const amount = amounts.get(price);
      const cell = (all || amount !== before.get(price)) && this.rows.get(price)?.cells[column];
      if (!cell) continue;
      cell.textContent = amount ? shortMoney(amount) : "";
      cell.title = amount ? money(amount) : "";
      if (column === TRADED) cell.style.backgroundSize = `${(100 * (amount ?? 0)) / this.tradedScale}% 70%`;
    }
    this.shown[column] = new Map(amounts);
  }

  /**
   * Moves a class to the row of `price`.
   * @param {string} name @param {number | null} price
   */
  mark(name, price) {
    const [before, row] = [this.rows.get(this.marks.get(name) ?? 0), this.rows.get(price ?? 0)];
    this.marks.set(name, price);
    if (before !== row) {
      before?.classList.remove(name);
      row?.classList.add(name);
    }
    return row;
  }

  /**
   * Puts the keyboard's cursor on a row.
   * @param {number} price
   */
  select(price) {
    const row = this.mark("cursor", price);
    if (row) this.table.setAttribute("aria-activedescendant", row.id);
    return row;
  }

  centre() {
    const { book } = this.state;
    const [back, lay] = SIDES.map((side) => book.bestPrice(this.runner, side));
    const row = this.select(back ?? lay ?? book.runner(this.runner).lastPrice ?? 200);
    if (!row) return;
    const height = row.offsetHeight;
    this.table.scrollTop = (row.rowIndex - 1 - Math.floor(this.table.clientHeight / height / 2)) * height;
  }

  /**
   * What is under the pointer.
   * @param {MouseEvent} event
   */
  hit({ target }) {
    const cell = target instanceof HTMLTableCellElement ? target : null;
    const price = Number(cell?.parentElement?.dataset.price);
    const [ownSide, side] = [OWN, OFFER].map((columns) => SIDES.find((side) => columns[side] === cell?.cellIndex));
    return { price, side, orders: ownSide ? this.resting(ownSide).filter((order) => order.price === price) : [] };
  }

  listen() {
    const { table } = this;
    const endDrag = () => {
      this.drag = null;
      this.mark("drop", null);
    };
    table.onclick = (event) => {
      const { price, side, orders } = this.hit(event);
      if (!price) return;
      this.select(price);
      if (side) this.actions.bet(this.runner, side, price);
      else if (orders.length) cancel(orders);
    };
    table.onmousedown = (event) => {
      const hit = this.hit(event);
      this.drag = event.button === 0 && hit.orders.length ? hit : null;
    };
    table.onmouseover = (event) => this.drag && this.mark("drop", this.hit(event).price);
    table.onmouseleave = endDrag;
    table.onmouseup = (event) => {
      const { price } = this.hit(event);
      if (this.drag && price && price !== this.drag.price) this.actions.move(this.drag.orders, price);
      endDrag();
    };
    table.onkeydown = (event) => this.press(event);
  }

  /** @param {KeyboardEvent} event */
  press(event) {
    const price = this.marks.get("cursor");
    if (!price || event.ctrlKey || event.metaKey || event.altKey) return;
    const { key } = event;
    const side = SIDES.find((side) => side[0] === key.toUpperCase());
    if (side) {
      if (!event.repeat) this.actions.bet(this.runner, side, price);
    } else if (key in KEY_STEPS) {
      this.select(PRICES[PRICES.indexOf(price) + KEY_STEPS[key]] ?? price)?.scrollIntoView({ block: "nearest" });
    } else if (key === "ArrowLeft" || key === "ArrowRight") {
      const neighbour = key === "ArrowLeft" ? this.element.previousElementSibling : this.element.nextElementSibling;
      neighbour?.querySelector("table")?.focus();
    } else if (key.toUpperCase() === "C") {
      this.centre();
    } else {
      return;
    }
    event.preventDefault();
  }
}
