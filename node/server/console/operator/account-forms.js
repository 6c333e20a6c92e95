// The forms that create an account and change its terms.

import { isUndecided, send, write } from "../core/api.js";
import { h } from "../core/dom.js";
import { messageOf, money } from "../core/format.js";
import { parseMoney } from "../core/parse.js";
import { nameInput, parsePercent, requiredText } from "../ui/controls.js";
import { decimalInput, field, openForm } from "../ui/dialog.js";

/** @param {{ account: number, name: string, token: string }} created */
function showToken({ account, name, token }) {
  const input = h("input", { value: token, readonly: true });
  openForm({
    title: `${name} has account ${account}`,
    action: "Open account",
    body: field("Token", input, "Copy it now. It signs in to the account and is not shown again."),
    submit: () => (location.hash = `/operator/accounts/${account}`),
  });
  input.select();
}

export function openNewAccount() {
  const name = nameInput();
  openForm({
    title: "New account",
    action: "Create account",
    body: field("Name", name),
    // The request has no reference, so the form must not call a repetition safe.
    submit: () => send("POST", "/accounts", { name: requiredText(name, "name") }).then(showToken, (error) => {
      const advice = isUndecided(error) ? " The account may exist. Search for it before you try again." : "";
      throw new Error(messageOf(error) + advice);
    }),
  });
}

/** @param {Account} account @param {() => void} done */
export function openCap({ account, cap }, done) {
  const input = decimalInput(cap == null ? "" : money(cap));
  openForm({
    title: "Set the exposure cap",
    action: "Save",
    body: field("Cap", input, "The most that the account can risk over all markets. Leave it empty for no cap."),
    explained: true,
    submit: (reference, options) => write("PUT", `/accounts/${account}/cap`,
      { cap: input.value.trim() ? parseMoney(input.value, "cap") : null, reference }, options).then(done),
  });
}

/** @param {Account} account @param {() => void} done */
export function openDiscount({ account, discount_bp }, done) {
  const input = decimalInput(String(discount_bp / 100));
  openForm({
    title: "Set the discount on commission",
    action: "Save",
    body: field("Discount (%)", input, "Applies in a market from the next order that needs money there."),
    explained: true,
    submit: (reference, options) => write("PUT", `/accounts/${account}/discount`,
      { discount_bp: parsePercent(input.value, 2, "discount"), reference }, options).then(done),
  });
}
