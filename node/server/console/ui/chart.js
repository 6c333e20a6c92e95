// Time series on a canvas, as lines, bars or marks.

import { h, patch } from "../core/dom.js";
import { clock, dateTime } from "../core/format.js";

const MARGIN = { left: 62, right: 16, top: 10, bottom: 24 };
const DAY_MS = 86400000;

/**
 * @typedef {object} Series
 * @property {string} name
 * @property {"line" | "bars" | "up" | "down"} kind `up` and `down` are triangular marks.
 * @property {"accent" | "back" | "lay" | "warn" | "bad" | "muted"} colour
 * @property {[at: number, value: number | null][]} points Oldest first. `null` breaks a line.
 *
 * @typedef {object} Plot
 * @property {Series[]} series
 * @property {number} from
 * @property {number} to
 * @property {number} stepMs The time that one point covers.
 * @property {(value: number) => string} format Gets integers on the axis.
 * @property {boolean} [fit] Fits the axis to the values instead of starting at zero.
 */

/**
 * The legend gives the latest values, or those under the pointer.
 * @param {AbortSignal} signal @param {string} label @param {string} [classes]
 */
export function chart(signal, label, classes = "") {
  const [canvas, legend] = [h("canvas", { role: "img", "aria-label": label }), h("div", "legend")];
  /** @type {Plot | undefined} */
  let plot;
  /** @type {number | undefined} */
  let pointerX;
  function redraw() {
    if (!plot || !canvas.clientWidth) return;
    const { from, to } = plot;
    const share = pointerX && (pointerX - MARGIN.left) / (canvas.clientWidth - MARGIN.left - MARGIN.right);
    const at = share && share > 0 && share <= 1 ? from + share * (to - from) : undefined;
    paint(canvas, plot, at);
    patch(legend, legendItems(plot, at));
  }
  canvas.onpointermove = canvas.onpointerleave = (event) => {
    pointerX = event.type === "pointermove" ? event.offsetX : undefined;
    redraw();
  };
  const observer = new ResizeObserver(redraw);
  observer.observe(canvas);
  signal.addEventListener("abort", () => observer.disconnect());
  matchMedia("(prefers-color-scheme: dark)").addEventListener("change", redraw, { signal });
  return {
    element: h("div", `chart ${classes}`, legend, canvas),
    /** @param {Plot} next */
    draw(next) {
      plot = next;
      redraw();
    },
  };
}

/** @param {Plot} plot @param {number} [at] */
function legendItems({ series, format, stepMs }, at) {
  const items = series.map(({ name, kind, colour, points }) => {
    const [time = 0, value = null] = points.filter(([time]) => !at || time <= at + stepMs / 2).at(-1) ?? [];
    const shown = value == null || (at && kind === "bars" && time < at - stepMs) ? "–" : format(value);
    const symbol = { line: "━", bars: "■", up: "▲", down: "▼" }[kind];
    return h("span", "", h("i", { class: `ink-${colour}`, "aria-hidden": "true" }, symbol), name, h("b", "", shown));
  });
  return [items, at && h("span", "", clock(at))];
}

/**
 * Round bounds and a step of 1, 2 or 5 times a power of ten.
 * @param {Plot} plot @param {number} lines
 */
function valueAxis({ series, fit }, lines) {
  const values = series.flatMap(({ points }) => points.flatMap(([, value]) => value ?? []));
  const max = values.reduce((a, b) => Math.max(a, b), 0);
  const min = fit ? values.reduce((a, b) => Math.min(a, b), max) : 0;
  const rough = Math.max((max - min) / lines, 1);
  const power = 10 ** Math.floor(Math.log10(rough));
  const step = power * ([1, 2, 5].find((factor) => factor * power >= rough) ?? 10);
  return { low: Math.max(Math.ceil(min / step) - 1, 0) * step, high: (Math.floor(max / step) + 1) * step, step };
}

/** @param {HTMLCanvasElement} canvas @param {Plot} plot @param {number} [at] The pointer's time. */
function paint(canvas, plot, at) {
  const { clientWidth: width, clientHeight: height } = canvas;
  [canvas.width, canvas.height] = [width * devicePixelRatio, height * devicePixelRatio];
  const pen = /** @type {CanvasRenderingContext2D} */ (canvas.getContext("2d"));
  const style = getComputedStyle(canvas);
  const [right, bottom, span] = [width - MARGIN.right, height - MARGIN.bottom, Math.max(plot.to - plot.from, 1)];
  const { low, high, step } = valueAxis(plot, height / 45);
  const x = (/** @type {number} */ time) => MARGIN.left + ((time - plot.from) / span) * (right - MARGIN.left);
  const y = (/** @type {number} */ value) => bottom - ((value - low) / (high - low)) * (bottom - MARGIN.top);
  const ink = (/** @type {string} */ name) => (pen.fillStyle = pen.strokeStyle = style.getPropertyValue(`--${name}`));
  pen.scale(devicePixelRatio, devicePixelRatio);
  pen.font = `11px ${style.fontFamily}`;
  pen.textAlign = "right";
  for (let value = low; value <= high; value += step) {
    ink("line");
    pen.fillRect(MARGIN.left, Math.round(y(value)), right - MARGIN.left, 1);
    ink("muted");
    pen.fillText(plot.format(value), MARGIN.left - 8, y(value) + 4);
  }
  const labels = Math.max(Math.floor(width / 170), 1);
  for (let index = 0; index <= labels; index++) {
    const time = plot.from + (span * index) / labels;
    pen.textAlign = index === 0 ? "left" : index === labels ? "right" : "center";
    pen.fillText(span >= DAY_MS ? dateTime(time) : clock(time), x(time), height - 6);
  }
  if (at) pen.fillRect(x(at), MARGIN.top, 1, bottom - MARGIN.top);
  const barWidth = Math.min(Math.max((x(plot.stepMs) - x(0)) * 0.7, 1), 12);
  for (const { kind, colour, points } of plot.series) {
    ink(colour);
    trace(pen, kind, points.map(([time, value]) => (value == null ? null : [x(time), y(value)])), barWidth, bottom);
  }
}

/**
 * @param {CanvasRenderingContext2D} pen @param {Series["kind"]} kind @param {(number[] | null)[]} points In pixels.
 * @param {number} barWidth @param {number} bottom
 */
function trace(pen, kind, points, barWidth, bottom) {
  Object.assign(pen, { lineWidth: 1.75, lineJoin: "round", lineCap: "round" }).beginPath();
  points.forEach((point, index) => {
    if (!point) return;
    const [x, y] = point;
    if (kind === "bars") {
      pen.rect(x - barWidth / 2, y, barWidth, bottom - y);
    } else if (kind === "line") {
      if (!points[index - 1]) pen.moveTo(x - 1, y);
      pen.lineTo(x, y);
    } else {
      const tip = kind === "up" ? -6 : 6;
      pen.moveTo(x, y + tip);
      pen.lineTo(x - 7, y - tip);
      pen.lineTo(x + 7, y - tip);
    }
  });
  if (kind === "line") pen.stroke();
  else pen.fill();
}
