// The sportsbook's part of a market's screen: the offer, and each runner's price and risk.

import { get } from "../core/api.js";
import { h } from "../core/dom.js";
import { money, odds, percent, plural } from "../core/format.js";
import { may, maySendOdds } from "../core/rights.js";
import { fact } from "../security/login.js";
import { button, card, empty, link, notice, toastError } from "../ui/parts.js";
import { resource } from "../ui/resource.js";
import { table } from "../ui/table.js";
import { STANDARD_TERMS, openEnd, openFeed, openOffer } from "./offer-forms.js";

const POLL_MS = 2000;

/** @typedef {MarketOffer & { market: Market, quotes: Odds }} Listing */

/** @param {string} id @returns {Promise<Listing | null>} `null` once a result has ended the offer and its risk. */
async function load(id) {
  const path = `/markets/${id}`;
  const market = await get(path);
  if (market.status === "CLOSED") return null;
  const [offer, quotes] = await Promise.all([get(`${path}/offer`), get(`${path}/odds`)]);
  return { ...offer, market, quotes };
}

/** @param {Listing} listing */
function riskTable({ market, quotes, risks }) {
  const rows = market.runners.map(({ runner, name }) => ({
    runner, name, singles: 0, multiples: 0, ...risks.find((risk) => risk.runner === runner),
    price: quotes.runners.find((quote) => quote.runner === runner)?.price,
  }));
  return table({
    label: "Risk by runner", rows, key: ({ runner }) => runner, none: "",
    columns: [
      ["Runner", ({ name }) => h("b", "anywhere", name)],
      ["Price", ({ price }) => (price ? odds(price) : "–"), "num"],
      ["Singles", ({ singles }) => money(singles), "num"],
      ["Multiples", ({ multiples }) => money(multiples), "num"],
    ],
  });
}

/** @param {Offer} offer */
function facts({ singles_limit, multiples_limit, derived, related, each_way, standard_each_way }) {
  const standard = standard_each_way && STANDARD_TERMS[standard_each_way];
  return h("dl", "pad",
    fact("Prices from", derived ? "The exchange" : "A feed"),
    derived && [
      fact("Depth", money(derived.depth)), fact("Margin", percent(derived.margin_bp)),
      fact("Widest spread", plural(derived.max_spread, "tick")),
    ],
    fact("Singles limit", money(singles_limit)),
    fact("Multiples limit", money(multiples_limit)),
    fact("Related keys", related.join(" ") || "The event"),
    fact("Each-way", each_way
      ? link(`1/${each_way.divisor} by market ${each_way.place_market}`, `#/operator/markets/${each_way.place_market}`)
      : standard ?? "No"));
}

/** @param {Listing} listing @param {() => void} done */
function cards(listing, done) {
  const { market, offer, quotes, risks, withheld } = listing;
  const mayChange = may("runMarkets");
  const change = () => openOffer(market, offer, done).catch(toastError);
  const terms = card("Sportsbook offer", offer ? facts(offer) : empty("The sportsbook does not offer this market."),
    mayChange && button(offer ? "Change offer" : "Offer", change),
    mayChange && offer && button("End offer", () => openEnd(market, done)));
  if (!offer && !risks.length) return terms;
  const prices = h("div", "", withheld && notice(withheld.message, "warn"), riskTable(listing));
  return h("div", "main-and-side", card("Sportsbook prices and risk", prices,
    maySendOdds() && offer && !offer.derived && button("Feed prices", () => openFeed(market, quotes, done))), terms);
}

/** @param {AbortSignal} signal @param {string} market */
export function offerCards(signal, market) {
  function done() {
    view.refresh();
  }
  const view = resource(signal, () => load(market), (listing) => listing && cards(listing, done), POLL_MS);
  return view.element;
}
