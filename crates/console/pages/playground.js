// The playground: turn something, and see within seconds what it does to real messages in real queues.

import { action, copy, field, fill, form, h, refill } from "./dom.js";
import { about, count, many, pairs, rate } from "./format.js";
import { knobs, readSettings, rememberSettings } from "./knobs.js";
import { play } from "./play.js";
import { chart } from "./plot.js";
import { LEGEND } from "./scene.js";
import { get, post } from "./server.js";
import { Stage } from "./stage.js";

const DRAWN_PER_SECOND = 200;
const TURN_AFTER_MS = 250;
/** A tab that nobody sees stops playing after this long. */
const UNSEEN_MS = 30_000;
/** Figures of the last minutes are in the charts. */
const SAMPLES_MAX = 300;
/** At most this many messages are remembered that were taken before their confirm was heard of. */
const TAKEN_MAX = 2_000;
/** The number of seconds over which the speed is measured. */
const REACHED_OVER = 5;

/** The exchanges to choose from: how each routes, and a key or headers to try by hand. @type {Record<string, {label: string, rule: string, example?: string}>} */
const EXCHANGES = {
  default: { label: "by the queue's name", rule: "The default exchange puts a message into the queue that its routing key names." },
  direct: { label: "by the key", rule: "A direct exchange follows each binding whose key equals the message's routing key.", example: "invoice" },
  fanout: { label: "a copy for each", rule: "A fanout exchange follows every binding, whatever the key is.", example: "anything" },
  topic: { label: "by patterns", rule: "A topic exchange follows each binding whose pattern matches the key. Dots separate words: * is exactly one word, # is any number of words.", example: "kern.disk.error" },
  headers: { label: "by headers", rule: "A headers exchange follows each binding whose headers the message has. The routing key is ignored.", example: "format=gif, size=large" },
};

const STREAM_RULE = "The queue deletes a message once it is acknowledged. The stream keeps it for a minute, and each of its groups gets it, at its own pace.";

/** Worth a try: each shows one thing. */
const TRIES = [
  ["Too few workers", "rate=20&workers=100:0"],
  ["A worker that fails", "rate=10&workers=100:0,100:60"],
  ["A poison message", "rate=2&workers=50:100"],
  ["Messages that expire", "rate=20&workers=100:0&ttl=2000"],
  ["A full queue refuses", "rate=20&workers=100:0&limit=20"],
  ["A full queue drops the oldest", "rate=20&workers=100:0&limit=20&overflow=drop"],
  ["One message for many queues", "exchange=fanout&rate=10&workers=50:0,50:0"],
  ["A stream beside a queue", "stream=true&rate=4&workers=100:0,50:0,400:0"],
  ["A group that loses messages", "stream=true&rate=10&workers=50:0,50:0,1000:0&limit=20"],
  ["A key that matches no binding", "exchange=direct&rate=1"],
  ["Patterns choose the queues", "exchange=topic&rate=1"],
  ["Headers choose the queues", "exchange=headers&rate=1"],
];

