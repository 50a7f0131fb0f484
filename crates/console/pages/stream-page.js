// One stream: what it keeps, where its groups stand, its messages, and how it is set.

import { bindingsEditor } from "./bindings.js";
import { action, confirmed, field, fill, form, h, named, path, redirect, refill, scroll } from "./dom.js";
import { about, bytes, clock, count, many, rate } from "./format.js";
import { folded, groupPath, trouble } from "./forms.js";
import { groupTable } from "./group-table.js";
import { labelsEditor } from "./labels.js";
import { groupsOf, queueOf, watch } from "./live.js";
import { unfinishedList } from "./losses.js";
import { messageItem } from "./message-list.js";
import { fullQuota, needList } from "./needs.js";
import { positionControl } from "./position.js";
import { publishForm } from "./publish.js";
import { lacks } from "./rights.js";
import { get, poll, post } from "./server.js";
import { newSettings, retention, settingsForm, tunedWords } from "./settings.js";
import { transactionsSection } from "./transactions.js";

/** @typedef {{namespace: string, queue: string}} QueueName */

const LOOK_EVERY_MS = 2_000;

/** The counts as `/api/queue` names them, each with its words. */
const COUNTS = { kept: "kept", delayed: "delayed", published: "published", dead_lettered_in: "dead letters in", cut: "deleted by retention", purged: "purged" };
/** These are shown only if they are above 0. */
const RARE_COUNTS = { compacted: "compacted", held_back: "held back", aborted: "aborted" };

/** @param {string} namespace @param {string} name @returns {import("./app.js").Page} */
export function streamPage(namespace, name) {
  const of = { namespace, queue: name };
  const [state, refusal, keeps, counts] = [h("p", { class: "state" }), h("div"), h("p"), h("dl", { class: "counts" })];
  const [needs, groups, bindings, settings, labels] = [needList(), groupTable(true), bindingsEditor(of), settingsForm(of, "stream"), labelsEditor(of)];
  const transactions = transactionsSection(of);

  async function look() {
    try {
      const { queue } = await get("queue", of);
      // A work queue has taken its name. `live` must know that first, or the address leads here again.
      if (!queue.stream) return queueOf(namespace, name)?.stream ? undefined : redirect(path("queues", namespace, name));
      settings.show(queue);
      labels.show(queue.labels);
      const shares = queue.settings.max_partition_bytes ? "" : ", which share its retention";
      refill(keeps, retention(queue.settings), queue.settings.partitions > 1 && ` Kafka's clients see ${count(queue.settings.partitions)} partitions${shares}.`, progress(queue));
      const rare = Object.entries(RARE_COUNTS).filter(([key]) => queue.stats[key] > 0);
      refill(counts, [...Object.entries(COUNTS), ...rare].map(([key, words]) => h("div", {}, h("dt", {}, words), h("dd", {}, count(queue.stats[key])))));
      refill(refusal);
      whole.hidden = false;
      await transactions.show(queue.stats);
    } catch (error) {
      const isGone = ["QUEUE_NOT_FOUND", "NAMESPACE_NOT_FOUND"].includes(error.reason);
      refill(refusal, isGone ? h("p", {}, "There is no such stream now. ", h("a", { href: "/queues" }, "See all queues")) : trouble(error));
      if (isGone) whole.hidden = true;
    }
  }

  function now() {
    const [stream, its] = [queueOf(namespace, name), groupsOf(namespace, name)];
    needs.show([...fullQuota(namespace), ...[stream, ...its].flatMap((one) => one?.needs ?? []).filter((need) => need.weight !== "minor")]);
    refill(state, stream?.stream && stateOf(stream, stream.stream));
    groups.show(its);
  }

  const actions = h("p", { class: "bar" }, action("Purge…", () => purge(of), { refused: lacks("operate", of) }),
    action("Delete the stream…", () => remove(of), { refused: lacks("configure", of) }));
  const whole = h("div", {}, h("div", { class: "queue-head" }, state, actions), needs.element, transactions.element,
    h("h2", {}, "Consumer groups"), groups.element, folded("Create a group", () => newGroupForm(of)),
    h("h2", {}, "Retention"), keeps, counts, settings.element,
    h("h2", {}, "Routing"), h("p", {}, "It receives messages published to its name, and those that match its bindings."), bindings.element,
    h("h2", {}, "Messages"), publishForm(of), keptMessages(of), labels.element);
  const element = h("section", {}, h("h1", {}, named(name), " ", h("small", {}, "a stream", namespace !== "default" && [", in ", named(namespace)])), refusal, whole);
  const closes = [watch(now), poll(LOOK_EVERY_MS, look), bindings.close];
  return { title: name, element, close: () => closes.forEach((close) => close()) };
}

