// Calls the public API with the tab's token.

const TOKEN_KEY = "stakehold.token";
const READ_TIMEOUT_MS = 12000;
/** Longer than the node's deadline with the longest bet delay. */
const WRITE_TIMEOUT_MS = 45000;
const RETRY_PAUSE_MS = 500;
/** How long after its first attempt a write is repeated without asking the user. */
export const RETRY_WINDOW_MS = 30000;

/**
 * `bearer` replaces the tab's token, and `null` sends none. `reason` goes into the record of acts.
 * @typedef {{ bearer?: string | null, reason?: string, timeoutMs?: number }} CallOptions
 */

export class ApiError extends Error {
  /**
   * @param {number} status 0 without a response. @param {string} code @param {string} message
   * @param {number} [approval] The approval that the call waits for.
   */
  constructor(status, code, message, approval) {
    super(message);
    this.status = status;
    this.code = code;
    this.approval = approval;
    /** @type {number | null} The position of the part of the request that was refused. */
    this.index = null;
  }
}

/**
 * Whether the failure is no verdict, so that a retry must keep its reference.
 * @param {unknown} error
 */
export function isUndecided(error) {
  return error instanceof ApiError && (error.status >= 500 || [0, 408, 429].includes(error.status));
}

export const token = () => sessionStorage.getItem(TOKEN_KEY);

/** @param {string} value */
export const setToken = (value) => sessionStorage.setItem(TOKEN_KEY, value);

export const isShared = () => token() != null && token() === localStorage.getItem(TOKEN_KEY);

/** Gives the tab's session to the browser's other tabs, and to later ones. */
export const shareToken = () => localStorage.setItem(TOKEN_KEY, token() ?? "");

export function forgetToken() {
  if (isShared()) localStorage.removeItem(TOKEN_KEY);
  sessionStorage.removeItem(TOKEN_KEY);
}

/** Takes the shared session unless the tab has a token, and starts again when that session is replaced or ended. */
export function followSharedToken() {
  const shared = localStorage.getItem(TOKEN_KEY);
  if (shared && !token()) setToken(shared);
  addEventListener("storage", ({ key, oldValue }) => {
    if (key !== TOKEN_KEY || !oldValue || oldValue !== token()) return;
    sessionStorage.removeItem(TOKEN_KEY);
    location.reload();
  });
}

let renewLogin = async () => false;

/**
 * Sets what happens when a call needs a fresh login. The call is repeated if `renew` yields true.
 * @param {() => Promise<boolean>} renew
 */
export const onStaleLogin = (renew) => (renewLogin = renew);

/** A new idempotency key. `crypto.randomUUID` would need HTTPS. */
export function newReference() {
  return `web-${[...crypto.getRandomValues(new BigUint64Array(2))].map((part) => part.toString(36)).join("")}`;
}

/** @returns {never} */
export function noAnswer() {
  throw new ApiError(0, "NO_ANSWER", "The node does not answer.");
}

/**
 * The successful response. A rejection of the tab's token also raises the window's `unauthorized` event.
 * @param {string} path Below `/v1`.
 * @param {RequestInit} init @param {CallOptions} [options]
 */
export async function request(path, init, options = {}) {
  const { bearer = token(), reason } = options;
  const headers = {
    "Content-Type": "application/json",
    ...(bearer && { Authorization: `Bearer ${bearer}` }),
    ...(reason && { "Stakehold-Reason": encodeURIComponent(reason) }),
  };
  const response = await fetch(`/v1${path}`, { ...init, headers, cache: "no-store" }).catch(noAnswer);
  if (response.ok) return response;
  const { status } = response;
  // A proxy's error page is not JSON.
  const { error } = await response.json().catch(() => ({}));
  if (status === 401 && bearer && bearer === token()) dispatchEvent(new Event("unauthorized"));
  const message = error?.message ?? `The server answered with status ${status}.`;
  const refusal = new ApiError(status, error?.code ?? "", message, error?.approval ?? undefined);
  throw Object.assign(refusal, { index: error?.index ?? null });
}

/**
 * One attempt, and a second if the first had no effect for want of a fresh login.
 * @param {string} method @param {string} path @param {object} [body] @param {CallOptions} [options]
 * @returns {Promise<any>}
 */
export async function send(method, path, body, options = {}) {
  try {
    return await attempt(method, path, body, options);
  } catch (error) {
    if (!(error instanceof ApiError && error.code === "FRESH_LOGIN_REQUIRED" && await renewLogin())) throw error;
    return attempt(method, path, body, options);
  }
}

/** @param {string} method @param {string} path @param {object | undefined} body @param {CallOptions} options */
async function attempt(method, path, body, options) {
  const { timeoutMs = method === "GET" ? READ_TIMEOUT_MS : WRITE_TIMEOUT_MS } = options;
  const timeout = new AbortController();
  const timer = setTimeout(() => timeout.abort(), timeoutMs);
  try {
    const response = await request(path, { method, body: JSON.stringify(body), signal: timeout.signal }, options);
    return response.status === 204 ? null : await response.json().catch(noAnswer);
  } finally {
    clearTimeout(timer);
  }
}

/** @param {string} path @param {Record<string, unknown>} [query] Empty values are left out. */
export function get(path, query = {}) {
  const given = Object.entries(query).filter(([, value]) => value != null && value !== "");
  const text = String(new URLSearchParams(given.map(([name, value]) => [name, String(value)])));
  return send("GET", text ? `${path}?${text}` : path).then(nameEvents);
}

/**
 * Gives a market without an `event_name`, or those of a list, their event's name in the catalogue.
 * @param {any} body @returns {Promise<any>}
 */
export async function nameEvents(body) {
  const markets = Array.isArray(body?.markets) ? body.markets : [body];
  await Promise.all(markets.map(async (/** @type {any} */ market) => {
    if (market?.event_name !== "") return;
    const event = market.event_details ?? await send("GET", `/catalogue/events/${market.event}`).catch(() => null);
    market.event_name = event?.name ?? "";
  }));
  return body;
}

/**
 * Follows a list's `next` for up to `pagesMax` pages.
 * @param {string} path @param {string} field @param {Record<string, unknown>} query @param {number} pagesMax
 * @returns {Promise<{ rows: any[], more: boolean }>}
 */
export async function getPages(path, field, query, pagesMax) {
  const rows = [];
  /** @type {unknown} */
  let after;
  for (let pages = 0; pages < pagesMax; pages++) {
    const page = await get(path, { ...query, after });
    rows.push(...page[field]);
    after = page.next;
    if (after == null) break;
  }
  return { rows, more: after != null };
}

/**
 * Repeats an idempotent request until it has a verdict, or until the retry window that began at `since` ends.
 * @param {string} method @param {string} path @param {object} [body]
 * @param {CallOptions & { since?: number, onRetry?: () => void }} [options]
 */
export async function write(method, path, body, options = {}) {
  const { since = Date.now(), onRetry } = options;
  for (;;) {
    try {
      return await send(method, path, body, options);
    } catch (error) {
      if (!isUndecided(error)) throw error;
      onRetry?.();
      await sleep(RETRY_PAUSE_MS);
      if (Date.now() > since + RETRY_WINDOW_MS) throw error;
    }
  }
}

/** @param {number} ms @returns {Promise<void>} */
export const sleep = (ms) => new Promise((resolve) => setTimeout(resolve, ms));
