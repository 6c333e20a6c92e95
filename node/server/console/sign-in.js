// Gets the tab's token from a link, a login or a form, and finds out whose it is.

import { ApiError, forgetToken, get, setToken, shareToken, token } from "./core/api.js";
import { byId, h, patch } from "./core/dom.js";
import { currency, messageOf } from "./core/format.js";
import { loadRights } from "./core/rights.js";
import { loadMe, takeFarewell } from "./core/session.js";
import { brand, site } from "./core/site.js";
import { store } from "./core/store.js";
import { redeemForm } from "./security/password.js";
import { logInForm } from "./security/steps.js";
import { field } from "./ui/dialog.js";
import { inlineForm } from "./ui/form.js";
import { button, link, loading, notice } from "./ui/parts.js";
import { confirmForm, mailScreen, recoveryForm, registerForm } from "./visitor/forms.js";
import { publicMarkets } from "./visitor/markets.js";

/** Such a screen is shown whoever is signed in. */
export const isFromMail = () => /^#\/(confirm\/|recover\/|mail$)/.test(location.hash);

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
    if (message || !token() || isFromMail()) setToken(await askForToken(root, message));
    root.replaceChildren(loading());
    try {
      await loadRights();
      await loadMe();
      Object.assign(currency, await get("/currency"));
      if (store.me.account != null) store.account = await get("/accounts/me");
      if (store.account && site.url && token()?.startsWith("sh_ses_")) shareToken();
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

/**
 * Shows the visitor's screens until one of them yields a token.
 * @param {HTMLElement} root @param {Child} firstMessage @returns {Promise<string>}
 */
function askForToken(root, firstMessage) {
  let visit = new AbortController();
  /** @param {Child[]} cards */
  function show(...cards) {
    root.replaceChildren(h("div", "stack sign-in",
      cards.map((content) => content && h("section", "card stack", content))));
    /** @type {HTMLElement | null} */ (root.querySelector("input:not([value])"))?.focus();
  }
  return new Promise((resolve) => {
    /** @param {string} value */
    function done(value) {
      removeEventListener("hashchange", onhashchange);
      visit.abort();
      if (isFromMail()) history.replaceState(null, "", "#/account");
      resolve(value);
    }
    /** @param {Child} [message] @param {string} [user] */
    function showLogIn(message, user) {
      const redeem = button("Use a one-time code", () => showRedeem());
      const links = [
        site.has_mail && link("Forgot your password?", "#/forgot"),
        site.registration && link("Open an account", "#/register"),
      ];
      const tokens = tokenForm(done);
      show([h("h1", "", "Sign in"), message, logInForm({ user, done, other: redeem }), h("div", "row spread", links)],
        site.url && !site.is_dev ? h("details", "stack", h("summary", "muted", "Use a token"), tokens) : tokens);
    }
    /** @param {string} [code] */
    function showRedeem(code) {
      const form = redeemForm((user) => showLogIn(notice("Your password is set. Sign in with it.", "good"), user),
        button("Back", () => showLogIn()), code);
      show([h("h1", "", "Set your password"), form]);
    }
    /** @param {Child} [message] */
    function showScreen(message) {
      visit.abort();
      visit = new AbortController();
      const [, screen = "", secret = ""] = location.hash.split("/");
      if (screen === "recover") showRedeem(secret);
      else if (screen === "confirm") show(confirmForm(secret, done));
      else if (screen === "register" && site.registration) show(registerForm(site.registration, show));
      else if (screen === "forgot" && site.has_mail) show(recoveryForm(show));
      else if (screen === "mail" && site.is_dev) root.replaceChildren(mailScreen(visit.signal));
      else if (!screen && !message && site.public_markets) root.replaceChildren(publicMarkets(visit.signal));
      else showLogIn(message);
      scrollTo(0, 0);
    }
    const onhashchange = () => showScreen();
    addEventListener("hashchange", onhashchange);
    patch(byId("bar"), brand(), (site.public_markets || site.registration) && h("div", "row",
      h("a", { class: "button", href: "#/sign-in" }, "Sign in"),
      site.registration && h("a", { class: "button primary", href: "#/register" }, "Register")));
    showScreen(firstMessage);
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
    h("p", "muted", site.is_dev && [h("code", "", "stakehold dev"), " prints links that sign you in. "],
      "Programs use the ", link("API", "/docs"), "."),
  ];
}
