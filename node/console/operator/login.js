// An account's password and keys for the Betfair-compatible API.

import { get, send } from "../core/api.js";
import { h } from "../core/dom.js";
import { dateTime, plural, word } from "../core/format.js";
import { field, openForm } from "../ui/dialog.js";
import { badge, button, card, notice } from "../ui/parts.js";
import { resource } from "../ui/resource.js";
import { table } from "../ui/table.js";

/** @param {AbortSignal} signal @param {string} account */
export function loginCard(signal, account) {
  const issued = h("div");
  /** @param {string} title @param {Child} body @param {string} method @param {string} route
   * @param {() => object} [values] */
  const ask = (title, body, method, route, values) => openForm({
    title, body, action: "Confirm", danger: method === "DELETE",
    async submit() {
      const { app_key } = await send(method, `/accounts/${account}/${route}`, values?.());
      issued.replaceChildren(app_key ? notice(["Shown only once: ", h("code", "", app_key)], "good") : "");
      view.refresh();
    },
  });
  /** @param {string | null} value */
  function setPassword(value) {
    const [user, password] = [h("input", { value }), h("input", { type: "password", autocomplete: "new-password" })];
    ask("Set password", [field("User name", user), field("New password", password, "This ends all sessions.")],
      "PUT", "login", () => ({ user: user.value, password: password.value }));
  }
  function addKey() {
    const name = h("input", { value: "default" });
    ask("New application key", field("Label", name), "POST", "keys", () => ({ name: name.value }));
  }
  const disable = () => ask("Disable login", "The password, keys and sessions are removed.", "DELETE", "login");
  /** @param {Login} login */
  const render = ({ user, sessions, locked_until, keys }) => h("div", "",
    h("div", "row pad spread",
      h("p", "", user ? `${user} · ${plural(sessions, "session")} ` : "No password",
        locked_until && badge("Locked", "warn")),
      h("div", "row",
        button("Set password", () => setPassword(user)),
        user && [button("New key", addKey), button("Disable", disable)])),
    keys.length > 0 && table({
      label: "Keys", rows: keys, key: ({ key }) => key, none: "",
      columns: [
        ["Key", ({ name }) => name],
        ["Kind", ({ kind }) => word(kind)],
        ["Created", ({ created }) => dateTime(created), "wide"],
        ["", ({ key, name }) => button("Revoke", () => ask("Revoke key", name, "DELETE", `keys/${key}`)), "num"],
      ],
    }));
  const view = resource(signal, () => get(`/accounts/${account}/login`), render, 5000);
  return card("API login", [issued, view.element]);
}
