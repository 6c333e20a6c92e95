// Calls the public API with the tab's token.

const TOKEN_KEY = "stakehold.token";
const READ_TIMEOUT_MS = 12000;
/** Longer than the node's deadline with the longest bet delay. */
const WRITE_TIMEOUT_MS = 45000;
const RETRY_PAUSE_MS = 500;
/** How long after its first attempt a write is repeated without asking the user. */
export const RETRY_WINDOW_MS = 30000;

export class ApiError extends Error {
  /** @param {number} status 0 without a response. @param {string} code @param {string} message */
  constructor(status, code, message) {
    super(message);
    this.status = status;
    this.code = code;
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

export const forgetToken = () => sessionStorage.removeItem(TOKEN_KEY);

/** A new idempotency key. `crypto.randomUUID` would need HTTPS. */
export function newReference() {
  return `web-${[...crypto.getRandomValues(new BigUint64Array(2))].map((part) => part.toString(36)).join("")}`;
}

/** @returns {never} */
function noAnswer() {
  throw new ApiError(0, "NO_ANSWER", "The node does not answer.");
}

/**
 * The successful response. A rejected token also raises the window's `unauthorized` event.
 * @param {string} path Below `/v1`.
 * @param {RequestInit} init
 */
export async function request(path, init) {
  const headers = { Authorization: `Bearer ${token()}`, "Content-Type": "application/json" };
  const response = await fetch(`/v1${path}`, { ...init, headers, cache: "no-store" }).catch(noAnswer);
  if (response.ok) return response;
  const { status } = response;
  // A proxy's error page is not JSON.
  const { error } = await response.json().catch(() => ({}));
  if (status === 401) dispatchEvent(new Event("unauthorized"));
  throw new ApiError(status, error?.code ?? "", error?.message ?? `The server answered with status ${status}.`);
}

/**
 * One attempt.
 * @param {string} method @param {string} path @param {object} [body] @returns {Promise<any>}
 */
export async function send(method, path, body) {
  const timeout = new AbortController();
  const timer = setTimeout(() => timeout.abort(), method === "GET" ? READ_TIMEOUT_MS : WRITE_TIMEOUT_MS);
  try {
    const response = await request(path, { method, body: JSON.stringify(body), signal: timeout.signal });
    return response.status === 204 ? null : await response.json().catch(noAnswer);
  } finally {
    clearTimeout(timer);
  }
}

/** @param {string} path @param {Record<string, unknown>} [query] Empty values are left out. */
export function get(path, query = {}) {
  const given = Object.entries(query).filter(([, value]) => value != null && value !== "");
  const text = String(new URLSearchParams(given.map(([name, value]) => [name, String(value)])));
  return send("GET", text ? `${path}?${text}` : path);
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
 * @param {{ since?: number, onRetry?: () => void }} [options]
 */
export async function write(method, path, body, options = {}) {
  const { since = Date.now(), onRetry } = options;
  for (;;) {
    try {
      return await send(method, path, body);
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
