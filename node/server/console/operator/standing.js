// Whether an account is active, blocked or closed, and the hold on its withdrawals.

import { send } from "../core/api.js";
import { h } from "../core/dom.js";
import { dateTime, word } from "../core/format.js";
import { may } from "../core/rights.js";
import { fact } from "../security/login.js";
import { openForm } from "../ui/dialog.js";
import { badge, button, card } from "../ui/parts.js";

const STOPPED = "Its sessions end and its unmatched orders are cancelled. Matched bets stand.";

/** @type {[standing: Standing, verb: string, effect: string][]} */
const CHANGES = [
  ["ACTIVE", "Reopen", "It can log in, bet, deposit and withdraw again."],
  ["BLOCKED", "Block", `It can no longer log in, bet or withdraw. ${STOPPED}`],
  ["CLOSED", "Close", `It can no longer log in, bet or deposit, but its money can be paid out. ${STOPPED}`],
];

/** @param {Holder} holder @param {typeof CHANGES[0]} change */
const openChange = ({ path, refresh }, [standing, verb, effect]) => openForm({
  title: `${verb} the account`,
  action: `${verb} account`,
  danger: standing !== "ACTIVE",
  explained: true,
  body: h("p", "", effect),
  submit: (_, options) => send("PUT", `${path}/standing`, { standing }, options).then(refresh),
});

/** @param {Holder} holder */
const openRelease = ({ path, refresh }) => openForm({
  title: "Release the hold",
  action: "Release",
  explained: true,
  body: h("p", "", "The hold follows a reset or a recovery code. Release it only if you know that the owner acted."),
  submit: (_, options) => send("DELETE", `${path}/hold`, undefined, options).then(refresh),
});

/** @param {Holder} holder @param {Login} login */
export function standingCard(holder, { standing, withdrawals_held_until: held }) {
  return card("Standing", h("dl", "pad",
    fact("Account", badge(word(standing), standing === "ACTIVE" ? "good" : "bad")),
    fact("Withdrawal hold after a reset", held ? badge(`Until ${dateTime(held)}`, "warn") : "None")),
  may("restrict") && [
    held && button("Release hold", () => openRelease(holder), { "data-key": "hold" }),
    CHANGES.filter(([to]) => to !== standing)
      .map((change) => button(`${change[1]} account`, () => openChange(holder, change), { "data-key": change[0] })),
  ]);
}
