// The forms that add, drain and remove a member.

import { send, write } from "../core/api.js";
import { h } from "../core/dom.js";
import { dateTime, plural } from "../core/format.js";
import { parseDecimal } from "../core/parse.js";
import { select } from "../ui/controls.js";
import { decimalInput, field, openForm } from "../ui/dialog.js";
import { notice, toastError } from "../ui/parts.js";

/** @param {JoinToken & { token: string }} issued */
function showToken({ token, role, expires_at }) {
  const text = h("textarea", { readonly: true, rows: 4 }, token);
  const command = [
    `stakehold serve --config node/node.toml --join-file join.token${role === "edge" ? " --edge" : ""}`,
    "--listen-http 127.0.0.1:8084 --listen-quic 127.0.0.1:9084",
  ];
  openForm({
    title: "The join token",
    action: "Done",
    body: [
      field("Token", text, `Save it as join.token. It is not shown again. Expires: ${dateTime(expires_at)}.`),
      h("p", "", "Then start the node. On another machine, listen on that machine's address."),
      h("code", "notice", command.join(" ")),
    ],
    submit() {},
  });
  text.select();
}

/** @param {() => void} done */
export function openNewToken(done) {
  const role = select([["storage", "Storage node"], ["edge", "Edge, which holds no cell"]]);
  const life = select([[3600, "1 hour"], [86400, "1 day"], [30 * 86400, "30 days"]]);
  const uses = decimalInput("1");
  openForm({
    title: "Add a node",
    action: "Create token",
    body: [field("Role", role), h("div", "field-pairs", field("Number of nodes", uses), field("Valid for", life))],
    async submit() {
      const terms = { role: role.value, uses: parseDecimal(uses.value, 0, "number of nodes") };
      showToken(await send("POST", "/cluster/join-tokens", { ...terms, ttl_s: Number(life.value) }));
      done();
    },
  });
}

/** @param {() => void} done */
export const openRevocation = (done) => openForm({
  title: "Revoke all join tokens",
  action: "Revoke",
  danger: true,
  body: h("p", "", "No node can join with them any more. Members are not affected."),
  submit: () => write("DELETE", "/cluster/join-tokens").then(done),
});

/** @param {() => void} done */
export const openRebalance = (done) => openForm({
  title: "Rebalance the cluster",
  action: "Rebalance",
  body: h("p", "", "Replicas and leaders move until each storage node has its share of the cells. Bets continue."),
  submit: () => write("POST", "/cluster/rebalance").then(done),
});

/** @param {Member} member @param {() => void} done */
export const openDrain = ({ node }, done) => openForm({
  title: `Drain n${node}`,
  action: "Drain",
  body: h("p", "", "It hands over its leadership, reports that it is not ready, and keeps its replicas."),
  submit: () => write("POST", `/cluster/nodes/${node}/drain`).then(done),
});

/**
 * Asks for confirmation only if the node can leave.
 * @param {Member} member @param {() => void} done
 */
export function openDecommission({ node, replicas, http }, done) {
  const path = `/cluster/nodes/${node}/decommission`;
  const moving = replicas ? `Its ${plural(replicas, "replica")} will move to other nodes. ` : "";
  send("POST", path, { dry_run: true }).then(() => document.querySelector("dialog") ?? openForm({
    title: `Decommission n${node}`,
    action: "Decommission",
    danger: true,
    body: [
      h("p", "", `${moving}It will be removed for good, and its process will exit.`),
      http === location.origin && notice("It serves this page. Afterwards, open another node's console.", "warn"),
    ],
    submit: () => write("POST", path).then(done),
  }), toastError);
}
