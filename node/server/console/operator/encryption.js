// Each node's files by the encryption key that they need.

import { h } from "../core/dom.js";
import { count, plural } from "../core/format.js";
import { badge, card } from "../ui/parts.js";
import { table } from "../ui/table.js";

/**
 * Nothing, unless a node has a key or a file that needs one.
 * @param {ClusterNode[]} nodes
 */
export function encryptionCard(nodes) {
  const rows = nodes.flatMap(({ node, encryption }) =>
    encryption?.files.map((files) => ({ node, ...files, current: encryption.key })) ?? []);
  if (!rows.some(({ key, current }) => key ?? current)) return null;
  const pending = nodes.reduce((sum, { encryption }) => sum + (encryption?.pending ?? 0), 0);
  return card("Encryption", table({
    label: "Files by key", rows, key: ({ node, key }) => `${node} ${key}`, none: "",
    columns: [
      ["Node", ({ node }) => h("b", "", `n${node}`)],
      ["Key", ({ key, current }) =>
        [key ? h("code", "", key) : "Not encrypted", " ", key !== current && badge("Old", "warn")]],
      ["Files", ({ segments, snapshots, volumes }) => h("span", {
        title: [plural(segments, "segment"), plural(snapshots, "snapshot"), plural(volumes, "volume")].join(", "),
      }, count(segments + snapshots + volumes)), "num"],
    ],
  }), pending > 0 && badge(`${plural(pending, "file")} to rewrite`, "warn"));
}
