// Stops and starts the nodes of `stakehold dev`, beside the figures that show that betting goes on.

import { get, send, sleep, token } from "../core/api.js";
import { h } from "../core/dom.js";
import { clock, money } from "../core/format.js";
import { may } from "../core/rights.js";
import { button, tiles, toastError } from "../ui/parts.js";
import { resource } from "../ui/resource.js";
import { isBalanced } from "./money.js";
import { betRate } from "./overview.js";

const POLL_MS = 1000;
const AUDIT_MS = 3000;
const RATE_SECONDS = 3;

/** @type {boolean | undefined} */
let isDev;

/** @param {AbortSignal} signal */
async function detectDev(signal) {
  while (isDev === undefined && !signal.aborted) {
    try {
      isDev = (await get("/cluster")).dev === true;
    } catch {
      await sleep(POLL_MS);
    }
  }
  return isDev;
}

/**
 * Continues on a running node if the page's own has stopped.
 * @param {DevNodes} state
 */
function leaveStoppedNode({ serving, nodes }) {
  const running = nodes.filter((node) => node.running);
  if (!running.length || running.some(({ node }) => node === serving)) return;
  location.replace(`${running[0].http}/console/#/operator/nodes?token=${token()}`);
}

/** @param {AbortSignal} signal */
function switches(signal) {
  let busy = false;
  /** @param {number} node @param {boolean} running */
  async function toggle(node, running) {
    busy = true;
    view.redraw();
    await send("POST", `/dev/nodes/${node}/${running ? "stop" : "start"}`).then(leaveStoppedNode, toastError);
    busy = false;
    view.refresh();
  }
  const view = resource(signal, () => get("/dev/nodes"), (/** @type {DevNodes} */ { nodes }) =>
    h("div", "row", nodes.map(({ node, running }) =>
      button(`${running ? "Stop" : "Start"} n${node}`, () => toggle(node, running),
        { class: running ? "button" : "button primary", disabled: busy }))), POLL_MS);
  return view.element;
}

/**
 * Stays empty outside `dev`, and for staff.
 * @param {AbortSignal} signal
 */
export function failoverPanel(signal) {
  const panel = h("div", "failover");
  if (!may("operate")) return panel;
  detectDev(signal).then((found) => found && panel.append(
    h("section", "card pad row spread",
      h("div", "", h("h2", "", "Try a failure"), h("p", "muted", "Stop a node and watch its cells change leader.")),
      switches(signal)),
    resource(signal, () => get("/cluster/stats", { seconds: RATE_SECONDS }), (stats) =>
      tiles([["Bets a second", betRate(stats), `Over the last ${RATE_SECONDS} s`]]), POLL_MS).element,
    resource(signal, () => get("/audit"), (audit) => {
      const verdict = isBalanced(audit) ? "Balanced" : h("b", "loss", "Failed");
      return tiles([["Audit sum", money(audit.sum), [verdict, ` at ${clock(Date.now())}`]]]);
    }, AUDIT_MS).element));
  return panel;
}
