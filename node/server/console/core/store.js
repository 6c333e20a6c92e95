// The state that the stream keeps current. Changes are drawn once per animation frame.

export const store = {
  /** @type {Me} Set before any screen is shown. */
  me: { account: null, staff: null, user: null, roles: [], scopes: null, needs_factor: false, fresh_until: null },
  /** @type {Account | null} `null` for the operator and staff. */
  account: null,
  /** Why the account cannot bet, if it has a time-out or is self-excluded. */
  bar: "",
  /** @type {Map<number, import("./book.js").Book>} The followed markets. */
  books: new Map(),
  /** Whether the books are current. */
  live: false,
  /** Why the stream is not open, if known. */
  problem: "",
};

const bus = new EventTarget();
let frame = 0;

/** @typedef {"frame" | "connected" | "image" | "delta" | "definition" | "order" | "post" | "account"
 *   | "limit" | "cancelled"} Topic */

/** @param {Topic} topic @param {unknown} [detail] */
export function emit(topic, detail) {
  bus.dispatchEvent(new CustomEvent(topic, { detail }));
}

/** @param {AbortSignal} signal @param {Topic[]} topics @param {(detail: any) => void} listener */
export function on(signal, topics, listener) {
  for (const topic of topics) {
    bus.addEventListener(topic, (event) => listener(/** @type {CustomEvent} */ (event).detail), { signal });
  }
}

/** Schedules a redraw. */
export function changed() {
  if (frame) return;
  frame = requestAnimationFrame(() => {
    frame = 0;
    emit("frame");
  });
}

/**
 * Calls `draw` now and after each change.
 * @param {AbortSignal} signal @param {() => void} draw
 */
export function watch(signal, draw) {
  on(signal, ["frame"], draw);
  draw();
}

/** @param {Market} market */
export const canBet = (market) => store.live && store.account !== null && !store.bar && market.status === "OPEN";
