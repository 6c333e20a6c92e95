// A customer's deposits and withdrawals through the payment provider.

import { get, write } from "../core/api.js";
import { h, patch } from "../core/dom.js";
import { currency, money } from "../core/format.js";
import { parseMoney } from "../core/parse.js";
import { on, store, watch } from "../core/store.js";
import { withFigures } from "../protection/words.js";
import { decimalInput, field, openForm } from "../ui/dialog.js";
import { button, card, heading, notice, toast } from "../ui/parts.js";
import { resource } from "../ui/resource.js";
import { balances } from "../ui/wallet.js";
import { paymentList } from "./list.js";

const account = () => /** @type {Account} */ (store.account);

/** @param {"deposits" | "withdrawals"} list @param {(payment: Payment) => void} done */
function openPayment(list, done) {
  const [input, title] = [decimalInput(), list === "deposits" ? "Deposit" : "Withdraw"];
  const hint = list === "deposits"
    ? "You then pay at the provider, within an hour." : `You have ${money(account().available)} available.`;
  openForm({
    title,
    action: title,
    body: field("Amount", input, `In ${currency.currency}. ${hint}`),
    async submit(reference) {
      const amount = parseMoney(input.value, "amount");
      done(await write("POST", `/accounts/me/payments/${list}`, { amount, reference })
        .catch(async (error) => Promise.reject(await withFigures(error, account().account))));
    },
  });
}

/** @param {Payment} payment */
function checkout({ status, checkout: target, amount }) {
  if (status !== "OPEN") return null;
  if (!target) return h("small", "muted", "The provider is processing it.");
  // Without Stripe Checkout, this is a secret for Stripe's script, which this page may not load.
  if (!/^https?:\/\//.test(target)) return h("small", "muted", "Pay on the operator's own site.");
  return h("a", { class: "button primary", href: target, target: "_blank", rel: "noreferrer" }, `Pay ${money(amount)}`);
}

/** @type {ConsoleScreen} */
export function ownPaymentsScreen(root, signal) {
  const figures = h("div");
  const list = paymentList(signal, "/accounts/me/payments", {}, "No payments yet.", [["", checkout, "num"]]);
  /** @param {Payment} payment */
  function begun({ flow, status, amount }) {
    const next = flow === "DEPOSIT" ? "Pay it from the list."
      : status === "AWAITING_APPROVAL" ? "It waits for approval." : "It is on its way.";
    if (status === "FAILED") toast("The provider has refused this payment.", "bad");
    else toast(`Requested ${money(amount)}. ${next}`);
    list.refresh();
  }
  /** @param {Scope} scope */
  const has = (scope) => store.me.scopes?.includes(scope) ?? true;
  const actions = resource(signal, () => get("/payments/providers"), (/** @type {PaymentProviders} */ providers) => [
    !providers.deposits && notice("This exchange has no payment provider. The operator pays money in."),
    providers.deposits && !providers.withdrawals && !providers.staff_payouts
      && notice("To withdraw, ask the operator."),
    h("div", "row",
      providers.deposits && has("trade")
        && button("Deposit", () => openPayment("deposits", begun), { class: "button primary" }),
      (providers.withdrawals || providers.staff_payouts) && has("withdraw")
        && button("Withdraw", () => openPayment("withdrawals", begun))),
  ]);
  on(signal, ["connected"], list.refresh);
  watch(signal, () => patch(figures, balances(account())));
  root.append(heading("Payments", "Your deposits and withdrawals.", actions.element),
    figures, card("Your payments", list.element));
}
