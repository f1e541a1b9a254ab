// Bar plots of a conversation's traffic: the last day by hour, the last year by day.

import { h, svg } from "./dom.js";
import { DAY_MS, HOUR_MS, bytes, clock, count, dateTime } from "./format.js";

const WIDTH = 365;
const HEIGHT = 56;
const MONTHS = "Jan Feb Mar Apr May Jun Jul Aug Sep Oct Nov Dec".split(" ");

/**
 * @typedef {object} Period
 * @property {string} title
 * @property {string} unit
 * @property {number} stepMs
 * @property {number} steps
 * @property {(ms: number) => string} name Of one step.
 * @property {(ms: number) => string} tick Its label on the axis, or the empty text.
 */

/** @type {Period} */
export const DAY = {
  title: "Last 24 hours",
  unit: "an hour",
  stepMs: HOUR_MS,
  steps: 24,
  name: dateTime,
  tick: (ms) => (new Date(ms).getHours() % 4 === 0 ? clock(ms) : ""),
};

/** The collector's days are those of UTC. */
/** @type {Period} */
export const YEAR = {
  title: "Last year",
  unit: "a day",
  stepMs: DAY_MS,
  steps: 365,
  name: (ms) => new Date(ms).toISOString().slice(0, 10),
  tick: (ms) => (new Date(ms).getUTCDate() === 1 && MONTHS[new Date(ms).getUTCMonth()]) || "",
};

/**
 * @param {Period} period
 * @param {collector.TrafficPoint[]} all
 * @param {number} nowMs
 */
export function plot(period, all, nowMs) {
  const { stepMs, steps } = period;
  const startMs = (Math.floor(nowMs / stepMs) - steps + 1) * stepMs;
  const points = all.filter((point) => point.start_ms >= startMs && point.start_ms <= nowMs);
  const volume = (/** @type {collector.TrafficPoint} */ point) =>
    point.bytes_sent + point.bytes_received;
  const sum = (/** @type {"flows" | "bytes_sent" | "bytes_received"} */ field) =>
    points.reduce((total, point) => total + point[field], 0);
  const most = Math.max(0, ...points.map(volume));
  const pitch = WIDTH / steps;
  const x = (/** @type {number} */ ms) => ((ms - startMs) / stepMs) * pitch;
  const bars = points.map((point) => {
    const height = Math.max(1, (HEIGHT * volume(point)) / (most || 1));
    const box = { x: x(point.start_ms), y: HEIGHT - height, width: Math.max(1, pitch - 2), height };
    const title = `${period.name(point.start_ms)}: ${describe(point)}`;
    return svg("rect", box, svg("title", {}, title));
  });
  const ticks = Array.from({ length: steps }, (_, step) => startMs + step * stepMs)
    .filter((ms) => period.tick(ms) && x(ms) < WIDTH - 20)
    .map((ms) => svg("text", { x: x(ms), y: HEIGHT + 13 }, period.tick(ms)));
  const total = describe({
    flows: sum("flows"),
    bytes_sent: sum("bytes_sent"),
    bytes_received: sum("bytes_received"),
  });
  const summary = points.length ? total : "Nothing counted";
  const label = `${period.title}: ${summary}`;
  const axes = svg("path", { d: `M0 0.5h${WIDTH}M0 ${HEIGHT + 0.5}h${WIDTH}` });
  const peak = most > 0 && h("small", {}, `at most ${bytes(most)} ${period.unit}`);
  return h(
    "figure",
    { class: "plot" },
    h("figcaption", {}, h("b", {}, period.title), peak),
    svg(
      "svg",
      { viewBox: `0 0 ${WIDTH + 8} ${HEIGHT + 16}`, role: "img", "aria-label": label },
      axes,
      bars,
      ticks,
    ),
    h("small", { "aria-hidden": "true" }, summary),
  );
}

/** @param {Omit<collector.TrafficPoint, "start_ms">} point */
function describe({ bytes_sent: sent, bytes_received: received, flows }) {
  return `${bytes(sent)} sent, ${bytes(received)} received, ${count(flows, "new connection")}`;
}
