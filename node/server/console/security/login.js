// Reads a login, and shows its user name and password.

import { get } from "../core/api.js";
import { h } from "../core/dom.js";
import { dateTime } from "../core/format.js";
import { badge, card } from "../ui/parts.js";

export const LOGIN_POLL_MS = 5000;

/** @param {string} path The holder's. @returns {Promise<Login>} */
export async function readLogin(path) {
  const parts = await Promise.all(["login", "factors", "sessions"].map((part) => get(`${path}/${part}`)));
  // The lists replace the counts of the same name.
  return Object.assign({}, ...parts);
}

/** @param {string} name @param {Child[]} value */
export const fact = (name, ...value) =>
  h("div", { class: "fact", "data-key": name }, h("dt", "muted", name), h("dd", "row end anywhere", value));

/** @param {Login} login @param {Child[]} actions */
export function loginCard({ user, has_password, locked_until }, ...actions) {
  return card("Login", h("dl", "pad",
    fact("User name", user ?? "None"),
    fact("Password", has_password ? "Set" : user ? "Awaits a one-time code" : "No password"),
    locked_until && fact("Failed logins", badge(`Locked until ${dateTime(locked_until)}`, "warn"))), actions);
}
