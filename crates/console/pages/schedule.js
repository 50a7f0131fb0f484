// One schedule: when it fires, what became of its occurrences, its message, and what an operator does with it.

import { bodyView } from "./body.js";
import { action, confirmed, fill, go, h, named, path, refill } from "./dom.js";
import { about, clock, count } from "./format.js";
import { above, exchangeLink, queueLink, trouble } from "./forms.js";
import { live, queueOf } from "./live.js";
import { headerList } from "./message.js";
import { lacks } from "./rights.js";
import { MISSED, scheduleForm } from "./schedule-form.js";
import { get, poll, post } from "./server.js";
import { statusLink } from "./status.js";

/** @typedef {{first_time: string, last_time: string, count: number, message_id: number | string | null, words: string}} Outcome */
/**
 * @typedef {object} Schedule
 * @property {string} namespace @property {string} name @property {string} etag @property {boolean} paused
 * @property {Record<string, any>} settings @property {string} when its expression and zone, or its interval
 * @property {string[]} next_times @property {Outcome[]} history @property {number} published @property {number} skipped
 * @property {string | null} problem why it cannot publish, and the remedy
 * @property {{message_id: number | string, queue: string | null} | null} failing_message the message that blocks it
 * @property {string[]} warnings what its settings probably do not mean
 */

const LOOK_EVERY_MS = 1_000;

/** @param {string} namespace @param {string} name @returns {import("./app.js").Page} */
export function schedulePage(namespace, name) {
  const of = { namespace, name };
  const [refusal, state, problem, counts, times, history, policies, message] = ["div", "p", "div", "dl", "ol", "div", "div", "div"].map((tag) => h(tag));
  [state.className, counts.className, times.className] = ["state", "counts", "time"];
  const [pause, said] = [h("span"), h("p", { class: "outcome", role: "status" })];
  // Permissions match the name of a schedule as they match that of a queue.
  const refused = (/** @type {any} */ right) => lacks(right, { namespace, queue: name });
  /** @type {Schedule} */
  let shown;
  /** Counts the changes that were made here, so that an answer from before a change is dropped. */
  let changes = 0;

  async function look() {
    const before = changes;
    try {
      const found = await get("schedule", of);
      if (before === changes) show(found);
    } catch (error) {
      const isGone = ["SCHEDULE_NOT_FOUND", "NAMESPACE_NOT_FOUND"].includes(error.reason);
      refill(refusal, isGone ? h("p", {}, "There is no such schedule now. ", h("a", { href: allOf(namespace) }, "See all schedules")) : trouble(error));
      if (isGone) whole.hidden = true;
    }
  }

  /** @param {Schedule} schedule */
  function show(schedule) {
    const { paused, settings } = schedule;
    if (paused !== shown?.paused) {
      fill(pause, action(paused ? "Resume" : "Pause", () => post(paused ? "schedule/resume" : "schedule/pause", of).then(changed), { refused: refused("pause") }));
    }
    if (JSON.stringify(settings) !== JSON.stringify(shown?.settings)) {
      fill(message, settings.message ? [bodyView(settings.message), h("h2", {}, "Headers"), headerList(settings.message)]
        : h("p", { class: "note" }, `Reading its message ${refused("peek") ?? "needs the permission peek"}.`));
      fill(policies, h("p", {}, `Of the occurrences that the cluster misses in an outage, it publishes ${MISSED[settings.on_missed]}.`,
        settings.skip_overlapping && " An occurrence is skipped while the previous message is not done."));
    }
    shown = schedule;
    refill(refusal);
    refill(state, stateMark(schedule), " ", h("b", {}, named(schedule.when)), ", to ", target(schedule));
    const failing = schedule.failing_message;
    const link = failing?.queue && h("a", { href: statusLink(schedule.namespace, failing.queue, failing.message_id) }, "See the message");
    refill(problem, schedule.problem && h("p", { class: "verdict failed" }, `It cannot publish: ${schedule.problem}. `, link),
      schedule.warnings.map((warning) => h("p", { class: "verdict" }, `Warning: ${warning}.`)));
    refill(counts, [["published", count(schedule.published)], ["skipped", count(schedule.skipped)], ["created", clock(schedule.created_at)]]
      .map(([words, value]) => h("div", {}, h("dt", {}, words), h("dd", {}, value))));
    refill(times, nextTimes(schedule));
    refill(history, schedule.history.length > 0 ? h("ol", { class: "time past" }, schedule.history.map((one) => pastItem(schedule, one))) : h("p", {}, "It has had no occurrence yet."));
    whole.hidden = false;
  }

  /** @param {Schedule} schedule */
  function changed(schedule) {
    changes += 1;
    show(schedule);
  }

  async function run() {
    fill(said);
    const { message_id: id } = await post("schedule/run", of);
    fill(said, h("a", { href: messageAddress(shown, id) }, `Message ${id}`), " was published.");
  }

  async function edit() {
    const close = above("Change the schedule", scheduleForm(namespace, shown, (schedule) => {
      changed(schedule);
      close();
    }));
  }

  async function remove() {
    if (!await confirmed(["Delete the schedule ", named(name), "? This cannot be undone. The messages that it has published stay."], "Delete it")) return;
    await post("schedule/delete", of);
    go(allOf(namespace));
  }

  const actions = h("p", { class: "bar" }, pause, action("Run now", run, { refused: refused("operate") }),
    action("Edit…", edit, { refused: refused("configure") }), action("Delete the schedule…", remove, { refused: refused("configure") }));
  const whole = h("div", { class: "schedule", hidden: true }, h("div", { class: "queue-head" }, state, actions), said, problem, counts,
    h("div", { class: "halves" }, h("div", {}, h("h2", {}, "Next times"), times, policies), h("div", {}, h("h2", {}, "History"), history)),
    h("h2", {}, "Message"), message);
  const element = h("section", {}, h("h1", {}, "Schedule ", named(name), namespace !== "default" && h("small", {}, " ", named(namespace))), refusal, whole);
  return { title: name, element, close: poll(LOOK_EVERY_MS, look) };
}

