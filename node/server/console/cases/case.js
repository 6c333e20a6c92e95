// One case: its evidence and its review.

import { get, send } from "../core/api.js";
import { h } from "../core/dom.js";
import { dateTime, word } from "../core/format.js";
import { may } from "../core/rights.js";
import { fact } from "../security/login.js";
import { accountLink, actorName, readStaff } from "../staff/deeds.js";
import { openForm } from "../ui/dialog.js";
import { badge, button, card, heading, link, notice } from "../ui/parts.js";
import { resource } from "../ui/resource.js";
import { table } from "../ui/table.js";
import { citedBets } from "./bets.js";
import { caseBadge, subject } from "./queue.js";

const POLL_MS = 3000;
const APPROVALS_MAX = 1000;

/** @type {Record<string, string>} */
const RULES = {
  dumping: "Accounts lose to others at prices far off the market",
  wash: "Two to five accounts trade in a circle with little net position",
  spoofing: "Large orders are cancelled after their owner has traded the other side",
  late_betting: "In-play bets keep landing just before the price moves their way",
  chargeback: "The payment provider has taken money back",
  payment: "The exchange and the payment provider disagree about a payment",
  velocity: "Money passes through an account with little betting",
  takeover: "Credentials change after a login on a new network, and the money leaves",
  debt: "A non-runner leaves an account in debt after bets with few counterparties",
  exclusion: "An account may belong to a person who is excluded or timed out",
  odds: "A price moves sharply before play",
  traffic: "Requests, refusals or failed logins are far above their usual rate",
  anomaly: "An account's betting is unusual",
};

/** @param {"Confirm" | "Dismiss"} verb @param {Case} found @param {() => void} done */
function openReview(verb, { case: id, hold, held }, done) {
  const confirms = verb === "Confirm";
  const effect = confirms && hold ? "The account's withdrawals are then held until the case is dismissed."
    : held ? "This ends the case's hold on withdrawals." : "This changes nothing for any account.";
  openForm({
    title: `${verb} case ${id}`,
    action: verb,
    danger: confirms,
    explained: true,
    body: h("p", "", `${effect} Your reason becomes the case's note.`),
    submit: (_, options) => send("POST", `/cases/${id}/${verb.toLowerCase()}`, {}, options).finally(done),
  });
}

/** @param {Case} found */
function evidenceCard({ summary, figures, leaves }) {
  return card("Evidence", [
    h("p", "pad anywhere", summary),
    figures.length > 0 && table({
      label: "Figures", rows: figures, key: (figure) => figures.indexOf(figure), none: "",
      columns: [
        ["Figure", ({ name }) => name],
        ["Found", ({ value }) => h("b", "", value)],
        ["Threshold", ({ threshold }) => threshold ?? "–"],
      ],
    }),
    leaves.length > 0 && h("p", "note", "Journal records, as cell:sequence: ",
      h("code", "", leaves.map(({ cell, sequence }) => `${cell}:${sequence}`).join(", "))),
  ]);
}

/** @param {Case} found */
function holdState({ hold, held, hold_lapses, status }) {
  if (held) return badge(hold_lapses ? `Until ${dateTime(hold_lapses)}` : "Until dismissed", "warn");
  return hold && status === "OPEN" ? "None, unless confirmed" : "None";
}

/** @param {Case} found @param {StaffName[]} staff */
function factsCard(found, staff) {
  const { related, reviewer, reviewed, note } = found;
  return card("Case", [
    h("dl", "pad",
      fact("Status", caseBadge(found)),
      fact("About", subject(found)),
      related.length > 0 && fact("Also involved", related.map(accountLink)),
      fact("Hold on withdrawals", holdState(found)),
      fact("Happened", dateTime(found.at)),
      fact("Opened", actorName(found.opened_by, staff), `, ${dateTime(found.opened)}`),
      reviewer && fact("Reviewed", actorName(reviewer, staff), `, ${dateTime(reviewed ?? 0)}`)),
    note && h("p", "note anywhere", `Note: ${note}`),
  ]);
}

/** @type {ConsoleScreen} */
export function caseScreen(root, signal, [id]) {
  function done() {
    view.refresh();
  }
  /** @returns {Promise<[Case, StaffName[], { approvals: Approval[] }]>} */
  const load = () => Promise.all([get(`/cases/${id}`), readStaff(), get("/approvals", { limit: APPROVALS_MAX })]);
  const bets = h("div");
  const view = resource(signal, load, ([found, staff, { approvals }]) => {
    if (found.leaves.length && !bets.firstChild) bets.append(citedBets(signal, found.leaves));
    const waiting = approvals.find(({ deed }) =>
      deed.action === "dismiss_case" && deed.detail === `case ${found.case}`);
    return [
      heading(`Case ${found.case}: ${word(found.rule)}`, RULES[found.rule], may("restrict") && [
        found.status !== "CONFIRMED" && button("Confirm", () => openReview("Confirm", found, done)),
        found.status !== "DISMISSED" && !waiting && button("Dismiss", () => openReview("Dismiss", found, done)),
      ]),
      waiting && notice([actorName(waiting.proposer, staff), " has proposed to dismiss this case. That waits as ",
        link(`approval ${waiting.approval}`, `#/operator/approvals/${waiting.approval}`), "."], "warn"),
      h("div", "main-and-side", evidenceCard(found), factsCard(found, staff)),
    ];
  }, POLL_MS);
  root.append(view.element, bets);
}
