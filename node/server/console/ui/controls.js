// Inputs that forms and lists share.

import { h, patch } from "../core/dom.js";
import { ODDS_STYLES, oddsStyle, setOddsStyle, word } from "../core/format.js";
import { parseDecimal } from "../core/parse.js";
import { chip } from "./parts.js";

const TYPING_PAUSE_MS = 250;

/** @param {[value: string | number, label: string][]} options */
export const select = (options) => h("select", "", options.map(([value, label]) => h("option", { value }, label)));

/** @param {() => void} redraw */
export function oddsPicker(redraw) {
  function onchange() {
    setOddsStyle(picker.value);
    redraw();
  }
  const options = ODDS_STYLES.map((value) => h("option", { value, selected: value === oddsStyle }, `${value} odds`));
  const picker = h("select", { "aria-label": "Odds format", onchange }, options);
  return picker;
}

/** @param {string} [value] */
export const nameInput = (value) => h("input", { value, autocomplete: "off" });

/**
 * A group of checkboxes, and a function that lists the ticked ones.
 * @template {string} Name
 * @param {string} legend @param {Record<Name, string>} meanings @param {Name[]} ticked
 */
export function checkboxes(legend, meanings, ticked) {
  const names = /** @type {Name[]} */ (Object.keys(meanings));
  const boxes = names.map((name) => h("input", { type: "checkbox", checked: ticked.includes(name) }));
  const element = h("fieldset", "choices", h("legend", "", legend), names.map((name, index) =>
    h("label", "", boxes[index], h("b", "", word(name)), " ", h("small", "muted", meanings[name]))));
  return { element, read: () => names.filter((_, index) => boxes[index].checked) };
}

/** @param {string} text */
export const tidy = (text) => text.replace(/\s+/g, " ").trim();

/** @param {HTMLInputElement} input @param {string} name */
export function requiredText(input, name) {
  const text = tidy(input.value);
  if (!text) throw new Error(`Enter the ${name}.`);
  return text;
}

/**
 * A percentage times 10 to the power of `places`.
 * @param {string} text @param {number} places @param {string} name
 */
export function parsePercent(text, places, name) {
  const value = parseDecimal(text.replace(/%\s*$/, ""), places, name);
  if (value > 100 * 10 ** places) throw new Error(`The ${name} can be at most 100%.`);
  return value;
}

/** @param {HTMLInputElement} input @param {() => void} act Runs when the typing pauses. */
export function onTyping(input, act) {
  let timer = 0;
  input.oninput = () => {
    clearTimeout(timer);
    timer = setTimeout(act, TYPING_PAUSE_MS);
  };
}

/**
 * A list below a search box and a choice of filters. Each change ends the list and builds another.
 * @param {AbortSignal} signal @param {string} label @param {string[]} filters
 * @param {(signal: AbortSignal, text: string, filter: string) => HTMLElement} list
 */
export function searchCard(signal, label, filters, list) {
  let [filter, current] = [filters[0], new AbortController()];
  const [chips, results] = [h("div", "row"), h("div")];
  const input = h("input", { type: "search", "aria-label": label, placeholder: label, maxlength: 100 });
  function search(chosen = filter) {
    if (signal.aborted) return;
    current.abort();
    [filter, current] = [chosen, new AbortController()];
    patch(chips, filters.map((name) => chip(name, name === filter, () => search(name))));
    results.replaceChildren(list(current.signal, tidy(input.value), filter));
  }
  onTyping(input, () => search());
  signal.addEventListener("abort", () => current.abort());
  search();
  return h("section", "card", h("div", "row spread pad finder", input, chips), results);
}
