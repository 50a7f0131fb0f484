// The playground: turn something, and see within seconds what it does to real messages in real queues.

import { chart } from "./chart.js";
import { action, field, fill, h } from "./dom.js";
import { about, count, many, rate } from "./format.js";
import { get, post } from "./server.js";
import { LEGEND, Scene } from "./scene.js";

const DRAWN_PER_SECOND = 200;
const WORKERS_MAX = 12;
const RATES = [0, 1, 2, 5, 10, 20, 50, 100, 200, 500, 1000];
const TIMES = [0, 10, 50, 100, 200, 500, 1000, 2000, 5000];
const TURN_AFTER_MS = 250;
const AGAIN_AFTER_MS = 1_000;
/** Figures of the last minutes are in the charts. */
const SAMPLES_MAX = 300;
/** So many messages are remembered that were taken before their confirm was heard of. */
const TAKEN_MAX = 2_000;
/** The speed is that of so many seconds. */
const REACHED_OVER = 5;

/** @typedef {{ms: number, fails: number}} Worker */
/** @typedef {{exchange: string, rate: number, workers: Worker[], ttl_ms: number | null, limit: number | null, overflow: string, prefetch: number}} Settings */

/** The exchanges to choose from, and how many queues a message reaches on average. @type {Record<string, {label: string, copies: number}>} */
const EXCHANGES = {
  default: { label: "by the queue's name", copies: 1 },
  direct: { label: "by the key", copies: 1 },
  fanout: { label: "a copy for each", copies: 2 },
  topic: { label: "by patterns", copies: 4 / 3 },
  headers: { label: "by headers", copies: 4 / 3 },
};

/** Worth a try: each shows one thing. */
const TRIES = [
  ["Too few workers", "rate=20&workers=100:0"],
  ["A worker that fails", "rate=10&workers=100:0,100:60"],
  ["A message that nobody can work on", "rate=2&workers=50:100"],
  ["Messages that come too late", "rate=20&workers=100:0&ttl=2000"],
  ["A full queue refuses", "rate=20&workers=100:0&limit=20"],
  ["A full queue drops the oldest", "rate=20&workers=100:0&limit=20&overflow=drop"],
  ["One message for many queues", "exchange=fanout&rate=10&workers=50:0,50:0"],
];

/** @param {URLSearchParams} query @returns {Settings} */
function read(query) {
  const number = (/** @type {string} */ name, /** @type {any} */ other) => (query.get(name) ? Number(query.get(name)) : other);
  const workers = (query.get("workers") ?? "200:0,200:0").split(",").filter(Boolean).map((worker) => {
    const [ms, fails] = worker.split(":").map(Number);
    return { ms: ms || 0, fails: fails || 0 };
  });
  return {
    exchange: query.get("exchange") ?? "default", rate: number("rate", 5), workers: workers.slice(0, WORKERS_MAX), ttl_ms: number("ttl", null),
    limit: number("limit", null), overflow: query.get("overflow") ?? "reject", prefetch: number("prefetch", 1),
  };
}

/** As an address keeps them. @param {Settings} settings */
function written(settings) {
  const workers = settings.workers.map((worker) => `${worker.ms}:${worker.fails}`).join(",");
  const pairs = { exchange: settings.exchange, rate: settings.rate, workers, ttl: settings.ttl_ms, limit: settings.limit, overflow: settings.overflow, prefetch: settings.prefetch };
  return Object.entries(pairs).filter(([, value]) => value !== null).map(([name, value]) => `${name}=${value}`).join("&");
}

