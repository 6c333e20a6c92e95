// Puts acts and proposals into words.

import { get } from "../core/api.js";
import { h } from "../core/dom.js";
import { money, word } from "../core/format.js";
import { may } from "../core/rights.js";
import { badge, link, notice } from "../ui/parts.js";

/** @type {Record<Outcome["status"], import("../ui/parts.js").Tone>} */
const TONES = { DONE: "good", REFUSED: "bad", PROPOSED: "warn", REJECTED: "", EXPIRED: "" };

/**
 * Empty while the cell of the staff is down. The other cells' records then show numbers instead of names.
 * @returns {Promise<StaffMember[]>}
 */
export const readStaff = () => get("/staff").then(({ staff }) => staff, () => []);

/** @param {number} id @param {StaffMember[]} staff */
const staffName = (id, staff) => staff.find((member) => member.staff === id)?.name ?? `Staff ${id}`;

/** @param {number} id */
const accountLink = (id) =>
  (may("readAccounts") ? link(`Account ${id}`, `#/operator/accounts/${id}`) : `Account ${id}`);

/** @param {Actor} actor @param {StaffMember[]} staff */
export function actorName(actor, staff) {
  if (actor.kind === "staff") return staffName(actor.staff, staff);
  return actor.kind === "account" ? accountLink(actor.account) : "Operator";
}

/**
 * @param {Outcome & { user?: string | null }} record `user` is the name that a proposal would create or reset.
 * @param {StaffMember[]} staff
 */
export function describe({ deed, reason, user }, staff) {
  const parts = [
    deed.account != null && accountLink(deed.account),
    deed.market != null && link(`Market ${deed.market}`, `#/operator/markets/${deed.market}`),
    user ? `User ${user}` : deed.staff != null && staffName(deed.staff, staff),
    deed.detail,
  ].filter(Boolean);
  return h("div", "deed",
    h("b", "", word(deed.action), deed.amount != null && ` ${money(deed.amount)}`),
    h("p", "", parts.map((part, index) => [index > 0 && " · ", part])),
    reason && h("small", "muted", `Reason: ${reason}`));
}

/** @param {Outcome} outcome @param {StaffMember[]} staff */
export function verdict({ status, refusal, decider }, staff) {
  return [
    badge(word(status), TONES[status]),
    refusal && h("small", "", word(refusal)),
    decider && h("small", "muted", status === "REJECTED" ? "By " : "Approved by ", actorName(decider, staff)),
  ];
}

/** @param {boolean} complete */
export const gapWarning = (complete) =>
  !complete && notice("A cell did not answer, so entries may be missing.", "warn");
