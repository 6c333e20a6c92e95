// Gets the tab's token from a link or a form, and finds out whose it is.

import { ApiError, forgetToken, get, setToken, token } from "./core/api.js";
import { h, patch } from "./core/dom.js";
import { messageOf } from "./core/format.js";
import { field } from "./ui/dialog.js";
import { link, loading, notice } from "./ui/parts.js";

/** Moves the token of `#token=…` or `#/screen?token=…` out of the address. Returns whether there was one. */
export function takeTokenFromLink() {
  const match = /^#(?:(.*)\?)?token=([^&]*)/.exec(location.hash);
  if (!match) return false;
  setToken(match[2]);
  history.replaceState(null, "", `#${match[1] ?? ""}`);
  return true;
}

/**
 * The signed-in account, or `null` for the operator.
 * @param {HTMLElement} root @returns {Promise<Account | null>}
 */
export async function signIn(root) {
  let problem = "";
  for (;;) {
    if (problem || !token()) setToken(await askForToken(root, problem));
    root.replaceChildren(loading());
    try {
      return await get("/accounts/me");
    } catch (error) {
      const status = error instanceof ApiError && error.status;
      // A valid token without an account.
      if (status === 400) return null;
      if (status === 401) forgetToken();
      problem = status === 401 ? "This token is wrong or has been revoked." : messageOf(error);
    }
  }
}

/** @param {HTMLElement} root @param {string} problem @returns {Promise<string>} */
function askForToken(root, problem) {
  const input = h("input", { type: "password", autocomplete: "off", maxlength: 512 });
  const message = h("div", "", problem && notice(problem, "bad"));
  const form = h("form", "card stack sign-in",
    h("h1", "", "Sign in"),
    field("Token", input, "An account's token, or the operator's. It stays in this tab."),
    message,
    h("button", "button primary", "Sign in"),
    h("p", "muted", h("code", "", "stakehold dev"), " prints links that sign you in. Programs use the ",
      link("API", "/docs"), "."));
  input.value = token() ?? "";
  root.replaceChildren(form);
  input.focus();
  return new Promise((resolve) => {
    form.onsubmit = (event) => {
      event.preventDefault();
      const text = input.value.replace(/^.*(bearer\s|token=)|[\s\p{Cf}"'“”]/giu, "");
      if (/^[!-~]+$/.test(text)) resolve(text);
      else patch(message, notice("Paste a token. It has only ASCII letters, digits and punctuation.", "bad"));
    };
  });
}
