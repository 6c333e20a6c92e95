// Gets the tab's token from a link, a login or a form, and finds out whose it is.

import { ApiError, forgetToken, get, setToken, token } from "./core/api.js";
import { h } from "./core/dom.js";
import { currency, messageOf } from "./core/format.js";
import { loadRights } from "./core/rights.js";
import { loadMe, takeFarewell } from "./core/session.js";
import { store } from "./core/store.js";
import { redeemForm } from "./security/password.js";
import { logInForm } from "./security/steps.js";
import { field } from "./ui/dialog.js";
import { inlineForm } from "./ui/form.js";
import { button, link, loading, notice } from "./ui/parts.js";

/** Moves the token of `#token=…` or `#/screen?token=…` out of the address. Returns whether there was one. */
export function takeTokenFromLink() {
  const match = /^#(?:(.*)\?)?token=([^&]*)/.exec(location.hash);
  if (!match) return false;
  setToken(match[2]);
  history.replaceState(null, "", `#${match[1] ?? ""}`);
  return true;
}

/**
 * Returns once the store has the caller and its account.
 * @param {HTMLElement} root
 */
export async function signIn(root) {
  const farewell = takeFarewell();
  /** @type {Child} */
  let message = farewell && notice(farewell, "warn");
  for (;;) {
    if (message || !token()) setToken(await askForToken(root, message));
    root.replaceChildren(loading());
    try {
      await loadRights();
      await loadMe();
      currency.decimals = (await get("/currency")).decimals;
      if (store.me.account != null) store.account = await get("/accounts/me");
      return;
    } catch (error) {
      message = explain(error);
      if (error instanceof ApiError && error.status === 401) forgetToken();
    }
  }
}

/** @param {unknown} error Why the tab's token did not sign in. */
function explain(error) {
  if (!(error instanceof ApiError && error.status === 401)) {
    return notice([messageOf(error), button("Try again", () => location.reload())], "bad");
  }
  if (token()?.startsWith("sh_ses_")) return notice("Your session has ended. Sign in again.", "warn");
  return notice("This token is wrong or has been revoked.", "bad");
}

/** @param {HTMLElement} root @param {Child} firstMessage @returns {Promise<string>} */
function askForToken(root, firstMessage) {
  /** @param {Child[]} cards */
  function show(...cards) {
    root.replaceChildren(h("div", "stack sign-in", cards.map((content) => h("section", "card stack", content))));
    /** @type {HTMLElement | null} */ (root.querySelector("input:not([value])"))?.focus();
  }
  return new Promise((done) => {
    /** @param {Child} [message] @param {string} [user] */
    function showLogIn(message, user) {
      const redeem = button("Use a one-time code", showRedeem);
      show([h("h1", "", "Sign in"), message, logInForm({ user, done, other: redeem })], tokenForm(done));
    }
    function showRedeem() {
      const form = redeemForm((user) => showLogIn(notice("Your password is set. Sign in with it.", "good"), user),
        button("Back", () => showLogIn()));
      show([h("h1", "", "Set your password"), form]);
    }
    showLogIn(firstMessage);
  });
}

/** @param {(token: string) => void} done */
function tokenForm(done) {
  const input = h("input", { type: "password", autocomplete: "off", maxlength: 512 });
  return [
    inlineForm({
      body: field("Token", input, "An account's token, an API key, or the operator's token. It stays in this tab."),
      action: "Sign in with a token",
      secondary: true,
      submit() {
        const text = input.value.replace(/^.*(bearer\s|token=)|[\s\p{Cf}"'“”]/giu, "");
        if (!/^[!-~]+$/.test(text)) throw new Error("Paste a token. It has only visible ASCII characters.");
        done(text);
      },
    }).element,
    h("p", "muted", h("code", "", "stakehold dev"), " prints links that sign you in. Programs use the ",
      link("API", "/docs"), "."),
  ];
}
