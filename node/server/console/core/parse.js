// Parses what people type into the API's integers, without floating point. Errors carry a sentence for the user.

import { currency } from "./format.js";

/**
 * A decimal number times 10 to the power of `places`. Accepts a decimal comma, and commas or spaces between thousands.
 * @param {string} text
 * @param {number} places
 * @param {string} name What the number is, such as "stake".
 */
export function parseDecimal(text, places, name) {
  let plain = text.normalize("NFKC").replace(/\p{Cf}/gu, "").trim();
  if (!plain) throw new Error(`Enter the ${name}.`);
  // With three places, the comma of "1,500" is a decimal comma, unless a point follows.
  const groupsByComma = places < 3 || plain.includes(".");
  if (groupsByComma && /^[1-9]\d{0,2}(,\d{3})+(\.\d*)?$/.test(plain)) plain = plain.replaceAll(",", "");
  else if (/^[1-9]\d{0,2}( \d{3})+([.,]\d*)?$/.test(plain)) plain = plain.replaceAll(" ", "");
  const match = /^\+?(?=.*\d)(\d*)(?:[.,](\d*))?$/.exec(plain);
  if (!match) throw new Error(`The ${name} must be a positive number, such as ${places ? "2.50" : "5"}.`);
  const [, whole, fraction = ""] = match;
  if (fraction.length > places) {
    throw new Error(`The ${name} ${places ? `can have at most ${places} decimals` : "must be a whole number"}.`);
  }
  const value = Number(whole + fraction.padEnd(places, "0"));
  if (!Number.isSafeInteger(value)) throw new Error(`The ${name} is too large.`);
  return value;
}

/**
 * Minor units. A currency sign is ignored.
 * @param {string} text @param {string} name
 */
export function parseMoney(text, name) {
  return parseDecimal(text.trim().replace(/^\p{Sc}|\p{Sc}$/u, ""), currency.decimals, name);
}
