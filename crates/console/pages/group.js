// One consumer group: where it stands, who works for it, and how it is moved, paused and deleted.

import { charts } from "./chart.js";
import { workersSection } from "./consumers.js";
import { action, confirmed, fill, go, h, named, path, refill } from "./dom.js";
import { about, count, many, rate } from "./format.js";
import { queueLink } from "./forms.js";
import { lagSeconds } from "./group-table.js";
import { memberTable, partitionTable, recordForm } from "./kafka-group.js";
import { keysSection } from "./keys.js";
import { lettersLink } from "./letter-groups.js";
import { groupsOf, queueOf, watch } from "./live.js";
import { messageList } from "./message-list.js";
import { fullQuota, needList } from "./needs.js";
import { lane, laneEnds, laneLegend } from "./position.js";
import { pauseButton } from "./queue-actions.js";
import { lacks } from "./rights.js";
import { seekForm } from "./seek.js";
import { get, poll, post } from "./server.js";
import { givenUp, settingsForm } from "./settings.js";

/** @typedef {{namespace: string, queue: string, group: string}} GroupName */
/** @typedef {{actions?: Element, sections: any[], show: (group: any) => unknown, close?: () => void}} Parts what depends on the type of the group */

const LOOK_EVERY_MS = 2_000;

/** The counts as `/api/group` names them, each with its words. */
const COUNTS = {
  ready: "waiting", in_flight: "in flight", delayed: "to be retried", parked: "parked",
  acknowledged: "acknowledged", redelivered: "redelivered", dead_lettered_out: "dead letters out", expired: "expired", dropped: "dropped",
  cut: "lost to retention", replayed: "replayed", skipped: "skipped",
};
const KAFKA_COUNTS = { ready: "waiting", acknowledged: "committed", cut: "lost to retention", replayed: "replayed", skipped: "skipped" };

/** @param {string} namespace @param {string} stream @param {string} name @param {URLSearchParams} params @returns {import("./app.js").Page} */
export function groupPage(namespace, stream, name, params) {
  const of = { namespace, queue: stream, group: name };
  const [state, refusal, picture, whole, type] = [h("p", { class: "state" }), h("div"), h("div", { class: "one-lane" }), h("div"), h("span", {}, "a group")];
  const [needs, lines] = [needList(), charts()];
  /** Where the form would move it. @type {number | null} */
  let target = null;
  /** They are made when the group's type is known. @type {Parts & {hasPositions: boolean} | null} */
  let parts = null;
  let isClosed = false;

  /** @param {boolean} hasPositions */
  function build(hasPositions) {
    parts?.close?.();
    const made = (hasPositions ? kafkaParts : leaseParts)(of, seek, lines.element, params);
    fill(type, hasPositions ? "a Kafka group" : "a group");
    fill(whole, h("div", { class: "queue-head" }, state, h("p", { class: "bar" }, made.actions, action("Delete the group…", () => remove(of), { refused: lacks("operate", of) }))),
      needs.element, h("h2", {}, "Position"), picture, made.sections);
    return { ...made, hasPositions };
  }

  async function look() {
    try {
      const group = await get("group", of);
      if (isClosed) return;
      if (!parts || parts.hasPositions !== group.has_positions) parts = build(group.has_positions);
      refill(refusal);
      whole.hidden = false;
      await parts.show(group);
    } catch (error) {
      const isGone = ["GROUP_NOT_FOUND", "NOT_A_STREAM", "QUEUE_NOT_FOUND", "NAMESPACE_NOT_FOUND"].includes(error.reason);
      refill(refusal, h("p", { class: isGone ? null : "bad" }, isGone ? "There is no such group now." : error.message));
      if (isGone) whole.hidden = true;
    }
  }

  function now() {
    const [kept, group] = [queueOf(namespace, stream)?.stream, groupsOf(namespace, stream).find((one) => one.group.name === name)];
    needs.show([...fullQuota(namespace), ...group?.needs ?? []]);
    refill(state, group && stateOf(group));
    refill(picture, kept && group && [laneEnds(kept), lane(kept, group.group, target)]);
    if (group) lines.follow(group.id);
  }

  const seek = seekForm(of, params, (offset) => {
    target = offset;
    now();
  });
  const title = h("h1", {}, named(name), " ", h("small", {}, type, " of ", queueLink(namespace, stream), namespace !== "default" && [", in ", named(namespace)]));
  const closes = [watch(now), poll(LOOK_EVERY_MS, look), lines.close];
  const close = () => {
    isClosed = true;
    [...closes, parts?.close].forEach((one) => one?.());
  };
  return { title: `${name} of ${stream}`, element: h("section", {}, title, refusal, whole), close };
}

