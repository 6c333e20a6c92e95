// The ticket on the slip, and its way to a verdict. It survives a reload. Its reference changes with its content and
// after a verdict, so sending it again cannot place it twice.

import { ApiError, isUndecided, newReference, write } from "../core/api.js";
import { messageOf, money } from "../core/format.js";
import { parseMoney } from "../core/parse.js";
import { restore, save } from "../core/saved.js";
import { changed } from "../core/store.js";
import { withFigures } from "../protection/words.js";
import { toast } from "../ui/parts.js";
import { systemName, systemsFor } from "./systems.js";

const LEGS_MAX = 20;
/** The answer to a retry with one of these codes says nothing about the first attempt. */
const INCONCLUSIVE = ["FORBIDDEN", "MARKET_CLOSED", "MARKET_FINAL"];

/**
 * @typedef {object} Draft
 * @property {NewLeg[]} legs
 * @property {string} system
 * @property {string} unit
 * @property {boolean} eachWay
 * @property {PricePolicy} policy
 * @property {string} reference
 * @property {"" | "sending" | "checking" | "unknown"} state The draft cannot be edited while it has one.
 * @property {string} problem
 * @property {number | null} refused The index of the leg that caused the problem.
 */

/** @type {Draft} */
export const draft = restore("ticket") ?? {
  legs: [], system: "", unit: "", eachWay: false, policy: "BETTER", reference: "", state: "", problem: "",
  refused: null,
};
// A reload has cut off the answer.
if (draft.state) draft.state = "unknown";

/** @param {Partial<Draft>} change */
function set(change) {
  save("ticket", Object.assign(draft, change));
  changed();
}

/** @param {Partial<Draft>} change */
export const reset = (change) => set({ reference: newReference(), state: "", problem: "", refused: null, ...change });

/** @param {Partial<Draft>} change */
export const edit = (change) => draft.state || reset(change);

export const clear = () => reset({ legs: [], system: "", eachWay: false });

/** @param {{ market: number, runner: number }} leg */
export const isPicked = ({ market, runner }) =>
  draft.legs.some((leg) => leg.market === market && leg.runner === runner);

/**
 * Adds or removes a leg. It replaces any other leg in its market.
 * @param {NewLeg} leg
 */
export function toggle(leg) {
  const others = draft.legs.filter(({ market }) => market !== leg.market);
  if (draft.state) toast("The ticket on the slip has no answer yet.", "warn");
  else if (isPicked(leg)) edit({ legs: others });
  else if (others.length < LEGS_MAX) edit({ legs: [...others, leg] });
  else toast(`A ticket can have at most ${LEGS_MAX} legs.`, "warn");
}

export function chosenSystem() {
  const systems = systemsFor(draft.legs.length);
  return systems.find(({ name }) => name === draft.system) ?? systems[0];
}

const isOnItsWay = () => draft.state === "sending" || draft.state === "checking";

export async function place() {
  if (isOnItsWay()) return;
  try {
    const { legs, eachWay: each_way, policy: price_changes, reference } = draft;
    const unit = parseMoney(draft.unit, "unit stake");
    set({ state: draft.state ? "checking" : "sending", problem: "", refused: null });
    const body = { reference, legs, unit, sizes: chosenSystem().sizes, each_way, price_changes };
    /** @type {Ticket} */
    const ticket = await write("POST", "/tickets", body, { onRetry: () => set({ state: "checking" }) });
    toast(`${systemName(ticket)}: placed for ${money(ticket.stake)}. It can return ${money(ticket.max_return)}.`);
    clear();
  } catch (error) {
    const { code, index } = error instanceof ApiError ? error : { code: "", index: null };
    if (isUndecided(error) || code === "UNAUTHORIZED" || (draft.state === "checking" && INCONCLUSIVE.includes(code))) {
      set({ state: "unknown", problem: messageOf(error) });
    } else {
      reset({ problem: messageOf(await withFigures(error, "me")), refused: index });
    }
    // The user may have left the slip.
    if (location.hash !== "#/sportsbook") toast(`Ticket: ${draft.problem}`, "bad");
  }
}
