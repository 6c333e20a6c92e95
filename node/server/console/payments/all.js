// All accounts' payments, the approval and payment of withdrawals, and reconciliation.

import { get, send, write } from "../core/api.js";
import { h, patch } from "../core/dom.js";
import { dateTime, money, plural, word } from "../core/format.js";
import { may } from "../core/rights.js";
import { accountLink } from "../staff/deeds.js";
import { openForm } from "../ui/dialog.js";
import { button, card, chip, empty, heading, link, notice, toast, toastError } from "../ui/parts.js";
import { resource } from "../ui/resource.js";
import { paymentList } from "./list.js";

const FILTERS = ["all", "awaiting_approval", "requested", "open", "sending", "failed"];
const RECONCILIATION = "/payments/reconciliation";
const POLL_MS = 5000;
/** After this time, a withdrawal that the provider has not acknowledged can be rejected. */
const OVERDUE_MS = 12 * 3600000;

/** @param {Payment} payment @param {"approve" | "reject"} verb @param {() => void} done */
function openReview({ account, payment, amount, status, by_staff }, verb, done) {
  const payer = by_staff ? "Staff can then pay it." : "The provider then pays it out.";
  const effect = verb === "approve" ? payer : "The money then returns to the wallet.";
  openForm({
    title: `${word(verb)} the withdrawal`,
    action: word(verb),
    danger: verb === "reject",
    explained: true,
    body: [h("p", "", `Account ${account} has asked for ${money(amount)}. ${effect}`),
      status === "SENDING" && notice("First make sure with the provider that it has not paid.", "warn")],
    async submit(_, options) {
      await write("POST", `/accounts/${account}/payments/${payment}/${verb}`, {}, options);
      toast(verb === "approve" ? "Approved." : "Rejected.");
      done();
    },
  });
}

/** The steps of a withdrawal that staff pay: each one's button, advice and confirmation. */
const STAFF_STEPS = {
  claim: ["Claim", "Once you hold the claim, send the money. Nobody else can pay or reject it.", "Claimed. Pay it."],
  paid: ["Mark paid", "Do this once you have sent the money.", "Marked paid."],
  release: ["Release", "Do this only if no money was sent. Anyone can then pay or reject it.", "Released."],
};

/** @param {Payment} payment @param {keyof typeof STAFF_STEPS} step @param {() => void} done */
function staffButton({ account, payment, amount, id }, step, done) {
  const [action, advice, confirmation] = STAFF_STEPS[step];
  return button(action, () => openForm({
    title: action,
    action,
    explained: true,
    body: [h("p", "", `Account ${account} has asked for ${money(amount)}. ${advice}`),
      h("p", "muted anywhere", `Reference for the transfer: ${id}`)],
    async submit(reference, options) {
      await write("POST", `/accounts/${account}/payments/${payment}/${step}`, step === "claim" ? { reference } : {},
        options);
      toast(confirmation);
      done();
    },
  }));
}

/** @param {Payment} payment @param {() => void} done */
function reviewButtons(payment, done) {
  const { flow, status, provider_id, updated, by_staff } = payment;
  const isOverdue = status === "SENDING" && provider_id == null && Date.now() - updated > OVERDUE_MS;
  const isUnsent = flow === "WITHDRAWAL" && ["AWAITING_APPROVAL", "REQUESTED"].includes(status);
  return may("pay") && h("div", "row end",
    status === "AWAITING_APPROVAL" && button("Approve", () => openReview(payment, "approve", done)),
    by_staff && status === "REQUESTED" && staffButton(payment, "claim", done),
    by_staff && status === "SENDING" && [staffButton(payment, "paid", done), staffButton(payment, "release", done)],
    (isUnsent || isOverdue) && button("Reject", () => openReview(payment, "reject", done)));
}

/** @param {{ reconciliation: PaymentReconciliation | null }} latest */
function outcome({ reconciliation: run }) {
  if (!run) return empty("This node has not reconciled since it started. The leader of cell 0 does so every hour.");
  const differences = run.only_at_provider + run.only_at_exchange + run.mismatched;
  const booked = run.booked ? `${plural(run.booked, "payment")} booked after the restore, ` : "";
  const compared = `${dateTime(run.started)}: ${booked}${plural(run.compared, "record")} compared`;
  return h("div", "stack pad",
    run.finished == null ? notice(`${compared} so far.`)
      : run.error ? notice(`${compared}, and then it stopped. ${run.error}`, "bad")
        : differences === 0 && notice(`${compared}, and all agree.`, "good"),
    differences > 0 && notice([
      `${compared}: ${run.only_at_provider} only at a provider, ${run.only_at_exchange} only here, `,
      `${run.mismatched} mismatched. `, may("readCases") && link("See the cases", "#/operator/cases"),
    ], "warn"));
}

/** @param {AbortSignal} signal */
function reconciliationCard(signal) {
  const latest = resource(signal, () => get(RECONCILIATION), outcome, POLL_MS);
  const start = button("Reconcile", async () => {
    start.disabled = true;
    await send("POST", RECONCILIATION, {}).catch(toastError);
    start.disabled = false;
    latest.refresh();
  });
  return card("Reconciliation", latest.element, may("pay") && start);
}

/**
 * Payments with the buttons that the caller's roles allow.
 * @param {AbortSignal} signal @param {{ status?: string }} query @param {string} none @param {OnCount} [onCount]
 */
export function paymentQueue(signal, query, none, path = "/payments", onCount) {
  const list = paymentList(signal, path, query, none, [
    ["Account", (row) => accountLink(row.account), "nowrap"],
    ["Provider", (row) => [row.by_staff ? "Staff" : word(row.provider),
      h("small", "muted anywhere", (!row.by_staff && row.provider_id) || row.id)], "wide"],
    ["", (row) => reviewButtons(row, () => list.refresh())],
  ], onCount);
  return list.element;
}

/** @type {ConsoleScreen} */
export function paymentsScreen(root, signal) {
  let current = new AbortController();
  const [chips, results] = [h("div", "row pad"), h("div")];
  /** @param {string} filter */
  function show(filter) {
    current.abort();
    current = new AbortController();
    patch(chips, FILTERS.map((name) =>
      chip(name === "open" ? "Unpaid" : word(name), name === filter, () => show(name))));
    const status = filter === "all" ? "" : filter;
    results.replaceChildren(paymentQueue(current.signal, { status }, "No such payments."));
  }
  signal.addEventListener("abort", () => current.abort());
  show(FILTERS[0]);
  root.append(heading("Payments",
    "Deposits through a provider, and withdrawals that a provider or staff pay, newest first."));
  if (may("audit")) root.append(reconciliationCard(signal));
  root.append(h("section", "card", chips, results));
}
