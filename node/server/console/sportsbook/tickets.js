// The account's tickets, with each leg's result.

import { get } from "../core/api.js";
import { h } from "../core/dom.js";
import { dateTime, money, odds, plural, word } from "../core/format.js";
import { on, watch } from "../core/store.js";
import { every } from "../core/tasks.js";
import { badge, button, download, empty, heading, link, toastError } from "../ui/parts.js";
import { pagedResource } from "../ui/resource.js";
import { eachWayText, legName } from "./names.js";
import { systemName } from "./systems.js";

/** A leg's result moves no money, so no event announces it. */
const POLL_MS = 3000;
const PAGE_TICKETS = 10;
const VIEWS = [["Prices", ""], ["Tickets", "/tickets"], ["Final tickets", "/tickets/final"]];
/** @type {Record<LegOutcome["outcome"], import("../ui/parts.js").Tone>} */
const TONES = { WON: "good", DEAD_HEAT: "good", LOST: "bad", VOID: "" };
/** From this id on, a runner has a handicap. */
const FIRST_LINE_RUNNER = 1e10;

/** @param {string} [current] The view's path below `/sportsbook`. @param {Child} [search] */
export function sportsbookHeading(current = "", search = null) {
  return heading("Sportsbook", "Fixed odds against the house, without commission.", search,
    h("nav", { class: "tabs", "aria-label": "Sportsbook" },
      VIEWS.map(([name, path]) => link(name, `#/sportsbook${path}`, path === current))));
}

/** @type {ConsoleScreen} */
export function ticketsScreen(root, signal, [final]) {
  root.append(sportsbookHeading(`/tickets${final ?? ""}`), ticketList(signal, "me", Boolean(final)));
}

/** @param {AbortSignal} signal @param {string} account @param {boolean} final
 * @param {(ticket: Ticket) => Child} [action] */
export function ticketList(signal, account, final, action) {
  const path = `/accounts/${account}/tickets`;
  const none = final ? "No ticket is final yet. A ticket moves here when its results can no longer be corrected."
    : "There are no open or recently settled tickets.";
  const list = pagedResource(signal, async (before) => {
    const { tickets, next } = await get(path, { final, before, limit: PAGE_TICKETS });
    return { rows: tickets, next };
  }, (rows) => (rows.length ? h("div", "columns top", rows.map((ticket) => ticketCard(path, ticket, action?.(ticket))))
    : h("div", "card", empty(none))));
  on(signal, ["connected", "post"], list.refresh);
  every(signal, POLL_MS, list.refresh);
  watch(signal, list.redraw);
  return list.element;
}

/**
 * Saves the proofs of its acceptance and of its latest settlement, for `stakehold verify receipt`.
 * @param {string} list @param {Ticket} ticket
 */
async function saveReceipt(list, { ticket, settled }) {
  const path = `${list}/${ticket}/receipt`;
  const pages = await Promise.all([get(path), settled && get(path, { at: settled })]);
  // The third line of a proof has its index.
  const proofs = new Map(pages.flatMap((page) => page?.proofs ?? []).map((proof) => [proof.split("\n")[2], proof]));
  download(`ticket-${ticket}.json`, JSON.stringify({ proofs: [...proofs.values()], next: null }));
}

/** @param {string} list Its path. @param {Ticket} ticket @param {Child} action */
function ticketCard(list, ticket, action) {
  const { status, paid } = ticket;
  return h("section", { class: "card ticket", "data-key": ticket.ticket },
    h("header", "", h("h2", "", systemName(ticket)),
      h("div", "row", h("small", "muted", `Ticket ${ticket.ticket} · ${dateTime(ticket.placed)}`),
        badge(word(status), status === "OPEN" ? "warn" : ""),
        button("Receipt", () => saveReceipt(list, ticket).catch(toastError)), action)),
    h("ol", "legs", ticket.legs.map(legRow)),
    h("p", "row spread total",
      h("span", "", "Stake ", h("b", "", money(ticket.stake)),
        h("small", "muted", ` ${plural(ticket.lines, "line")} of ${money(ticket.unit)}`)),
      status === "OPEN" ? h("span", "", "Greatest return ", h("b", "", money(ticket.max_return)))
        : h("span", "", "Returned ", h("b", paid > 0 ? "gain" : "", money(paid)))));
}

/** @param {TicketLeg} leg */
function legRow(leg) {
  const { each_way, deduction, win, place } = leg;
  return h("li", "", legName(leg),
    h("div", "num", h("b", "", odds(leg.price)),
      each_way && h("small", "muted", eachWayText(each_way)),
      deduction > 0 && h("small", "ink-warn", `Rule 4: ${deduction}% off`)),
    h("div", "results", result(win, "", leg.runner >= FIRST_LINE_RUNNER), each_way && result(place, "Place: ")));
}

/** @param {LegOutcome | null} known @param {string} part */
function result(known, part, isOnLine = false) {
  if (!known) return badge(`${part}Pending`);
  const { outcome, numerator, denominator } = known;
  if (isOnLine && denominator === 2) return badge(word(`HALF_${outcome}`), TONES[outcome]);
  return badge([part, word(outcome), outcome === "DEAD_HEAT" && ` ${numerator}/${denominator}`], TONES[outcome]);
}
