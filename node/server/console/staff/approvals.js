// The proposals that wait for a second person, and the decided ones.

import { get, write } from "../core/api.js";
import { h } from "../core/dom.js";
import { dateTime, messageOf, money, plural } from "../core/format.js";
import { may } from "../core/rights.js";
import { store, watch } from "../core/store.js";
import { openForm, openMessage } from "../ui/dialog.js";
import { button, card, counted, heading, link, notice, toast, toastError } from "../ui/parts.js";
import { resource } from "../ui/resource.js";
import { table } from "../ui/table.js";
import { preview } from "./corrections.js";
import { actorName, describe, gapWarning, readStaff, refusalText, verdict } from "./deeds.js";

const POLL_MS = 3000;
const LIST_MAX = 1000;
const DECIDED_ROWS = 50;
const SELECTED_MAX = 200;

/** @returns {Promise<{ approvals: Approval[], complete: boolean }>} */
const readPending = () => get("/approvals", { limit: LIST_MAX });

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
      if (refusal) toast(`Approved, but the exchange refused it: ${refusalText(refusal)}.`, "bad");
      else toast(approves ? "Approved and done." : "The proposal will not take effect.");
      done();
    },
  });
}

/** @param {Approval[]} rows @param {StaffName[]} staff @param {() => void} done */
function openApproveAll(rows, staff, done) {
  openForm({
    title: `Approve ${plural(rows.length, "proposal")}`,
    action: "Approve",
    explained: true,
    body: [
      rows.map((row) =>
        h("div", "notice", describe(row, staff), h("small", "muted", "Proposed by ", actorName(row.proposer, staff)))),
      h("p", "", "They take effect at once, in this order."),
    ],
    async submit(_, options) {
      /** @type {{ approvals: Approval[], failed: { approval: number, message: string }[] }} */
      const { approvals, failed } =
        await write("POST", "/approvals/approve", { approvals: rows.map(({ approval }) => approval) }, options);
      const problems = [...failed, ...approvals.flatMap(({ approval, refusal }) =>
        (refusal ? { approval, message: `Approved, but the exchange refused it: ${refusalText(refusal)}.` } : []))];
      const summary = `${rows.length - problems.length} of ${rows.length} approved and done`;
      const lines = problems.map(({ approval, message }) => notice(`Proposal ${approval}: ${message}`, "bad"));
      if (lines.length) openMessage(summary, lines);
      else toast(`${summary}.`);
      done();
    },
  });
}

/** @param {Approval} row @param {StaffName[]} staff @param {() => void} done */
function decisions(row, staff, done) {
  const { proposer, deed, role, due, runs_unopposed, can_approve } = row;
  const isOwn = proposer.kind === "staff" ? proposer.staff === store.me.staff
    : proposer.kind === "operator" && may("operate");
  /** @param {Parameters<typeof openDecision>[0]} verb */
  const action = (verb) => button(verb, () => openDecision(verb, row, staff, done).catch(toastError));
  // Nobody can veto a proposal about themselves.
  const mayReject = (can_approve || store.me.roles.includes(role)) && deed.staff !== store.me.staff;
  return [
    h("div", "row", can_approve && action("Approve"), isOwn ? action("Retract") : mayReject && action("Reject")),
    h("small", "muted", `Needs the role ${role}. ${runs_unopposed ? "Runs unless rejected" : "Expires"}: `,
      dateTime(due)),
  ];
}

/**
 * @param {string} label @param {string} none @param {Approval[]} rows @param {StaffName[]} staff
 * @param {() => void} done @param {(row: Approval) => Child} [box]
 */
const approvalTable = (label, none, rows, staff, done, box) => h("div", "approvals", table({
  label, rows, key: ({ approval }) => approval, none,
  columns: [
    ["Number", ({ approval }) => approval, "wide muted"],
    ["Proposal", (row) => h("div", "ticked", box?.(row), describe(row, staff))],
    ["Proposed by", ({ proposer, proposed }) => [actorName(proposer, staff), h("small", "muted", dateTime(proposed))],
      "anywhere"],
    ["Decision", (row) => (row.status === "PROPOSED" ? decisions(row, staff, done) : verdict(row, staff))],
  ],
}));

