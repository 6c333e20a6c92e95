// The house's terms, risk and result, and the markets that it offers.

import { get, send } from "../core/api.js";
import { h } from "../core/dom.js";
import { count, money, word } from "../core/format.js";
import { parseMoney } from "../core/parse.js";
import { may } from "../core/rights.js";
import { watch } from "../core/store.js";
import { every } from "../core/tasks.js";
import { fact } from "../security/login.js";
import { decimalInput, field, openForm } from "../ui/dialog.js";
import { badge, button, card, heading, link, notice, profit, tiles } from "../ui/parts.js";
import { pagedResource, resource } from "../ui/resource.js";
import { table } from "../ui/table.js";
import { marketOf } from "./names.js";

const POLL_MS = 3000;
const PAGE_ROWS = 20;

/** @param {House} house @param {() => void} done */
function openTerms({ terms, total_bankroll }, done) {
  const [bankroll, least, most] = [total_bankroll, terms.min_stake, terms.max_return].map(money).map(decimalInput);
  openForm({
    title: "Change the house's terms",
    action: "Save",
    explained: true,
    body: [
      field("Bankroll", bankroll, "The most that the house can lose, divided among the cells. 0 refuses all tickets."),
      field("Minimum stake", least, "Of a whole ticket."),
      field("Maximum return", most, "A ticket that could return more is refused."),
    ],
    submit: (_, options) => send("PUT", "/sportsbook", {
      total_bankroll: parseMoney(bankroll.value, "bankroll"),
      min_stake: parseMoney(least.value, "minimum stake"),
      max_return: parseMoney(most.value, "maximum return"),
    }, options).then(done),
  });
}

/** @param {House} house @param {() => void} done */
function position(house, done) {
  const { terms, totals, total_bankroll } = house;
  return [
    !total_bankroll && notice("The bankroll is 0, so every ticket is refused.", "warn"),
    tiles([
      ["Open tickets", count(totals.open_tickets), "Not yet decided"],
      ["Stakes", money(totals.stakes), "Of the open tickets"],
      ["Risk", money(totals.risk), "The loss if all their legs win"],
      ["Result", profit(totals.result), "Stakes less returns of decided tickets"],
    ]),
    card("Terms", h("dl", "pad",
      fact("Bankroll", money(total_bankroll)),
      fact("Minimum stake", money(terms.min_stake)),
      fact("Maximum return", money(terms.max_return))),
    may("setSportsbook") && button("Change terms", () => openTerms(house, done))),
  ];
}

/** @param {Odds[]} rows */
function offersTable(rows) {
  return table({
    label: "Offered markets", rows, key: ({ market }) => market,
    none: "No market is on offer. Offer one from its screen under Markets.",
    columns: [
      ["Market", ({ market }) => [
        link(marketOf(market)?.event_name || `Market ${market}`, `#/operator/markets/${market}`),
        h("small", "muted", marketOf(market)?.name),
      ]],
      ["Status", ({ status }) => badge(word(status), status === "SUSPENDED" ? "warn" : "")],
      ["Each-way", ({ each_way }) => (each_way ? `1/${each_way.divisor}` : "–"), "wide"],
      ["Runners priced", ({ runners }) => `${runners.filter(({ price }) => price).length} of ${runners.length}`, "num"],
    ],
  });
}

/** @type {ConsoleScreen} */
export function houseScreen(root, signal) {
  function done() {
    house.refresh();
  }
  const house = resource(signal, () => get("/sportsbook"), (data) => position(data, done), POLL_MS);
  const offers = pagedResource(signal, async (after) => {
    const { markets, next } = await get("/sportsbook/odds", { after, limit: PAGE_ROWS });
    return { rows: markets, next };
  }, offersTable);
  every(signal, POLL_MS, offers.refresh);
  watch(signal, offers.redraw);
  root.append(heading("Sportsbook", "The house's position over all cells."), house.element,
    card("Offered markets", offers.element));
}
