// Replaces a session that is too old to withdraw, or to change credentials, roles or the policy.

import { isShared, setToken, shareToken, token } from "../core/api.js";
import { h } from "../core/dom.js";
import { logOut } from "../core/session.js";
import { store } from "../core/store.js";
import { reopenStream } from "../core/stream.js";
import { openDialog } from "../ui/dialog.js";
import { button } from "../ui/parts.js";
import { logInForm } from "./steps.js";

/**
 * Whether the user has logged in again.
 * @returns {Promise<boolean>}
 */
export function renewLogin() {
  return new Promise((resolve) => {
    /** @param {string} fresh */
    async function done(fresh) {
      const old = token();
      const wasShared = isShared();
      setToken(fresh);
      if (wasShared) shareToken();
      reopenStream();
      await logOut(old);
      resolve(true);
      dialog.close();
    }
    const other = button("Close", () => dialog.close());
    const dialog = openDialog("Sign in again",
      h("p", "", "This action needs a login within the last five minutes."),
      logInForm({ user: store.me.user, isUserFixed: true, other, done }));
    dialog.addEventListener("close", () => resolve(false));
  });
}
