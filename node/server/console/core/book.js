// A market's order book, built from a feed's image and kept current by its deltas.

import { virtualOffers } from "./cross.js";

/** @typedef {{ levels: Level[], virtual: Map<number, number> }} Offers All levels, and their virtual parts. */

/** @param {Side} side @param {Map<number, number>} sizes @returns {Level[]} */
const bestFirst = (side, sizes) => [...sizes].sort(([a], [b]) => (side === "BACK" ? b - a : a - b));

export class RunnerBook {
  /** @param {FeedImage["runners"][0]} [image] */
  constructor(image) {
    /** The size available to a bet on each side, by price. */
    this.offers = { BACK: new Map(image?.to_back), LAY: new Map(image?.to_lay) };
    /** @type {Map<number, number>} */
    this.traded = new Map();
    this.lastPrice = image?.last_price ?? null;
    this.matched = image?.matched ?? 0;
  }
}

export class Book {
  /** @param {FeedImage} image @param {Market} definition */
  constructor(image, definition) {
    this.market = { ...definition, status: image.status, in_play: image.in_play };
    this.runners = new Map(image.runners.map((runner) => [runner.runner, new RunnerBook(runner)]));
    /** Trades up to this sequence are already in the runners' totals. */
    this.tradedSequence = image.sequence;
    /** @type {Set<FeedDelta[]>} The deltas that have arrived during each read of the traded volume. */
    this.backlogs = new Set();
    /** @type {Map<string, Offers>} Valid until the next delta. */
    this.cache = new Map();
  }

  /**
   * The offers for a bet on `side`, best first.
   * @param {number} id @param {Side} side @returns {Offers}
   */
  offers(id, side) {
    const cached = this.cache.get(side + id);
    if (cached) return cached;
    const opposite = side === "BACK" ? "LAY" : "BACK";
    const others = () => [...this.runners].filter(([other]) => other !== id)
      .map(([, { offers }]) => bestFirst(opposite, offers[opposite]));
    const virtual = this.market.flags?.cross_matching ? virtualOffers(side, others()) : new Map();
    const sizes = new Map(this.runner(id).offers[side]);
    for (const [price, size] of virtual) sizes.set(price, (sizes.get(price) ?? 0) + size);
    const offers = { levels: bestFirst(side, sizes), virtual };
    this.cache.set(side + id, offers);
    return offers;
  }

  /** @param {number} id @param {Side} side */
  bestPrice(id, side) {
    return this.offers(id, side).levels[0]?.[0];
  }

  /** @param {number} id */
  runner(id) {
    return this.runners.get(id) ?? new RunnerBook();
  }

  /** @param {number} id */
  runnerName(id) {
    return this.market.runners.find(({ runner }) => runner === id)?.name ?? `Runner ${id}`;
  }

  get matched() {
    return [...this.runners.values()].reduce((sum, runner) => sum + runner.matched, 0);
  }

  /** @param {FeedDelta} delta */
  apply(delta) {
    this.cache.clear();
    this.market = { ...(delta.definition ?? this.market), status: delta.status, in_play: delta.in_play };
    for (const { runner, side, price, size } of delta.levels) {
      const levels = this.runner(runner).offers[side === "LAY" ? "BACK" : "LAY"];
      if (size) levels.set(price, size);
      else levels.delete(price);
    }
    this.addTrades(delta);
    for (const backlog of this.backlogs) backlog.push(delta);
  }

  /** @param {FeedDelta} delta */
  addTrades({ sequence, trades }) {
    if (sequence <= this.tradedSequence) return;
    for (const { runner, price, size } of trades) {
      const book = this.runner(runner);
      book.traded.set(price, (book.traded.get(price) ?? 0) + size);
      book.matched += size;
      book.lastPrice = price;
    }
  }

  /**
   * Adds the volume by price, which an image lacks. The read can be ahead of the feed or behind it.
   * @param {Promise<Traded>} read
   */
  async loadTraded(read) {
    /** @type {FeedDelta[]} */
    const backlog = [];
    this.backlogs.add(backlog);
    try {
      const { sequence, runners } = await read;
      for (const { runner, traded, matched, last_price } of runners) {
        Object.assign(this.runner(runner), { traded: new Map(traded), matched, lastPrice: last_price });
      }
      this.tradedSequence = sequence;
      for (const delta of backlog) this.addTrades(delta);
    } finally {
      this.backlogs.delete(backlog);
    }
  }
}
