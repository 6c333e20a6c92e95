// Builds and updates elements. Strings only ever become text nodes or attribute values.

const HANDLERS = /** @type {const} */ (["onclick", "onchange", "oninput"]);
const reducedMotion = matchMedia("(prefers-reduced-motion: reduce)");

/**
 * An element. A function becomes an event handler, `true` an empty attribute, and `false` or `null` no attribute.
 * @template {keyof HTMLElementTagNameMap} Tag
 * @param {Tag} tag
 * @param {string | Record<string, unknown>} [attributes] A string is the class.
 * @param {Child[]} children
 * @returns {HTMLElementTagNameMap[Tag]}
 */
export function h(tag, attributes = "", ...children) {
  const element = document.createElement(tag);
  const entries = Object.entries(typeof attributes === "string" ? { class: attributes || null } : attributes);
  for (const [name, value] of entries) {
    if (typeof value === "function") Object.assign(element, { [name]: value });
    else if (value != null && value !== false) element.setAttribute(name, value === true ? "" : String(value));
  }
  element.append(...toNodes(children));
  return element;
}

/** @param {Child} child @returns {Node[]} */
function toNodes(child) {
  if (Array.isArray(child)) return child.flatMap(toNodes);
  if (child == null || child === false || child === "") return [];
  return [child instanceof Node ? child : document.createTextNode(String(child))];
}

/**
 * Gives `parent` these children by changing only what differs, so that focus, selection and scrolling survive.
 * The children are templates: an existing node may stand in for one. Keep inputs and canvases outside.
 *
 * An element is only reused for one with the same `data-key`, and flashes when its `data-flash` changes.
 * @param {Element} parent
 * @param {Child[]} children
 */
export function patch(parent, ...children) {
  const wanted = toNodes(children);
  const keys = new Set(wanted.map(keyOf));
  for (const old of [...parent.childNodes]) if (!keys.has(keyOf(old))) old.remove();
  let old = parent.firstChild;
  for (const next of wanted) {
    if (old && keyOf(old) === keyOf(next)) {
      update(old, next);
      old = old.nextSibling;
    } else {
      parent.insertBefore(next, old);
    }
  }
  for (let extra = parent.childNodes.length - wanted.length; extra > 0; extra--) parent.lastChild?.remove();
}

/** @param {Node} node */
function keyOf(node) {
  return node instanceof Element ? `${node.nodeName} ${node.getAttribute("data-key")}` : "";
}

/** @param {Node} old @param {Node} next */
function update(old, next) {
  if (!(old instanceof HTMLElement && next instanceof HTMLElement)) {
    if (old.nodeValue !== next.nodeValue) old.nodeValue = next.nodeValue;
    return;
  }
  if (old.dataset.flash && old.dataset.flash !== next.dataset.flash) flash(old);
  for (const name of old.getAttributeNames()) {
    // `open` is the user's choice.
    if (!next.hasAttribute(name) && name !== "open") old.removeAttribute(name);
  }
  for (const { name, value } of next.attributes) if (old.getAttribute(name) !== value) old.setAttribute(name, value);
  for (const name of HANDLERS) Object.assign(old, { [name]: next[name] });
  patch(old, [...next.childNodes]);
}

/** @type {WeakMap<Element, Animation>} */
const flashes = new WeakMap();

/**
 * Highlights an element whose value has changed.
 * @param {Element} element
 */
export function flash(element) {
  if (reducedMotion.matches || flashes.get(element)?.playState === "running") return;
  const from = { backgroundColor: "var(--flash)", offset: 0 };
  flashes.set(element, element.animate([from], { duration: 600, easing: "steps(4)" }));
}

/**
 * An element of the page's HTML.
 * @param {string} id
 */
export function byId(id) {
  return /** @type {HTMLElement} */ (document.getElementById(id));
}