/** @param {import("./live.js").Queue} queue @param {import("./live.js").Kept} kept */
function stateOf(queue, { messages, first_at }) {
  const since = messages > 0 ? ` since ${clock(first_at)}` : "";
  return `It keeps ${many(messages, "message")}${since}; ${rate(queue.came)} in; ${bytes(queue.bytes)}.`;
}

/** How far compaction is, and whether a transaction holds readers back. @param {any} queue */
function progress({ settings, stats }) {
  return [
    settings.compact && (stats.compacted_at ? ` The last compaction finished at ${clock(stats.compacted_at)}.` : " It has not been compacted yet."),
    stats.compaction_overdue_seconds >= 1 && ` A compaction has been due for ${about(stats.compaction_overdue_seconds)}.`,
    stats.held_back > 0 && ` An open transaction has held ${many(stats.held_back, "message")} back from its readers since ${clock(stats.held_since)}.`,
  ];
}

/** @param {QueueName} of */
function newGroupForm(of) {
  const name = h("input", { placeholder: "billing", spellcheck: "false" });
  const [start, settings, made] = [positionControl("Start at", "earliest"), newSettings(of.namespace, "group"), h("p", { role: "status" })];
  const create = async () => {
    fill(made);
    const { group, tuned, already_existed: existed } = await post("group/create", { ...of, group: name.value, start: start.read(), settings: settings.read() });
    fill(made, "The group ", h("a", { href: groupPath(of.namespace, of.queue, group.name) }, named(group.name)),
      existed ? [" already exists, and was not moved.", tunedWords(tuned)] : ` was created, at offset ${count(group.next_offset)}.`);
  };
  return form(null, h("div", { class: "form" }, field("Name of the group", name), start.fields), settings.element, action("Create the group", create, { class: "primary", refused: lacks("operate", { ...of, group: null }) }), made);
}

/** The stream's messages from any position on, in their order. @param {QueueName} of */
function keptMessages(of) {
  const refused = lacks("peek", of);
  if (refused) return h("p", { class: "note" }, `Browsing its messages ${refused}.`);
  const from = positionControl("Show", "latest", { latest: "the newest", earliest: "the oldest", time: "from a time on", offset: "from an offset on" });
  const [list, more] = [h("ul", { class: "messages" }, h("li", {}, "…")), h("div")];
  /** Answers to earlier questions are dropped. */
  let asked = 0;

  /** @param {import("./position.js").Position} start @param {boolean} isFirst */
  async function add(start, isFirst) {
    const mine = asked += 1;
    const page = await get("stream/messages", { ...of, start: JSON.stringify(start) });
    if (mine !== asked) return;
    const items = page.messages.map((/** @type {any} */ message) => messageItem(of, message));
    if (isFirst) fill(list, items.length > 0 ? items : h("li", {}, "None."));
    else list.append(...items);
    fill(more, page.next_offset !== null && action("More", () => add({ offset: page.next_offset }, false)));
  }

  add("latest", true).catch((error) => fill(list, h("li", { class: "bad" }, error.message)));
  return h("div", { class: "message-list" }, form(null, h("div", { class: "bar" }, from.fields, action("Browse messages", async () => add(from.read(), true)))),
    h("p", { class: "note" }, "Browsing does not move any group."), scroll("its messages", list, more));
}

/** @param {QueueName} of */
async function purge(of) {
  const { stats: { kept }, stream: { groups } } = (await get("queue", of)).queue;
  if (kept === 0) return "The stream is empty.";
  const question = [`Remove all ${many(kept, "message")} from `, named(of.queue), `? This cannot be undone. They are gone for its ${many(groups, "group")}, read or not.`,
    " Messages that arrive before you confirm are also removed. To let one group skip them, move that group instead.", unfinishedList(await get("stream/unfinished", of))];
  if (!await confirmed(question, "Remove them")) return "";
  return `${many((await post("queue/purge", of)).purged, "message")} removed.`;
}

/** @param {QueueName} of */
async function remove(of) {
  const { queue: { stats, stream }, binding_count: bindings } = await get("queue", of);
  const messages = stats.kept + stats.delayed + stats.held_back;
  const question = ["Delete the stream ", named(of.queue), ` with ${many(messages, "message")}, ${many(stream.groups, "group")} and ${many(bindings, "binding")}? This cannot be undone.`,
    stream.groups > 0 && " This cancels the consumers of its groups.", stats.delayed > 0 && ` No group has received its ${many(stats.delayed, "delayed message")}.`,
    unfinishedList(await get("stream/unfinished", of))];
  if (!await confirmed(question, "Delete it")) return "";
  return `It was deleted, with ${many((await post("queue/delete", of)).deleted_messages, "message")}.`;
}
