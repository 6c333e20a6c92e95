// Who is signed in, and how that ends.

import { forgetToken, get, isShared, send, token } from "./api.js";
import { changed, store } from "./store.js";

const IDLE_MINUTES = 30;
const CHECK_MS = 30000;
const LOGOUT_TIMEOUT_MS = 4000;
const INPUTS = ["pointerdown", "pointermove", "keydown", "wheel"];
/** The time of the last input in any tab of a shared session. */
const INPUT_KEY = "stakehold.input";
const FAREWELL_KEY = "stakehold.farewell";

let isLeaving = false;

export async function loadMe() {
  store.me = await get("/me");
  changed();
}

const hasSession = () => store.me.fresh_until != null;

/**
 * Whether the session has ended on the node.
 * @param {string | null} bearer
 */
export function logOut(bearer) {
  return send("POST", "/logout", {}, { bearer, timeoutMs: LOGOUT_TIMEOUT_MS })
    .then(() => true, (error) => error.status === 401);
}

/** @param {string} [why] Shown above the sign-in form. */
export async function signOut(why = "") {
  if (isLeaving) return;
  isLeaving = document.body.hidden = true;
  const staysOpen = hasSession() && !(await logOut(token()));
  const warning = staysOpen ? "The node did not confirm the sign-out. End that session on the Security screen." : "";
  sessionStorage.setItem(FAREWELL_KEY, `${why} ${warning}`.trim());
  forgetToken();
  location.reload();
}

/** What the last sign-out has to say, once. */
export function takeFarewell() {
  const text = sessionStorage.getItem(FAREWELL_KEY);
  sessionStorage.removeItem(FAREWELL_KEY);
  return text;
}

/**
 * Leaves when the token is rejected, and keeps a session's roles current. Polling keeps a session alive on the node,
 * so the page ends one that has had no input.
 */
export function guardSession() {
  // Signing in again explains the rejection, and leaves none of this token's data on the page.
  addEventListener("unauthorized", () => isLeaving || location.reload(), { once: true });
  if (!hasSession()) return;
  let lastInput = Date.now();
  function endIfIdle() {
    if (Date.now() - lastInput < IDLE_MINUTES * 60000) return;
    if (isShared() && Date.now() - Number(localStorage.getItem(INPUT_KEY)) < IDLE_MINUTES * 60000) return;
    signOut(`You were signed out after ${IDLE_MINUTES} minutes without input.`);
  }
  function onInput() {
    // No timer runs while the device sleeps.
    endIfIdle();
    lastInput = Date.now();
  }
  for (const type of INPUTS) addEventListener(type, onInput, { capture: true, passive: true });
  setInterval(() => {
    if (isShared() && lastInput > Number(localStorage.getItem(INPUT_KEY))) {
      localStorage.setItem(INPUT_KEY, String(lastInput));
    }
    endIfIdle();
    // The next check repeats a failed read.
    if (!isLeaving) loadMe().catch(() => {});
  }, CHECK_MS);
}
