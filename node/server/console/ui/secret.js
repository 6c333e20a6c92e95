// Shows a secret that the node returns only once.

import { h } from "../core/dom.js";
import { awaitedApproval, field, openMessage } from "./dialog.js";

/**
 * @param {{ title: string, label: string, secret: string, use: string, approval?: number | null }} spec
 */
export function showSecret({ title, label, secret, use, approval }) {
  const rows = Math.max(secret.split("\n").length, 3);
  const text = h("textarea", { class: "secret", readonly: true, rows, spellcheck: "false" }, secret);
  openMessage(title, field(label, text, "Copy it now. It is not shown again."), h("p", "", use),
    approval != null && awaitedApproval(approval));
  text.select();
}

/** @param {ResetCode} issued */
export function showResetCode({ user, code, approval }) {
  const use = "Pass it on by a channel that you trust. Within 72 hours, it sets a password on the sign-in page.";
  showSecret({ title: `The code for ${user}`, label: "One-time code", secret: code, use, approval });
}
