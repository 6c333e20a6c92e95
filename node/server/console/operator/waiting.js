// The matches that wait for a trader: those that have moved, and those of the week that are not open.

import { get, send } from "../core/api.js";
import { h } from "../core/dom.js";
import { dateTime, money } from "../core/format.js";
import { gapWarning } from "../staff/deeds.js";
import { openForm, showFailure } from "../ui/dialog.js";
import { button, card, counted } from "../ui/parts.js";
import { resource } from "../ui/resource.js";
import { table } from "../ui/table.js";
import { openKeep, openVoid } from "./match.js";

const POLL_MS = 10000;

/** @param {number | null} time */
const when = (time) => (time == null ? "Not known" : dateTime(time));
/** @param {WaitingMatch} match */
const open = ({ event }) => send("POST", `/matches/${event}/open`);

/** @param {WaitingMatch[]} rows @param {() => void} done */
const movedCard = (rows, done) => card(counted("Matches that have moved", rows.length), [table({
  label: "Moved matches", rows, key: ({ event }) => event, none: "",
  columns: [
    ["Match", (row) => [row.name, h("small", "muted", row.competition)], "name-cell"],
    ["New start", (row) => [when(row.start), row.moved_from && h("small", "muted", `Was ${when(row.moved_from)}`)]],
    ["At stake", (row) => money(row.at_stake ?? 0), "num wide"],
    ["", (row) => h("div", "row end",
      button("Void", () => openVoid(row, done), { "aria-label": `Void ${row.name}` }),
      row.start && button("Keep", () => openKeep(row, done), { "aria-label": `Keep ${row.name}` }))],
  ],
}), h("p", "note", "Their bets were made for a date more than three days away. Exchanges usually void them.")]);

/** @param {string} competition @param {WaitingMatch[]} rows @param {() => void} done */
function weekCard(competition, rows, done) {
  const round = rows.filter(({ cause, start }) => cause === "UNOPENED" && start);
  const confirm = () => openForm({
    title: `Open the round of ${competition}`,
    action: "Open",
    body: [h("p", "", "A match that starts before its time here would take bets during play."),
      h("ul", "", round.map(({ name, start }) => h("li", "anywhere", `${when(start)}: ${name}`)))],
    submit: () => Promise.all(round.map(open)).finally(done),
  });
  return card(counted(`Not open this week: ${competition}`, rows.length), table({
    label: `Matches of ${competition}`, rows, key: ({ event }) => event, none: "",
    columns: [
      ["Match", (row) => [row.name, row.cause === "SUSPENDED" && h("small", "muted", "Suspended")], "name-cell"],
      ["Start", (row) => when(row.start)],
      ["", (row) => row.start
        && button("Open", () => open(row).then(done, showFailure), { "aria-label": `Open ${row.name}` }), "num"],
    ],
  }), round.length > 0 && button("Confirm the round", confirm, { class: "button primary" }));
}

/** @param {AbortSignal} signal */
export function waitingMatches(signal) {
  /** @type {() => Promise<{ matches: WaitingMatch[], complete: boolean }>} */
  const load = () => get("/waiting-matches");
  /** @type {ReturnType<typeof resource>} */
  const view = resource(signal, load, ({ matches, complete }) => {
    const moved = matches.filter(({ cause }) => cause === "MOVED");
    const due = matches.filter(({ cause }) => cause !== "MOVED");
    return [
      gapWarning(complete),
      moved.length > 0 && movedCard(moved, view.refresh),
      [...new Set(due.map(({ competition }) => competition))].map((name) =>
        weekCard(name ?? "other matches", due.filter(({ competition }) => competition === name), view.refresh)),
    ];
  }, POLL_MS);
  return view.element;
}
