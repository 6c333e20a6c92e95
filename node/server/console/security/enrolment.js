// Adds a second factor to the caller's own login, and renews its recovery codes.

import { send } from "../core/api.js";
import { h } from "../core/dom.js";
import { nameInput, requiredText } from "../ui/controls.js";
import { field, openForm, openMessage } from "../ui/dialog.js";
import { notice, toast, toastError } from "../ui/parts.js";
import { showSecret } from "../ui/secret.js";
import { createPasskey, passkeyObstacle } from "./passkeys.js";
import { qrCode } from "./qr.js";

/** @param {string[]} codes */
function showRecoveryCodes(codes) {
  const use = "Each code stands in for your second factor once. Keep them apart from your password.";
  showSecret({ title: "Your recovery codes", label: "List of codes", secret: codes.join("\n"), use });
}

/** @param {Holder} holder @param {object} proof */
async function confirm({ path, refresh }, proof) {
  const { recovery_codes } = await send("POST", `${path}/factors/confirm`, proof);
  if (recovery_codes.length) showRecoveryCodes(recovery_codes);
  else toast("The second factor is added.");
  refresh();
}

/** @param {Holder} holder @param {boolean} replaces Whether the login has an app already. */
export function openAppEnrolment(holder, replaces) {
  const code = h("input", { inputmode: "numeric", autocomplete: "one-time-code", maxlength: 12 });
  send("POST", `${holder.path}/factors`, { kind: "TOTP" }).then(({ qr, secret }) => openForm({
    title: "Add an authenticator app",
    action: "Add app",
    body: [
      h("p", "", "Scan this with the app, or type the key into it, within five minutes.",
        replaces && " The codes of your present app then stop working."),
      qr && qrCode(qr),
      h("p", "notice", "Key: ", h("code", "", secret.replace(/.{4}(?!$)/g, "$& "))),
      field("Code", code, "The six digits that the app shows."),
    ],
    submit: () => confirm(holder, { code: requiredText(code, "code") }),
  }), toastError);
}

/** @param {Holder} holder */
export function openPasskeyEnrolment(holder) {
  /** @param {string} [host] */
  function isPossible(host) {
    const obstacle = passkeyObstacle(host);
    if (obstacle) openMessage("Passkeys do not work here", notice(obstacle, "warn"));
    return !obstacle;
  }
  if (!isPossible()) return;
  const name = nameInput("Passkey");
  openForm({
    title: "Add a passkey",
    action: "Add passkey",
    body: field("Name", name, "Such as the device or security key that will hold it."),
    async submit() {
      const label = requiredText(name, "name");
      const { passkey } = await send("POST", `${holder.path}/factors`, { kind: "PASSKEY" });
      if (isPossible(passkey.rp.id)) await confirm(holder, { name: label, passkey: await createPasskey(passkey) });
    },
  });
}

/** @param {Holder} holder */
export const openRenewal = ({ path, refresh }) => openForm({
  title: "Renew the recovery codes",
  action: "Renew",
  body: h("p", "", "Your present recovery codes stop working."),
  async submit() {
    showRecoveryCodes((await send("POST", `${path}/recovery-codes`, {})).recovery_codes);
    refresh();
  },
});
