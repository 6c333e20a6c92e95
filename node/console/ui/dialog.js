// Modal forms.

import { ApiError, isUndecided, newReference } from "../core/api.js";
import { h, patch } from "../core/dom.js";
import { messageOf } from "../core/format.js";
import { button, notice } from "./parts.js";

/** @param {string} label @param {HTMLElement} control @param {string} [hint] */
export function field(label, control, hint) {
  return h("label", "field", h("span", "", label), control, hint && h("small", "muted", hint));
}

/** @param {string} [value] */
export const decimalInput = (value) => h("input", { value, inputmode: "decimal", autocomplete: "off", maxlength: 24 });

/**
 * Opens a form that closes when `submit` succeeds, and otherwise shows its error. `submit` gets the same reference
 * until the exchange has given a verdict, so trying again cannot act twice.
 * @param {{ title: string, body: Child, action: string, danger?: boolean,
 *   submit: (reference: string) => unknown }} form
 */
export function openForm({ title, body, action, danger, submit }) {
  let [reference, undecided] = [newReference(), false];
  const problem = h("div");
  const confirm = h("button", `button ${danger ? "danger" : "primary"}`, action);
  const dismiss = button("Close", () => dialog.close());
  /** @param {Event} event */
  async function onsubmit(event) {
    event.preventDefault();
    confirm.disabled = dismiss.disabled = true;
    patch(problem);
    try {
      await submit(reference);
      dialog.close();
    } catch (error) {
      // A malformed or altered request says nothing about an earlier attempt.
      if (error instanceof ApiError && !(undecided && ["INVALID", "REFERENCE_REUSED"].includes(error.code))) {
        undecided = isUndecided(error);
        if (!undecided) reference = newReference();
      }
      const advice = undecided && " An attempt may have taken effect. Repeating it in this form is safe.";
      patch(problem, notice([messageOf(error), advice], "bad"));
    }
    confirm.disabled = dismiss.disabled = false;
  }
  const dialog = h("dialog", { "aria-label": title, onclose: () => dialog.remove(), oncancel: () => !confirm.disabled },
    h("form", { class: "stack", onsubmit }, h("h2", "", title), body, problem, h("div", "row end", dismiss, confirm)));
  document.body.appendChild(dialog).showModal();
}
