// Small elements that many screens share.

import { byId, h } from "../core/dom.js";
import { messageOf, money, word } from "../core/format.js";

const TOASTS_MAX = 3;
const TOAST_MS = 6000;

/** @typedef {"" | "good" | "warn" | "bad" | "back" | "lay"} Tone */

/** @param {Child} title @param {Child} subtitle @param {Child[]} actions */
export function heading(title, subtitle, ...actions) {
  return h("div", "heading",
    h("div", "", h("h1", "", title), subtitle && h("p", "muted", subtitle)),
    h("div", "row", actions));
}

/** @param {Child} title @param {Child} body @param {Child[]} actions */
export function card(title, body, ...actions) {
  return h("section", "card", h("header", "", h("h2", "", title), h("div", "row", actions)), body);
}

/**
 * The title of a queue.
 * @param {string} title @param {number} size @param {boolean} [hasMore]
 */
export const counted = (title, size, hasMore) => [title, size > 0 && [" ", badge([size, hasMore && "+"], "warn")]];

/**
 * Headline figures.
 * @param {[label: string, value: Child, note?: Child][]} figures
 */
export function tiles(figures) {
  return h("dl", "tiles", figures.map(([label, value, note]) =>
    h("div", { class: "card", "data-key": label },
      h("dt", "", label), h("dd", "figure", value), note && h("dd", "muted", note))));
}

/** @param {Child} label @param {() => void} onclick @param {Record<string, unknown>} [attributes] */
export function button(label, onclick, attributes = {}) {
  return h("button", { type: "button", class: "button", onclick, ...attributes }, label);
}

/**
 * One of a group of choices.
 * @param {Child} label @param {boolean} pressed @param {() => void} onclick
 */
export const chip = (label, pressed, onclick) =>
  button(label, onclick, { class: "chip", "aria-pressed": `${pressed}` });

/** @param {Child} label @param {string} href @param {boolean} [current] */
export const link = (label, href, current) => h("a", { href, "aria-current": current && "page" }, label);

/** @param {Child} text @param {Tone} [tone] */
export const badge = (text, tone = "") => h("span", `badge ${tone}`, text);

/** @param {Child} text @param {Tone} [tone] */
export const notice = (text, tone = "") => h("p", { class: `notice ${tone}`, role: tone === "bad" && "alert" }, text);

/** @param {Child[]} text */
export const empty = (...text) => h("p", "empty", text);

export const loading = () => h("p", { class: "empty loading", role: "status" }, "Loading…");

/**
 * A gain or loss with its sign.
 * @param {number} minor
 */
export function profit(minor) {
  return h("span", minor > 0 ? "gain" : minor < 0 ? "loss" : "", minor > 0 && "+", money(minor));
}

/** @param {{ status: MarketStatus, in_play: boolean, pending_result?: PendingResult }} market */
export function statusBadge({ status, in_play, pending_result }) {
  if (status === "SUSPENDED" && pending_result) return badge("Result pending", "warn");
  if (status === "OPEN" && in_play) return badge("In play", "good");
  return badge(word(status), status === "SUSPENDED" ? "warn" : "");
}

/** @param {string} text @param {Tone} [tone] */
export function toast(text, tone = "good") {
  const list = byId("toasts");
  const item = list.appendChild(notice(text, tone));
  if (list.children.length > TOASTS_MAX) list.firstChild?.remove();
  setTimeout(() => item.remove(), TOAST_MS);
}

/** @param {string} name @param {string} text */
export function download(name, text) {
  const href = URL.createObjectURL(new Blob([text], { type: name.endsWith(".csv") ? "text/csv" : "application/json" }));
  h("a", { href, download: name }).click();
  setTimeout(() => URL.revokeObjectURL(href), 60000);
}

/** @param {unknown} error */
export const toastError = (error) => toast(messageOf(error), "bad");
