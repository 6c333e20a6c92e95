// The forms that set a password: for a signed-in caller, and with a one-time code.

import { send } from "../core/api.js";
import { h } from "../core/dom.js";
import { requiredText } from "../ui/controls.js";
import { field, openForm } from "../ui/dialog.js";
import { inlineForm } from "../ui/form.js";
import { toast } from "../ui/parts.js";
import { sendAnonymously, userInput } from "./steps.js";

const [CHARS_MIN, CHARS_MAX] = [8, 128];

function newPasswordFields() {
  const [first, second] = [0, 1].map(() => h("input", { type: "password", autocomplete: "new-password" }));
  const length = `${CHARS_MIN} to ${CHARS_MAX} characters`;
  function read() {
    const chars = [...first.value].length;
    if (chars < CHARS_MIN || chars > CHARS_MAX) throw new Error(`The password must have ${length}.`);
    if (first.value !== second.value) throw new Error("The two passwords differ.");
    return first.value;
  }
  return { body: [field("New password", first, `${length}.`), field("Repeat the password", second)], read };
}

/** @param {Holder} holder @param {Login} login */
export function openPassword({ path, isOwn, refresh }, { user, has_password }) {
  // Only the operator can rename a login.
  const isNameFixed = isOwn && user != null;
  const [name, password] = [userInput(user, isNameFixed), newPasswordFields()];
  openForm({
    title: has_password ? "Change the password" : "Set a password",
    action: "Save",
    explained: !isOwn,
    body: [
      field("User name", name, isNameFixed ? "" : "Letters, digits and . _ @ + -"),
      password.body,
      has_password && h("p", "", isOwn ? "This ends your other sessions." : "This ends all sessions."),
    ],
    async submit(_, options) {
      await send("PUT", `${path}/login`, { user: requiredText(name, "user name"), password: password.read() }, options);
      toast("The password is set.");
      refresh();
    },
  });
}

/** @param {(user: string) => void} done @param {Child} other @param {string} [value] The code of a link. */
export function redeemForm(done, other, value) {
  const [code, password] = [h("input", { value, autocomplete: "off", spellcheck: "false" }), newPasswordFields()];
  const source = "From your invitation, or from a reset of your login.";
  const denial = value ? "This link is used or expired, or a later one has replaced it. Ask for another."
    : "The code is wrong, used or expired, or still waits for approval.";
  /** @param {string} [chosen] */
  const redeem = async (chosen) => sendAnonymously("/login/reset",
    { code: requiredText(code, "code").replace(/[\s\p{Cf}]/gu, ""), password: chosen }, denial);
  // A password manager stores the new password under this name. A bad code gets its message when the form is sent.
  const user = userInput("", true);
  code.onchange = () => redeem().catch(() => ({ user: "" })).then((answer) => (user.value = answer.user));
  if (value) code.dispatchEvent(new Event("change"));
  return inlineForm({
    body: [!value && field("One-time code", code, source), field("User name", user), password.body],
    action: "Set password",
    other,
    submit: async () => done((await redeem(password.read())).user),
  }).element;
}
