// The charts of a queue, or of all queues together, over a time that the reader chooses.

import { choices, fill, h, remember } from "./dom.js";
import { clock } from "./format.js";
import { live, outage, watch } from "./live.js";
import { chart } from "./plot.js";
import { get, poll } from "./server.js";

const HISTORY_EVERY_MS = 10_000;
/** How many of this page's own snapshots are drawn. The server's samples are further apart. */
const SEEN_MAX = 300;
/** The spans by their names in the address. @type {Map<string, {words: string, ms: number}>} */
const SPANS = new Map([
  ["5m", { words: "5 min", ms: 300_000 }],
  ["1h", { words: "1 h", ms: 3_600_000 }],
  ["6h", { words: "6 h", ms: 21_600_000 }],
  ["24h", { words: "24 h", ms: 86_400_000 }],
]);
const [SHORTEST, USUAL] = ["5m", "1h"];

/** @typedef {import("./plot.js").Sample} Sample */

/** @type {Record<string, [string, "messages" | "rate" | "age", import("./plot.js").Line[]]>} */
const KINDS = {
  messages: ["Messages", "messages", [
    { name: "waiting", of: (sample) => sample.ready, color: "blue" },
    { name: "in flight", of: (sample) => sample.in_flight, color: "violet" },
  ]],
  speed: ["Throughput", "rate", [
    { name: "coming", of: (sample) => sample.came, color: "blue" },
    { name: "done", of: (sample) => sample.done, color: "green" },
  ]],
  oldest: ["Oldest waiting", "age", [{ name: "for", of: (sample) => sample.oldest, color: "amber" }]],
};

/**
 * Charts with a choice of time, which is `span` in the address. They fetch and follow their figures by themselves.
 * @param {string[]} [kinds] which of `messages`, `speed` and `oldest`
 * @param {(events: import("./live.js").NodeEvent[]) => void} [onevents] hears what happened to the nodes in that time, the oldest first
 * @returns {{element: HTMLElement, follow: (id: number | null) => void, close: () => void}} `follow` names the queue; null is all of them
 */
export function charts(kinds = Object.keys(KINDS), onevents = undefined) {
  const asked = new URLSearchParams(location.search).get("span") ?? "";
  /** Empty until the reader chooses. */
  let chosen = SPANS.has(asked) ? asked : "";
  /** @type {number | null | undefined} */
  let id;
  /** @type {{samples: Sample[], events: import("./live.js").NodeEvent[]}} */
  let past = { samples: [], events: [] };
  /** @type {Sample[]} */
  let seen = [];
  let [endPoll, pressed] = [() => {}, ""];
  const [buttons, note] = [h("div"), h("span", { class: "note" })];
  /** @type {ReturnType<typeof chart>[]} */
  const all = kinds.map((kind) => chart(...KINDS[kind], (part) => all.forEach((one) => one.point(part))));
  const msOf = (/** @type {string} */ span) => SPANS.get(span)?.ms ?? 0;

  function fetchAnew() {
    endPoll();
    if (id === undefined) return;
    const wanted = [id, chosen];
    endPoll = poll(HISTORY_EVERY_MS, async () => {
      // The banner says what is wrong.
      const told = await get("history", { id, span_ms: msOf(chosen || USUAL) }).catch(() => null);
      if (!told || wanted[0] !== id || wanted[1] !== chosen) return;
      const samples = told.samples.map((/** @type {number[]} */ [at, ready, in_flight, came, done, oldest]) => ({ at, ready, in_flight, came, done, oldest }));
      past = { samples, events: told.events };
      show();
    });
  }

  function choose(/** @type {string} */ span) {
    [chosen, pressed] = [span, span];
    remember({ span });
    fetchAnew();
    show();
  }

  function show() {
    const now = id === undefined || !live.connected || outage() ? null : sampleOf(id);
    if (now && now.at > (seen.at(-1)?.at ?? 0)) {
      // A tab that was hidden has a gap, which the server's samples fill.
      seen = now.at - (seen.at(-1)?.at ?? 0) > HISTORY_EVERY_MS ? [now] : [...seen.slice(1 - SEEN_MAX), now];
    }
    const samples = [...past.samples.filter((sample) => sample.at < (seen[0]?.at ?? Infinity)), ...seen];
    const since = samples[0]?.at ?? live.at;
    const span = chosen || (live.at - since < msOf(SHORTEST) ? SHORTEST : USUAL);
    if (pressed !== span) fill(buttons, choices("Time range of the charts", [...SPANS].map(([name, { words }]) => [name, words]), span, choose));
    pressed = span;
    fill(note, samples.length > 0 && since > live.at - msOf(span) ? `Recorded since ${clock(since)}.` : "");
    const known = new Map([...past.events, ...live.events].map((event) => [`${event.at} ${event.text}`, event]));
    const events = [...known.values()].filter((event) => event.at >= live.at - msOf(span)).sort((one, other) => one.at - other.at);
    for (const one of all) one.show(samples, events, msOf(span));
    if (events.length > 0 || past.samples.length > 0) onevents?.(events);
  }

  const endWatch = watch(show);
  return {
    element: h("div", {}, h("div", { class: "span" }, buttons, note), h("div", { class: "charts" }, all.map((one) => one.element))),
    follow(wanted) {
      if (wanted === id) return;
      [id, past, seen] = [wanted, { samples: [], events: [] }, []];
      fetchAnew();
      show();
    },
    close() {
      id = undefined;
      endWatch();
      endPoll();
    },
  };
}

/** A queue, or all of them together, at the last look. @param {number | null} id @returns {Sample | null} */
function sampleOf(id) {
  const one = id === null ? null : live.queues.get(id) ?? live.groups.get(id);
  if (one === undefined) return null;
  const sum = { at: live.at, ready: 0, in_flight: 0, came: 0, done: 0, oldest: 0 };
  for (const queue of one ? [one] : [...live.queues.values(), ...live.groups.values()]) {
    sum.ready += queue.ready;
    sum.in_flight += queue.in_flight;
    // What comes to a group has come to its stream.
    sum.came += one || !("group" in queue) ? queue.came : 0;
    sum.done += queue.done;
    sum.oldest = Math.max(sum.oldest, queue.oldest_at ? (live.at - queue.oldest_at) / 1000 : 0);
  }
  return sum;
}
