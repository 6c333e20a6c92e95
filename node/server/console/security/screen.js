// The caller's own login, for accounts and staff.

import { h } from "../core/dom.js";
import { dateTime } from "../core/format.js";
import { loadMe } from "../core/session.js";
import { store } from "../core/store.js";
import { button, heading, notice } from "../ui/parts.js";
import { resource } from "../ui/resource.js";
import { factorsCard } from "./factors.js";
import { keysCard } from "./keys.js";
import { LOGIN_POLL_MS, loginCard, readLogin } from "./login.js";
import { openPassword } from "./password.js";
import { sessionsCard } from "./sessions.js";

/** @param {Login} login */
function warnings({ withdrawals_held_until: held }) {
  const { staff, needs_factor, roles } = store.me;
  return h("div", "stack",
    needs_factor && notice("Staff need a second factor. Add an app or a passkey to use your roles.", "warn"),
    staff != null && !needs_factor && !roles.length && notice("You have no role. Ask an admin for one.", "warn"),
    staff == null && held && notice(`Withdrawals are held until ${dateTime(held)}.`, "warn"));
}

/** @type {ConsoleScreen} */
export function securityScreen(root, signal) {
  const isStaff = store.me.staff != null;
  /** @type {Holder} */
  const holder = {
    path: isStaff ? "/staff/me" : "/accounts/me", isOwn: true, mayRevoke: true, refresh: () => view.refresh(),
  };
  // The first factor puts a person's roles into effect.
  const load = async () => (await Promise.all([readLogin(holder.path), isStaff && loadMe()]))[0];
  const view = resource(signal, load, (login) => [
    warnings(login),
    h("div", "columns login",
      h("div", "stack",
        loginCard(login,
          button(login.has_password ? "Change password" : "Set password", () => openPassword(holder, login))),
        factorsCard(holder, login)),
      h("div", "stack", sessionsCard(holder, login), !isStaff && keysCard(holder, login))),
  ], LOGIN_POLL_MS);
  root.append(heading("Security", "How you sign in, and who is signed in as you."), view.element);
}
