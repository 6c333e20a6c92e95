// The person behind an account: their details, the check of their identity, and the export of their data.

import { get, send } from "../core/api.js";
import { h } from "../core/dom.js";
import { dateTime, word } from "../core/format.js";
import { may } from "../core/rights.js";
import { outerLink } from "../core/site.js";
import { store } from "../core/store.js";
import { fact } from "../security/login.js";
import { openForm, openMessage } from "./dialog.js";
import { badge, button, card, counted, download, link, toastError } from "./parts.js";
import { resource } from "./resource.js";
import { allLines } from "./statement.js";
import { table } from "./table.js";

const POLL_MS = 5000;
/** @type {Record<Identity["identity"], import("./parts.js").Tone>} */
const TONES = { UNVERIFIED: "", PENDING: "warn", VERIFIED: "good", REJECTED: "bad" };
const DECISIONS = [
  ["VERIFIED", "Verify", "You have seen proof of this name, age and country. The exchange stores no documents."],
  ["REJECTED", "Reject", "The account can no longer deposit or bet, and its unmatched orders are cancelled."],
];

/** @param {number} account */
const accountLink = (account) => link(account, `#/operator/accounts/${account}`);

/** @param {AbortSignal} signal @param {number} account */
export function identityCard(signal, account) {
  const path = `/accounts/${account}`;
  async function askForCheck() {
    const { check_url: url, identity } = await send("POST", `${path}/identity/check`, {});
    view.refresh();
    if (identity !== "PENDING") return;
    openMessage("Your identity", h("p", "", url ? outerLink("Continue at our partner for identity checks", url)
      : "Our staff will check your details, and write to you if they need a document."));
  }
  async function save() {
    const data = { ...(await get(`${path}/personal-data`)), activity: await allLines(account) };
    download(`account-${account}.json`, JSON.stringify(data, null, 2));
  }
  /** @param {string[]} decision */
  const decide = ([identity, verb, effect]) => button(verb, () => openForm({
    title: `${verb} the identity`, action: verb, danger: identity === "REJECTED", explained: true,
    body: h("p", "", effect),
    submit: (_, options) => send("PUT", `${path}/identity`, { identity }, options).then(refresh),
  }), { "data-key": identity });
  function refresh() {
    view.refresh();
  }
  const view = resource(signal, () => get(`${path}/identity`), (/** @type {Identity} */ person) => {
    const { identity, required_for: gates, namesakes } = person;
    const canAsk = store.account && (person.registered || gates.length > 0);
    const details = [
      ["Name", person.name], ["Date of birth", person.date_of_birth], ["Country", person.country],
      ["E-mail", person.email], ["Registered", person.registered && dateTime(person.registered)],
      ["Terms accepted", person.terms_version], ["Personal data", person.erased && "Erased"],
    ];
    return card("Identity", h("dl", "pad",
      fact("Status", badge(word(identity), TONES[identity])),
      identity !== "VERIFIED" && gates.length > 0 && fact("Needed for", word(gates.join(", "))),
      details.map(([name, value]) => value && fact(String(name), value)),
      namesakes.length > 0 && fact("Same name and birth", namesakes.map(accountLink))),
    canAsk && ["UNVERIFIED", "PENDING"].includes(identity)
      && button(identity === "PENDING" ? "Continue the check" : "Verify my identity",
        () => askForCheck().catch(toastError), { class: "button primary", "data-key": "ask" }),
    may("restrict") && DECISIONS.filter(([to]) => to !== identity).map(decide),
    button("Export data", () => save().catch(toastError), { "data-key": "export" }));
  }, POLL_MS);
  return view.element;
}

/** @param {AbortSignal} signal */
export function pendingIdentities(signal) {
  /** @param {{ accounts: { account: number, since: number }[] }} pending */
  const render = ({ accounts }) => accounts.length > 0 && card(counted("Identities to check", accounts.length), table({
    label: "Identities to check", rows: accounts.slice(0, 50), key: ({ account }) => account, none: "",
    columns: [["Account", ({ account }) => accountLink(account)], ["Waiting since", ({ since }) => dateTime(since)]],
  }));
  return resource(signal, () => get("/identities"), render, POLL_MS).element;
}
