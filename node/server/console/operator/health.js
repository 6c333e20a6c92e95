// Derives the cluster's health, and each trouble with its remedy, from its status.

import { request } from "../core/api.js";
import { h } from "../core/dom.js";
import { count, messageOf, plural, word } from "../core/format.js";
import { badge } from "../ui/parts.js";
import { age } from "./backup.js";

/** As in the alert `MoneyStuckBetweenCells`. */
const STUCK_MS = 30000;
/** As in the alert `BackupIsStale`. */
const BACKUP_STALE_MS = 60000;
const STATUS_TIMEOUT_MS = 4000;
const NAMES_MAX = 6;
export const LAG_MAX = 1000;

/** @typedef {{ tone: "warn" | "bad", what: string, remedy: string }} Trouble */

/**
 * The status, or why it cannot be read. A failure must replace an earlier claim of health.
 * @returns {Promise<Cluster | string>}
 */
export function readCluster() {
  const timeout = new AbortController();
  setTimeout(() => timeout.abort(), STATUS_TIMEOUT_MS);
  return request("/cluster", { signal: timeout.signal }).then((response) => response.json()).catch(messageOf);
}

/** @param {ClusterCell} cell */
export const committed = (cell) => Math.max(0, ...cell.replicas.map((replica) => replica.committed));

/**
 * Followers still name a lost leader until their election begins.
 * @param {ClusterCell} cell
 */
export const hasLeader = (cell) => cell.replicas.some(({ node, halted }) => node === cell.leader && !halted);

/**
 * False for a replica that is still being copied.
 * @param {number} node @param {ClusterCell} cell
 */
export const votes = (node, { voters }) => voters?.includes(node) ?? true;

/** @param {ClusterNode} node */
export function nodeBadge({ reachable, note, state = "active" }) {
  if (!reachable) return badge("Down", "bad");
  if (state !== "active") return badge(word(state), "warn");
  return note ? badge("Degraded", "warn") : badge("Up", "good");
}

/** @param {ClusterCell[]} cells */
function names(cells) {
  const listed = cells.slice(0, NAMES_MAX).map(({ cell }) => cell).join(", ");
  return cells.length > NAMES_MAX ? `${listed} and ${cells.length - NAMES_MAX} more` : listed;
}

/** @param {Cluster} cluster */
function troubles({ nodes, cells, backup, hold }) {
  /** @type {Trouble[]} */
  const found = [];
  /** @param {Trouble["tone"]} tone @param {string} what @param {string} remedy @param {(c: ClusterCell) => any} test */
  function inCells(tone, what, remedy, test) {
    const affected = cells.filter(test);
    if (affected.length) found.push({ tone, what: `${what} ${names(affected)}.`, remedy });
  }
  inCells("bad", "No leader in", "If this outlasts an election, bring the nodes back with their data.",
    (cell) => !hasLeader(cell));
  inCells("warn", `Messages have waited over ${STUCK_MS / 1000} s in`, "Restore the destination's quorum and links.",
    (cell) => cell.outbox.some(({ age_ms = 0 }) => age_ms > STUCK_MS));
  for (const { node, reachable, note } of nodes) {
    if (!reachable) {
      found.push({ tone: "warn", what: `n${node} does not answer.`, remedy: "Restart it, or repair its network." });
    } else if (note) {
      found.push({ tone: "warn", what: `n${node} reports:`, remedy: note });
    }
    inCells("bad", `n${node} has halted in`, "Keep its log, which names the entry and the cause.",
      (cell) => cell.replicas.some((replica) => replica.node === node && replica.halted));
    inCells("warn", `n${node} is over ${count(LAG_MAX)} entries behind in`,
      "It catches up by itself. If the lag grows, check its disk and links.",
      (cell) => votes(node, cell)
        && cell.replicas.some((it) => it.node === node && !it.halted && committed(cell) - it.applied > LAG_MAX));
  }
  if (backup && backup.age_ms > BACKUP_STALE_MS) {
    const remedy = "Check that stakehold backup run is running, and read its log.";
    found.push({ tone: "warn", what: `The last restorable point is ${age(backup.age_ms)} old.`, remedy });
  }
  if (hold) {
    const remedy = "Reconcile the payments, then resume on the overview.";
    found.push({ tone: "warn", what: "Withdrawals and settlement are on hold after a restore.", remedy });
  }
  return found;
}

/** @param {string} tone @param {string} sentence @param {Trouble[]} found */
function banner(tone, sentence, found) {
  return h("div", `notice health ${tone}`,
    h("p", { role: "status" }, sentence),
    found.length > 0 && h("ul", "", found.map(({ what, remedy }) => h("li", "", h("b", "", what), " ", remedy))));
}

/** @param {Cluster | string} cluster */
export function health(cluster) {
  if (typeof cluster === "string") {
    const remedy = "Open another node's console, or run stakehold ctl cluster status.";
    return banner("bad", "The cluster's health is unknown.", [{ tone: "bad", what: cluster, remedy }]);
  }
  const { nodes, cells } = cluster;
  const found = troubles(cluster);
  const up = `${nodes.filter((node) => node.reachable).length} of ${plural(nodes.length, "node")} up`;
  const figures = `${up}, ${cells.filter(hasLeader).length} of ${plural(cells.length, "cell")} with a leader.`;
  if (!found.length) return banner("good", `The cluster is healthy: ${figures}`, found);
  const tone = found.some((trouble) => trouble.tone === "bad") ? "bad" : "warn";
  return banner(tone, `The cluster needs attention: ${figures}`, found);
}
