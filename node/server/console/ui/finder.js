// Narrows a list of markets by sport, competition, event and text. The node filters, sorts and pages.

import { get } from "../core/api.js";
import { h } from "../core/dom.js";
import { count } from "../core/format.js";
import { onTyping, tidy } from "./controls.js";
import { button, chip } from "./parts.js";

/**
 * @typedef {{ text: string, sport?: number, competition?: number, event?: MarketSummary, inPlay?: boolean,
 *   cursors: string[] }} Choice
 */

export class Finder {
  /** @type {Choice} */
  choice = { text: "", cursors: [] };
  /** Called after each change of the choice. */
  onchange = () => {};

  /** @param {Partial<Choice>} change */
  choose(change) {
    this.choice = { ...this.choice, cursors: [], ...change };
    this.onchange();
  }

  query() {
    const { text, sport, competition, event, inPlay, cursors } = this.choice;
    return { text, sport, competition, event: event?.event, in_play: inPlay || null, cursor: cursors.at(-1) };
  }

  /** @param {object} query @returns {Promise<FoundMarkets>} */
  load(query) {
    return get("/catalogue/markets", { ...this.query(), ...query });
  }

  searchBox() {
    const input = h("input", {
      type: "search", value: this.choice.text, placeholder: "Team or runner", "aria-label": "Search",
      maxlength: 100,
    });
    onTyping(input, () => this.choose({ text: tidy(input.value), event: undefined }));
    return input;
  }

  /** @param {FoundMarkets} found @param {Child} [extra] */
  picker({ groups }, extra) {
    const { sport, competition, event } = this.choice;
    const ofSport = groups.filter((group) => (group.sport?.id ?? 0) === sport && group.competition);
    /** @param {number | undefined} id */
    const toSport = (id) => this.choose({ sport: id, competition: undefined, event: undefined });
    /** @param {number} id */
    const toCompetition = (id) => this.choose({ competition: id === competition ? undefined : id, event: undefined });
    return [
      h("div", { class: "picker", role: "group", "aria-label": "Sports" },
        chip("All sports", sport == null, () => toSport(undefined)), chips(groups, "sport", sport, toSport), extra),
      h("div", { class: "picker", role: "group", "aria-label": "Competitions", hidden: !ofSport.length && !event },
        event ? chip(`${event.event_name} ×`, true, () => this.choose({ event: undefined }))
          : chips(ofSport, "competition", competition, toCompetition)),
    ];
  }

  inPlayChip() {
    const { inPlay = false } = this.choice;
    return chip("In play only", inPlay, () => this.choose({ inPlay: !inPlay }));
  }

  /** @param {FoundMarkets} found */
  pager({ next }) {
    const { cursors } = this.choice;
    return (cursors.length > 0 || next != null) && h("div", "row end pager",
      button("Previous", () => this.choose({ cursors: cursors.slice(0, -1) }), { disabled: !cursors.length }),
      button("Next", () => next && this.choose({ cursors: [...new Set([...cursors, next])] }), { disabled: !next }));
  }
}

/**
 * @param {MarketGroup[]} groups @param {"sport" | "competition"} kind @param {number | undefined} chosen
 * @param {(id: number) => void} choose
 */
function chips(groups, kind, chosen, choose) {
  /** @type {Map<number, { name: string, markets: number }>} */
  const sums = new Map();
  for (const { [kind]: category, markets } of groups) {
    const sum = sums.get(category?.id ?? 0) ?? { name: category?.name ?? "Other", markets: 0 };
    sums.set(category?.id ?? 0, { ...sum, markets: sum.markets + markets });
  }
  return [...sums].sort(([, a], [, b]) => a.name.localeCompare(b.name)).map(([id, { name, markets }]) =>
    chip(`${name} (${count(markets)})`, id === chosen, () => choose(id)));
}
