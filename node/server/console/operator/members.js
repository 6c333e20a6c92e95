// The cluster's members, the moves under way and the Raft groups.

import { get, write } from "../core/api.js";
import { h } from "../core/dom.js";
import { clock, count, dateTime, plural, word } from "../core/format.js";
import { may } from "../core/rights.js";
import { badge, button, card, heading, notice, tiles, toastError } from "../ui/parts.js";
import { resource } from "../ui/resource.js";
import { table } from "../ui/table.js";
import { openDecommission, openDrain, openNewToken, openRebalance, openRevocation } from "./member-forms.js";

const POLL_MS = 1000;

/** @param {number[]} nodes */
const names = (nodes) => [...nodes].sort((a, b) => a - b).map((node) => `n${node}`).join(", ");

/** @param {Member} member */
function stateBadges({ state, reachable, absent }) {
  const isDown = !reachable && state !== "removed";
  const tone = state === "active" ? "good" : state === "removed" ? "" : "warn";
  return h("span", "row", !(isDown && state === "active") && badge(word(state), tone),
    isDown && badge(absent ? "Absent" : "Down", "bad"));
}

/** @param {Member[]} nodes @param {() => void} done */
function memberTable(nodes, done) {
  /** @param {Member} member */
  function actions(member) {
    const { node, state } = member;
    /** @param {string} label @param {() => void} act */
    const action = (label, act) => button(label, act, { "aria-label": `${label} n${node}`, "data-key": label });
    const undrain = () => write("POST", `/cluster/nodes/${node}/undrain`).then(done, toastError);
    return may("operate") && state !== "removed" && h("div", "row end",
      state === "active" ? action("Drain", () => openDrain(member, done))
        : action(state === "leaving" ? "Keep" : "Undrain", undrain),
      state !== "leaving" && action("Decommission", () => openDecommission(member, done)));
  }
  /** @param {Member} member */
  const about = ({ node, name, role, zone }) =>
    [name !== `n${node}` && name, role === "edge" && "Edge", zone].filter(Boolean).join(" · ");
  const rows = [...nodes].sort((a, b) => Number(a.state === "removed") - Number(b.state === "removed"));
  return table({
    label: "Members", rows, key: ({ node }) => node, none: "The cluster has no member.",
    columns: [
      ["Node", (member) => [h("b", "", `n${member.node}`), h("small", "muted anywhere", about(member))], "member"],
      ["State", stateBadges],
      ["Address", ({ http, can_sign }) => [http, can_sign && h("small", "muted", "Admits nodes")], "wide anywhere"],
      ["Replicas", ({ replicas }) => replicas, "num wide"],
      ["Leads", ({ leads }) => leads, "num wide"],
      ["Busy", ({ busy_percent }) => (busy_percent == null ? "–" : `${busy_percent}%`), "num wide"],
      ["", actions],
    ],
  });
}

/** @param {Move} move */
function change({ kind, add, remove, cells }) {
  if (kind === "split") return `Split off ${cells.join(", ")}`;
  if (!remove.length) return `Add ${names(add)}`;
  return add.length ? `${names(remove)} to ${names(add)}` : `Remove ${names(remove)}`;
}

/** @param {Move[]} moves */
const moveTable = (moves) => table({
  label: "Moves", rows: moves, key: ({ group, began_at }) => `${group} ${began_at}`, none: "No move is under way.",
  columns: [
    ["Group", ({ group }) => h("b", "", group)],
    ["Change", (move) => [change(move), move.reason && h("small", "muted", word(move.reason))]],
    ["Stage", ({ stage, cancelled }) => [cancelled && [badge("Cancelled", "warn"), " "], stage ?? "–"]],
    ["Began", ({ began_at }) => clock(began_at), "num wide muted"],
  ],
});

/** @param {Members["groups"]} groups */
const groupTable = (groups) => table({
  label: "Raft groups", rows: groups, key: ({ group }) => group, none: "The cluster has no group.",
  columns: [
    ["Group", ({ group }) => h("b", "", group)],
    ["Cells", ({ cells }) => cells.length, "num wide"],
    ["Leader", ({ leader }) => (leader == null ? badge("None", "bad") : `n${leader}`)],
    ["Voters", ({ voters }) => names(voters)],
    ["Target", ({ voters, target }) => (names(target) === names(voters) ? "–" : names(target))],
  ],
});

/** @param {JoinToken[]} tokens */
const tokenTable = (tokens) => table({
  label: "Join tokens", rows: tokens, key: ({ expires_at }) => expires_at, none: "No token can admit a node.",
  columns: [
    ["Admits", ({ role, uses, replaces }) =>
      [plural(uses, role === "edge" ? "edge" : "storage node"), replaces != null && ` in place of n${replaces}`]],
    ["Expires", ({ expires_at }) => dateTime(expires_at), "num"],
  ],
});

/** @param {Members} members */
function figures({ nodes, settings, settled, steps_left, moves }) {
  /** @param {Member["role"]} role @returns {[number, string]} */
  function size(role) {
    const members = nodes.filter((node) => node.role === role && node.state !== "removed");
    return [members.length, `${members.filter((node) => node.reachable).length} up`];
  }
  const primary = settings.primary_region ? `, leaders in ${settings.primary_region}` : "";
  const progress = settings.paused ? "Moves are paused" : settled ? "Settled" : `${count(moves.length)} under way`;
  return tiles([
    ["Storage nodes", ...size("storage")],
    ["Edges", ...size("edge")],
    ["Replicas per group", settings.replicas, `Spread by ${settings.survive}${primary}`],
    ["Steps left", count(steps_left), progress],
  ]);
}

/** @type {ConsoleScreen} */
export function membersScreen(root, signal) {
  function refresh() {
    view.refresh();
  }
  /** @param {boolean} paused */
  const setPaused = (paused) => write("POST", "/cluster/settings", { paused }).then(refresh, toastError);
  const view = resource(signal, () => get("/cluster/nodes"), (/** @type {Members} */ members) => [
    h("div", "stack", members.warnings.map((warning) => notice(warning, "warn"))),
    figures(members),
    card("Members", memberTable(members.nodes, refresh)),
    h("div", "columns members",
      h("div", "stack",
        card("Moves", moveTable(members.moves), may("operate") &&
          button(members.settings.paused ? "Resume moves" : "Pause moves", () => setPaused(!members.settings.paused))),
        card("Join tokens", tokenTable(members.join_tokens),
          may("operate") && members.join_tokens.length > 0 && button("Revoke all", () => openRevocation(refresh)))),
      card("Raft groups", groupTable(members.groups),
        may("operate") && !members.balanced && button("Rebalance", () => openRebalance(refresh)))),
  ], POLL_MS);
  root.append(
    heading("Members", "Nodes join and leave while the cluster serves, and its replicas follow.",
      may("operate") && button("Add a node", () => openNewToken(refresh), { class: "button primary" })),
    view.element);
}
