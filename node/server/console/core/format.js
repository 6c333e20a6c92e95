// Formats the API's integers for display.

/** The cluster's currency. It is loaded before any screen is shown. */
export const currency = { currency: "", decimals: 2 };

const ODDS_KEY = "stakehold.odds";
export const ODDS_STYLES = ["Decimal", "Fractional", "American"];
/** The choice of this browser's user. */
export let oddsStyle = localStorage.getItem(ODDS_KEY) ?? "Decimal";

/** @param {string} style */
export const setOddsStyle = (style) => localStorage.setItem(ODDS_KEY, (oddsStyle = style));

const grouped = new Intl.NumberFormat("en-GB");
const abbreviated = new Intl.NumberFormat("en-US", { notation: "compact", maximumSignificantDigits: 3 });

/** @param {number | bigint} value */
export const count = (value) => grouped.format(value);

/**
 * Such as "1 order" and "2 orders".
 * @param {number} value @param {string} noun
 */
export const plural = (value, noun) => `${count(value)} ${noun}${value === 1 ? "" : "s"}`;

/**
 * An exact amount, such as 1,234.50.
 * @param {number | bigint} minor
 */
export function money(minor) {
  const size = BigInt(minor < 0 ? -minor : minor);
  const unit = 10n ** BigInt(currency.decimals);
  const fraction = currency.decimals ? `.${String(size % unit).padStart(currency.decimals, "0")}` : "";
  return `${minor < 0 ? "−" : ""}${count(size / unit)}${fraction}`;
}

/**
 * A cell writes "500 minor units", because it does not know the currency.
 * @param {string} text
 */
export const inUnits = (text) => text.replace(/(\d+) minor units/g, (_, minor) => money(BigInt(minor)));

/**
 * An amount for a narrow cell: whole units from 1.00, and abbreviated from 100,000.
 * @param {number} minor
 */
export function shortMoney(minor) {
  const units = Math.floor(minor / 10 ** currency.decimals);
  if (minor > 0 && units === 0) return money(minor);
  return (units < 1e5 ? grouped : abbreviated).format(units);
}

/**
 * Decimal odds, such as 2.50, 10.5 and 220.
 * @param {number} price In hundredths.
 */
export function decimalOdds(price) {
  return price < 1000 ? (price / 100).toFixed(2) : String(price / 100);
}

/** @param {number} a @param {number} b @returns {number} */
const divisor = (a, b) => (b ? divisor(b, a % b) : a);

/**
 * Odds in the chosen style, such as 2.50, 3/2 and +150. Fractions are exact, and American odds below evens are rounded.
 * @param {number} price In hundredths.
 */
export function odds(price) {
  const gain = Math.round(price) - 100;
  if (gain > 0 && oddsStyle === "Fractional") return `${gain / divisor(gain, 100)}/${100 / divisor(gain, 100)}`;
  if (gain > 0 && oddsStyle === "American") return gain >= 100 ? `+${gain}` : `−${Math.round(10000 / gain)}`;
  return decimalOdds(price);
}

/** @param {number} basisPoints */
export const percent = (basisPoints) => `${basisPoints / 100}%`;

/**
 * The local time with seconds.
 * @param {number} ms
 */
export const clock = (ms) => new Date(ms).toTimeString().slice(0, 8);

/**
 * The local day and time, such as "Today 15:30".
 * @param {number} ms
 */
export function dateTime(ms) {
  const [date, now] = [new Date(ms), new Date()];
  const [, month, day, year] = date.toDateString().split(" ");
  const name = `${Number(day)} ${month}${date.getFullYear() === now.getFullYear() ? "" : ` ${year}`}`;
  return `${date.toDateString() === now.toDateString() ? "Today" : name} ${clock(ms).slice(0, 5)}`;
}

/**
 * A countdown in the last ten minutes, and otherwise the time.
 * @param {MarketSummary} market
 */
export function startTime(market) {
  const at = market.market_time ?? market.start;
  if (!at) return "";
  const seconds = Math.ceil((at - Date.now()) / 1000);
  if (seconds <= 0 || seconds >= 600 || market.in_play || market.status === "CLOSED") return dateTime(at);
  return `Starts in ${Math.floor(seconds / 60)}:${String(seconds % 60).padStart(2, "0")}`;
}

/**
 * "BACK" as "Back".
 * @param {string} keyword
 */
export const word = (keyword) => keyword[0].toUpperCase() + keyword.slice(1).toLowerCase().replaceAll("_", " ");

/** @param {unknown} error */
export const messageOf = (error) => (error instanceof Error ? error.message : String(error));
