// An account's limits, and the forms that change them.

import { send } from "../core/api.js";
import { h } from "../core/dom.js";
import { dateTime, money, word } from "../core/format.js";
import { parseMoney } from "../core/parse.js";
import { may } from "../core/rights.js";
import { store } from "../core/store.js";
import { select } from "../ui/controls.js";
import { decimalInput, field, openForm } from "../ui/dialog.js";
import { button, card, empty, toast, toastError } from "../ui/parts.js";
import { left, limitName } from "./words.js";

const COUNTED = {
  DEPOSIT: "Counts deposits. Withdrawals do not offset them.",
  STAKE: "Counts money in markets, and what was at risk in settled ones.",
  LOSS: "Counts money in markets, and losses that no later win has cancelled.",
};
const WAIT = "needs a confirmation, between 24 hours and 7 days from now.";

/** @typedef {Pick<Limit, "kind" | "period">} Key */

/** @param {Key} a */
const sameAs = (a) => (/** @type {Key} */ b) => a.kind === b.kind && a.period === b.period;

/** @param {Limit} limit */
const isReady = ({ pending }) => pending !== null && Date.now() >= pending.confirm_from;

/** @param {Limit} limit */
const increase = ({ pending }) => (pending?.amount == null ? "Removal" : `Increase to ${money(pending.amount)}`);

/**
 * @param {number} account @param {Key} key @param {number | null} amount
 * @param {import("../core/api.js").CallOptions} [options]
 */
async function setLimit(account, { kind, period }, amount, options) {
  /** @type {Protection} */
  const { limits } = await send("PUT", `/accounts/${account}/limits`, { kind, period, amount }, options);
  const limit = limits.find(sameAs({ kind, period }));
  if (!limit) return;
  const state = limit.pending ? `stays at ${money(limit.amount)} until the change is confirmed`
    : `is ${money(limit.amount)}`;
  toast(`The ${limitName(limit)} ${state}.`, limit.pending ? "warn" : "good");
}

/** @param {Protection} protection @param {() => void} done @param {Limit} [limit] By default, a new one. */
function openLimit({ account, limits }, done, limit) {
  const kind = select(Object.keys(COUNTED).map((name) => [name, word(name)]));
  const period = select([["DAY", "Day (24 hours)"], ["WEEK", "Week (7 days)"], ["MONTH", "Month (31 days)"]]);
  const [input, counted] = [decimalInput(limit && money(limit.amount)), h("p", "muted")];
  const key = () => limit ?? /** @type {Key} */ ({ kind: kind.value, period: period.value });
  const explain = () => (counted.textContent = COUNTED[key().kind]);
  kind.onchange = explain;
  explain();
  const raising = may("relaxLimits") ? `A higher one ${WAIT}` : "Staff cannot raise a limit.";
  openForm({
    title: limit ? `Change the ${limitName(limit)}` : "Set a limit",
    action: "Save",
    explained: !store.account,
    body: [
      !limit && h("div", "field-pairs", field("Kind", kind), field("Period", period)),
      counted,
      field("Amount", input, `A new or lower limit applies at once. ${raising}`),
    ],
    submit(_, options) {
      const [amount, present] = [parseMoney(input.value, "amount"), limits.find(sameAs(key()))];
      if (present && amount > present.amount && !may("relaxLimits")) {
        throw new Error(`The ${limitName(present)} is ${money(present.amount)}. ${raising}`);
      }
      return setLimit(account, key(), amount, options).then(done);
    },
  });
}

/** @param {Protection} protection @param {() => void} done @param {Limit} limit */
const openRemoval = ({ account }, done, limit) => openForm({
  title: `Remove the ${limitName(limit)}`,
  action: "Request removal",
  explained: !store.account,
  body: h("p", "", `The limit stays for now. Its removal ${WAIT}`),
  submit: (_, options) => setLimit(account, limit, null, options).then(done),
});

/**
 * One call confirms every increase that is ready, so the form lists them all.
 * @param {Protection} protection @param {() => void} done
 */
const openConfirmation = ({ account, limits }, done) => openForm({
  title: "Confirm these changes",
  action: "Confirm",
  explained: !store.account,
  body: limits.filter(isReady).map((limit) =>
    h("p", "", h("b", "", word(limitName(limit))), ` of ${money(limit.amount)}: ${increase(limit).toLowerCase()}.`)),
  submit: (_, options) => send("POST", `/accounts/${account}/limits/confirm`, {}, options).then(done),
});

/** @param {Protection} protection @param {() => void} done @param {Limit} limit */
function limitRow(protection, done, limit) {
  const { amount, used, pending } = limit;
  const name = word(limitName(limit));
  const keep = () => setLimit(protection.account, limit, amount).then(done, toastError);
  return h("div", { class: "limit stack pad", role: "group", "aria-label": name, "data-key": name },
    h("div", "row spread", h("h3", "", name), h("b", left(limit) ? "" : "loss", `${money(left(limit))} left`)),
    h("progress", { max: amount || 1, value: amount ? used : 1, "aria-label": "Used" }),
    h("div", "row spread",
      h("span", "muted", `${money(used)} of ${money(amount)} used`),
      h("div", "row",
        may("protect") && button(may("relaxLimits") ? "Change" : "Lower", () => openLimit(protection, done, limit)),
        may("relaxLimits") && button("Remove", () => openRemoval(protection, done, limit)))),
    pending && h("div", "notice warn row spread",
      h("p", "", h("b", "", `${increase(limit)} requested. `),
        `It can be confirmed between ${dateTime(pending.confirm_from)} and ${dateTime(pending.lapses)}.`),
      may("relaxLimits") && h("div", "row",
        button("Confirm", () => openConfirmation(protection, done), { disabled: !isReady(limit) }),
        button("Keep the limit", keep))));
}

/** @param {Protection} protection @param {() => void} done */
export function limitsCard(protection, done) {
  const rows = protection.limits.map((limit) => limitRow(protection, done, limit));
  return card("Limits", rows.length ? rows : empty("No limit on deposits, stakes or losses."),
    may("protect") && button("Set a limit", () => openLimit(protection, done)));
}
