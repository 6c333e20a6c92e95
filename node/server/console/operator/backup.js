// The age of the last restorable point, and resuming a restored exchange.

import { write } from "../core/api.js";
import { h } from "../core/dom.js";
import { count, dateTime } from "../core/format.js";
import { may } from "../core/rights.js";
import { nameInput, requiredText } from "../ui/controls.js";
import { field, openForm } from "../ui/dialog.js";
import { button, empty, notice, tiles } from "../ui/parts.js";

/** @param {number} ms */
export function age(ms) {
  if (ms < 120e3) return `${Math.round(ms / 1e3)} s`;
  return ms < 7200e3 ? `${Math.round(ms / 60e3)} min` : `${count(Math.round(ms / 3600e3))} h`;
}

/** @param {string} old @param {() => void} done */
function openResume(old, done) {
  const stopped = nameInput("");
  openForm({
    title: "Resume the exchange",
    action: "Resume",
    danger: true,
    body: [
      h("p", "", "If the old cluster still runs, both will pay out. Stop it for good and reconcile payments first."),
      field("Id of the stopped cluster", stopped, `It was ${old}.`),
    ],
    submit: () => write("POST", "/cluster/resume", { stopped: requiredText(stopped, "id") }).then(done),
  });
}

/** @param {Cluster} cluster @param {() => void} refresh */
export function backupInBrief({ backup, hold }, refresh) {
  return [
    backup
      ? tiles([["Age of the last restorable point", age(backup.age_ms), dateTime(backup.restorable_at)]])
      : empty("No backup has reported. Start stakehold backup run."),
    hold && notice(`Restored to ${dateTime(hold.restored_to)}.`, "warn"),
    hold && may("operate") && button("Resume payouts", () => openResume(hold.cluster, refresh)),
  ];
}
