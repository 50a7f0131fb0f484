// One chart: lines over time, what happened to the nodes on the same axis, and the values under the mouse, a finger or the arrow keys.

import { fill, h, refill, svg } from "./dom.js";
import { about, clock, count, rate } from "./format.js";
import { live } from "./live.js";

const [WIDTH, HEIGHT] = [600, 120];
/** A chart without a span shows at least this much time. */
const SPAN_MIN_MS = 60_000;
/** A key moves the cursor by this part of the width. */
const STEPS = /** @type {Record<string, number>} */ ({ ArrowLeft: -1 / 60, ArrowRight: 1 / 60, PageDown: -1 / 6, PageUp: 1 / 6, Home: -1, End: 1 });

/** @typedef {{at: number, ready: number, in_flight: number, came: number, done: number, oldest: number}} Sample */
/** @typedef {{name: string, of: (sample: Sample) => number, color: string}} Line */
/** @typedef {import("./live.js").NodeEvent} NodeEvent */

/** How each kind of line is told. @type {Record<string, (value: number) => string>} */
const UNITS = { messages: count, rate, age: about };

/**
 * A chart that can be drawn anew.
 * @param {string} title
 * @param {"messages" | "rate" | "age"} unit
 * @param {Line[]} lines
 * @param {(at: number | null) => void} [onpoint] hears where the reader points, so that other charts can show the same moment
 */
export function chart(title, unit, lines, onpoint) {
  const told = UNITS[unit];
  /** @type {{all: Sample[], events: NodeEvent[], begin: number, end: number, most: number}} */
  let shown = { all: [], events: [], begin: 0, end: 1, most: 1 };
  /** Where the cursor is, as a part of the width. The chart moves on below it. @type {number | null} */
  let part = null;
  const [legend, drawing, cursor] = [h("figcaption"), h("div", { class: "drawing" }), h("div", { class: "cursor", hidden: true })];
  const plot = h("div", {
    class: "plot", tabindex: 0, role: "slider", "aria-label": `${title}, by time`, "aria-valuemin": 0, "aria-valuemax": 100, "aria-valuenow": 100,
    onpointerdown: pointed, onpointermove: pointed, onkeydown: stepped, onblur: () => move(null),
    // What a finger pointed at stays when it is lifted: the finger was in the way.
    onpointerleave: (/** @type {PointerEvent} */ event) => event.pointerType === "touch" || move(null),
  }, drawing, cursor);

  const across = (/** @type {number} */ at) => (at - shown.begin) / (shown.end - shown.begin);
  const up = (/** @type {number} */ value) => (2 + (value / shown.most) * (HEIGHT - 4)) / HEIGHT;

  function pointed(/** @type {PointerEvent} */ event) {
    const box = plot.getBoundingClientRect();
    move((event.clientX - box.left) / box.width);
  }

  function stepped(/** @type {KeyboardEvent} */ event) {
    if (event.key === "Escape") move(null);
    if (!(event.key in STEPS) || event.altKey || event.metaKey) return;
    event.preventDefault();
    move((part ?? 1) + STEPS[event.key]);
  }

  function move(/** @type {number | null} */ to) {
    part = to === null ? null : Math.min(1, Math.max(0, across(shown.all[0]?.at ?? shown.end), to));
    const words = drawCursor();
    plot.setAttribute("aria-valuenow", String(Math.round(100 * (part ?? 1))));
    if (words) plot.setAttribute("aria-valuetext", words);
    else plot.removeAttribute("aria-valuetext");
    onpoint?.(part);
  }

  /** @returns {string} what it shows, in words */
  function drawCursor() {
    const sample = part === null ? undefined : sampleAt(shown.all, shown.begin + part * (shown.end - shown.begin));
    cursor.hidden = !sample;
    if (!sample) return "";
    const place = Math.max(0, across(sample.at));
    const near = shown.events.filter((event) => Math.abs(across(event.at) - place) < 0.015).slice(-3);
    cursor.style.setProperty("left", `${100 * place}%`);
    fill(cursor,
      lines.map((line) => h("i", { class: line.color, style: { bottom: `${100 * up(line.of(sample))}%` } })),
      h("div", { class: `values ${place > 0.5 ? "left" : "right"}` }, h("time", {}, clock(sample.at)),
        lines.map((line) => h("div", { class: `key ${line.color}` }, `${line.name} `, h("b", {}, told(line.of(sample))))),
        near.map((event) => h("div", {}, event.text))));
    return [clock(sample.at), ...lines.map((line) => `${line.name} ${told(line.of(sample))}`), ...near.map((event) => event.text)].join(", ");
  }

  return {
    element: /** @type {HTMLElement} */ (h("figure", { class: "chart" }, legend, plot)),
    /** Shows the cursor of another chart with the same span. @param {number | null} to */
    point(to) {
      part = to;
      drawCursor();
    },
    /** @param {Sample[]} samples @param {NodeEvent[]} [events] @param {number} [spanMs] absent: as far back as the samples go */
    show(samples, events = [], spanMs = undefined) {
      const end = samples.at(-1)?.at ?? live.at;
      const begin = end - (spanMs ?? Math.max(SPAN_MIN_MS, end - (samples[0]?.at ?? end)));
      const all = samples.filter((_, place) => (samples[place + 1]?.at ?? Infinity) > begin);
      const most = Math.max(1, ...all.flatMap((sample) => lines.map((line) => line.of(sample))));
      shown = { all, events: events.filter((event) => event.at >= begin), begin, end, most };
      const x = (/** @type {number} */ at) => (Math.max(0, across(at)) * WIDTH).toFixed(1);
      const drawn = lines.map((line) => svg("polyline", {
        points: all.map((sample) => `${x(sample.at)},${((1 - up(line.of(sample))) * HEIGHT).toFixed(1)}`).join(" "), class: `line ${line.color}`,
      }));
      const marks = shown.events.map((event) => svg("line", { x1: x(event.at), x2: x(event.at), y1: 0, y2: HEIGHT, class: `mark ${event.kind}` }));
      const now = all.at(-1);
      refill(legend, h("b", {}, title), lines.map((line) => h("span", { class: `key ${line.color}` }, `${line.name} `, h("b", {}, now ? told(line.of(now)) : "–"))));
      fill(drawing,
        svg("svg", { viewBox: `0 0 ${WIDTH} ${HEIGHT}`, preserveAspectRatio: "none", "aria-hidden": "true" }, marks, drawn),
        now && [h("span", { class: "top" }, told(most)), h("span", { class: "begin" }, clock(begin)), h("span", { class: "end" }, clock(end))]);
      drawCursor();
    },
  };
}

/** The sample nearest to a moment. The server leaves samples out where nothing changes, so there it is that very moment. @param {Sample[]} all @param {number} at */
function sampleAt(all, at) {
  const place = all.findIndex((sample) => sample.at >= at);
  if (place <= 0) return all.at(place);
  const [before, after] = [all[place - 1], all[place]];
  if (JSON.stringify({ ...before, at }) === JSON.stringify({ ...after, at })) return { ...after, at };
  return at - before.at < after.at - at ? before : after;
}
