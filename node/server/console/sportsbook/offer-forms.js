// The forms for a market's offer and prices. Each is sent once, since a late retry could undo a later change.

import { get, send } from "../core/api.js";
import { h } from "../core/dom.js";
import { decimalOdds, money } from "../core/format.js";
import { parseDecimal, parseMoney } from "../core/parse.js";
import { nameInput, parsePercent, select } from "../ui/controls.js";
import { decimalInput, field, openForm } from "../ui/dialog.js";

const VALID_MINUTES_MAX = 7 * 24 * 60;
export const STANDARD_TERMS = { NON_HANDICAP: "Standard terms", HANDICAP: "Standard terms of a handicap" };

/**
 * A field for each runner that has not been removed, and a function that reads the filled ones.
 * @param {Market} market @param {{ runner: number, price: number | null }[]} prices @param {string} noun
 */
function priceFields(market, prices, noun) {
  const rows = market.runners.filter(({ removed }) => removed == null).map(({ runner, name }) => {
    const price = prices.find((known) => known.runner === runner)?.price;
    return { runner, name, input: decimalInput(price ? decimalOdds(price) : "") };
  });
  const read = () => rows.filter(({ input }) => input.value.trim()).map(({ runner, name, input }) => {
    const price = parseDecimal(input.value, 2, `${noun} of ${name}`);
    if (price < 101 || price > 100000) throw new Error(`The ${noun} of ${name} must be from 1.01 to 1000.`);
    return { runner, price };
  });
  return { element: h("div", "field-pairs anywhere", rows.map(({ name, input }) => field(name, input))), read };
}

/** @param {Market} market @param {Offer["derived"] | undefined} derived */
function derivationFields(market, derived) {
  const { depth = 10000, margin_bp = 500, max_spread = 10 } = derived ?? {};
  const [stake, margin, spread] = [money(depth), String(margin_bp / 100), String(max_spread)].map(decimalInput);
  const caps = priceFields(market, derived?.ceilings ?? [], "ceiling");
  const element = h("div", "stack",
    h("div", "field-pairs", field("Depth", stake, "The stake that each side must offer."), field("Margin (%)", margin),
      field("Widest spread (ticks)", spread)),
    h("p", "muted", "Each runner's highest price, until the next suspension. A runner without one is not offered."),
    caps.element);
  const read = () => ({
    depth: parseMoney(stake.value, "depth"),
    margin_bp: parsePercent(margin.value, 2, "margin"),
    max_spread: parseDecimal(spread.value, 0, "spread"),
    ceilings: caps.read(),
  });
  return { element, read };
}

/** @param {Market} market @param {Offer | null} offer */
async function eachWayFields({ market, event }, offer) {
  const terms = offer?.each_way;
  /** @type {{ markets: MarketSummary[] }} */
  const { markets } = await get("/markets", { events: event, statuses: "inactive,open,suspended", limit: 200 });
  const names = new Map(markets.filter((other) => other.market !== market).map((other) => [other.market, other.name]));
  if (terms && !names.has(terms.place_market)) names.set(terms.place_market, `Market ${terms.place_market}`);
  const place = select([["", "No each-way"], ...Object.entries(STANDARD_TERMS), ...names]);
  const divisor = select([[4, "1/4"], [5, "1/5"]]);
  place.value = String(terms?.place_market ?? offer?.standard_each_way ?? "");
  if (terms) divisor.value = String(terms.divisor);
  const read = () => (Number(place.value)
    ? { each_way: { place_market: Number(place.value), divisor: Number(divisor.value) } }
    : { standard_each_way: place.value || null });
  const elements = [
    field("Place market", place, "Standard terms need none, and follow the runners at the off."),
    field("Place odds", divisor, "With a place market."),
  ];
  return { elements, read };
}

/** @param {Market} market @param {Offer | null} offer @param {() => void} done */
export async function openOffer(market, offer, done) {
  const [singles, multiples] = [offer?.singles_limit, offer?.multiples_limit]
    .map((limit) => decimalInput(limit == null ? "" : money(limit)));
  const [related, source] = [nameInput(offer?.related.join(" ")), select([["", "A feed"], ["book", "The exchange"]])];
  const derivation = derivationFields(market, offer?.derived);
  const eachWay = await eachWayFields(market, offer);
  source.value = offer?.derived ? "book" : "";
  derivation.element.hidden = !source.value;
  source.onchange = () => (derivation.element.hidden = !source.value);
  openForm({
    title: "Offer the market at fixed odds",
    action: "Save",
    explained: true,
    body: [
      h("div", "field-pairs", field("Singles limit", singles, "The most risk on a runner."),
        field("Multiples limit", multiples, "The same, from lines with several legs."), eachWay.elements),
      field("Related keys", related, "Separated by spaces. No two legs may share one, or their event."),
      field("Prices from", source), derivation.element,
    ],
    submit: (_, options) => send("PUT", `/markets/${market.market}/offer`, {
      singles_limit: parseMoney(singles.value, "singles limit"),
      multiples_limit: parseMoney(multiples.value, "multiples limit"),
      related: related.value.split(/\s+/).filter(Boolean),
      ...eachWay.read(),
      derived: source.value ? derivation.read() : null,
    }, options).then(done),
  });
}

/** @param {Market} market @param {() => void} done */
export function openEnd({ market }, done) {
  openForm({
    title: "End the offer",
    action: "End offer",
    danger: true,
    explained: true,
    body: h("p", "", "The sportsbook takes no more legs in this market. Accepted tickets stand."),
    submit: (_, options) => send("DELETE", `/markets/${market}/offer`, undefined, options).then(done),
  });
}

/**
 * The prices carry the epoch in which the form was opened, so a suspension since then refuses them.
 * @param {Market} market @param {Odds} quotes @param {() => void} done
 */
export function openFeed(market, { epoch, runners }, done) {
  const [fields, valid] = [priceFields(market, runners, "price"), decimalInput("10")];
  const path = `/markets/${market.market}/odds`;
  openForm({
    title: "Feed prices",
    action: "Send prices",
    explained: true,
    body: [
      h("p", "muted", "These replace all prices. A runner without one is not offered."), fields.element,
      field("Valid for (minutes)", valid, "A suspension ends them sooner."),
    ],
    async submit(_, options) {
      const [prices, minutes] = [fields.read(), parseDecimal(valid.value, 0, "number of minutes")];
      if (minutes < 1 || minutes > VALID_MINUTES_MAX) throw new Error("Prices can be valid for 1 minute to 7 days.");
      const sequence = (await get(path)).sequence + 1;
      const body = { epoch, sequence, prices, valid_until: Date.now() + minutes * 60000 };
      const latest = await send("PUT", path, body, options);
      if (latest.sequence > sequence) throw new Error("A feed has sent newer prices.");
      done();
    },
  });
}
