// The tab's one stream: the books on the screen and the account's own events.
//
// A browser opens only six HTTP/1.1 connections to a host, so a hidden tab closes its stream. A new stream does not
// resume: it starts with images, and `connected` tells the screens to read the account's state again.

import { get, nameEvents, request, sleep } from "./api.js";
import { Book } from "./book.js";
import { messageOf } from "./format.js";
import { changed, emit, store } from "./store.js";

const STALE_MS = 3000;
const SILENCE_MS_MAX = 8000;
const RECONNECT_MS = 700;
/** @type {import("./store.js").Topic[]} */
const OWN_EVENTS = ["order", "post", "account", "limit"];

/** @type {number[]} */
let markets = [];
/** The path of the open stream, or "". */
let current = "";
let connection = new AbortController();
let staleTimer = 0;

/**
 * Replaces the followed markets, at most 64. Of several calls in one task, the last counts.
 * @param {number[]} ids
 */
export function follow(ids) {
  markets = [...ids].sort((a, b) => a - b);
  queueMicrotask(reconcile);
}

export const isStreaming = () => current !== "";

/** Opens the stream again, with the tab's present token. */
export function reopenStream() {
  current = "";
  reconcile();
}

document.addEventListener("visibilitychange", reconcile);

function reconcile() {
  const query = [store.account && `types=${OWN_EVENTS}`, markets.length && `markets=${markets}`].filter(Boolean);
  const wanted = document.hidden || !query.length ? "" : `/stream?${query.join("&")}`;
  if (wanted === current) return;
  current = wanted;
  connection.abort();
  connection = new AbortController();
  for (const id of store.books.keys()) if (!markets.includes(id)) store.books.delete(id);
  store.problem = "";
  if (wanted) keepOpen(wanted, connection.signal);
  else setLive(false);
}

/** @param {boolean} live @param {string} [problem] */
function setLive(live, problem = "") {
  Object.assign(store, { live, problem });
  clearTimeout(staleTimer);
  if (live) staleTimer = setTimeout(() => setLive(false, "The node has gone silent."), STALE_MS);
  changed();
}

/** @param {string} path @param {AbortSignal} signal */
async function keepOpen(path, signal) {
  while (!signal.aborted) {
    const attempt = new AbortController();
    signal.addEventListener("abort", () => attempt.abort(), { signal: attempt.signal });
    const problem = await read(path, attempt).then(() => "The connection was lost.", messageOf);
    attempt.abort();
    if (signal.aborted) return;
    setLive(false, problem);
    await sleep(RECONNECT_MS * (1 + Math.random()));
  }
}

/** @param {string} path @param {AbortController} attempt */
async function read(path, attempt) {
  const watchdog = () => setTimeout(() => attempt.abort(), SILENCE_MS_MAX);
  let timer = watchdog();
  const awaited = new Set(markets);
  const { body } = await request(path, { signal: attempt.signal });
  emit("connected");
  if (!awaited.size) setLive(true);
  for await (const { event, data } of parseEvents(/** @type {ReadableStream} */ (body))) {
    clearTimeout(timer);
    timer = watchdog();
    // A market that was followed during the upgrade to format 11 has no definition in its image.
    if (event === "image") data.definition ??= await get(`/markets/${data.market}`);
    if (data.definition) await nameEvents(data.definition);
    if (attempt.signal.aborted) return;
    if (event === "image") awaited.delete(data.market);
    apply(event, data);
    if (!awaited.size) setLive(true);
  }
}

/** @param {string} event @param {any} data */
function apply(event, data) {
  if (event === "image") {
    store.books.set(data.market, new Book(data, data.definition));
    emit("image");
  } else if (event === "delta") {
    store.books.get(data.market)?.apply(data);
    emit("delta");
    if (data.definition) emit("definition");
  } else {
    for (const topic of OWN_EVENTS) if (topic === event) emit(topic, data.data);
  }
}

/**
 * A node's server-sent events, each with one line of JSON, until the stream ends or breaks.
 * @param {ReadableStream<Uint8Array>} body
 */
async function* parseEvents(body) {
  const [reader, decoder] = [body.getReader(), new TextDecoder()];
  let [rest, event] = ["", ""];
  for (;;) {
    const chunk = await reader.read().catch(() => null);
    if (!chunk?.value) return;
    const lines = (rest + decoder.decode(chunk.value, { stream: true })).split("\n");
    rest = lines.pop() ?? "";
    for (const line of lines) {
      if (line.startsWith("event:")) event = line.slice(6).trim();
      else if (line.startsWith("data:")) yield { event, data: JSON.parse(line.slice(5)) };
    }
  }
}
