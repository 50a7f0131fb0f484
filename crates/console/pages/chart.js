// Lines over the last hour, with what happened to the nodes on the same axis.

import { fill, h, svg } from "./dom.js";
import { about, clock, count, rate } from "./format.js";
import { live } from "./live.js";

const [WIDTH, HEIGHT] = [600, 120];
const HOUR_MS = 3_600_000;

/** @typedef {{at: number, ready: number, in_flight: number, came: number, done: number, oldest: number}} Sample */
/** @typedef {{name: string, of: (sample: Sample) => number, color: string}} Line */

/** How each kind of line is told. @type {Record<string, (value: number) => string>} */
const UNITS = { messages: count, rate, age: about };

/** @param {[number, number, number, number, number, number][]} samples as the server sends them @returns {Sample[]} */
export function samples(samples) {
  return samples.map(([at, ready, in_flight, came, done, oldest]) => ({ at, ready, in_flight, came, done, oldest }));
}

/**
 * A chart that can be drawn anew.
 * @param {string} title
 * @param {"messages" | "rate" | "age"} unit
 * @param {Line[]} lines
 * @returns {{element: HTMLElement, show: (samples: Sample[], events?: import("./live.js").NodeEvent[]) => void}}
 */
export function chart(title, unit, lines) {
  const told = UNITS[unit];
  const figure = h("div", { class: "plot" });
  const legend = h("figcaption");
  const element = h("figure", { class: "chart" }, legend, figure);
  return {
    element,
    show(all, events = []) {
      const end = all.at(-1)?.at ?? live.at;
      const begin = Math.max(end - HOUR_MS, Math.min(all[0]?.at ?? end, end - 60_000));
      const most = Math.max(1, ...all.flatMap((sample) => lines.map((line) => line.of(sample))));
      const x = (/** @type {number} */ at) => ((Math.max(at, begin) - begin) / (end - begin)) * WIDTH;
      const y = (/** @type {number} */ value) => HEIGHT - (value / most) * (HEIGHT - 4) - 2;
      const drawn = lines.map((line) => {
        const points = all.map((sample) => `${x(sample.at).toFixed(1)},${y(line.of(sample)).toFixed(1)}`);
        return svg("polyline", { points: points.join(" "), class: `line ${line.color}` });
      });
      const marks = events.filter((event) => event.at >= begin).map((event) => {
        const at = x(event.at).toFixed(1);
        const mark = svg("line", { x1: at, x2: at, y1: 0, y2: HEIGHT, class: `mark ${event.kind}` });
        mark.append(svg("title", {}, `${clock(event.at)} ${event.text}`));
        return mark;
      });
      const now = all.at(-1);
      const summary = lines.map((line) => `${line.name} ${now ? told(line.of(now)) : "unknown"}`).join(", ");
      fill(legend, h("b", {}, title), lines.map((line) =>
        h("span", { class: `key ${line.color}` }, `${line.name} `, h("b", {}, now ? told(line.of(now)) : "–"))));
      fill(figure,
        svg("svg", { viewBox: `0 0 ${WIDTH} ${HEIGHT}`, preserveAspectRatio: "none", role: "img", "aria-label": `${title}: ${summary}` }, marks, drawn),
        h("span", { class: "top" }, told(most)),
        h("span", { class: "begin" }, clock(begin)),
        h("span", { class: "end" }, clock(end)));
    },
  };
}

/** The three charts of a queue, or of all of them. */
export function charts() {
  const all = [
    chart("Messages", "messages", [
      { name: "waiting", of: (sample) => sample.ready, color: "blue" },
      { name: "being worked on", of: (sample) => sample.in_flight, color: "violet" },
    ]),
    chart("Speed", "rate", [
      { name: "coming", of: (sample) => sample.came, color: "blue" },
      { name: "done", of: (sample) => sample.done, color: "green" },
    ]),
    chart("Oldest waiting", "age", [{ name: "for", of: (sample) => sample.oldest, color: "amber" }]),
  ];
  return {
    element: h("div", { class: "charts" }, all.map((one) => one.element)),
    /** @param {Sample[]} samples @param {import("./live.js").NodeEvent[]} events */
    show(samples, events) {
      for (const one of all) one.show(samples, events);
    },
  };
}
