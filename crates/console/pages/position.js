// A place in a stream: the controls that choose one, and the picture of where a group stands.

import { field, h } from "./dom.js";
import { clock, count } from "./format.js";
import { given } from "./forms.js";
import { live } from "./live.js";

/** @typedef {"earliest" | "latest" | {offset: string} | {time: string}} Position as the console's server reads it */
/** @typedef {import("./live.js").Kept} Kept */

const KINDS = { earliest: "the start of the stream", latest: "the end of the stream", time: "a time", offset: "an offset" };

/**
 * @param {string} label
 * @param {keyof KINDS} first the kind that is chosen at first
 * @param {Partial<KINDS>} [words] other words for some kinds
 * @returns {{fields: Element[], read: () => Position}} `read` throws while the place is not filled in
 */
export function positionControl(label, first, words = {}) {
  const follow = () => {
    [timeField.hidden, offsetField.hidden] = [kind.value !== "time", kind.value !== "offset"];
  };
  const kind = h("select", { value: first, oninput: follow }, Object.entries({ ...KINDS, ...words }).map(([value, text]) => h("option", { value }, text)));
  const time = h("input", { type: "datetime-local", step: 1, value: localTime(live.at || Date.now()) });
  // As text, since a number would round a large offset.
  const offset = h("input", { inputmode: "numeric", autocomplete: "off", placeholder: "0" });
  const [timeField, offsetField] = [field(`Time, in ${Intl.DateTimeFormat().resolvedOptions().timeZone}`, time), field("Offset", offset)];
  follow();
  return {
    fields: [field(label, kind), timeField, offsetField],
    read() {
      if (kind.value === "time") {
        const text = given(time);
        if (text === null) throw new Error("give a date and a time");
        return { time: new Date(text).toISOString() };
      }
      if (kind.value !== "offset") return kind.value;
      const digits = offset.value.trim().replaceAll(",", "");
      if (!/^\d+$/.test(digits)) throw new Error("give an offset: a whole number from 0");
      return { offset: digits };
    },
  };
}

/** A time in this browser's zone, as a control has it. @param {number} at */
function localTime(at) {
  return new Date(at - new Date(at).getTimezoneOffset() * 60_000).toISOString().slice(0, "2026-01-31T06:00:00".length);
}

/**
 * All that a stream keeps, as a bar: what a group is done with, what it works on, and what lies ahead.
 * @param {Kept} stream
 * @param {import("./live.js").Place} group
 * @param {number | null} [target] the offset that it would be moved to
 */
export function lane({ first_offset: first, end_offset: end }, { oldest_pending_offset: pending, next_offset: next }, target = null) {
  // The stream and the group were asked at two moments, so an offset may lie outside.
  const part = (/** @type {number} */ offset) => `${(100 * (end > first ? Math.min(1, Math.max(0, (offset - first) / (end - first))) : 1)).toFixed(1)}%`;
  const words = `done before offset ${count(pending)}, continues at offset ${count(next)}; the stream ends at ${count(end)}`;
  return h("span", { class: "lane", role: "img", "aria-label": words, title: words, style: { "--done-to": part(pending), "--next": part(next) } },
    h("i"), target !== null && h("i", { class: "target", style: { "--next": part(target) } }));
}

/** What the two ends of a lane are. @param {Kept} stream */
export function laneEnds({ first_offset: first, end_offset: end, messages, first_at, last_at }) {
  if (messages === 0) return h("span", { class: "lane-ends" }, `it is empty; the next offset is ${count(end)}`);
  return h("span", { class: "lane-ends" }, h("span", {}, `${count(first)} · ${clock(first_at)}`), " ", h("span", {}, `${count(end - 1)} · ${clock(last_at)}`));
}

export function laneLegend() {
  return h("ul", { class: "legend" }, [["done", "done"], ["working", "in flight or waiting for a retry"], ["ahead", "not delivered yet"]]
    .map(([kind, words]) => h("li", { class: kind }, words)));
}