/** @param {URLSearchParams} query */
export function playgroundPage(query) {
  const settings = read(query);
  const stage = h("div", { class: "stage" });
  const canvas = h("canvas", { "aria-hidden": "true" });
  /** @type {Map<string, any>} */
  const boxes = new Map();
  const scene = new Scene(canvas, (name) => boxes.get(name));
  const [said, note, losses, code] = [h("p", { role: "status", class: "said" }), h("p", { class: "note" }), h("dl", { class: "totals" }), h("div")];
  const speed = chart("Messages", "rate", [
    { name: "coming", of: (sample) => sample.came, color: "blue" }, { name: "done", of: (sample) => sample.done, color: "green" },
  ]);
  const waits = chart("Waiting time of 95 in 100", "age", [{ name: "up to", of: (sample) => sample.oldest, color: "amber" }]);
  /** @type {import("./chart.js").Sample[]} */
  let samples = [];
  let [id, closed, copies] = [0, false, 1];
  const short = h("p", { class: "note", role: "status" });
  /** @type {any} */
  let before = null;
  /** @type {EventSource | null} */
  let source = null;

  function play() {
    if (closed) return;
    const asked = new URLSearchParams({ settings: JSON.stringify(settings) });
    source = new EventSource(`/api/playground?${asked}`);
    source.onmessage = (message) => take(JSON.parse(message.data));
    source.onerror = async () => {
      source?.close();
      const why = await get("console").then(() => "", (error) => error.message);
      fill(said, why || "The playground begins again.");
      setTimeout(play, AGAIN_AFTER_MS);
    };
  }

  function take(/** @type {any} */ told) {
    for (const event of told.events) {
      if (event[0] === "began") begin(event[1]);
      else scene.take(event);
      noteUrgent(event);
    }
    if (told.counts) show(told);
  }

  /** When messages with priority were sent, and taken. Both are heard of in any order. */
  const taken = new Map();
  let [urgentSaid, urgentAt] = ["", 0];
  function noteUrgent(/** @type {any[]} */ [what, number, , isUrgent]) {
    if (what === "received" && !taken.has(number)) taken.set(number, Date.now());
    if (taken.size > TAKEN_MAX) taken.delete(taken.keys().next().value);
    if (what === "published" && isUrgent) urgent = number;
    if (urgent && taken.has(urgent)) {
      const others = before?.p50 ? `, while half of the others waited ${about(before.p50 / 1000)} and longer` : "";
      urgentSaid = `The message with priority was taken after ${about(Math.max(0, taken.get(urgent) - urgentAt) / 1000)}${others}.`;
      urgent = 0;
    }
  }
  let urgent = 0;

  function begin(/** @type {any} */ told) {
    [id, before, samples] = [told.id, null, []];
    copies = EXCHANGES[settings.exchange].copies;
    const box = (/** @type {string} */ name, /** @type {string} */ title, /** @type {string} */ kind) => {
      const element = h("div", { class: `actor ${kind}` }, h("b", {}, title), h("span", { class: "held" }));
      boxes.set(name, element);
      return element;
    };
    boxes.clear();
    fill(stage,
      h("div", {}, box("producer", "Producer", "producer")),
      h("div", {}, box("exchange", told.exchange ?? "default exchange", "exchange")),
      h("div", {}, told.queues.map((/** @type {string} */ queue, /** @type {number} */ place) => box(`queue ${place}`, queue, "queue")), box("dead", "dead letters", "dead")),
      h("div", { class: "workers" }),
      h("div", {}, box("done", "done", "done")), canvas);
    drawWorkers();
    scene.clear();
    fill(said, "");
  }

  function drawWorkers() {
    const column = stage.querySelector(".workers");
    if (!column) return;
    fill(column, settings.workers.map((worker, place) => {
      const element = h("div", { class: "actor worker" }, h("b", {}, `worker ${place + 1}`), h("span", { class: "held" }, `${worker.ms} ms`));
      boxes.set(`worker ${place}`, element);
      return element;
    }), settings.workers.length === 0 ? h("p", {}, "nobody works") : null);
    scene.measure();
  }

  function show(/** @type {any} */ told) {
    const held = (/** @type {string} */ name, /** @type {string} */ words) => {
      const element = boxes.get(name)?.querySelector(".held");
      if (element) fill(element, words);
    };
    told.queues.forEach((/** @type {any} */ queue, /** @type {number} */ place) =>
      held(`queue ${place}`, `${count(queue.ready)} waiting${queue.delayed > 0 ? `, ${count(queue.delayed)} come again` : ""}`));
    const { counts } = told;
    held("dead", count(told.dead));
    held("done", count(counts.done));
    held("producer", rate(settings.rate));
    const now = Date.now();
    const past = before;
    if (!past || now - past.at >= 1_000) {
      const seconds = past ? (now - past.at) / 1000 : 1;
      const per = (/** @type {string} */ name) => (past ? (counts[name] - past.counts[name]) / seconds : 0);
      samples.push({ at: now, ready: 0, in_flight: 0, came: per("copies"), done: per("done"), oldest: (told.waited_ms.p95 ?? 0) / 1000 });
      samples.splice(0, samples.length - SAMPLES_MAX);
      before = { at: now, counts, p50: told.waited_ms.p50 };
      const reached = samples.slice(-REACHED_OVER);
      const came = reached.reduce((all, sample) => all + sample.came, 0) / reached.length / copies;
      const isShort = reached.length === REACHED_OVER && came < 0.8 * settings.rate && counts.refused === 0;
      fill(short, isShort ? `Of ${rate(settings.rate)} that are wanted the cluster stores ${rate(came)}: this machine is at its limit.` : "");
      speed.show(samples);
      waits.show(samples);
    }
    const figures = [
      ["half wait less than", told.waited_ms.p50 === null ? "–" : about(told.waited_ms.p50 / 1000)], ["refused", count(counts.refused)], ["failed", count(counts.failed)],
      ["expired", count(counts.expired)], ["over the limit", count(counts.over_limit + counts.dropped)], ["given up", count(counts.gave_up)],
    ];
    fill(losses, figures.map(([name, value]) => h("div", {}, h("dt", {}, name), h("dd", {}, value))));
    fill(said, told.trouble ? `Waiting for the cluster: ${told.trouble}` : urgentSaid);
  }

  let timer = 0;
  function turned() {
    history.replaceState(null, "", `/playground?${written(settings)}`);
    fill(note, settings.rate > DRAWN_PER_SECOND ? `Drawn is one message of ${count(settings.rate / DRAWN_PER_SECOND)}; all are counted.` : "");
    clearTimeout(timer);
    timer = setTimeout(async () => {
      drawWorkers();
      showCode();
      if (id) await post("playground/settings", { id, settings }).catch((error) => fill(said, error.message));
    }, TURN_AFTER_MS);
  }

  async function showCode() {
    const told = await get("playground/code", { settings: JSON.stringify(settings) }).catch(() => null);
    if (!told || closed) return;
    const one = (/** @type {string} */ title, /** @type {string} */ text) => h("details", {}, h("summary", {}, title),
      action("Copy", async () => navigator.clipboard.writeText(text).then(() => "Copied.")), h("pre", { tabindex: 0, "aria-label": title }, text));
    const open = Array.from(code.querySelectorAll("details"), (details) => details.open);
    fill(code, one("In Python, for the folder examples/python", told.python), one("On the command line", told.shell));
    code.querySelectorAll("details").forEach((details, place) => {
      details.open = open[place] ?? false;
    });
  }

  const calm = matchMedia("(prefers-reduced-motion: reduce)");
  scene.still = calm.matches;
  const motion = h("input", { type: "checkbox", checked: !scene.still, onchange: () => {
    scene.still = !motion.checked;
    if (scene.still) scene.clear();
  } });
  const element = h("section", { class: "playground" }, h("h1", {}, "Playground"),
    h("p", {}, "Real messages in real queues, in a namespace of their own that goes away with this page. Turn something:"),
    controls(settings, turned),
    h("p", { class: "bar" }, action("Send priority", () => {
      urgentAt = Date.now();
      return post("playground/priority", { id }).then(() => "");
    }, { class: "gold" }), field("Movement", motion), said),
    stage, h("ul", { class: "legend" }, LEGEND.map(([name, words]) => h("li", { class: name }, words))), note, short,
    losses, h("div", { class: "charts" }, speed.element, waits.element),
    h("h2", {}, "Worth a try"), h("ul", { class: "tries" }, TRIES.map(([name, settings]) => h("li", {}, h("a", { href: `/playground?${settings}` }, name)))),
    h("h2", {}, "The same as a program"), code);
  turned();
  play();
  return { title: "Playground", element, scene, close: () => {
    closed = true;
    source?.close();
    clearTimeout(timer);
    scene.close();
  } };
}