/** @param {boolean} begins false: it waits for a click @param {URLSearchParams} query */
export function playgroundPage(begins, query) {
  const settings = readSettings(query);
  const [stage, figures, urgent, code] = [new Stage(), figuresOf(settings), urgentMessages(), codeOf(settings)];
  const [paused, said] = [h("p", { class: "paused", role: "status" }), h("p", { role: "status", class: "said" })];
  const [rule, own, note] = [h("p"), h("div"), h("p", { class: "note" })];
  let [id, turnTimer, unseenTimer, resumes] = [0, 0, 0, false];
  /** @type {(() => void) | null} */
  let end = null;

  function start() {
    end?.();
    resumes = false;
    fill(paused);
    end = play(() => settings, take, (why, isOver) => (isOver ? stop(why) : fill(paused, why)));
  }

  function stop(/** @type {string} */ why) {
    end?.();
    [end, id] = [null, 0];
    stage.scene.clear();
    fill(paused, why, " ", h("button", { type: "button", class: "primary", onclick: start }, "Play here"));
  }

  function onvisibility() {
    clearTimeout(unseenTimer);
    if (!document.hidden && resumes) start();
    if (!document.hidden || !end) return;
    unseenTimer = setTimeout(() => {
      stop("It is paused, because the tab was not visible.");
      resumes = true;
    }, UNSEEN_MS);
  }

  function take(/** @type {any} */ told) {
    for (const event of told.events) {
      if (event[0] === "began") begin(event[1]);
      else stage.take(event);
      urgent.take(event, figures.median());
    }
    if (!told.counts) return;
    stage.show(told, settings.rate);
    figures.show(told);
    fill(said, told.trouble ? `Waiting for the cluster: ${told.trouble}` : urgent.said());
  }

  function begin(/** @type {import("./stage.js").Plan} */ plan) {
    const isFirst = id !== plan.id;
    id = plan.id;
    stage.begin(plan, settings.workers);
    figures.clear();
    fill(paused);
    fill(rule, plan.stream ? STREAM_RULE : EXCHANGES[plan.type].rule);
    fill(own, plan.stream ? replayButton(plan.stream.groups[0]) : plan.exchange !== null && ownMessage(plan));
    // What was turned while it began has not reached it.
    if (isFirst) tell();
  }

  /** @param {string} group */
  function replayButton(group) {
    return action(`Replay ${group} from the start`, async () => {
      stage.replay();
      const { replayed } = await post("playground/replay", { id });
      return `${many(replayed, "message")} ${replayed === 1 ? "is" : "are"} redelivered, for this group alone.`;
    }, { class: "primary" });
  }

  function tell() {
    if (id) post("playground/settings", { id, settings }).catch((error) => fill(said, error.message));
  }

  function turned() {
    fill(note, settings.rate > DRAWN_PER_SECOND ? `One message in ${count(settings.rate / DRAWN_PER_SECOND)} is drawn; all are counted.` : "");
    clearTimeout(turnTimer);
    turnTimer = setTimeout(() => {
      rememberSettings(settings);
      stage.employ(settings.workers);
      code.show();
      tell();
    }, TURN_AFTER_MS);
  }

  const { scene } = stage;
  scene.still = matchMedia("(prefers-reduced-motion: reduce)").matches;
  const motion = h("input", { type: "checkbox", checked: !scene.still, onchange: () => {
    scene.still = !motion.checked;
    if (scene.still) scene.clear();
  } });
  const element = h("section", { class: "playground" }, h("h1", {}, "Playground"),
    h("p", {}, "The playground sends real messages through temporary queues, which are deleted when you leave. Your own queues are not affected."), paused,
    h("div", { class: "board" },
      h("div", { class: "view" }, stage.element, h("ul", { class: "legend" }, LEGEND.map(([name, words]) => h("li", { class: name }, words))), rule, own,
        h("div", { class: "bar" }, action("Send priority", () => {
          urgent.sent();
          return post("playground/priority", { id }).then(() => "");
        }, { class: "gold" }), h("label", { class: "field inline" }, h("span", {}, "Animation"), motion)), said, note),
      knobs(settings, Object.entries(EXCHANGES).map(([type, { label }]) => [type, `${type}: ${label}`]), turned)),
    figures.element,
    h("h2", {}, "Scenarios"), h("ul", { class: "tries" }, TRIES.map(([name, tried]) => h("li", {}, h("a", { href: `/playground?${tried}` }, name)))),
    h("h2", {}, "Equivalent code"), code.element);
  turned();
  if (!begins) stop("A link from another site led here, so nothing runs yet.");
  else if (document.hidden) resumes = true;
  else start();
  document.addEventListener("visibilitychange", onvisibility);
  return { title: "Playground", element, close: () => {
    end?.();
    clearTimeout(turnTimer);
    clearTimeout(unseenTimer);
    document.removeEventListener("visibilitychange", onvisibility);
    scene.close();
  } };
}

/** Sends one message with the reader's key or headers, and says which bindings took it. @param {import("./stage.js").Plan} plan */
function ownMessage(plan) {
  const byHeaders = plan.type === "headers";
  const [input, said] = [h("input", { value: EXCHANGES[plan.type].example, spellcheck: "false" }), h("p", { class: "said", role: "status" })];
  const send = async () => {
    fill(said);
    const text = input.value.trim();
    const { queues } = await post("playground/send", byHeaders ? { id: plan.id, headers: pairs(text) } : { id: plan.id, key: text });
    const ways = queues.map((/** @type {number} */ place, /** @type {number} */ nth) =>
      [nth > 0 && " and to ", h("b", {}, plan.queues[place]), plan.rules[place] && [" by ", h("code", {}, plan.rules[place])]]);
    fill(said, text ? h("code", {}, text) : "It", ways.length > 0 ? [" went to ", ways, "."]
      : " matches no binding, so it was dropped. An alternate exchange would keep it, and a mandatory message would be refused.");
  };
  return form(send, field(byHeaders ? "Try your own headers" : "Try your own key", input), h("button", { type: "submit" }, "Send one"), said);
}

