// Names the systems, and counts their lines and returns as the node does.

/** @type {[name: string, legs: number, smallestLine: number][]} */
const FULL_COVERS = [
  ["Trixie", 3, 2], ["Patent", 3, 1], ["Yankee", 4, 2], ["Lucky 15", 4, 1], ["Canadian", 5, 2], ["Lucky 31", 5, 1],
  ["Heinz", 6, 2], ["Lucky 63", 6, 1], ["Super Heinz", 7, 2], ["Goliath", 8, 2],
];

/** @param {number} from @param {number} to */
const range = (from, to) => Array.from({ length: to - from + 1 }, (_, index) => from + index);

/**
 * The systems for this many legs. The first is the default.
 * @param {number} legs @returns {{ name: string, sizes: number[] }[]}
 */
export function systemsFor(legs) {
  if (legs < 2) return [{ name: "Single", sizes: [1] }];
  return [
    { name: "Accumulator", sizes: [legs] },
    ...FULL_COVERS.filter((cover) => cover[1] === legs).map(([name, , from]) => ({ name, sizes: range(from, legs) })),
    ...range(1, legs - 1).map((size) =>
      ({ name: ["Singles", "Doubles", "Trebles"][size - 1] ?? `${size}-folds`, sizes: [size] })),
  ];
}

/** @param {Ticket} ticket */
export function systemName({ legs, sizes, each_way }) {
  const known = systemsFor(legs.length).find((system) => String(system.sizes) === String(sizes));
  return `${known?.name ?? `Lines of ${sizes.join(", ")}`}${each_way ? ", each-way" : ""}`;
}

/**
 * The sum over all lines of the product of their legs' values, each of which is a multiple of `1 / one`. The result is
 * a multiple of `1 / one ** values.length`.
 * @param {number[]} values @param {bigint} one @param {number[]} sizes
 */
function sumOfLines(values, one, sizes) {
  // After each leg, `sums[size]` covers the lines of that size among the legs so far.
  let sums = [1n];
  for (const value of values) {
    sums = [...sums, 0n].map((sum, size) => sum * one + (sums[size - 1] ?? 0n) * BigInt(value));
  }
  return sizes.reduce((total, size) => total + sums[size], 0n);
}

/** @param {number} legs @param {number[]} sizes */
export const lineCount = (legs, sizes) => Number(sumOfLines(Array(legs).fill(1), 1n, sizes));

/**
 * The return if every leg wins, rounded down once.
 * @param {number} unit @param {{ price: number, divisor: number }[]} legs @param {number[]} sizes
 * @param {boolean} eachWay
 */
export function greatestReturn(unit, legs, sizes, eachWay) {
  // Hundredths times 20, which both divisors divide.
  const one = 2000n;
  const win = sumOfLines(legs.map(({ price }) => price * 20), one, sizes);
  const placed = legs.map(({ price, divisor }) => 2000 + ((price - 100) * 20) / divisor);
  return (BigInt(unit) * (win + (eachWay ? sumOfLines(placed, one, sizes) : 0n))) / one ** BigInt(legs.length);
}
