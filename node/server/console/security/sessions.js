// A login's open sessions.

import { send } from "../core/api.js";
import { h } from "../core/dom.js";
import { dateTime } from "../core/format.js";
import { openForm } from "../ui/dialog.js";
import { badge, button, card } from "../ui/parts.js";
import { table } from "../ui/table.js";

/** @param {Holder} holder @param {Login} login */
export function sessionsCard({ path, isOwn, mayRevoke, refresh }, { sessions }) {
  /** @param {string} title @param {string} route */
  const openEnding = (title, route) => openForm({
    title,
    action: "Confirm",
    danger: true,
    explained: !isOwn,
    body: h("p", "", "Signing in again needs the password, and the second factor if there is one."),
    submit: (_, options) => send("DELETE", `${path}/${route}`, undefined, options).then(refresh),
  });
  const endAll = sessions.some(({ current }) => current) ? "End all others" : "End all";
  return card("Sessions", table({
    label: "Sessions", rows: sessions, key: ({ session }) => session, none: "No session is open.",
    columns: [
      ["Network", ({ network }) => network, "anywhere"],
      ["Began", ({ created }) => dateTime(created)],
      ["Ends", ({ ends }) => dateTime(ends), "wide"],
      ["", ({ session, current }) => (current ? badge("This session", "good")
        : mayRevoke && button("End", () => openEnding("End the session", `sessions/${session}`))), "num"],
    ],
  }), mayRevoke && sessions.some(({ current }) => !current) && button(endAll, () => openEnding(endAll, "sessions")));
}
