// Handicap and goal-line markets: their runners, their scores and their results in words.

import { parseDecimal } from "../core/parse.js";

const LINES_MAX = 100;

/**
 * In quarters of a goal.
 * @param {string} text @param {string} name
 */
function parseLine(text, name) {
  const digits = text.trim().replace(/^[-−]/, "");
  const hundredths = parseDecimal(digits, 2, name);
  if (hundredths % 25) throw new Error(`The ${name} must be a multiple of 0.25.`);
  return (digits === text.trim() ? hundredths : -hundredths) / 25;
}

/**
 * A pair of runners for every line from the first to the last.
 * @param {boolean} isGoals @param {{ name: string }[]} pair @param {string} first @param {string} last
 */
export function lineRunners(isGoals, pair, first, last) {
  if (pair.length !== 2) throw new Error("A handicap market has two runners: the home team, and then the away team.");
  const [from, to] = [parseLine(first, "first line"), parseLine(last, "last line")].sort((a, b) => a - b);
  if (to - from >= LINES_MAX) throw new Error(`A market has at most ${LINES_MAX} lines.`);
  return Array.from({ length: to - from + 1 }, (_, at) => (from + at) / 4)
    .flatMap((line) => [{ ...pair[0], handicap: line }, { ...pair[1], handicap: isGoals ? line : -line }]);
}

/**
 * Names the runners that the result decides most narrowly.
 * @param {Runner[]} runners
 */
export function linesInWords(runners) {
  const paid = runners.filter(({ line_result }) => line_result === "WON" || line_result === "HALF_WON");
  const isOver = (/** @type {Runner} */ runner) =>
    runners[0].handicap && runners[0].handicap === runners[1].handicap && runner.selection === runners[1].selection;
  const closest = runners.slice(0, 2).flatMap((side) => paid.filter(({ selection }) => selection === side.selection)
    .sort((a, b) => ((a.handicap ?? 0) - (b.handicap ?? 0)) * (isOver(side) ? -1 : 1)).slice(0, 1));
  const words = closest.map(({ name, line_result }) => `${name} ${line_result === "WON" ? "wins" : "wins half"}.`);
  const pushed = runners.filter(({ line_result }) => line_result === "PUSH");
  // A score pushes one line at most, and an abandonment all that it leaves undecided.
  const rest = pushed.length > 2 ? [words.length && "Easier lines win.", `${pushed.length / 2} lines are void.`]
    : [pushed.length && `${pushed[0].name} is a push.`, words.length && "Easier lines win."];
  return [...words, ...rest].filter(Boolean).join(" ");
}
