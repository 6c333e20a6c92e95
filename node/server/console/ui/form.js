// A form that is part of a page or of a larger dialog.

import { h, patch } from "../core/dom.js";
import { messageOf } from "../core/format.js";
import { notice } from "./parts.js";

/**
 * `run` performs another task as the form performs `submit`: one at a time, and showing its error.
 * @param {{ body: Child, action: string, secondary?: boolean, other?: Child, submit: () => unknown }} form
 */
export function inlineForm({ body, action, secondary, other, submit }) {
  const problem = h("div");
  const confirm = h("button", secondary ? "button" : "button primary", action);
  /** @param {() => unknown} task */
  async function run(task) {
    if (confirm.disabled) return;
    confirm.disabled = true;
    patch(problem);
    try {
      await task();
    } catch (error) {
      patch(problem, notice(messageOf(error), "bad"));
    }
    confirm.disabled = false;
  }
  /** @param {Event} event */
  function onsubmit(event) {
    event.preventDefault();
    run(submit);
  }
  const element = h("form", { class: "stack", onsubmit }, body, problem, h("div", "row spread", confirm, other));
  return { element, run };
}
