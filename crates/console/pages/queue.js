// One queue: what it needs, who works on it, how it goes, what is in it, and how it is set.

import { charts } from "./chart.js";
import { workersSection } from "./consumers.js";
import { h, named, path, redirect, refill } from "./dom.js";
import { failureWords } from "./failures.js";
import { about, bytes, count, many, rate, waits } from "./format.js";
import { keysSection } from "./keys.js";
import { labelSection, labelsEditor } from "./labels.js";
import { deadLetterQueues, letters, live, queueOf, waiting, watch } from "./live.js";
import { messageLink, messageList } from "./message-list.js";
import { fullQuota, needList } from "./needs.js";
import { publishForm } from "./publish.js";
import { queueWays } from "./queue-ways.js";
import { get, poll } from "./server.js";
import { queueActions, settingsForm } from "./settings.js";
import { statusSection } from "./status.js";

const LOOK_EVERY_MS = 2_000;

/** The counts as `/api/queue` names them, each with its words. */
const COUNTS = {
  ready: "waiting", in_flight: "in flight", delayed: "delayed", parked: "parked",
  published: "published", acknowledged: "acknowledged", redelivered: "redelivered",
  dead_lettered_in: "dead letters in", dead_lettered_out: "dead letters out", expired: "expired", dropped: "dropped", purged: "purged", moved: "moved or deleted",
  deduplicated: "duplicates not stored",
};

/** @param {string} namespace @param {string} name @param {URLSearchParams} params @returns {import("./app.js").Page} */
export function queuePage(namespace, name, params) {
  const of = { namespace, queue: name };
  const [state, refusal, failing, counts, inherited] = [h("p", { class: "state" }), h("div"), h("div"), h("dl", { class: "counts" }), h("div")];
  const [needs, workers, lines, ways] = [needList(), workersSection(of), charts(), queueWays(of)];
  const [actions, settings, labels] = [queueActions(of), settingsForm(of), labelsEditor(of)];
  const [keys, status] = [keysSection(of), statusSection(of, params)];
  let anchor = location.hash.slice(1);

  async function look() {
    try {
      const found = await get("queue", of);
      if (found.queue.stream) return redirect(path("streams", namespace, name));
      show(found);
      refill(refusal);
      whole.hidden = false;
      await keys.show(found.queue.stats);
      arrive();
    } catch (error) {
      const isGone = ["QUEUE_NOT_FOUND", "NAMESPACE_NOT_FOUND"].includes(error.reason);
      refill(refusal, isGone ? h("p", {}, "There is no such queue now. ", h("a", { href: "/queues" }, "See all queues")) : h("p", { class: "bad" }, error.message));
      if (isGone) whole.hidden = true;
    }
  }

  /** Goes to the heading that the address names, once the page has its height. */
  function arrive() {
    if (anchor && whole.isConnected) document.getElementById(anchor)?.scrollIntoView();
    anchor = "";
  }

  function show(/** @type {any} */ { queue, namespace_labels }) {
    actions.show(queue);
    settings.show(queue);
    labels.show(queue.labels);
    ways.show(queue.settings);
    refill(failing, failingOf(of, queue));
    refill(inherited, labelSection("Labels of its namespace", namespace_labels));
    refill(counts, Object.entries(COUNTS).map(([key, words]) => h("div", {}, h("dt", {}, words), h("dd", {}, count(queue.stats[key])))), keptResults(queue));
  }

  function now() {
    const queue = queueOf(namespace, name);
    needs.show([...fullQuota(namespace), ...queue?.needs ?? []]);
    refill(state, queue && stateOf(queue));
    if (queue) lines.follow(queue.id);
  }

  const whole = h("div", {},
    h("div", { class: "queue-head" }, state, actions.element), needs.element,
    h("h2", { id: "workers", tabindex: -1 }, "Consumers"), workers.element, failing, keys.element,
    h("h2", {}, "Activity"), lines.element, counts,
    h("h2", {}, "Routing"), ways.element,
    h("h2", { id: "messages", tabindex: -1 }, "Messages"), publishForm(of), messageList(of, params),
    h("h2", { id: "status", tabindex: -1 }, "Status of a message"), status.element,
    h("h2", {}, "Settings"), settings.element, labels.element, inherited);
  const element = h("section", {}, h("h1", {}, named(name), namespace !== "default" && h("small", {}, " ", named(namespace))), refusal, whole);
  const closes = [watch(now), poll(LOOK_EVERY_MS, look), workers.close, lines.close, ways.close, status.close];
  return { title: name, element, close: () => closes.forEach((close) => close()) };
}

/** @param {import("./live.js").Queue} queue */
function stateOf(queue) {
  const targets = deadLetterQueues();
  const [left, dead] = [waiting(queue, targets), letters(queue, targets)];
  const age = left > 0 && queue.oldest_at ? `, the oldest for ${about((live.at - queue.oldest_at) / 1000)}` : "";
  const delayed = queue.delayed > 0 ? `; ${count(queue.delayed)} delayed` : "";
  const isTold = queue.needs.some((need) => need.kind === "dead_letters");
  return [
    `${waits(left)}${age}${delayed}; ${rate(queue.came)} in, ${rate(queue.done)} done; ${bytes(queue.bytes)}. `,
    dead > 0 && !isTold && h("a", { href: path("dead-letters", queue.namespace, queue.name) }, `${many(dead, "dead letter")}: see why`),
  ];
}

/** @param {any} queue */
function keptResults({ settings, stats }) {
  if (!settings.keep_results_seconds && stats.kept_results === 0) return null;
  return h("div", {}, h("dt", {}, "kept results"), h("dd", {}, count(stats.kept_results), h("small", {}, ` ${bytes(stats.result_bytes)}`)));
}

/** What fails again and again, and whether that will end. @param {{namespace: string, queue: string}} of @param {any} queue */
function failingOf(of, { stats, settings, first_failing: first }) {
  // Messages that are only unlucky come and go, and would make the page jump.
  if (!first || !queueOf(of.namespace, of.queue)?.needs.some((need) => need.kind === "failing")) return null;
  const limit = settings.max_deliveries;
  const end = limit ? `A message's retries are exhausted after ${count(limit)} failed deliveries.`
    : "The queue retries such a message forever: correct, move or delete it on its page, or set a delivery limit below.";
  const all = h("a", { href: `${path("queues", of.namespace, of.queue)}?failed=1#messages` }, "List all that have failed");
  return [
    h("h2", {}, "Repeated failures"),
    h("p", {}, stats.failing > 1 && `${count(stats.failing)} messages have failed at least twice. The first: `,
      h("a", { href: messageLink(of.namespace, of.queue, first.message_id, first.offset) }, `message ${first.message_id}`), " ", failureWords(first.failures), ". ",
      stats.failing > 1 && all),
    h("p", {}, end),
  ];
}
