// Repeated work that ends with its screen.

import { sleep } from "./api.js";
import { messageOf } from "./format.js";
import { changed, on } from "./store.js";

const REFRESH_GAP_MS = 150;
const RETRY_MS = 1000;

/**
 * Runs `task` periodically while the tab is visible.
 * @param {AbortSignal} signal @param {number} ms @param {() => void} task
 */
export function every(signal, ms, task) {
  if (signal.aborted) return;
  const run = () => document.hidden || task();
  const timer = setInterval(run, ms);
  document.addEventListener("visibilitychange", run, { signal });
  signal.addEventListener("abort", () => clearInterval(timer));
}

/**
 * Wraps `task` so that it runs once at a time. Any number of calls during a run cause one more run.
 * @param {() => Promise<void>} task
 */
export function coalesce(task) {
  let [running, wanted] = [false, false];
  return async () => {
    wanted = true;
    if (running) return;
    running = true;
    try {
      while (wanted) {
        wanted = false;
        await task();
        await sleep(REFRESH_GAP_MS);
      }
    } finally {
      running = false;
    }
  };
}

/**
 * Runs `load` now, after each of the stream's `topics` and after a failure, and then redraws.
 * @param {AbortSignal} signal @param {import("./store.js").Topic[]} topics @param {() => Promise<unknown>} load
 */
export function keepLoaded(signal, topics, load) {
  const state = { loaded: false, problem: "" };
  const refresh = coalesce(async () => {
    if (signal.aborted) return;
    state.problem = await load().then(() => "", messageOf);
    state.loaded ||= !state.problem;
    changed();
  });
  on(signal, topics, refresh);
  every(signal, RETRY_MS, () => state.problem && refresh());
  refresh();
  return state;
}