/** @param {Settings} settings changed in place @param {() => void} turned */
function controls(settings, turned) {
  const choice = (/** @type {string} */ label, /** @type {keyof Settings} */ name, /** @type {[any, string][]} */ values) => {
    const select = h("select", { onchange: () => {
      /** @type {any} */ (settings)[name] = values[select.selectedIndex][0];
      turned();
    } }, values.map(([value, words]) => h("option", { selected: settings[name] === value }, words)));
    return field(label, select);
  };
  /** A slider over stops that are far apart. */
  const slider = (/** @type {string} */ label, /** @type {number[]} */ stops, /** @type {number} */ value, /** @type {(value: number) => void} */ set, /** @type {(value: number) => string} */ told) => {
    const at = stops.reduce((best, stop, place) => (Math.abs(stop - value) < Math.abs(stops[best] - value) ? place : best), 0);
    const shown = h("output", {}, told(value));
    const input = h("input", { type: "range", min: 0, max: stops.length - 1, value: at, "aria-valuetext": told(value), oninput: () => {
      const chosen = stops[Number(input.value)];
      set(chosen);
      fill(shown, told(chosen));
      input.setAttribute("aria-valuetext", told(chosen));
      turned();
    } });
    return h("label", { class: "field" }, h("span", {}, label, " ", shown), input);
  };
  const workers = h("div", { class: "crew" });
  const draw = () => fill(workers, settings.workers.map((worker, place) => h("fieldset", {}, h("legend", {}, `Worker ${place + 1}`),
    slider("takes", TIMES, worker.ms, (ms) => {
      worker.ms = ms;
    }, (ms) => about(ms / 1000)),
    slider("fails", [0, 5, 10, 20, 40, 60, 80, 100], worker.fails, (fails) => {
      worker.fails = fails;
    }, (fails) => `${fails} %`),
    h("button", { type: "button", "aria-label": `remove worker ${place + 1}`, onclick: () => {
      settings.workers.splice(place, 1);
      draw();
      turned();
    } }, "Remove"))),
  h("button", { type: "button", disabled: settings.workers.length >= WORKERS_MAX, onclick: () => {
    settings.workers.push({ ms: 200, fails: 0 });
    draw();
    turned();
  } }, "Add a worker"));
  draw();
  return h("div", { class: "controls" },
    choice("Exchange", "exchange", Object.entries(EXCHANGES).map(([type, { label }]) => [type, `${type}: ${label}`])),
    slider("Messages", RATES, settings.rate, (value) => {
      settings.rate = value;
    }, rate),
    choice("Messages expire", "ttl_ms", [[null, "never"], [1000, "after 1 s"], [2000, "after 2 s"], [5000, "after 5 s"], [30000, "after 30 s"]]),
    choice("A queue holds", "limit", [[null, "any number"], [10, "10 messages"], [20, "20 messages"], [100, "100 messages"], [1000, "1,000 messages"]]),
    choice("When it is full", "overflow", [["reject", "it refuses new ones"], ["drop", "it drops the oldest"], ["dead_letter", "the oldest are dead letters"]]),
    choice("A worker takes ahead", "prefetch", [[1, "1 message"], [5, "5 messages"], [20, "20 messages"], [100, "100 messages"]]),
    workers);
}
