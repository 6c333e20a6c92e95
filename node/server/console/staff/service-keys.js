// The keys that give programs staff roles.

import { get, send } from "../core/api.js";
import { h } from "../core/dom.js";
import { money, word } from "../core/format.js";
import { parseMoney } from "../core/parse.js";
import { ROLES, may } from "../core/rights.js";
import { expiryOf, grantFields, openRevocation } from "../security/keys.js";
import { checkboxes } from "../ui/controls.js";
import { decimalInput, field, openForm } from "../ui/dialog.js";
import { badge, button, card } from "../ui/parts.js";
import { resource } from "../ui/resource.js";
import { showSecret } from "../ui/secret.js";
import { table } from "../ui/table.js";
import { actorName, readStaff } from "./deeds.js";

const POLL_MS = 5000;

/** @param {() => void} done */
function openNewKey(done) {
  const roles = checkboxes("Roles", Object.fromEntries(Object.entries(ROLES).filter(([role]) => role !== "admin")), []);
  const [grant, daily] = [grantFields(roles.element), decimalInput()];
  openForm({
    title: "New service key",
    action: "Create key",
    explained: true,
    body: [grant.body, field("Daily threshold", daily,
      "What it may pay or settle in 24 hours without approval. Empty takes the policy's thresholds.")],
    async submit(_, options) {
      const daily_threshold = daily.value.trim() ? parseMoney(daily.value, "daily threshold") : undefined;
      const key = { ...grant.read(), roles: roles.read(), daily_threshold };
      const { token, approval } = await send("POST", "/service-keys", key, options);
      const use = `A program sends it as its bearer token.${may("operate") ? "" : " You cannot approve its acts."}`;
      showSecret({ title: "The service key", label: "Token", secret: token, use, approval });
      done();
    },
  });
}

/** @param {AbortSignal} signal */
export function serviceKeysCard(signal) {
  /** @returns {Promise<[{ keys: ServiceKey[] }, StaffName[]]>} */
  const load = () => Promise.all([get("/service-keys"), readStaff()]);
  /** @type {ReturnType<typeof resource>} */
  const view = resource(signal, load, ([{ keys }, staff]) => table({
    label: "Service keys", rows: keys, key: ({ key }) => key, none: "No program has a key.",
    columns: [
      ["Name", ({ name, maker }) => [name, h("small", "muted", "By ", actorName(maker, staff))], "name-cell"],
      ["Access", ({ roles, networks, revoked, daily_threshold: daily }) => [
        roles.map(word).join(", "), !revoked && h("small", "muted anywhere", networks.join(", ") || "Any network"),
        daily != null && h("small", "muted", `${money(daily)} a day without approval`),
      ]],
      ["Expires", (key) => (key.revoked ? badge("Revoked") : expiryOf(key))],
      ["", ({ key, name, revoked }) => !revoked && may("manageStaff") && button("Revoke",
        () => openRevocation(`/service-keys/${key}`, name, true, view.refresh),
        { "aria-label": `Revoke ${name}` }), "num"],
    ],
  }), POLL_MS);
  return card("Service keys", view.element, may("manageStaff") && button("New key", () => openNewKey(view.refresh)));
}
