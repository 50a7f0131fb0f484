// One consumer group: where it stands, who works for it, and how it is moved, paused and deleted.

import { charts } from "./chart.js";
import { workersSection } from "./consumers.js";
import { action, confirmed, go, h, named, path, refill } from "./dom.js";
import { about, count, many, rate } from "./format.js";
import { queueLink } from "./forms.js";
import { lagSeconds } from "./group-table.js";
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

const LOOK_EVERY_MS = 2_000;

/** The counts as `/api/group` names them, each with its words. */
const COUNTS = {
  ready: "waiting", in_flight: "in flight", delayed: "to be retried", parked: "parked",
  acknowledged: "acknowledged", redelivered: "redelivered", dead_lettered_out: "dead letters out", expired: "expired", dropped: "dropped",
  cut: "lost to retention", replayed: "replayed", skipped: "skipped",
};

/** @param {string} namespace @param {string} stream @param {string} name @param {URLSearchParams} params @returns {import("./app.js").Page} */
export function groupPage(namespace, stream, name, params) {
  const of = { namespace, queue: stream, group: name };
  const [state, refusal, picture, counts, fate] = [h("p", { class: "state" }), h("div"), h("div", { class: "one-lane" }), h("dl", { class: "counts" }), h("p")];
  const [needs, workers, lines, pause, settings] = [needList(), workersSection(of), charts(), pauseButton(of), settingsForm(of, "group")];
  const keys = keysSection(of);
  let isLedToKeys = location.hash === "#keys";
  /** Where the form would move it. @type {number | null} */
  let target = null;

  async function look() {
    try {
      const group = await get("group", of);
      pause.show(group);
      settings.show(group.settings);
      refill(counts, Object.entries(COUNTS).map(([key, words]) => h("div", {}, h("dt", {}, words), h("dd", {}, count(group.stats[key])))));
      refill(fate, givenUp(namespace, group.settings, "group"), " ", deadLetters(of, group));
      refill(refusal);
      whole.hidden = false;
      await keys.show(group.stats);
      if (isLedToKeys) keys.element.scrollIntoView();
      isLedToKeys = false;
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
  const whole = h("div", {},
    h("div", { class: "queue-head" }, state, h("p", { class: "bar" }, pause.element, action("Delete the group…", () => remove(of), { refused: lacks("operate", of) }))), needs.element,
    h("h2", {}, "Position"), picture, laneLegend(), seek,
    h("h2", {}, "Consumers"), workers.element, keys.element,
    h("h2", {}, "Activity"), lines.element, counts,
    h("h2", {}, "Dead letters"), fate,
    h("h2", {}, "Unfinished messages"), messageList(of, params),
    h("h2", {}, "Settings"), settings.element);
  const title = h("h1", {}, named(name), " ", h("small", {}, "a group of ", queueLink(namespace, stream), namespace !== "default" && [", in ", named(namespace)]));
  const closes = [watch(now), poll(LOOK_EVERY_MS, look), workers.close, lines.close];
  return { title: `${name} of ${stream}`, element: h("section", {}, title, refusal, whole), close: () => closes.forEach((close) => close()) };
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
  const { next_offset: next, lag, stats: { parked, consumers } } = await get("group", of);
  const question = ["Delete the group ", named(of.group), ` with its position at offset ${count(next)}${parked > 0 ? ` and ${many(parked, "parked message")}` : ""}? This cannot be undone.`,
    lag > 0 && ` It has not finished ${many(lag, "message")}.`, consumers > 0 && ` This cancels ${many(consumers, "consumer")}.`, " The stream keeps its messages."];
  if (!await confirmed(question, "Delete it")) return;
  await post("group/delete", of);
  go(path("streams", of.namespace, of.queue));
}
