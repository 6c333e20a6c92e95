// The markets of an event that have the same runners.

import { get } from "../core/api.js";
import { h } from "../core/dom.js";
import { openMessage } from "../ui/dialog.js";
import { link } from "../ui/parts.js";

/** @param {Market} market @param {Runner} wanted */
export const sameRunner = ({ runners }, wanted) => runners.find(({ runner, name, removed }) =>
  removed == null && runner === wanted.runner && name.toLowerCase() === wanted.name.toLowerCase());

/** @param {Market} market @returns {Promise<Match["markets"]>} */
const ofEvent = ({ event }) => get(`/matches/${event}`).then(({ markets }) => markets, () => []);

/**
 * The event's other markets that have no result.
 * @param {Market} own @returns {Promise<Market[]>}
 */
export async function otherMarkets(own) {
  const rows = (await ofEvent(own)).filter(({ market, status }) => market !== own.market && status !== "CLOSED");
  return Promise.all(rows.map(({ market }) => get(`/markets/${market}`)));
}

/** @param {Market} answer To a result or a removal. */
export async function showSuspended(answer) {
  if (!answer.related_suspended) return;
  const names = new Map((await ofEvent(answer)).map(({ market, name }) => [market, name]));
  openMessage("Related markets are suspended",
    h("p", "", "They have the same runners. Do the same in each, or choose Dismiss under The whole event."),
    answer.related_suspended.map((id) => link(names.get(id) ?? id, `#/operator/markets/${id}`)));
}
