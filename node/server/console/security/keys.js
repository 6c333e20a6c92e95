// An account's API keys, and its application keys and certificates for the Betfair-compatible API.

import { send } from "../core/api.js";
import { h } from "../core/dom.js";
import { dateTime, word } from "../core/format.js";
import { may } from "../core/rights.js";
import { checkboxes, nameInput, requiredText } from "../ui/controls.js";
import { field, openForm } from "../ui/dialog.js";
import { badge, button, card } from "../ui/parts.js";
import { showSecret } from "../ui/secret.js";
import { table } from "../ui/table.js";

/** @type {Record<Scope, string>} */
const SCOPES = {
  read: "Markets, orders and balances",
  trade: "Places and cancels orders",
  withdraw: "Takes money out",
};

/**
 * The fields of a new key, around the choice of what it may do.
 * @param {Child} rights
 */
export function grantFields(rights) {
  const [name, networks, expiry] = [nameInput(), nameInput(), h("input", { type: "datetime-local" })];
  return {
    body: [
      field("Name", name),
      rights,
      field("Networks", networks, "Up to 16, such as 192.0.2.0/24, 198.51.100.7. Empty allows all."),
      field("Expires", expiry, "Never, if empty."),
    ],
    read: () => ({
      name: requiredText(name, "name"), networks: networks.value.match(/[^\s,;]+/g) ?? [],
      expires: expiry.value ? new Date(expiry.value).getTime() : null,
    }),
  };
}

/** @param {Holder} holder */
function openApiKey({ path, isOwn, refresh }) {
  const scopes = checkboxes("Scopes", SCOPES, ["read"]);
  const grant = grantFields(scopes.element);
  openForm({
    title: "New API key",
    action: "Create key",
    explained: !isOwn,
    body: grant.body,
    async submit(_, options) {
      const key = { ...grant.read(), scopes: scopes.read() };
      if (!key.scopes.length) throw new Error("Choose at least one scope.");
      const { token } = await send("POST", `${path}/keys`, key, options);
      const use = "A program sends it as its bearer token.";
      showSecret({ title: "The API key", label: "Token", secret: token, use });
      refresh();
    },
  });
}

/** @param {Holder} holder */
function openApplicationKey({ path, isOwn, refresh }) {
  const name = nameInput("default");
  const use = "A program for the Betfair-compatible API sends it beside its session.";
  openForm({
    title: "New application key",
    action: "Create key",
    explained: !isOwn,
    body: field("Name", name, use),
    async submit(_, options) {
      const { app_key } = await send("POST", `${path}/keys`, { name: requiredText(name, "name") }, options);
      showSecret({ title: "The application key", label: "Application key", secret: app_key, use });
      refresh();
    },
  });
}

/** @param {string} path @param {string} name @param {boolean} explained @param {() => void} done */
export const openRevocation = (path, name, explained, done) => openForm({
  title: "Revoke the key",
  action: "Revoke",
  danger: true,
  explained,
  body: h("p", "anywhere", `Programs that use ${name} lose access within five seconds.`),
  submit: (_, options) => send("DELETE", path, undefined, options).then(done),
});

/** @param {Holder} holder @param {LoginKey} key */
const openConfirmation = ({ path, isOwn, refresh }, { key, name }) => openForm({
  title: `Confirm ${name}`,
  action: "Confirm",
  explained: !isOwn,
  body: h("p", "", "The key was suspended after the password was recovered. Revoke it unless the owner made it."),
  submit: (_, options) => send("POST", `${path}/keys/${key}/confirm`, {}, options).then(refresh),
});

/** @param {{ expires: number | null }} key */
export function expiryOf({ expires }) {
  if (expires == null) return "Never";
  return expires > Date.now() ? dateTime(expires) : badge("Expired", "warn");
}

/** @param {Holder} holder @param {Login} login */
export function keysCard(holder, { has_password, keys }) {
  const mayGrant = holder.isOwn || may("operate");
  return card("Keys", table({
    label: "Keys", rows: keys, key: ({ key }) => key, none: "No key.",
    columns: [
      ["Name", ({ name, created }) => [name, h("small", "muted", dateTime(created))], "name-cell"],
      ["Access", ({ kind, scopes, networks }) => (kind === "API"
        ? [scopes.map(word).join(", "), h("small", "muted anywhere", networks.join(", ") || "Any network")]
        : word(kind))],
      ["Expires", (key) => (key.suspended ? h("div", "row", badge("Suspended", "warn"), mayGrant
        && button("Confirm", () => openConfirmation(holder, key), { "aria-label": `Confirm ${key.name}` }))
        : expiryOf(key))],
      ["", ({ key, name }) => holder.mayRevoke && button("Revoke",
        () => openRevocation(`${holder.path}/keys/${key}`, name, !holder.isOwn, holder.refresh),
        { "aria-label": `Revoke ${name}` }), "num"],
    ],
  }), mayGrant && [
    button("New API key", () => openApiKey(holder)),
    has_password && button("New application key", () => openApplicationKey(holder)),
  ]);
}
