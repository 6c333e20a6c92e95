// The two steps of a login: the password, and then a code or a passkey.

import { send } from "../core/api.js";
import { h } from "../core/dom.js";
import { site } from "../core/site.js";
import { requiredText } from "../ui/controls.js";
import { field } from "../ui/dialog.js";
import { inlineForm } from "../ui/form.js";
import { button, notice } from "../ui/parts.js";
import { passkeyObstacle, signWithPasskey } from "./passkeys.js";

/** A little less than a ticket's life on the node. */
const TICKET_MS = 4 * 60000;
const LOCK_OUT = "Five failures lock a login for a minute or more.";

/** @param {string | null} [value] @param {boolean} [readonly] */
export const userInput = (value, readonly) =>
  h("input", { value, readonly, autocomplete: "username", autocapitalize: "none", spellcheck: "false" });

/**
 * A call that needs no token. The node answers all denials alike, so the caller supplies the words.
 * @param {string} path @param {object} body @param {string} denial
 */
export function sendAnonymously(path, body, denial) {
  return send("POST", path, body, { bearer: null })
    .catch((error) => Promise.reject(error.status === 401 ? new Error(denial) : error));
}

/**
 * Calls `done` with the new session's token. `other` is a button beside the first step's own.
 * @param {{ user?: string | null, isUserFixed?: boolean, other: Child, done: (token: string) => void }} spec
 */
export function logInForm({ user, isUserFixed, other, done }) {
  const name = userInput(user, isUserFixed);
  const password = h("input", { type: "password", autocomplete: "current-password", autofocus: isUserFixed });
  const { element } = inlineForm({
    body: [field(site.registration ? "E-mail or user name" : "User name", name), field("Password", password)],
    action: "Sign in",
    other,
    async submit() {
      const body = { user: requiredText(name, "user name"), password: password.value, browser: true };
      if (!body.password) throw new Error("Enter the password.");
      /** @type {() => Promise<LoginStep>} */
      const begin = () => sendAnonymously("/login", body, `The user name or password is not accepted. ${LOCK_OUT}`);
      const step = await begin();
      password.value = "";
      if (step.token) done(step.token);
      else show(factorForm(step, begin, done, button("Back", () => show(element))));
    },
  });
  const root = h("div", "", element);
  /** @param {HTMLElement} form */
  function show(form) {
    root.replaceChildren(form);
    /** @type {HTMLElement | null} */ (form.querySelector("button.passkey, input:not([readonly])"))?.focus();
  }
  return root;
}

/**
 * A ticket allows one try, so each further try sends the password again with `begin`.
 * @param {LoginStep} first @param {() => Promise<LoginStep>} begin @param {(token: string) => void} done
 * @param {Child} other
 */
function factorForm(first, begin, done, other) {
  let [step, expires] = [first, Date.now() + TICKET_MS];
  /** @param {(step: LoginStep) => Promise<object>} prove @param {string} denial */
  async function present(prove, denial) {
    if (Date.now() >= expires) [step, expires] = [await begin(), Date.now() + TICKET_MS];
    if (step.token) return done(step.token);
    const body = { ticket: step.ticket, browser: true, ...(await prove(step)) };
    expires = 0;
    done((await sendAnonymously("/login/factor", body, `${denial} ${LOCK_OUT}`)).token);
  }
  const usePasskey = () => form.run(() =>
    present(async ({ passkey = {} }) => ({ passkey: await signWithPasskey(passkey) }), "The passkey is not accepted."));
  const obstacle = first.passkey && passkeyObstacle(first.passkey.rpId);
  const hasApp = first.factors?.includes("TOTP");
  const source = hasApp ? "From your authenticator app, or a recovery code. " : "";
  const code = h("input", { autocomplete: "one-time-code", autocapitalize: "none", spellcheck: "false" });
  const form = inlineForm({
    body: [
      obstacle ? notice(obstacle, "warn")
        : first.passkey && button("Use a passkey", usePasskey, { class: "button primary passkey" }),
      field(hasApp ? "Code" : "Recovery code", code,
        `${source}A recovery code holds an account's withdrawals for 24 hours.`),
    ],
    action: "Verify",
    secondary: Boolean(first.passkey && !obstacle),
    other,
    submit() {
      const proof = { code: requiredText(code, "code") };
      return present(async () => proof, "The code is wrong or was used already.");
    },
  });
  return form.element;
}
