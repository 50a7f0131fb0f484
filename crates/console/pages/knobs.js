// The playground's settings: in the address, and as controls.

import { field, fill, h, remember } from "./dom.js";
import { about, rate } from "./format.js";

const WORKERS_MAX = 12;
const READERS_WITH_STREAM = 3;
const RATES = [0, 1, 2, 5, 10, 20, 50, 100, 200, 500, 1000];
const TIMES = [0, 10, 50, 100, 200, 500, 1000, 2000, 5000];
const FAILS = [0, 5, 10, 20, 40, 60, 80, 100];

/** @typedef {{ms: number, fails: number}} Worker */
/** @typedef {{exchange: string, stream: boolean, rate: number, workers: Worker[], ttl_ms: number | null, limit: number | null, overflow: string, prefetch: number}} Settings */

/** @param {URLSearchParams} query @returns {Settings} */
export function readSettings(query) {
  const number = (/** @type {string} */ name, /** @type {any} */ other) => (query.get(name) && Number.isFinite(Number(query.get(name))) ? Number(query.get(name)) : other);
  const workers = (query.get("workers") ?? "200:0,200:0").split(",").filter((worker) => worker && worker !== "none").map((worker) => {
    const [ms, fails] = worker.split(":").map(Number);
    return { ms: ms || 0, fails: fails || 0 };
  });
  return {
    exchange: query.get("exchange") ?? "default", stream: query.has("stream"), rate: number("rate", 5), workers: workers.slice(0, WORKERS_MAX),
    ttl_ms: number("ttl", null), limit: number("limit", null), overflow: query.get("overflow") ?? "reject", prefetch: number("prefetch", 1),
  };
}

/** Writes them into the address. @param {Settings} settings */
export function rememberSettings({ workers, ttl_ms, ...rest }) {
  remember({ ...rest, ttl: ttl_ms, workers: workers.map((worker) => `${worker.ms}:${worker.fails}`).join(",") || "none" });
}

/**
 * @param {Settings} settings changed in place
 * @param {[string, string][]} exchanges the types, each with its words
 * @param {() => void} turned
 */
export function knobs(settings, exchanges, turned) {
  const choice = (/** @type {string} */ label, /** @type {keyof Settings} */ name, /** @type {[any, string][]} */ offered) => {
    // An address may say what the list does not offer.
    const values = offered.some(([value]) => value === settings[name]) ? offered : [...offered, [settings[name], String(settings[name])]];
    const select = h("select", { onchange: () => {
      /** @type {any} */ (settings)[name] = values[select.selectedIndex][0];
      turned();
    } }, values.map(([value, words]) => h("option", { selected: settings[name] === value }, words)));
    return field(label, select);
  };
  /** A slider over stops that are far apart, for one property of an object. */
  const slider = (/** @type {string} */ label, /** @type {number[]} */ stops, /** @type {any} */ of, /** @type {string} */ name, /** @type {(value: number) => string} */ told) => {
    const at = stops.reduce((best, stop, place) => (Math.abs(stop - of[name]) < Math.abs(stops[best] - of[name]) ? place : best), 0);
    const shown = h("b", {}, told(of[name]));
    const input = h("input", { type: "range", min: 0, max: stops.length - 1, value: at, "aria-valuetext": told(of[name]), oninput: () => {
      of[name] = stops[Number(input.value)];
      fill(shown, told(of[name]));
      input.setAttribute("aria-valuetext", told(of[name]));
      turned();
    } });
    return h("label", { class: "field" }, h("span", {}, label, " ", shown), input);
  };
  const workers = h("div", { class: "crew" });
  const change = (/** @type {() => unknown} */ how) => () => {
    how();
    draw();
    turned();
  };
  const draw = () => fill(workers,
    settings.workers.map((worker, place) => h("fieldset", {}, h("legend", {}, `Worker ${place + 1}`),
      slider("takes", TIMES, worker, "ms", (ms) => about(ms / 1000)),
      slider("fails", FAILS, worker, "fails", (fails) => `${fails} %`),
      h("button", { type: "button", "aria-label": `remove worker ${place + 1}`, title: "Remove", onclick: change(() => settings.workers.splice(place, 1)) }, "×"))),
    h("button", { type: "button", disabled: settings.workers.length >= WORKERS_MAX, onclick: change(() => settings.workers.push({ ms: 200, fails: 0 })) }, "Add a worker"));
  draw();
  const exchange = choice("Exchange", "exchange", exchanges);
  const stream = h("input", { type: "checkbox", checked: settings.stream, onchange: change(() => {
    settings.stream = stream.checked;
    exchange.hidden = stream.checked;
    // A worker for the queue, and one for each group.
    while (stream.checked && settings.workers.length < READERS_WITH_STREAM) settings.workers.push({ ms: 200, fails: 0 });
  }) });
  exchange.hidden = settings.stream;
  return h("div", { class: "controls" },
    h("label", { class: "check" }, stream, h("span", {}, "A stream beside a queue")), exchange,
    slider("Messages", RATES, settings, "rate", rate),
    workers,
    choice("Messages expire", "ttl_ms", [[null, "never"], [1000, "after 1 s"], [2000, "after 2 s"], [5000, "after 5 s"], [30000, "after 30 s"]]),
    choice("Queue limit", "limit", [[null, "no limit"], [10, "10 messages"], [20, "20 messages"], [100, "100 messages"], [1000, "1,000 messages"]]),
    choice("When it is full", "overflow", [["reject", "it refuses new ones"], ["drop", "it drops the oldest"], ["dead_letter", "it dead-letters the oldest"]]),
    choice("Prefetch per worker", "prefetch", [[1, "1 message"], [5, "5 messages"], [20, "20 messages"], [100, "100 messages"]]));
}
