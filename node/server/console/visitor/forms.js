// Registration, its confirmation, and the request for a new password.

import { send } from "../core/api.js";
import { h } from "../core/dom.js";
import { currency, messageOf } from "../core/format.js";
import { parseMoney } from "../core/parse.js";
import { outerLink, site } from "../core/site.js";
import { select } from "../ui/controls.js";
import { decimalInput, field } from "../ui/dialog.js";
import { inlineForm } from "../ui/form.js";
import { card, empty, heading, link } from "../ui/parts.js";
import { resource } from "../ui/resource.js";

const MAIL_POLL_MS = 2000;

/** @param {string} path @param {object} body */
const post = (path, body) => send("POST", path, body, { bearer: null });
const emailInput = () => h("input", { inputmode: "email", autocomplete: "username", autocapitalize: "none" });

/**
 * A form that shows an error at the field with which its message begins.
 * @param {Record<string, [subject: string, control: HTMLElement]>} fields
 * @param {Parameters<typeof inlineForm>[0]} form
 */
function fieldForm(fields, form) {
  const problem = h("small", { class: "ink-bad", role: "alert" });
  async function submit() {
    problem.remove();
    for (const [, control] of Object.values(fields)) control.removeAttribute("aria-invalid");
    try {
      await form.submit();
    } catch (error) {
      const [, name = "", rest] = /^`(\w+)` (.*)/s.exec(messageOf(error)) ?? [];
      if (!(name in fields)) throw name === "link" ? new Error(`This link ${rest}`) : error;
      const [subject, control] = fields[name];
      problem.textContent = `${subject} ${rest.replaceAll("`", "")}`.trim();
      control.closest("label")?.after(problem);
      control.setAttribute("aria-invalid", "true");
      control.focus();
    }
  }
  return inlineForm({ ...form, submit }).element;
}

/** @param {string} text */
const sent = (text) => [
  h("h1", "", "Check your mail"), h("p", "anywhere", text),
  site.is_dev && h("p", "", link("Read the mail of this demo", "#/mail")),
];

/** @param {RegistrationRules} rules @param {(content: Child) => void} show */
export function registerForm({ countries, min_age, terms_version }, show) {
  const regions = new Intl.DisplayNames("en", { type: "region" });
  const [email, limit, accepts] = [emailInput(), decimalInput(), h("input", { type: "checkbox" })];
  const password = h("input", { type: "password", autocomplete: "new-password" });
  const name = h("input", { autocomplete: "name" });
  const born = h("input", { type: "date", autocomplete: "bday" });
  const country = select([["", "Choose…"], ...countries.map((code) =>
    /** @type {[string, string]} */ ([code, regions.of(code) ?? code]))]);
  const period = select([["DAY", "Day"], ["WEEK", "Week"], ["MONTH", "Month"]]);
  function readLimit() {
    try {
      return limit.value.trim() ? { period: period.value, amount: parseMoney(limit.value, "limit") } : null;
    } catch (error) {
      throw new Error(`\`limit\` ${messageOf(error)}`);
    }
  }
  return [h("h1", "", "Open an account"), fieldForm({
    email: ["The e-mail", email], password: ["The password", password], name: ["The name", name],
    date_of_birth: ["The date of birth", born], country: ["The country", country], limit: ["", limit],
    deposit_limit: ["The limit", limit], accepts: ["", accepts],
  }, {
    body: [
      field("E-mail", email), field("Password", password, "8 to 128 characters."),
      field("Full name", name, "As in your passport."),
      field("Date of birth", born, `You must be ${min_age} or older.`),
      field("Country of residence", country, "We serve only these."),
      field(`Deposit limit in ${currency.currency}`, limit, "Optional. You can lower it at once, at any time."),
      field("The limit is for each", period),
      h("label", "consent", accepts, h("span", "", "I accept the ", outerLink("terms", site.terms_url ?? ""), ".")),
    ],
    action: "Register",
    async submit() {
      if (!born.value) throw new Error("`date_of_birth` is incomplete.");
      if (!accepts.checked) throw new Error("`accepts` Accept the terms to register.");
      await post("/registrations", {
        email: email.value, password: password.value, name: name.value, date_of_birth: born.value,
        country: country.value, terms_version, deposit_limit: readLimit(),
      }).catch((error) => Promise.reject(error.message.startsWith("`terms_version`")
        ? new Error("The terms have changed. Reload the page, and read them again.") : error));
      show(sent(`We have written to ${email.value.trim()}. Open the link in that mail within a day.`));
    },
  })];
}

/** @param {string} secret @param {(token: string) => void} done */
export function confirmForm(secret, done) {
  const password = h("input", { type: "password", autocomplete: "current-password" });
  /** @type {string | undefined} Kept, so that a failed login is repeated without the link. */
  let user;
  return [h("h1", "", "Confirm your address"), fieldForm({ password: ["The password", password] }, {
    body: field("Password", password, "The one that you chose when you registered."),
    action: "Open my account",
    async submit() {
      user ??= (await post("/registrations/confirm", { link: secret, password: password.value })).user;
      done((await post("/login", { user, password: password.value, browser: true })).token);
    },
  })];
}

/** @param {(content: Child) => void} show */
export function recoveryForm(show) {
  const email = emailInput();
  return [h("h1", "", "Forgot your password?"), fieldForm({ email: ["The e-mail", email] }, {
    body: field("E-mail", email),
    action: "Send a link",
    async submit() {
      await post("/login/recovery", { email: email.value });
      show(sent(`If ${email.value.trim()} has an account, it now gets a link that works for an hour.`));
    },
  })];
}

/** @param {AbortSignal} signal */
export function mailScreen(signal) {
  /** @param {{ to: string, subject: string, text: string }} letter */
  const letter = ({ to, subject, text }) => card(subject, h("pre", "pad letter", `To: ${to}\n\n`,
    text.split(/(#\/\S+)/).map((part, index) => (index % 2 ? link(part, part) : part))));
  const list = resource(signal, () => send("GET", "/dev/mail", undefined, { bearer: null }),
    ({ mail }) => (mail.length ? mail.map(letter) : empty("No mail yet.")), MAIL_POLL_MS);
  return h("div", "stack", heading("Mail", "This demo sends nothing, and shows its mail here."), list.element);
}
