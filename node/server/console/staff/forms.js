// The forms that add, change, reset and disable a member of staff.

import { send } from "../core/api.js";
import { h } from "../core/dom.js";
import { ROLES } from "../core/rights.js";
import { checkboxes, nameInput, requiredText, tidy } from "../ui/controls.js";
import { field, openForm } from "../ui/dialog.js";
import { showResetCode } from "../ui/secret.js";

/** @param {() => void} done */
export function openInvitation(done) {
  const [user, name, roles] = [nameInput(), nameInput(), checkboxes("Roles", ROLES, [])];
  openForm({
    title: "Add a person",
    action: "Add person",
    explained: true,
    body: [
      h("div", "field-pairs",
        field("User name", user, "Letters, digits and . _ @ + -"), field("Full name", name, "Optional.")),
      roles.element,
    ],
    async submit(_, options) {
      const person = { user: requiredText(user, "user name"), name: tidy(name.value) || null, roles: roles.read() };
      showResetCode(await send("POST", "/staff", person, options));
      done();
    },
  });
}

/** @param {StaffMember} member @param {() => void} done */
export function openRoles({ staff, name, roles }, done) {
  const choice = checkboxes("Roles", ROLES, roles);
  openForm({
    title: `The roles of ${name}`,
    action: "Save",
    explained: true,
    body: choice.element,
    submit: (_, options) => send("PUT", `/staff/${staff}/roles`, { roles: choice.read() }, options).then(done),
  });
}

/** @param {StaffMember} member @param {() => void} done */
export const openReset = ({ staff, name }, done) => openForm({
  title: `Reset the login of ${name}`,
  action: "Reset",
  danger: true,
  explained: true,
  body: h("p", "", "The password, second factors and sessions are removed. You get a one-time code for the person."),
  submit: (_, options) => send("POST", `/staff/${staff}/reset`, {}, options).then(showResetCode).then(done),
});

/** @param {StaffMember} member @param {() => void} done */
export const openDisabling = ({ staff, name }, done) => openForm({
  title: `Disable ${name}`,
  action: "Disable",
  danger: true,
  explained: true,
  body: h("p", "", "The roles, password, second factors and sessions are removed. The person's acts stay on record."),
  submit: (_, options) => send("DELETE", `/staff/${staff}`, undefined, options).then(done),
});
