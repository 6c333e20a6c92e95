// The nodes, and the matrix of cells by nodes.

import { h } from "../core/dom.js";
import { clock, count, plural } from "../core/format.js";
import { badge, card, heading } from "../ui/parts.js";
import { resource } from "../ui/resource.js";
import { table } from "../ui/table.js";
import { encryptionCard } from "./encryption.js";
import { failoverPanel } from "./failover.js";
import { LAG_MAX, committed, hasLeader, health, nodeBadge, readCluster, votes } from "./health.js";

const POLL_MS = 500;
const CHANGES_MAX = 8;

/** @param {ClusterNode[]} nodes */
function nodeTable(nodes) {
  return table({
    label: "Nodes", rows: nodes, key: ({ node }) => node, none: "No node has reported.",
    columns: [
      ["Node", ({ node }) => h("b", "", `n${node}`)],
      ["State", nodeBadge],
      ["Leads", ({ leads, role }) => (role === "edge" ? "Edge" : plural(leads, "cell")), "num"],
      ["Log", (node) => (node.reachable ? `${(node.log_bytes / 2 ** 20).toFixed(1)} MiB` : "–"), "num wide"],
      ["Version", ({ version }) => version || "–"],
      ["Note", ({ note }) => note ?? "–"],
    ],
  });
}

/** @param {ClusterCell} cell @param {ClusterNode} node */
function replicaState(cell, { node, reachable }) {
  const replica = cell.replicas.find((candidate) => candidate.node === node);
  if (!replica) return reachable || !votes(node, cell) ? h("span", "muted", "–") : h("div", "replica bad", "Down");
  if (replica.halted) return h("details", "bad halted", h("summary", "", "Halted"), replica.halted);
  const lag = Math.max(committed(cell) - replica.applied, 0);
  const role = cell.leader === node ? "Leader" : votes(node, cell) ? "Follower" : "Learner";
  const tone = lag > LAG_MAX ? "warn" : role === "Leader" ? "good" : "muted";
  return h("div", { class: `replica ${tone}`, "data-flash": role },
    h(role === "Leader" ? "b" : "span", "", role), h("small", "", `lag ${count(lag)}`));
}

/** @param {ClusterCell} cell */
function outbox({ outbox }) {
  const queues = outbox.filter(({ waiting }) => waiting > 0);
  const age = Math.max(0, ...queues.map(({ age_ms = 0 }) => age_ms));
  return h("span", { title: queues.map(({ to, waiting }) => `${waiting} to ${to}`).join(", ") },
    count(queues.reduce((sum, { waiting }) => sum + waiting, 0)), age > 0 && ` · ${(age / 1000).toFixed(1)} s`);
}

/** @param {Cluster} cluster */
function matrix({ nodes, cells }) {
  /** @type {import("../ui/table.js").Column<ClusterCell>[]} */
  const replicas = nodes.filter(({ role }) => role !== "edge")
    .map((node) => [`n${node.node}`, (cell) => replicaState(cell, node), "replicas"]);
  return h("div", "matrix", table({
    label: "Cells", rows: cells, key: ({ cell }) => cell, none: "No cell has reported.",
    columns: [
      ["Cell", (cell) => [h("b", "", cell.cell), " ", !hasLeader(cell) && badge("No leader", "bad")]],
      ...replicas,
      ["Group", ({ cell, group }) => group ?? cell, "wide"],
      ["Term", ({ term }) => term, "num wide"],
      ["Committed", (cell) => count(committed(cell)), "num wide"],
      ["Outbox", outbox, "num"],
    ],
  }));
}

/** A function that takes each new status and lists the latest changes of nodes and leaders. */
function changeLog() {
  /** @type {{ at: number, text: string }[]} */
  let rows = [];
  /** @type {Set<string> | undefined} */
  let known;
  /** @type {number[]} */
  let members = [];
  return (/** @type {Cluster} */ { nodes, cells }) => {
    const facts = [
      ...nodes.map(({ node, reachable }) => `n${node} ${reachable ? "is back" : "stopped answering"}`),
      ...new Set(cells.map((cell) => {
        const name = `group ${cell.group ?? cell.cell}`;
        return hasLeader(cell) ? `n${cell.leader} leads ${name}` : `No leader in ${name}`;
      })),
    ];
    const now = nodes.map(({ node }) => node);
    const joined = now.filter((node) => !members.includes(node));
    const news = [
      ...joined.map((node) => `n${node} joined`),
      ...members.filter((node) => !now.includes(node)).map((node) => `n${node} left`),
      ...facts.filter((text) => !known?.has(text) && !joined.some((node) => text.startsWith(`n${node} `))),
    ];
    const added = known ? news.map((text) => ({ at: Date.now(), text })) : [];
    [rows, known, members] = [[...added, ...rows].slice(0, CHANGES_MAX), new Set(facts), now];
    return table({
      label: "Recent changes", rows, key: ({ at, text }) => at + text, none: "None since you opened this screen.",
      columns: [["Change", ({ text }) => text], ["Seen", ({ at }) => clock(at), "num muted"]],
    });
  };
}

/** @type {ConsoleScreen} */
export function nodesScreen(root, signal) {
  const changes = changeLog();
  const status = resource(signal, readCluster, (cluster) => [
    health(cluster),
    typeof cluster !== "string" && h("div", "main-and-side",
      card("Cells", matrix(cluster), h("small", "muted", "Lag counts committed entries that are not yet applied")),
      h("div", "stack",
        card("Nodes", nodeTable(cluster.nodes)),
        encryptionCard(cluster.nodes),
        card("Recent changes", changes(cluster)))),
  ], POLL_MS);
  const about = "A cell holds a share of the markets and wallets, and works while most of its replicas do. "
    + "The cells of a group share one log and one leader.";
  root.append(heading("Nodes and cells", about), failoverPanel(signal), status.element);
}
