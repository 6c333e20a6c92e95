// One member of staff: roles, login and sessions.

import { get } from "../core/api.js";
import { h } from "../core/dom.js";
import { may } from "../core/rights.js";
import { store } from "../core/store.js";
import { factorsCard } from "../security/factors.js";
import { LOGIN_POLL_MS, loginCard, readLogin } from "../security/login.js";
import { sessionsCard } from "../security/sessions.js";
import { button, heading } from "../ui/parts.js";
import { resource } from "../ui/resource.js";
import { openDisabling, openReset, openRoles } from "./forms.js";
import { roleNames, stateBadge } from "./list.js";

/** @type {ConsoleScreen} */
export function personScreen(root, signal, [id]) {
  function refresh() {
    view.refresh();
  }
  /** @type {Holder} */
  const holder = { path: `/staff/${id}`, isOwn: false, mayRevoke: may("manageStaff"), refresh };
  async function load() {
    /** @type {[{ staff: StaffMember[] }, Login]} */
    const [{ staff }, login] = await Promise.all([get("/staff"), readLogin(holder.path)]);
    const member = staff.find((candidate) => candidate.staff === Number(id));
    if (!member) throw new Error(`There is no member of staff with the number ${id}.`);
    return { member, login };
  }
  const view = resource(signal, load, ({ member, login }) => [
    heading(member.name, [stateBadge(member), ` ${roleNames(member)} · Staff ${id}`],
      may("manageStaff") && [
        button("Set roles", () => openRoles(member, refresh)),
        // Resetting one's own login would end the session before the code can be copied.
        member.staff !== store.me.staff && button("Reset login", () => openReset(member, refresh)),
        button("Disable", () => openDisabling(member, refresh)),
      ],
      h("a", { class: "button", href: `#/operator/acts/staff/${id}` }, "View acts")),
    h("div", "columns login",
      h("div", "stack", loginCard(login), factorsCard(holder, login)), sessionsCard(holder, login)),
  ], LOGIN_POLL_MS);
  root.append(view.element);
}
