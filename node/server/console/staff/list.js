// The list of staff, beside the four-eyes policy.

import { get } from "../core/api.js";
import { h } from "../core/dom.js";
import { dateTime, word } from "../core/format.js";
import { may } from "../core/rights.js";
import { badge, button, card, heading, link } from "../ui/parts.js";
import { resource } from "../ui/resource.js";
import { table } from "../ui/table.js";
import { openInvitation } from "./forms.js";
import { policyCard } from "./policy.js";
import { serviceKeysCard } from "./service-keys.js";

const POLL_MS = 5000;

/** @param {StaffMember} member */
export const roleNames = ({ roles }) => roles.map(word).join(", ") || "No role";

/** @param {StaffMember} member */
export function stateBadge({ roles, has_password, has_factor }) {
  if (has_factor) return badge("Active", "good");
  if (has_password) return badge("No second factor", "warn");
  return roles.length ? badge("No password yet", "warn") : badge("Disabled");
}

/** @param {StaffMember[]} staff */
function staffTable(staff) {
  const rows = [...staff].sort((a, b) => a.name.localeCompare(b.name));
  return table({
    label: "Staff", rows, key: (member) => member.staff, none: "There is no member of staff yet.",
    columns: [
      ["Name", ({ staff: id, name, user }) => [
        h("b", "", may("readStaffLogins") ? link(name, `#/operator/staff/${id}`) : name),
        name !== user && h("small", "muted", user),
      ], "name-cell"],
      ["Roles", roleNames],
      ["State", stateBadge],
      ["Added", ({ created }) => dateTime(created), "num wide muted"],
    ],
  });
}

/** @type {ConsoleScreen} */
export function staffScreen(root, signal) {
  const view = resource(signal, () => get("/staff"), ({ staff }) => staffTable(staff), POLL_MS);
  root.append(
    heading("Staff", "A person's roles take effect once they have a second factor.",
      may("manageStaff") && button("Add a person", () => openInvitation(view.refresh), { class: "button primary" })),
    h("div", "main-and-side", h("div", "stack", card("People", view.element), serviceKeysCard(signal)),
      policyCard(signal)));
}
