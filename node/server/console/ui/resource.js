// A part of a screen that shows data from the API, with its loading and error states.

import { h, patch } from "../core/dom.js";
import { messageOf } from "../core/format.js";
import { coalesce, every } from "../core/tasks.js";
import { button, loading, notice } from "./parts.js";

/**
 * After a failure, the last data stay visible below the error.
 * @template Data
 * @param {AbortSignal} signal
 * @param {() => Promise<Data>} load
 * @param {(data: Data) => Child} render Its result goes through `patch`.
 * @param {number} [everyMs] The polling interval.
 * @returns {{ element: HTMLElement, refresh: () => Promise<void>, redraw: () => void }}
 */
export function resource(signal, load, render, everyMs) {
  const [state, content] = [h("div", "", loading()), h("div", "stack")];
  /** @type {{ data: Data } | undefined} */
  let last;
  const redraw = () => last && !signal.aborted && patch(content, render(last.data));
  const refresh = coalesce(async () => {
    if (signal.aborted) return;
    try {
      last = { data: await load() };
    } catch (error) {
      const text = `${messageOf(error)}${last ? " What you see may be out of date." : ""}`;
      patch(state, notice([text, button("Try again", refresh)], "bad"));
      return;
    }
    patch(state);
    redraw();
  });
  refresh();
  if (everyMs) every(signal, everyMs, refresh);
  return { element: h("div", "stack", state, content), refresh, redraw };
}

/**
 * A resource that shows one page of a list, with buttons for the neighbouring pages.
 * @template Row
 * @param {AbortSignal} signal
 * @param {(cursor: unknown) => Promise<{ rows: Row[], next: unknown }>} load
 * @param {(rows: Row[]) => Child} render
 * @param {OnCount} [onCount]
 */
export function pagedResource(signal, load, render, onCount) {
  /** @type {unknown[]} */
  let cursors = [];
  /** @param {unknown[]} to */
  const turn = (to) => {
    cursors = to;
    view.refresh();
  };
  async function loadPage() {
    const page = { at: cursors, ...(await load(cursors.at(-1))) };
    if (!page.at.length) onCount?.(page.rows.length, page.next != null);
    return page;
  }
  const view = resource(signal, loadPage, ({ at, rows, next }) => [
    render(rows),
    (at.length > 0 || next != null) && h("div", "row pager",
      button("Previous", () => turn(at.slice(0, -1)), { disabled: !at.length }),
      button("Next", () => turn([...at, next]), { disabled: next == null })),
  ]);
  return { ...view, restart: () => turn([]) };
}
