// The traffic forecast beside the actual load, and its calendar.

import { get, send, write } from "../core/api.js";
import { h, patch } from "../core/dom.js";
import { count, dateTime } from "../core/format.js";
import { parseDecimal } from "../core/parse.js";
import { may } from "../core/rights.js";
import { chart } from "../ui/chart.js";
import { nameInput, requiredText } from "../ui/controls.js";
import { decimalInput, field, openForm } from "../ui/dialog.js";
import { button, card, chip, heading, notice, tiles } from "../ui/parts.js";
import { resource } from "../ui/resource.js";
import { table } from "../ui/table.js";

const POLL_MS = 5000;
const EVENTS_SHOWN = 12;

/** @type {[label: string, minutes: number][]} */
const PERIODS = [["1 hour", 60], ["6 hours", 360], ["1 day", 1440], ["1 week", 10080]];

/** @type {[measure: keyof MinuteLoad, title: string][]} */
const MEASURES = [["commands", "Commands a minute"], ["requests", "Requests a minute"], ["connections", "Connections"]];

/** @param {AbortSignal} signal @param {typeof MEASURES[0]} spec */
function loadChart(signal, [measure, title]) {
  const view = chart(signal, title);
  /** @param {ForecastMinute[]} minutes */
  function draw(minutes) {
    /** @param {"actual" | "forecast"} key @returns {[number, number | null][]} */
    function points(key) {
      // The legend shows a series' last point, so the series ends at its last value.
      const end = minutes.map((minute) => minute[key] != null).lastIndexOf(true) + 1;
      return minutes.slice(0, end).map((minute) => [minute.at, minute[key]?.[measure] ?? null]);
    }
    view.draw({
      from: minutes[0].at, to: minutes[minutes.length - 1].at, stepMs: 60000, format: count,
      series: [
        { name: "Forecast", kind: "line", colour: "warn", points: points("forecast") },
        { name: "Actual", kind: "line", colour: "accent", points: points("actual") },
      ],
    });
  }
  return { element: card(title, view.element), draw };
}

/** @param {Forecast} forecast */
function figures({ storage, edge, lead_s, capacity, peak }) {
  /** @param {keyof MinuteLoad} measure @param {string} node @returns {[string, string, string]} */
  const expected = (measure, node) =>
    [`Expected ${measure}`, peak ? count(peak[measure]) : "–", `${count(capacity[measure])} per ${node}`];
  const lead = lead_s % 60 ? `${lead_s} s` : `${lead_s / 60} min`;
  return [
    tiles([
      ["Desired storage nodes", storage.desired, `${storage.current} now`],
      ["Desired edges", edge.desired, `${edge.current} now`],
      expected("commands", "storage node"), expected("requests", "edge"), expected("connections", "edge"),
    ]),
    peak
      ? h("p", "muted", `The expected figures are those of the busiest minute within the next ${lead}.`)
      : notice("No recent load is recorded, so the forecast holds the current size."),
  ];
}

/** @param {() => void} done */
function openNewEntry(done) {
  const [name, start, end] = [nameInput(), ...[0, 1].map(() => h("input", { type: "datetime-local" }))];
  const inputs = MEASURES.map(([measure, title]) => ({ measure, title, input: decimalInput() }));
  /** @param {HTMLInputElement} input */
  const time = (input) => (input.value ? new Date(input.value).getTime() : null);
  openForm({
    title: "Expect a peak",
    action: "Add entry",
    body: [
      field("Name", name),
      h("div", "field-pairs", field("Start", start), field("End", end, "150 minutes later if empty.")),
      h("div", "field-pairs", inputs.map(({ title, input }) => field(title, input))),
    ],
    submit() {
      const entry = { name: requiredText(name, "name"), start: time(start), end: time(end) };
      if (entry.start == null) throw new Error("Enter the start.");
      const given = inputs.filter(({ input }) => input.value.trim());
      if (!given.length) throw new Error("Enter the commands, requests or connections that you expect.");
      const peak = given.map(({ measure, input }) => [measure, parseDecimal(input.value, 0, `number of ${measure}`)]);
      return write("POST", "/cluster/forecast/entries", { ...entry, peak: Object.fromEntries(peak) }).then(done);
    },
  });
}

/** @param {CalendarEntry[]} rows @param {() => void} done */
function entryTable(rows, done) {
  /** @param {CalendarEntry} row */
  const openRemoval = ({ entry, name }) => openForm({
    title: "Remove the entry",
    action: "Remove entry",
    danger: true,
    body: h("p", "anywhere", `The forecast will no longer ask for nodes for ${name}.`),
    submit: () => send("DELETE", `/cluster/forecast/entries/${entry}`).then(done),
  });
  return table({
    label: "Expected peaks", rows, key: (row) => row.entry, none: "No peak is announced.",
    columns: [
      ["Name", (row) => row.name, "anywhere"],
      ["Start", (row) => dateTime(row.start)],
      ["End", (row) => dateTime(row.end), "wide"],
      ["Commands", (row) => count(row.peak.commands), "num wide"],
      ["Requests", (row) => count(row.peak.requests), "num wide"],
      ["Connections", (row) => count(row.peak.connections), "num wide"],
      ["", (row) => may("runMarkets") && button("Remove", () => openRemoval(row)), "num"],
    ],
  });
}

/** @param {Forecast["events"]} events */
const eventTable = (events) => table({
  label: "Next events", rows: events.slice(0, EVENTS_SHOWN), key: (row) => `${row.event} ${row.start}`,
  none: "No market starts within 12 hours.",
  columns: [["Event", (row) => row.name, "anywhere"], ["Start", (row) => dateTime(row.start)]],
});

/** @type {ConsoleScreen} */
export function forecastScreen(root, signal) {
  let minutes = PERIODS[0][1];
  const [periods, calendar] = [h("div", "row"), h("div", "main-and-side")];
  const charts = MEASURES.map((spec) => loadChart(signal, spec));
  const view = resource(signal, () => get("/cluster/forecast", { minutes }), (/** @type {Forecast} */ forecast) => {
    for (const { draw } of charts) draw(forecast.minutes);
    patch(calendar,
      card("Expected peaks", entryTable(forecast.entries, refresh),
        may("runMarkets") && button("New entry", () => openNewEntry(refresh))),
      card("Next events", eventTable(forecast.events)));
    return figures(forecast);
  }, POLL_MS);
  function refresh() {
    patch(periods, PERIODS.map(([label, period]) => chip(label, period === minutes, () => {
      minutes = period;
      refresh();
    })));
    view.refresh();
  }
  refresh();
  root.append(heading("Forecast", "", periods), view.element,
    h("div", "dashboard", charts.map(({ element }) => element)), calendar);
}
