// Limits and bars: the customer's screen, and the same cards for the operator's page of an account.

import { get } from "../core/api.js";
import { h } from "../core/dom.js";
import { on } from "../core/store.js";
import { heading } from "../ui/parts.js";
import { resource } from "../ui/resource.js";
import { barsCard } from "./bars.js";
import { limitsCard } from "./limits.js";

const POLL_MS = 5000;

/** @param {AbortSignal} signal @param {string} account */
export function protectionCards(signal, account) {
  function done() {
    view.refresh();
  }
  const view = resource(signal, () => get(`/accounts/${account}/limits`), (protection) =>
    h("div", "columns top", limitsCard(protection, done), barsCard(protection, done)), POLL_MS);
  on(signal, ["limit", "post"], done);
  return view;
}

/** @type {ConsoleScreen} */
export function limitsScreen(root, signal) {
  root.append(heading("Limits", "Limit what you deposit, stake or lose, or take a break from betting."),
    protectionCards(signal, "me").element);
}
