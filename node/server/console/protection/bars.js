// An account's time-out and self-exclusion.

import { send } from "../core/api.js";
import { h } from "../core/dom.js";
import { dateTime } from "../core/format.js";
import { may } from "../core/rights.js";
import { store } from "../core/store.js";
import { fact } from "../security/login.js";
import { select } from "../ui/controls.js";
import { field, openForm } from "../ui/dialog.js";
import { badge, button, card, notice } from "../ui/parts.js";

const HOUR_MS = 3600000;
const EFFECT = "Bets and deposits stop at once, and unmatched bets are cancelled. Matched bets and bets at SP stand, "
  + "and withdrawals still work.";

/**
 * @typedef {{ name: string, route: string, unit: string, unitMs: number, lengths: [number, string][],
 *   ending: (at: string) => string }} Bar
 * @type {Bar}
 */
const TIME_OUT = {
  name: "time-out", route: "time-out", unit: "hours", unitMs: HOUR_MS,
  lengths: [[24, "24 hours"], [48, "48 hours"], [168, "1 week"], [336, "2 weeks"], [672, "4 weeks"], [1008, "6 weeks"]],
  ending: (at) => `It lasts until ${at}.`,
};
/** @type {Bar} */
const EXCLUSION = {
  name: "self-exclusion", route: "exclusion", unit: "months", unitMs: 31 * 24 * HOUR_MS,
  lengths: [[6, "6 months"], [12, "1 year"], [24, "2 years"], [60, "5 years"], [1200, "100 years"]],
  ending: (at) => `It lasts until at least ${at}, and then ends only on request.`,
};

/** @param {number} account @param {Bar} bar @param {number} runsUntil 0 without one. @param {() => void} done */
function openBar(account, { name, route, unit, unitMs, lengths, ending }, runsUntil, done) {
  const [length, ends, understood] = [select(lengths), h("b"), h("input", { type: "checkbox" })];
  const showEnd = () =>
    (ends.textContent = ending(dateTime(Math.max(Date.now() + Number(length.value) * unitMs, runsUntil))));
  length.onchange = showEnd;
  showEnd();
  openForm({
    title: runsUntil ? `Extend the ${name}` : `Start a ${name}`,
    action: `${runsUntil ? "Extend" : "Start"} ${name}`,
    danger: true,
    explained: !store.account,
    body: [
      h("p", "", EFFECT),
      field("Length from now", length),
      notice([ends, " Nobody can shorten or cancel it, not even support."], "warn"),
      h("label", "row", understood, "I understand that this cannot be undone"),
    ],
    submit(_, options) {
      if (!understood.checked) throw new Error("Tick the box to confirm.");
      return send("POST", `/accounts/${account}/${route}`, { [unit]: Number(length.value) }, options).then(done);
    },
  });
}

/** @param {number} account @param {() => void} done */
const openReturn = (account, done) => openForm({
  title: "End the self-exclusion",
  action: "Request return",
  explained: !store.account,
  body: h("p", "", "It ends 24 hours after this request. Limits stay as they are."),
  submit: (_, options) => send("POST", `/accounts/${account}/exclusion/return`, {}, options).then(done),
});

/** @param {Protection} protection @param {() => void} done */
export function barsCard({ account, time_out_ends, exclusion }, done) {
  /** @param {Bar} bar @param {number | null | undefined} until */
  const opener = (bar, until) =>
    button(`${until ? "Extend" : "Start"} ${bar.name}`, () => openBar(account, bar, until ?? 0, done));
  return card("Time-out and self-exclusion", [
    h("dl", "pad",
      fact("Time-out", time_out_ends ? badge(`Until ${dateTime(time_out_ends)}`, "bad") : "None"),
      fact("Self-exclusion", !exclusion ? "None"
        : badge(exclusion.ends ? `Until ${dateTime(exclusion.ends)}` : "Until a request to return", "bad")),
      exclusion && !exclusion.ends && fact("Earliest request", dateTime(exclusion.term_ends))),
    h("div", "note stack",
      h("p", "", "Both stop bets and deposits. A time-out of up to 6 weeks ends by itself. A self-exclusion lasts ",
        "6 months or more, and ends 24 hours after a request to return."),
      may("protect") && h("div", "row", opener(TIME_OUT, time_out_ends), opener(EXCLUSION, exclusion?.term_ends),
        may("relaxLimits") && exclusion && !exclusion.ends && button("Request return", () => openReturn(account, done),
          { disabled: Date.now() < exclusion.term_ends }))),
  ]);
}
