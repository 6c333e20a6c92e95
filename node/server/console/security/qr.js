// Draws a QR code.

/** The margin in modules that the standard asks for. */
const QUIET_ZONE = 4;

/** @param {string} tag @param {Record<string, string | number>} attributes */
function svg(tag, attributes) {
  const element = document.createElementNS("http://www.w3.org/2000/svg", tag);
  for (const [name, value] of Object.entries(attributes)) element.setAttribute(name, String(value));
  return element;
}

/**
 * Black on white in both themes, since some scanners cannot read an inverted code.
 * @param {string[]} rows `1` is a dark module.
 */
export function qrCode(rows) {
  const size = rows.length + 2 * QUIET_ZONE;
  const runs = rows.flatMap((row, y) => [...row.matchAll(/1+/g)].map(({ 0: { length }, index = 0 }) =>
    `M${index + QUIET_ZONE} ${y + QUIET_ZONE}h${length}v1h-${length}z`));
  const image = svg("svg", { class: "qr", viewBox: `0 0 ${size} ${size}`, role: "img", "aria-label": "QR code" });
  image.append(
    svg("rect", { width: size, height: size, fill: "#fff" }),
    svg("path", { d: runs.join(""), fill: "#000", "shape-rendering": "crispEdges" }));
  return image;
}
