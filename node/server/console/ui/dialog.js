// Modal forms.

import { ApiError, isUndecided, newReference } from "../core/api.js";
import { h, patch } from "../core/dom.js";
import { messageOf } from "../core/format.js";
import { may } from "../core/rights.js";
import { button, link, notice, toastError } from "./parts.js";

const REASON_CHARS_MAX = 200;
/** These refusals say nothing about an earlier attempt. */
const UNRELATED = ["INVALID", "REFERENCE_REUSED", "FRESH_LOGIN_REQUIRED"];

/** @param {string} label @param {HTMLElement} control @param {string} [hint] */
export function field(label, control, hint) {
  return h("label", "field", h("span", "", label), control, hint && h("small", "muted", hint));
}

/** @param {string} [value] */
export const decimalInput = (value) => h("input", { value, inputmode: "decimal", autocomplete: "off", maxlength: 24 });

/**
 * Opens a form that closes when `submit` succeeds, and otherwise shows its error. `submit` gets the same reference
 * until the exchange has given a verdict, so trying again cannot act twice.
 *
 * An `explained` form also asks for a reason, which `submit` passes on in its call's options.
 * @param {{ title: string, body: Child, action: string, danger?: boolean, explained?: boolean,
 *   submit: (reference: string, options: { reason: string }) => unknown }} form
 */
export function openForm({ title, body, action, danger, explained, submit }) {
  let [reference, undecided] = [newReference(), false];
  const reason = h("input", { autocomplete: "off", maxlength: REASON_CHARS_MAX });
  const problem = h("div");
  const confirm = h("button", `button ${danger ? "danger" : "primary"}`, action);
  const dismiss = button("Close", () => dialog.close());
  /** @param {Event} event */
  async function onsubmit(event) {
    event.preventDefault();
    confirm.disabled = dismiss.disabled = true;
    patch(problem);
    try {
      await submit(reference, { reason: reason.value.trim() });
      dialog.close();
    } catch (error) {
      // The form closes, because sending it again would make a second proposal.
      if (error instanceof ApiError && error.approval != null) {
        dialog.close();
        return showFailure(error);
      }
      if (error instanceof ApiError && !(undecided && UNRELATED.includes(error.code))) {
        undecided = isUndecided(error);
        if (!undecided) reference = newReference();
      }
      const advice = undecided && " An attempt may have taken effect. Repeating it in this form is safe.";
      patch(problem, notice([messageOf(error), advice], "bad"));
    }
    confirm.disabled = dismiss.disabled = false;
  }
  const dialog = openDialog(title, h("form", { class: "stack", onsubmit }, body,
    explained && field("Reason", reason, "Optional. It stays in the record of acts, so leave out personal data."),
    problem, h("div", "row end", dismiss, confirm)));
  dialog.addEventListener("cancel", (event) => confirm.disabled && event.preventDefault());
}

/**
 * For an act that may have become a proposal.
 * @param {unknown} error
 */
export function showFailure(error) {
  if (!(error instanceof ApiError && error.approval != null)) return toastError(error);
  openMessage("Waiting for approval", awaitedApproval(error.approval));
}

/** @param {string} title @param {Child[]} body */
export function openMessage(title, ...body) {
  const done = button("Done", () => dialog.close(), { class: "button primary" });
  const dialog = openDialog(title, body, h("div", "row end", done));
}

/** @param {string} title @param {Child[]} content */
export function openDialog(title, ...content) {
  const dialog = h("dialog", { "aria-label": title }, h("div", "stack", h("h2", "", title), content));
  dialog.addEventListener("close", () => dialog.remove());
  document.body.appendChild(dialog).showModal();
  return dialog;
}

/** @param {number} approval */
export function awaitedApproval(approval) {
  const name = `approval ${approval}`;
  return notice(["This needs a second person, and waits as ",
    may("oversee") ? link(name, `#/operator/approvals/${approval}`) : name, "."], "warn");
}