/** @param {string} namespace @param {string} name */
export function scheduleLink(namespace, name) {
  return h("a", { href: path("schedules", namespace, name) }, named(name));
}

/** @param {Schedule} schedule */
export function stateMark({ paused, problem }) {
  const [word, tone] = paused ? ["paused", "minor"] : problem ? ["failing", "grave"] : ["active", "active"];
  return h("span", { class: `trouble ${tone}` }, word);
}

/** @param {Schedule} schedule */
export function target({ namespace, settings: { queue, exchange, routing_key: key } }) {
  return exchange ? ["exchange ", exchangeLink(namespace, exchange), key !== "" && [", key ", named(key)]] : queueLink(namespace, queue);
}

/** @param {Schedule} schedule @param {Outcome} record */
export function outcome(schedule, { message_id: id, words }) {
  return id === null ? words : h("a", { href: messageAddress(schedule, id) }, words);
}

/** @param {string} namespace */
function allOf(namespace) {
  return `/schedules?${new URLSearchParams({ namespace })}`;
}

/** Only a work queue knows a message's status. @param {Schedule} schedule @param {number | string} id */
function messageAddress({ namespace, settings: { queue } }, id) {
  const found = queueOf(namespace, queue);
  return found && !found.stream ? statusLink(namespace, queue, id) : path("messages", namespace, id);
}

/** @param {Schedule} schedule @param {Outcome} record */
function pastItem(schedule, record) {
  const times = `${clock(record.first_time)}${record.count > 1 ? ` to ${clock(record.last_time)}` : ""}`;
  return h("li", { class: record.message_id === null ? "failed" : "acknowledged" }, h("time", { datetime: record.first_time }, times), " ", outcome(schedule, record));
}

/** @param {Schedule} schedule */
function nextTimes({ next_times: times, paused, settings }) {
  if (times.length === 0) return h("li", {}, "Its expression has no more occurrences.");
  return times.map((time, place) => {
    const [there, left] = [inZone(time, settings.zone), (Date.parse(time) - live.at) / 1000];
    const remarks = [there && `${there} in ${settings.zone}`, place === 0 && (paused ? "if it is resumed" : live.at > 0 && left > 0 && `in ${about(left)}`)].filter(Boolean);
    return h("li", { class: place === 0 && !paused ? "now" : null }, clock(time), remarks.length > 0 && h("small", {}, ` (${remarks.join("; ")})`));
  });
}

/** The time of day in a schedule's zone; null if the browser shows the same, or does not know the zone. @param {string} time @param {string | null} timeZone */
function inZone(time, timeZone) {
  try {
    const there = timeZone && new Date(time).toLocaleTimeString("en-GB", { timeZone });
    return there === new Date(time).toLocaleTimeString("en-GB") ? null : there;
  } catch {
    return null;
  }
}
