// An account's standing and login, as the operator and staff manage them.

import { send } from "../core/api.js";
import { h } from "../core/dom.js";
import { may } from "../core/rights.js";
import { factorsCard } from "../security/factors.js";
import { keysCard } from "../security/keys.js";
import { LOGIN_POLL_MS, loginCard, readLogin } from "../security/login.js";
import { openPassword } from "../security/password.js";
import { sessionsCard } from "../security/sessions.js";
import { userInput } from "../security/steps.js";
import { requiredText } from "../ui/controls.js";
import { field, openForm } from "../ui/dialog.js";
import { button } from "../ui/parts.js";
import { resource } from "../ui/resource.js";
import { showResetCode } from "../ui/secret.js";
import { standingCard } from "./standing.js";

const REMOVED = "The password, second factors, keys and sessions are removed.";

/** @param {Holder} holder @param {Login} login */
function openReset({ path, refresh }, { user }) {
  const name = userInput(user, user != null && !may("operate"));
  openForm({
    title: "Reset the login",
    action: "Reset",
    danger: true,
    explained: true,
    body: [
      h("p", "", `${REMOVED} You get a one-time code for the holder, and withdrawals are held for 24 hours.`),
      field("User name", name),
    ],
    async submit(_, options) {
      showResetCode(await send("POST", `${path}/reset`, { user: requiredText(name, "user name") }, options));
      refresh();
    },
  });
}

/** @param {Holder} holder */
const openDisabling = ({ path, refresh }) => openForm({
  title: "Disable the login",
  action: "Disable",
  danger: true,
  explained: true,
  body: h("p", "", `${REMOVED} The account's tokens still work.`),
  submit: (_, options) => send("DELETE", `${path}/login`, undefined, options).then(refresh),
});

/** @param {AbortSignal} signal @param {string} account */
export function loginCards(signal, account) {
  /** @type {Holder} */
  const holder = {
    path: `/accounts/${account}`, isOwn: false, mayRevoke: may("support"), refresh: () => view.refresh(),
  };
  const view = resource(signal, () => readLogin(holder.path), (login) => h("div", "columns login",
    h("div", "stack",
      standingCard(holder, login),
      loginCard(login,
        may("operate") && button("Set password", () => openPassword(holder, login)),
        may("support") && [
          button("Reset login", () => openReset(holder, login)),
          (login.user != null || login.keys.length > 0) && button("Disable login", () => openDisabling(holder)),
        ]),
      factorsCard(holder, login)),
    h("div", "stack", sessionsCard(holder, login), keysCard(holder, login)),
  ), LOGIN_POLL_MS);
  return view.element;
}