/** Follows the messages with priority, and says how soon the last one was taken. */
function urgentMessages() {
  /** When messages were taken. Confirms and deliveries are heard of in any order. @type {Map<number, number>} */
  const taken = new Map();
  let [words, sentAt, id] = ["", 0, 0];
  return {
    said: () => words,
    sent() {
      sentAt = Date.now();
    },
    /** @param {any[]} event @param {number | null} medianMs how long the others wait */
    take([what, number, , marks], medianMs) {
      if (what === "received" && !taken.has(number)) taken.set(number, Date.now());
      if (taken.size > TAKEN_MAX) taken.delete(taken.keys().next().value ?? number);
      if (what === "published" && marks.is_urgent) id = number;
      const takenAt = taken.get(id);
      if (takenAt === undefined) return;
      const others = medianMs ? `, while half of the others waited ${about(medianMs / 1000)} or longer` : "";
      [words, id] = [`The message with priority was delivered after ${about(Math.max(0, takenAt - sentAt) / 1000)}${others}.`, 0];
    },
  };
}

/** The counts and charts below the picture. @param {import("./knobs.js").Settings} settings */
function figuresOf(settings) {
  const [short, losses] = [h("p", { class: "note", role: "status" }), h("dl", { class: "totals" })];
  const speed = chart("Messages", "rate", [
    { name: "coming", of: (sample) => sample.came, color: "blue" }, { name: "done", of: (sample) => sample.done, color: "green" },
  ]);
  const waits = chart("Waiting time, 95th percentile", "age", [{ name: "up to", of: (sample) => sample.oldest, color: "amber" }]);
  /** `confirmed` counts messages, and `came` their copies. @type {(import("./plot.js").Sample & {confirmed: number})[]} */
  let samples = [];
  /** @type {{at: number, told: any} | null} */
  let before = null;

  function sample(/** @type {any} */ told) {
    const [at, past] = [Date.now(), before];
    if (past && at - past.at < 1_000) return;
    const per = (/** @type {string} */ name) => (past ? ((told.counts[name] - past.told.counts[name]) * 1000) / (at - past.at) : 0);
    const oldest = (told.waited_ms.p95 ?? 0) / 1000;
    samples = [...samples.slice(1 - SAMPLES_MAX), { at, ready: 0, in_flight: 0, came: per("copies"), done: per("done"), confirmed: per("confirmed"), oldest }];
    before = { at, told };
    const came = samples.slice(-REACHED_OVER).reduce((all, one) => all + one.confirmed, 0) / REACHED_OVER;
    const isShort = samples.length > REACHED_OVER && came < 0.8 * settings.rate - 1 && told.counts.refused === 0 && !told.trouble;
    fill(short, isShort ? `Of the requested ${rate(settings.rate)}, the cluster stores ${rate(came)}: this machine is at its limit.` : "");
    speed.show(samples);
    waits.show(samples);
  }

  return {
    element: h("div", {}, short, losses, h("div", { class: "charts" }, speed.element, waits.element)),
    /** @returns {number | null} */
    median: () => before?.told.waited_ms.p50 ?? null,
    clear() {
      [samples, before] = [[], null];
    },
    show(/** @type {any} */ told) {
      sample(told);
      const { counts, waited_ms: { p50 } } = told;
      refill(losses, [
        ["half wait less than", p50 === null ? "–" : about(p50 / 1000)], ["refused", count(counts.refused)], ["reached no queue", count(counts.unroutable)],
        ["failed", count(counts.failed)], ["expired", count(counts.expired)], ["over the limit", count(counts.over_limit + counts.dropped)], ["failed permanently", count(counts.gave_up)],
      ].map(([name, value]) => h("div", {}, h("dt", {}, name), h("dd", {}, value))));
    },
  };
}

/** The same setup as a program and as commands. @param {import("./knobs.js").Settings} settings */
function codeOf(settings) {
  const element = h("div");
  const one = (/** @type {string} */ title, /** @type {string} */ text) =>
    h("details", {}, h("summary", {}, title), action("Copy", () => copy(text)), h("pre", { tabindex: 0, "aria-label": title }, text));
  return {
    element,
    async show() {
      const told = await get("playground/code", { settings: JSON.stringify(settings) }).catch(() => null);
      if (told) fill(element, one("In Python, with the package ticketrail", told.python), one("On the command line", told.shell));
    },
  };
}
