// The cluster's settings, and the nodes that name other values.

import { get } from "../core/api.js";
import { h } from "../core/dom.js";
import { badge, card, heading, notice } from "../ui/parts.js";
import { resource } from "../ui/resource.js";
import { table } from "../ui/table.js";

const POLL_MS = 3000;

/** @param {ClusterSettings} cluster */
const report = ({ in_force, currency_fixed, problem, settings }) => [
  !in_force && notice(`Each node uses its own settings, ${problem ? `because ${problem}` : "until all are upgraded"}.`,
    "warn"),
  card("Values", table({
    label: "Settings", rows: [...settings].sort((a, b) => b.disagreeing.length - a.disagreeing.length),
    key: ({ name }) => name, none: "",
    columns: [
      ["Setting", ({ name }) => h("code", "anywhere", name)],
      ["Value", ({ value }) => value || "–", "anywhere"],
      ["Nodes that disagree", ({ disagreeing }) =>
        disagreeing.map(({ node, value }) => h("p", "", badge(`n${node}`, "warn"), ` ${value || "–"}`)), "anywhere"],
    ],
  }), currency_fixed && badge("The currency is fixed")),
];

/** @type {ConsoleScreen} */
export function settingsScreen(root, signal) {
  root.append(heading("Settings", "A value changes once most storage nodes name it, and no running one names another."),
    resource(signal, () => get("/cluster/settings"), report, POLL_MS).element);
}
