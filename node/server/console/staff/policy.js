// The four-eyes policy.

import { get, send } from "../core/api.js";
import { h } from "../core/dom.js";
import { money } from "../core/format.js";
import { parseDecimal, parseMoney } from "../core/parse.js";
import { may } from "../core/rights.js";
import { fact } from "../security/login.js";
import { select } from "../ui/controls.js";
import { decimalInput, field, openForm } from "../ui/dialog.js";
import { badge, button, card } from "../ui/parts.js";
import { resource } from "../ui/resource.js";

const POLL_MS = 5000;
const REST_S_MAX = 3600;
const ALWAYS = "Where it is required, corrections, finalising, renaming an opened match, resets, lifting a block or "
  + "hold, exclusions by staff, and changes of staff or of this policy always wait.";
const MODES = { on: "Required of everyone", staff: "Required of staff and keys", off: "Not required" };

/** @param {Policy} policy */
export const modeOf = (policy) => (policy.four_eyes ? "on" : policy.four_eyes_for_staff ? "staff" : "off");

/** @param {string} text */
function parseRest(text) {
  const seconds = parseDecimal(text, 0, "rest");
  if (seconds > REST_S_MAX) throw new Error(`Winnings can rest for at most ${REST_S_MAX} seconds.`);
  return seconds;
}

/** @param {Policy} policy @param {() => void} done */
function openPolicy(policy, done) {
  const { payment_threshold, market_threshold } = policy;
  const mode = select(Object.entries(MODES));
  mode.value = modeOf(policy);
  const [payments, markets] = [payment_threshold, market_threshold].map((amount) => decimalInput(money(amount)));
  const rest = decimalInput();
  openForm({
    title: "Change the four-eyes policy",
    action: "Save",
    explained: true,
    body: [
      field("Second person", mode, "To require it of everyone, you need two admins with a second factor."),
      h("p", "muted", ALWAYS),
      field("Payment threshold", payments, "For an account's deposits in 24 hours, and for its withdrawals."),
      field("Market threshold", markets,
        "With more money in a market, a result, a non-runner, a shorter delay, a later start or new names wait."),
      field("Winnings rest (seconds)", rest, "They cannot be withdrawn for this long. Empty keeps the present rest. "
        + "Until one is set, only payouts by a provider or staff wait."),
    ],
    submit: (_, options) => send("PUT", "/policy", {
      four_eyes: mode.value === "on",
      four_eyes_for_staff: mode.value === "on" ? undefined : mode.value === "staff",
      payment_threshold: parseMoney(payments.value, "payment threshold"),
      market_threshold: parseMoney(markets.value, "market threshold"),
      rest_s: rest.value.trim() ? parseRest(rest.value) : undefined,
    }, options).then(done),
  });
}

/** @param {AbortSignal} signal */
export function policyCard(signal) {
  function done() {
    view.refresh();
  }
  const view = resource(signal, () => get("/policy"), (/** @type {Policy} */ policy) => card("Four-eyes policy", [
    h("dl", "pad",
      fact("Second person", badge(MODES[modeOf(policy)], modeOf(policy) === "off" ? "warn" : "good")),
      fact("Payments in 24 hours above", money(policy.payment_threshold)),
      fact("Acts on markets above", money(policy.market_threshold)),
      fact("Winnings rest", policy.rest_s ? `${policy.rest_s} s` : "No")),
    h("p", "note", ALWAYS),
  ], may("manageStaff") && button("Change policy", () => openPolicy(policy, done))), POLL_MS);
  return view.element;
}
