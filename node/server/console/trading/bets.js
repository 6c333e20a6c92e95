// Sends bets and follows each to its verdict. A bet is saved before it is sent, so a reload repeats the same request.

import { RETRY_WINDOW_MS, ApiError, isUndecided, newReference, write } from "../core/api.js";
import { h } from "../core/dom.js";
import { messageOf, money, odds, percent, plural, word } from "../core/format.js";
import { restore, save } from "../core/saved.js";
import { canBet, changed, store } from "../core/store.js";
import { withFigures } from "../protection/words.js";
import { button, toast } from "../ui/parts.js";
import { spBet } from "./starting-price.js";

/** Each holds a connection during its bet delay. Of the browser's six, the stream and a cancel need one each. */
const IN_FLIGHT_MAX = 4;

/**
 * @typedef {Pick<Order, "runner" | "side" | "price" | "size" | "persistence">} NewOrder
 * @typedef {import("../core/book.js").Book} Book
 *
 * @typedef {object} Bet
 * @property {string} label
 * @property {string} path
 * @property {{ reference: string, price?: number, orders?: object[], share_bp?: number, min_value?: number,
 *   market_version?: number }} body
 * @property {number} sentAt
 * @property {number} delayMs
 * @property {"sending" | "checking" | "unknown"} state
 */

/** @type {Bet[]} Those without a verdict. */
let bets = [];

/** @param {Bet[]} next */
function setBets(next) {
  bets = next;
  save("bets", bets);
  changed();
}

/** Continues the bets that a reload interrupted. An old one waits for the user, since prices have moved. */
export function resumeBets() {
  bets = restore("bets") ?? [];
  for (const bet of bets) {
    bet.state = Date.now() < bet.sentAt + RETRY_WINDOW_MS ? "checking" : "unknown";
    if (bet.state === "checking") decide(bet);
  }
}

/**
 * Throws if the bet cannot be sent.
 * @param {Book} book @param {NewOrder} order @param {string} [reference]
 */
export function place(book, order, reference = newReference()) {
  const label = `${word(order.side)} ${book.runnerName(order.runner)}, ${money(order.size)} at ${odds(order.price)}`;
  return submit(book.market, label, "orders", { ...order, reference });
}

/**
 * Bets at the starting price.
 * @param {Book} book @param {number} runner @param {Side} side @param {SpTerms} terms @param {string} reference
 */
export function placeSp(book, runner, side, terms, reference) {
  const { limit, liability } = terms;
  const orders = [{ runner, side, type: limit ? "LIMIT_ON_CLOSE" : "MARKET_ON_CLOSE", price: limit, liability }];
  const label = `${word(side)} ${book.runnerName(runner)}, ${spBet(side, terms)}`;
  return submit(book.market, label, "orders/batch", { orders, reference });
}

/**
 * Moves the unmatched parts of orders on one runner and side.
 * @param {Book} book @param {Order[]} orders @param {number} price
 */
export function move(book, orders, price) {
  const [order] = orders;
  const label = `Move ${order.side.toLowerCase()} on ${book.runnerName(order.runner)} to ${odds(price)}`;
  const body = { orders: orders.map(({ order }) => ({ order, price })), reference: newReference() };
  return submit(book.market, label, "orders/replace", body);
}

/**
 * Hedges a share of the position, unless its value has fallen below the quoted one.
 * @param {Market} market @param {number} share_bp @param {number} min_value @param {string} reference
 */
export function cashOut(market, share_bp, min_value, reference) {
  return submit(market, `Cash out ${percent(share_bp)}`, "cash-out", { share_bp, min_value, reference });
}

/** @param {Market} market @param {string} label @param {string} route @param {Bet["body"]} body */
function submit(market, label, route, body) {
  if (store.bar) throw new Error(store.bar);
  if (market.status !== "OPEN") throw new Error("The market is not open.");
  if (!canBet(market)) throw new Error("Prices are out of date.");
  if (bets.filter(({ state }) => state !== "unknown").length >= IN_FLIGHT_MAX) {
    throw new Error(`${IN_FLIGHT_MAX} bets are on their way. Wait for one of them.`);
  }
  /** @type {Bet} */
  const bet = {
    label,
    path: `/markets/${market.market}/${route}`,
    // The version keeps a retry from being placed after a suspension or the in-play turn.
    body: { ...body, market_version: market.version },
    sentAt: Date.now(),
    delayMs: market.in_play ? market.bet_delay_s * 1000 : 0,
    state: "sending",
  };
  setBets([...bets, bet]);
  return decide(bet);
}

/**
 * Reports the verdict.
 * @param {Bet} bet @returns {Promise<string>} The refusal's sentence, if any.
 */
async function decide(bet) {
  let refusal = "";
  const countdown = setInterval(changed, 250);
  try {
    const onRetry = () => (bet.state = "checking");
    /** @type {{ orders: (Order & { message?: string })[] }} */
    const { orders } = await write("POST", bet.path, bet.body, { since: bet.sentAt, onRetry });
    const outcomes = orders.map((order) => order.message ?? outcome(order));
    toast(`${bet.label}: ${outcomes.join(" ")}`, orders.some(({ message }) => message) ? "bad" : "good");
  } catch (error) {
    // These say nothing about an earlier attempt.
    const codes = ["UNAUTHORIZED", ...(bet.state === "checking" ? ["FORBIDDEN", "MARKET_FINAL"] : [])];
    if (isUndecided(error) || (error instanceof ApiError && codes.includes(error.code))) {
      bet.state = "unknown";
      toast(`${bet.label}: the outcome is unknown. ${messageOf(error)}`, "warn");
    } else {
      refusal = messageOf(await withFigures(error, "me"));
      toast(`${bet.label}: ${refusal}`, "bad");
    }
  }
  clearInterval(countdown);
  setBets(bets.filter((other) => other !== bet || bet.state === "unknown"));
  return refusal;
}

/** @param {Order} order */
function outcome({ matched, average_price, remaining, self_cancelled, sp }) {
  if (sp) return "placed.";
  const parts = [
    average_price && `${money(matched)} matched at ${odds(average_price)}`,
    remaining && `${money(remaining)} unmatched`,
    self_cancelled && `cancelled ${plural(self_cancelled.length, "opposite order")} of yours`,
  ];
  return `${parts.filter(Boolean).join(", ") || "nothing matched"}.`;
}

/** The bets without a verdict. */
export function pendingBets() {
  return bets.map((bet) =>
    h("div", { class: "notice warn pending", "data-key": bet.body.reference }, h("b", "", bet.label), progress(bet)));
}

/** @param {Bet} bet */
function progress(bet) {
  const seconds = Math.ceil((bet.sentAt + bet.delayMs - Date.now()) / 1000);
  if (bet.state === "sending") return h("p", "", seconds > 0 ? `Bet delay: ${seconds} s` : "Placing…");
  if (bet.state === "checking") return h("p", "", "Checking whether it was placed…");
  return h("p", "", "No answer. It may have been placed. Sending it again cannot place it twice.",
    button("Send again", () => decide(Object.assign(bet, { state: "checking", sentAt: Date.now() }))),
    button("Dismiss", () => setBets(bets.filter((other) => other !== bet))));
}
