// The operator's first screen: health, then recent activity.

import { get } from "../core/api.js";
import { h, patch } from "../core/dom.js";
import { count, money, plural, shortMoney } from "../core/format.js";
import { may } from "../core/rights.js";
import { chart } from "../ui/chart.js";
import { card, chip, empty, heading, link, loading, notice, tiles } from "../ui/parts.js";
import { resource } from "../ui/resource.js";
import { backupInBrief } from "./backup.js";
import { health, nodeBadge, readCluster } from "./health.js";

const PERIODS_MINUTES = [1, 5, 15];
const POLL_MS = 1000;
const CASES_POLL_MS = 5000;

/** @param {number | null} us */
function latency(us) {
  if (us == null) return "–";
  return us < 1e6 ? `${Number((us / 1e3).toPrecision(3))} ms` : `${Number((us / 1e6).toPrecision(3))} s`;
}

/** @param {ClusterStats} stats */
export const betRate = ({ total, seconds }) => count(Math.round((10 * total.bets) / (seconds.length || 1)) / 10);

/**
 * @typedef {import("../ui/chart.js").Series} Series
 * @type {[string, Series["kind"], (value: number) => string, ...[string, keyof Activity, Series["colour"]][]][]}
 */
const CHARTS = [
  ["Bets a second", "line", count, ["Accepted", "bets", "accent"]],
  ["Median latency", "line", latency, ["p50", "p50_us", "back"]],
  ["Tail latency", "line", latency, ["p99", "p99_us", "back"]],
  ["Matched a second", "bars", shortMoney, ["Stakes", "matched", "accent"]],
  ["Refusals and errors", "bars", count, ["Refused bets", "refusals", "warn"], ["Failed calls", "errors", "bad"]],
];

/** @param {AbortSignal} signal @param {typeof CHARTS[0]} spec */
function activityChart(signal, [title, kind, format, ...fields]) {
  const view = chart(signal, title);
  /** @param {Activity[]} seconds */
  const draw = (seconds) => view.draw({
    from: seconds[0].at, to: seconds[seconds.length - 1].at, stepMs: 1000, format,
    series: fields.map(([name, key, colour]) => ({ name, kind, colour, points: seconds.map((s) => [s.at, s[key]]) })),
  });
  return { element: card(title, view.element), draw };
}

/** @param {ClusterStats} stats */
function figures(stats) {
  const { total, missing_nodes } = stats;
  return [
    tiles([
      ["Bets a second", betRate(stats), `${plural(total.bets, "bet")} in the period`],
      ["Latency, p50", latency(total.p50_us), "Without bet delays"],
      ["Latency, p99", latency(total.p99_us), "Without bet delays"],
      ["Matched", money(total.matched), "Backers' stakes"],
      ["Refusals", count(total.refusals), `Also ${plural(total.errors, "failed call")}`],
    ]),
    missing_nodes.length > 0 && notice(`These figures lack the calls to n${missing_nodes.join(", n")}.`, "warn"),
  ];
}

/** @param {Cluster} cluster */
function nodesInBrief({ nodes, cells }) {
  return nodes.map((node) => h("div", "node-brief",
    h("div", "row spread",
      h("span", "row", h("b", "", `n${node.node}`), nodeBadge(node)),
      h("small", "muted", node.role === "edge" ? "Edge" : `Leads ${node.leads} of ${plural(cells.length, "cell")}`)),
    node.role !== "edge" && h("div", "cell-strip", cells.map(({ cell, leader }) =>
      h("i", { class: node.reachable && leader === node.node && "leads", title: cell })))));
}

/** @param {{ cases: Case[], next?: string | null }} page The first. */
function openCases({ cases, next }) {
  const held = cases.filter((found) => found.held).length;
  return cases.length > 0 && notice([
    link(`${next ? "At least " : ""}${plural(cases.length, "open case")}`, "#/operator/cases"), " to review",
    held > 0 && `, ${held} with a hold on withdrawals`, ".",
  ], "warn");
}

/** @type {ConsoleScreen} */
export function overviewScreen(root, signal) {
  let minutes = PERIODS_MINUTES[0];
  const [periods, nodes, backup] = [h("div", "row"), h("div", "", loading()), h("div", "stack", loading())];
  const charts = CHARTS.map((spec) => activityChart(signal, spec));
  const status = resource(signal, readCluster, (cluster) => {
    const unknown = () => empty("The status cannot be read.");
    patch(nodes, typeof cluster === "string" ? unknown() : nodesInBrief(cluster));
    patch(backup, typeof cluster === "string" ? unknown() : backupInBrief(cluster, () => status.refresh()));
    return health(cluster);
  }, POLL_MS);
  const activity = resource(signal, () => get("/cluster/stats", { seconds: minutes * 60 }), (stats) => {
    if (stats.seconds.length) for (const { draw } of charts) draw(stats.seconds);
    return figures(stats);
  }, POLL_MS);
  // The health above already reports a cluster that does not answer.
  const readCases = () => get("/cases", { status: "open" }).catch(() => ({ cases: [] }));
  const cases = may("readCases") ? resource(signal, readCases, openCases, CASES_POLL_MS).element : "";
  function showPeriods() {
    patch(periods, PERIODS_MINUTES.map((period) => chip(`${period} min`, period === minutes, () => {
      minutes = period;
      showPeriods();
      activity.refresh();
    })));
  }
  showPeriods();
  root.append(heading("Overview", "", periods), status.element, cases, activity.element,
    h("div", "dashboard",
      charts.map(({ element }) => element), card("Nodes", nodes, link("All cells", "#/operator/nodes")),
      card("Backup", backup)));
}