/**
 * Draws a card of proposals, and keeps the selection between its drawings. A correction cannot be selected, because its
 * approver must see its preview.
 * @param {string} label @param {() => void} redraw @param {() => void} done
 * @returns {(rows: Approval[], staff: StaffName[], note?: Child) => Child}
 */
function pendingCard(label, redraw, done) {
  /** @type {Set<number>} */
  const selected = new Set();
  return (rows, staff, note) => {
    const choice = rows.filter((row) => row.can_approve && !row.correction)
      .sort((a, b) => a.proposed - b.proposed || a.approval - b.approval).slice(0, SELECTED_MAX);
    const chosen = choice.filter(({ approval }) => selected.has(approval));
    const isAll = chosen.length === choice.length;
    /** @param {Approval[]} some @param {boolean} isOn */
    function select(some, isOn) {
      for (const { approval } of some) selected[isOn ? "add" : "delete"](approval);
      redraw();
    }
    // `patch` cannot tick an input.
    const box = (/** @type {Approval} */ row) => choice.length > 1 && choice.includes(row)
      && button(chosen.includes(row) && "✓", () => select([row], !chosen.includes(row)), {
        class: "tick", role: "checkbox", "aria-checked": `${chosen.includes(row)}`,
        "aria-label": `Select proposal ${row.approval}`,
      });
    return card(counted(label, rows.length),
      [approvalTable(label, "Nothing waits for approval.", rows, staff, done, box), note],
      choice.length > 1 && [
        button(isAll ? "Select none" : "Select all", () => select(choice, !isAll)),
        button(`Approve ${chosen.length} selected`, () => openApproveAll(chosen, staff, done),
          { disabled: !chosen.length }),
      ]);
  };
}

/**
 * Those that the caller can approve.
 * @param {AbortSignal} signal
 */
export function pendingApprovals(signal) {
  /** @type {ReturnType<typeof pendingCard>} */
  const pending = pendingCard("Approvals", () => view.redraw(), () => view.refresh());
  const view = resource(signal, () => Promise.all([readPending(), readStaff()]), ([{ approvals, complete }, staff]) => {
    const own = approvals.filter((row) => row.can_approve);
    const others = approvals.length - own.length;
    const note = others > 0 && h("p", "note", link(`${plural(others, "proposal")} for others`, "#/operator/approvals"));
    return [h("div", "", gapWarning(complete)), pending(own, staff, note)];
  }, POLL_MS);
  watch(signal, view.redraw);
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
    return { waiting: pending.approvals, decided, staff, complete: pending.complete && all.complete };
  }
  /** @type {ReturnType<typeof pendingCard>} */
  const pending = pendingCard("Pending", () => view.redraw(), done);
  /** @param {string} label @param {string} none @param {Approval[]} rows @param {StaffName[]} staff */
  const plain = (label, none, rows, staff) => card(label, approvalTable(label, none, rows, staff, done));
  const view = resource(signal, load, ({ waiting, decided, staff, complete }) => [
    h("div", "", gapWarning(complete)),
    id ? plain(`Approval ${id}`, "It does not exist, is no longer kept, or is not for your roles.",
      [...decided, ...waiting].filter(({ approval }) => approval === Number(id)).slice(0, 1), staff)
      : [
        pending(waiting, staff),
        plain("Decided", "Nothing has been decided yet.", decided.slice(0, DECIDED_ROWS), staff),
      ],
  ], POLL_MS);
  watch(signal, view.redraw);
  const about = may("operate") ? "The operator's token can approve only while four eyes bind just staff and keys."
    : "Under the four-eyes policy, these acts need a second person.";
  root.append(heading("Approvals", about, id && link("All approvals", "#/operator/approvals")), view.element);
}
