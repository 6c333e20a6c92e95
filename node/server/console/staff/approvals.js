// The proposals that wait for a second person, and the decided ones.

import { get, write } from "../core/api.js";
import { h } from "../core/dom.js";
import { dateTime, messageOf, money, word } from "../core/format.js";
import { may } from "../core/rights.js";
import { store } from "../core/store.js";
import { openForm } from "../ui/dialog.js";
import { button, card, heading, link, notice, toast, toastError } from "../ui/parts.js";
import { resource } from "../ui/resource.js";
import { table } from "../ui/table.js";
import { preview } from "./corrections.js";
import { actorName, describe, gapWarning, readStaff, verdict } from "./deeds.js";
import { modeOf } from "./policy.js";

const POLL_MS = 3000;
const LIST_MAX = 1000;
const DECIDED_ROWS = 50;

let operatorDecides = false;

async function readPending() {
  operatorDecides = may("operate") && await get("/policy").then(modeOf, () => "") === "staff";
  return get("/approvals", { limit: LIST_MAX });
}

/**
 * A proposed result names runners by number.
 * @param {Market} market
 */
function legend({ event_name, name, matched, runners }) {
  return h("p", "muted anywhere", [event_name, name, `${money(matched)} matched`].filter(Boolean).join(" · "),
    ". Runners: ", runners.map((runner) => `${runner.runner} ${runner.name}`).join(", "), ".");
}

/** @param {"Approve" | "Reject" | "Retract"} verb @param {Approval} row @param {StaffName[]} staff
 * @param {() => void} done */
async function openDecision(verb, row, staff, done) {
  const approves = verb === "Approve";
  const market = approves && row.deed.market != null && await get(`/markets/${row.deed.market}`);
  openForm({
    title: `${verb} proposal ${row.approval}`,
    action: verb,
    danger: !approves,
    explained: true,
    body: [
      h("div", "notice", describe(row, staff)),
      market && legend(market),
      approves && row.correction && await preview(row.correction.fix).catch((error) => notice(messageOf(error), "bad")),
      h("p", "", "Proposed by ", actorName(row.proposer, staff), ".", approves && " It takes effect at once."),
    ],
    async submit(_, options) {
      const { refusal } = await write("POST", `/approvals/${row.approval}/${approves ? "approve" : "reject"}`, {},
        options);
      if (refusal) toast(`Approved, but the exchange refused it: ${word(refusal)}.`, "bad");
      else toast(approves ? "Approved and done." : "The proposal will not take effect.");
      done();
    },
  });
}

/** @param {Approval} row @param {StaffName[]} staff @param {() => void} done */
function decisions(row, staff, done) {
  const { proposer, deed, role, due, runs_unopposed } = row;
  const isOwn = proposer.kind === "staff" ? proposer.staff === store.me.staff
    : proposer.kind === "operator" && may("operate");
  /** @param {Parameters<typeof openDecision>[0]} verb */
  const action = (verb) => button(verb, () => openDecision(verb, row, staff, done).catch(toastError));
  // Nobody can veto a proposal about themselves.
  const choices = (operatorDecides || store.me.roles.includes(role))
    && [action("Approve"), deed.staff !== store.me.staff && action("Reject")];
  return [
    h("div", "row", isOwn ? action("Retract") : choices),
    h("small", "muted", `Needs the role ${role}. ${runs_unopposed ? "Runs unless rejected" : "Expires"}: `,
      dateTime(due)),
  ];
}

/** @param {string} label @param {string} none @param {Approval[]} rows @param {StaffName[]} staff
 * @param {() => void} done */
function approvalCard(label, none, rows, staff, done) {
  return card(label, h("div", "approvals", table({
    label, rows, key: ({ approval }) => approval, none,
    columns: [
      ["Number", ({ approval }) => approval, "wide muted"],
      ["Proposal", (row) => describe(row, staff)],
      ["Proposed by", ({ proposer, proposed }) => [actorName(proposer, staff), h("small", "muted", dateTime(proposed))],
        "anywhere"],
      ["Decision", (row) => (row.status === "PROPOSED" ? decisions(row, staff, done) : verdict(row, staff))],
    ],
  })));
}

/** @param {AbortSignal} signal */
export function pendingApprovals(signal) {
  function done() {
    view.refresh();
  }
  const load = () => Promise.all([readPending(), readStaff()]);
  const view = resource(signal, load, ([{ approvals, complete }, staff]) => [
    h("div", "", gapWarning(complete)),
    approvalCard("Approvals", "Nothing waits for approval.", approvals, staff, done),
  ], POLL_MS);
  return view.element;
}

/** @type {ConsoleScreen} */
export function approvalsScreen(root, signal, [id]) {
  function done() {
    view.refresh();
  }
  async function load() {
    // Newer decided proposals could crowd a pending one out of a single list.
    const [pending, all, staff] = await Promise.all([
      readPending(), get("/approvals", { decided: true, limit: LIST_MAX }), readStaff(),
    ]);
    /** @type {Approval[]} */
    const decided = all.approvals.filter((/** @type {Approval} */ { status }) => status !== "PROPOSED");
    /** @type {Approval[]} */
    const waiting = pending.approvals;
    return { waiting, decided, staff, complete: pending.complete && all.complete };
  }
  const view = resource(signal, load, ({ waiting, decided, staff, complete }) => [
    h("div", "", gapWarning(complete)),
    id ? approvalCard(`Approval ${id}`, "It does not exist, is no longer kept, or is not for your roles.",
      [...decided, ...waiting].filter(({ approval }) => approval === Number(id)).slice(0, 1), staff, done)
      : [
        approvalCard("Pending", "Nothing waits for approval.", waiting, staff, done),
        approvalCard("Decided", "Nothing has been decided yet.", decided.slice(0, DECIDED_ROWS), staff, done),
      ],
  ], POLL_MS);
  const about = may("operate") ? "The operator's token can approve only while four eyes bind just staff and keys."
    : "Under the four-eyes policy, these acts need a second person.";
  root.append(heading("Approvals", about, id && link("All approvals", "#/operator/approvals")), view.element);
}
