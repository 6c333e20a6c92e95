// A match's score in words.

/**
 * Empty before the first report.
 * @param {Match | undefined} match
 */
export function scoreText(match) {
  if (!match?.live) return "";
  const { home, away, live, half_time, full_time } = match;
  const half = half_time ? ` (half-time ${half_time.home}-${half_time.away})` : "";
  return `${full_time ? "Full time: " : ""}${home} ${live.home}-${live.away} ${away}${half}`;
}