/** @param {GroupName} of @param {Element} seek @param {Element} activity @param {URLSearchParams} params @returns {Parts} */
function leaseParts(of, seek, activity, params) {
  const [workers, keys, pause, settings] = [workersSection(of), keysSection(of), pauseButton(of), settingsForm(of, "group")];
  const [counts, fate, asQueue] = [h("dl", { class: "counts" }), h("p"), h("div")];
  let isLedToKeys = location.hash === "#keys";
  return {
    actions: pause.element,
    sections: [laneLegend(), seek,
      h("h2", {}, "Consumers"), workers.element, asQueue, keys.element,
      h("h2", {}, "Activity"), activity, counts,
      h("h2", {}, "Dead letters"), fate,
      h("h2", {}, "Unfinished messages"), messageList(of, params),
      h("h2", {}, "Settings"), settings.element],
    async show(group) {
      pause.show(group);
      settings.show(group);
      refill(counts, countList(group.stats.compacted > 0 ? { ...COUNTS, compacted: "lost to compaction" } : COUNTS, group.stats));
      refill(asQueue, group.queue_name && queueNameNote(group));
      refill(fate, givenUp(of.namespace, group.settings, "group"), " ", deadLetters(of, group));
      await keys.show(group.stats);
      if (isLedToKeys) keys.element.scrollIntoView();
      isLedToKeys = false;
    },
    close: workers.close,
  };
}

/** @param {GroupName} of @param {Element} seek @param {Element} activity @param {URLSearchParams} params @returns {Parts} */
function kafkaParts(of, seek, activity, params) {
  const [partitions, members, counts, settings] = [h("div"), h("div"), h("dl", { class: "counts" }), settingsForm(of, "kafka_group")];
  const [movable, inUse] = [h("div", {}, seek), h("p", { class: "note" }, "To move the group, stop its consumers first.")];
  const record = h("div", {}, h("h2", {}, "One record"), recordForm(of, params));
  let isLedToRecord = params.has("partition");
  return {
    sections: [h("p", { class: "note" }, "The mark is at the oldest message that no commit has passed."), movable, inUse,
      h("h2", {}, "Partitions"), partitions, record,
      h("h2", {}, "Members"), members,
      h("h2", {}, "Activity"), activity, counts,
      h("h2", {}, "Settings"), settings.element],
    show(group) {
      movable.hidden = group.stats.consumers > 0;
      inUse.hidden = !movable.hidden;
      refill(partitions, partitionTable(of, group));
      refill(members, memberTable(group));
      refill(counts, countList(KAFKA_COUNTS, group.stats));
      settings.show(group);
      if (isLedToRecord) record.scrollIntoView();
      isLedToRecord = false;
    },
  };
}

/** @param {any} group */
function queueNameNote({ namespace, queue_name: name, queue_name_is_taken: isTaken }) {
  return h("p", { class: "note" }, isTaken
    ? ["AMQP and SQS clients cannot consume this group until the queue ", queueLink(namespace, name), " is deleted."]
    : ["AMQP and SQS clients consume this group as the queue ", h("code", {}, name), "."]);
}

/** @param {Record<string, string>} names @param {Record<string, number>} stats */
function countList(names, stats) {
  return Object.entries(names).map(([key, words]) => h("div", {}, h("dt", {}, words), h("dd", {}, count(stats[key]))));
}

/** @param {import("./live.js").Group} group */
function stateOf(group) {
  const { lag, next_offset: next } = group.group;
  const behind = lag === 0 ? "It is up to date" : `It is ${many(lag, "message")} and ${about(lagSeconds(group))} behind`;
  return `${behind}, and continues at offset ${count(next)}; ${rate(group.came)} in, ${rate(group.done)} done.`;
}

/** The ways to its dead letters: those parked in it, and those in its dead-letter queue. @param {GroupName} of @param {any} group */
function deadLetters(of, { stats, settings }) {
  const target = settings.dead_letter?.exchange === "" && settings.dead_letter.routing_key;
  const sent = target && stats.dead_lettered_out > 0 && lettersLink({ namespace: of.namespace, queue: target }, { source: of.queue, source_group: of.group });
  return [
    stats.parked > 0 && [h("a", { href: lettersLink(of, {}) }, `See ${many(stats.parked, "parked message")}`), ", to which retention also applies. "],
    sent && h("a", { href: sent }, "See its dead letters in ", named(target)),
  ];
}

/** @param {GroupName} of */
async function remove(of) {
  const { next_offset: next, lag, has_positions: hasPositions, stats: { parked, consumers } } = await get("group", of);
  const question = ["Delete the group ", named(of.group), ` with its position at offset ${count(next)}${parked > 0 ? ` and ${many(parked, "parked message")}` : ""}? This cannot be undone.`,
    lag > 0 && ` It has not finished ${many(lag, "message")}.`,
    consumers > 0 && (hasPositions ? " Its members keep running, and their next commit creates it again." : ` This cancels ${many(consumers, "consumer")}.`),
    " The stream keeps its messages."];
  if (!await confirmed(question, "Delete it")) return;
  await post("group/delete", of);
  go(path("streams", of.namespace, of.queue));
}
