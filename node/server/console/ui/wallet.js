// An account's balances and transfers, for its owner and for the operator.

import { write } from "../core/api.js";
import { money, percent, word } from "../core/format.js";
import { parseMoney } from "../core/parse.js";
import { store } from "../core/store.js";
import { withFigures } from "../protection/words.js";
import { decimalInput, field, openForm } from "./dialog.js";
import { tiles, toast } from "./parts.js";

/** @param {Account} account */
export function balances({ available, in_markets, owed, cap, discount_bp }) {
  return tiles([
    ["Available", money(available), "To bet or withdraw"],
    ["In markets", money(in_markets), cap == null ? "No exposure cap" : `Capped at ${money(cap)}`],
    ["Owed", money(owed), owed ? "Credits repay this first" : "No debt"],
    ["Discount", percent(discount_bp), "On commission"],
  ]);
}

/** @param {"deposit" | "withdraw"} kind @param {Account} account @param {() => void} done */
export function openTransfer(kind, { account, name, available }, done) {
  const input = decimalInput();
  openForm({
    title: word(kind),
    action: word(kind),
    body: field("Amount", input, `${name} has ${money(available)} available.`),
    explained: !store.account,
    async submit(reference, options) {
      const amount = parseMoney(input.value, "amount");
      await write("POST", `/accounts/${account}/${kind}`, { amount, reference }, options)
        .catch(async (error) => Promise.reject(await withFigures(error, account)));
      toast(`${kind === "deposit" ? "Deposited" : "Withdrew"} ${money(amount)}.`);
      done();
    },
  });
}
