// The record of administrative acts, newest first.

import { get } from "../core/api.js";
import { h } from "../core/dom.js";
import { dateTime } from "../core/format.js";
import { watch } from "../core/store.js";
import { select } from "../ui/controls.js";
import { decimalInput, field } from "../ui/dialog.js";
import { button, heading, link } from "../ui/parts.js";
import { pagedResource } from "../ui/resource.js";
import { table } from "../ui/table.js";
import { actorName, describe, gapWarning, readStaff, verdict } from "./deeds.js";

const PAGE_ROWS = 50;

/** @param {Act[]} rows @param {StaffName[]} staff */
function actTable(rows, staff) {
  return table({
    label: "Acts", rows, key: ({ cell, number }) => `${cell} ${number}`, none: "No act matches.",
    columns: [
      ["By", ({ actor, at }) => [actorName(actor, staff), h("small", "muted", dateTime(at))], "name-cell"],
      ["Act", (act) => describe(act, staff)],
      ["Outcome", (act) =>
        [verdict(act, staff), act.decider_reason && h("small", "muted anywhere", `Reason: ${act.decider_reason}`)]],
      ["Approval", ({ approval }) =>
        approval != null && link(approval, `#/operator/approvals/${approval}`), "num wide"],
    ],
  });
}

/** @param {HTMLInputElement} input @param {string} name */
function numberIn(input, name) {
  const text = input.value.trim().replace(/^#/, "");
  if (!/^\d*$/.test(text)) throw new Error(`Enter the ${name}'s number, or nothing.`);
  return text;
}

/** @type {ConsoleScreen} */
export function actsScreen(root, signal, [subject, id]) {
  const [account, market] = ["account", "market"].map((name) => decimalInput(name === subject ? id : ""));
  const person = select([["", "Anyone"]]);
  if (subject === "staff") person.append(new Option(`Staff ${id}`, id, true, true));
  const names = readStaff().then((staff) => {
    const chosen = person.value;
    const options = staff.map((member) => new Option(member.name, String(member.staff)));
    if (options.length) person.replaceChildren(person.options[0], ...options);
    person.value = chosen;
    return staff;
  });
  const results = h("div");
  let redraw = () => {};
  watch(signal, () => redraw());
  function search() {
    let [staff, complete] = [/** @type {StaffName[]} */ ([]), true];
    const list = pagedResource(signal, async (cursor) => {
      const query = { staff: person.value, account: numberIn(account, "account"), market: numberIn(market, "market") };
      const page = await get("/acts", { ...query, cursor, limit: PAGE_ROWS });
      [staff, complete] = [await names, page.complete];
      return { rows: page.acts, next: page.next };
    }, (rows) => [gapWarning(complete), actTable(rows, staff)]);
    redraw = list.redraw;
    results.replaceChildren(list.element);
  }
  search();
  root.append(
    heading("Acts", "Each cell keeps its last 1,000 administrative acts. The journal also records them.",
      button("Refresh", search)),
    h("section", "card",
      h("div", { class: "filters pad", onchange: search },
        field("Person", person), field("Account", account), field("Market", market)),
      results));
}
