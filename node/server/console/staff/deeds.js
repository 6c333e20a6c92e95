// Puts acts and proposals into words.

import { get } from "../core/api.js";
import { h } from "../core/dom.js";
import { clock, dateTime, inUnits, money, word } from "../core/format.js";
import { may } from "../core/rights.js";
import { eventOf, fullName, marketOf } from "../sportsbook/names.js";
import { badge, link, notice } from "../ui/parts.js";

/** Markets and events can be renamed. */
const NAME_AGE_MS_MAX = 30000;
/** @type {Record<Outcome["status"], import("../ui/parts.js").Tone>} */
const TONES = { DONE: "good", REFUSED: "bad", PROPOSED: "warn", REJECTED: "", EXPIRED: "" };
/** @type {Record<string, string>} The actions whose own names say too little. */
const ACTIONS = {
  confirm_limits: "Confirm higher limits", time_out: "Start time-out", exclude: "Start self-exclusion",
  request_return: "Request return from self-exclusion", reopen_log: "Reopen ledger log",
  set_sportsbook: "Set the sportsbook's terms", set_offer: "Offer at fixed odds", end_offer: "End fixed-odds offer",
  set_odds: "Feed fixed odds", put_match: "Create match", score: "Report score",
  feed_silent: "Suspend for a silent feed", correct_factor: "Correct reduction factor",
  late_non_runner: "Late non-runner", write_off: "Write off debt", dismiss_news: "Dismiss a related market's change",
  abandon: "Abandon match", set_teams: "Rename teams", confirm_result: "Confirm pending result",
  void_span: "Void a span of an event", set_match_odds: "Feed a match's fixed odds", put_event: "Set event details",
  finalise: "Make result final", open: "Open market", in_play: "Turn in play", event_in_play: "Turn event in play",
  reconcile: "Fix starting prices", keep_match: "Keep a moved match",
};
/** @type {Record<string, string>} Likewise. */
const REFUSALS = {
  RESULT_PENDING: "Its result is pending", NAMED_BY_RULE: "Its rule names the market and its runners",
  MATCH_MOVED: "The match has moved, and is to be voided or kept",
};
/** The runners' numbers in lists of prices, which hold nobody's own text. */
const PRICED = /\d+(?=: )/g;
/** The same in results. The parts of a dead heat's fraction are none. */
const PLACED = /(?<=[ =])\d+/g;
/** @type {Record<string, RegExp>} Where each action's detail has the numbers of runners. */
const RUNNERS = { settle: PLACED, resettle: PLACED, set_odds: PRICED, set_offer: PRICED };

/** @param {string} code */
export const refusalText = (code) => REFUSALS[code] ?? word(code);

/**
 * Empty while the cell of the staff is down. The other cells' records then show numbers instead of names.
 * @returns {Promise<StaffName[]>}
 */
export async function readStaff() {
  /** @type {[{ staff?: StaffMember[] }, { keys?: ServiceKey[] }]} */
  const [{ staff = [] }, { keys = [] }] =
    await Promise.all([get("/staff").catch(() => ({})), get("/service-keys").catch(() => ({}))]);
  return [...staff, ...keys.map(({ key, name, revoked }) =>
    ({ staff: key, name: `${revoked ? "REVOKED key" : "Key"} ${name}` }))];
}

/** @param {number} id @param {StaffName[]} staff */
const staffName = (id, staff) => staff.find((member) => member.staff === id)?.name ?? `Staff ${id}`;

/** @param {number} id */
export const accountLink = (id) =>
  (may("readAccounts") ? link(`Account ${id}`, `#/operator/accounts/${id}`) : `Account ${id}`);

/** @param {number} id */
function marketName(id) {
  const market = marketOf(id, NAME_AGE_MS_MAX);
  return market ? fullName(market) : `Market ${id}`;
}

/**
 * A screen that shows it must be drawn again when the store changes.
 * @param {number} id
 */
export const marketLink = (id) => link(marketName(id), `#/operator/markets/${id}`);

/** @param {Deed} deed */
function title({ action, amount }) {
  if (action === "set_limit" && amount == null) return "Request removal of limit";
  return `${ACTIONS[action] ?? word(action)}${amount == null ? "" : ` ${money(amount)}`}`;
}

/**
 * Names keep their numbers, because a runner may have had another name then.
 * @param {string} text @param {RegExp} numbers @param {number} market
 */
const nameRunners = (text, numbers, market) => text.replace(numbers, (id) => {
  const name = marketOf(market, NAME_AGE_MS_MAX)?.runners.find(({ runner }) => runner === Number(id))?.name;
  return name ? `#${id} ${name}` : id;
});

/** @param {Deed} deed */
function detail({ action, market, detail: raw }) {
  const id = action.endsWith("_case") && may("readCases") && /^case (\d+)$/.exec(raw)?.[1];
  if (id) return link(`Case ${id}`, `#/operator/cases/${id}`);
  const second = (/** @type {string} */ at) => `${dateTime(Number(at))}${clock(Number(at)).slice(5)}`;
  let text = inUnits(raw).replace(/(?<=(?:^|[,:] )start )\d+$/, second);
  if (action.startsWith("void_")) text = text.replace(/from (\d+) to (\d+)/, (_, from, to) =>
    `from ${second(from)} to ${second(to)}`);
  if (action === "set_match_odds") text = text.replace(/market (\d+), ([^;]*)/g, (_, id, prices) =>
    `${marketOf(Number(id), NAME_AGE_MS_MAX)?.name ?? `market ${id}`}, ${nameRunners(prices, PRICED, Number(id))}`);
  if (market != null && !text.startsWith("score")) {
    text = nameRunners(text, RUNNERS[action] ?? /(?<=^runner )\d+/, market);
  }
  return text.replace(/^event (\d+)/, (all, event) => eventOf(event, NAME_AGE_MS_MAX)?.name || all);
}

/** @param {Actor} actor @param {StaffName[]} staff */
export function actorName(actor, staff) {
  if (actor.kind === "staff") return staffName(actor.staff, staff);
  return actor.kind === "account" ? accountLink(actor.account) : "Operator";
}

/**
 * @param {Outcome & { user?: string | null }} record `user` is the name that a proposal would create or reset.
 * @param {StaffName[]} staff
 */
export function describe({ deed, reason, user }, staff) {
  const parts = [
    deed.account != null && accountLink(deed.account),
    deed.market != null && marketLink(deed.market),
    user ? `${deed.action === "add_service_key" ? "Key" : "User"} ${user}`
      : deed.staff != null && staffName(deed.staff, staff),
    detail(deed),
  ].filter(Boolean);
  return h("div", "deed",
    h("b", "", title(deed)),
    h("p", "", parts.map((part, index) => [index > 0 && " · ", part])),
    reason && h("small", "muted", `Reason: ${reason}`));
}

/** @param {Outcome} outcome @param {StaffName[]} staff */
export function verdict({ status, refusal, decider }, staff) {
  return [
    badge(word(status), TONES[status]),
    refusal && h("small", "", refusalText(refusal)),
    decider && h("small", "muted", status === "REJECTED" ? "By " : "Approved by ", actorName(decider, staff)),
  ];
}

/** @param {boolean} complete */
export const gapWarning = (complete) =>
  !complete && notice("A cell did not answer, so entries may be missing.", "warn");
