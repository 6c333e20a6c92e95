// A login's second factors. Only its holder can change them.

import { send } from "../core/api.js";
import { h } from "../core/dom.js";
import { dateTime, plural } from "../core/format.js";
import { store } from "../core/store.js";
import { openForm } from "../ui/dialog.js";
import { button, card } from "../ui/parts.js";
import { table } from "../ui/table.js";
import { openAppEnrolment, openPasskeyEnrolment, openRenewal } from "./enrolment.js";

/** @param {Holder} holder @param {LoginFactor} factor @param {boolean} isLast */
const openRemoval = ({ path, refresh }, { factor, name }, isLast) => openForm({
  title: "Remove the second factor",
  action: "Remove",
  danger: true,
  body: h("p", "anywhere", `${name} will no longer sign you in.`, isLast && " Your password alone will."),
  submit: () => send("DELETE", `${path}/factors/${factor}`).then(refresh),
});

/** @param {Holder} holder @param {Login} login */
export function factorsCard(holder, { has_password, factors, recovery_codes }) {
  const [mayAdd, isLast] = [holder.isOwn && has_password, factors.length === 1];
  const mayRemove = holder.isOwn && !(isLast && store.me.staff != null);
  const hasApp = factors.some(({ kind }) => kind === "TOTP");
  return card("Second factors", [
    table({
      label: "Second factors", rows: factors, key: ({ factor }) => factor,
      none: holder.isOwn && !has_password ? "Set a password first." : "No second factor.",
      columns: [
        ["Name", ({ name }) => name, "anywhere"],
        ["Kind", ({ kind }) => (kind === "TOTP" ? "TOTP" : "Passkey")],
        ["Added", ({ created }) => dateTime(created), "wide"],
        ["", (row) => mayRemove
          && button("Remove", () => openRemoval(holder, row, isLast), { "aria-label": `Remove ${row.name}` }), "num"],
      ],
    }),
    factors.length > 0 && h("div", "note row spread", `${plural(recovery_codes, "recovery code")} left`,
      holder.isOwn && button("Renew codes", () => openRenewal(holder))),
  ], mayAdd && [
    button(hasApp ? "Replace the app" : "Add an app", () => openAppEnrolment(holder, hasApp)),
    button("Add a passkey", () => openPasskeyEnrolment(holder)),
  ]);
}
