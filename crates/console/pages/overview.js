// What one sees first: what needs somebody; then the figures, the queues, the way of the messages, and the nodes.

import { workersCell } from "./consumers.js";
import { fill, h, named, path, refill, remember } from "./dom.js";
import { about, bytes, count, many, rate } from "./format.js";
import { groupTable } from "./group-table.js";
import { deadLetterQueues, isPlayed, isUnavailable, knowsQueues, letters, live, nodesOf, outage, shards, standing, waiting, watch } from "./live.js";
import { mapSection } from "./map.js";
import { needList, trouble, troubleCell } from "./needs.js";
import { table } from "./table.js";

/** @typedef {import("./live.js").Queue} Queue */

/** Unless the console has recorded a queue, its growth and its drops show only after about this many polls. */
const LOOKS_TO_JUDGE = 25;

/** All queues but those of playgrounds. */
export function realQueues() {
  return [...live.queues.values()].filter((queue) => !isPlayed(queue));
}

/** @param {URLSearchParams} params @returns {import("./app.js").Page} */
export function overviewPage(params) {
  const [totals, nodes] = [h("dl", { class: "totals" }), h("div")];
  const [needs, rows, picture] = [needList(), queueTable("60vh"), mapSection(params)];
  const groups = groupTable(false);
  const moreGroups = h("p", { hidden: true }, "There are more groups, which are not monitored. The command line lists all: ", h("code", {}, "ticketrail group list"));
  const ofStreams = h("div", { hidden: true }, h("h2", {}, "Consumer groups of streams"), moreGroups, groups.element);

  function show() {
    const [queues, readers] = [realQueues(), [...live.groups.values()].filter((group) => !isPlayed(group))];
    const { lines, more, more_aside } = live.needs;
    const isKnown = live.connected && live.cluster.nodes.length > 0 && !outage();
    const well = live.version < LOOKS_TO_JUDGE ? "Nothing so far. A queue that grows or drops messages may take half a minute to appear."
      : lines.length > 0 ? "Nothing needs attention now." : "Everything is healthy: no queue is growing, stuck, failing or losing messages.";
    needs.show(lines, { more: more + more_aside, well: isKnown ? well : undefined });
    refill(totals, totalsOf([...queues, ...readers]));
    refill(nodes, shards().map((shard) => [shard.name && h("p", {}, "Shard ", named(shard.name)), h("ul", { class: "nodes" }, nodesOf(shard).map(nodeItem))]));
    rows.show(queues);
    ofStreams.hidden = readers.length === 0;
    moreGroups.hidden = !live.cluster.more_groups;
    groups.show(readers);
    picture.show(queues);
  }

  const element = h("section", {}, h("h1", {}, "Overview"),
    h("h2", { class: "first" }, "Needs attention"), needs.element, totals,
    h("h2", {}, "Queues"), rows.element, ofStreams,
    h("h2", {}, "Message flow"), picture.element,
    h("h2", {}, "Nodes"), nodes);
  const closes = [watch(show), picture.close];
  return { title: "Overview", element, close: () => closes.forEach((close) => close()) };
}

/** A page of nothing but the table, with its filters. @param {URLSearchParams} params @returns {import("./app.js").Page} */
export function queuesPage(params) {
  const rows = queueTable("calc(100vh - 13rem)");
  const changed = () => {
    remember({ filter: filter.value.trim(), trouble: troubled.checked && 1 });
    show();
  };
  const filter = h("input", { type: "search", placeholder: "part of a name", "aria-label": "Filter by name", value: params.get("filter") ?? "", oninput: changed });
  const troubled = h("input", { type: "checkbox", checked: params.has("trouble"), onchange: changed });
  const note = h("span", { class: "note", role: "status" });

  function show() {
    const wanted = filter.value.trim().toLowerCase();
    const all = realQueues();
    const fitting = all.filter((queue) => queue.name.toLowerCase().includes(wanted) && (!troubled.checked || queue.needs.length > 0 || isUnavailable(queue)));
    const some = wanted || troubled.checked ? `${count(fitting.length)} of ` : "";
    fill(note, knowsQueues() && `${some}${many(all.length, "queue")}${live.cluster.more_queues ? ", and more that are not monitored" : ""}`);
    rows.show(fitting);
  }

  const bar = h("p", { class: "bar filters" }, filter, h("label", {}, troubled, " Only those with problems"), note);
  return { title: "Queues", element: h("section", {}, h("h1", {}, "Queues"), bar, rows.element), close: watch(show) };
}

/** The table of queues, as two pages have it. Those in trouble come first. @param {string} height */
function queueTable(height) {
  let several = false;
  let targets = new Set();
  const name = (/** @type {Queue} */ queue) =>
    [h("a", { href: path("queues", queue.namespace, queue.name), title: queue.name }, named(queue.name)), queue.stream && h("small", {}, " stream"),
      several && h("small", {}, " ", named(queue.namespace))];
  const problem = (/** @type {Queue} */ queue) =>
    (isUnavailable(queue) ? h("span", { class: "bad", title: "Its shard does not answer. These are its last known figures." }, "unavailable") : troubleCell(queue));
  const dead = (/** @type {Queue} */ queue) => {
    const number = letters(queue, targets);
    return number > 0 ? h("a", { class: "bad", href: path("dead-letters", queue.namespace, queue.name) }, count(number)) : "–";
  };
  const waits = (/** @type {Queue} */ queue) =>
    (queue.stream ? h("small", {}, `${count(queue.stream.messages)} retained`) : count(waiting(queue, targets)));
  /** A stream delivers nothing itself. */
  const ofWork = (/** @type {(queue: Queue) => string} */ cell) => (/** @type {Queue} */ queue) => (queue.stream ? "–" : cell(queue));
  const age = (/** @type {Queue} */ queue) => (queue.oldest_at ? live.at - queue.oldest_at : 0);
  const held = table("Queues", [
    { title: "Queue", cell: name, key: (queue) => queue.name },
    { title: "Problem", cell: problem, key: (queue) => `${trouble(queue)?.rank ?? "none"} ${queue.name}` },
    { title: "Waiting", number: true, cell: waits, key: (queue) => waiting(queue, targets) },
    { title: "In flight", number: true, wide: true, cell: ofWork((queue) => count(queue.in_flight)), key: (queue) => queue.in_flight },
    { title: "Dead letters", number: true, wide: true, cell: dead, key: (queue) => letters(queue, targets) },
    { title: "In", number: true, wide: true, cell: (queue) => rate(queue.came), key: (queue) => queue.came },
    { title: "Done", number: true, wide: true, cell: ofWork((queue) => rate(queue.done)), key: (queue) => queue.done },
    { title: "Workers", wide: true, cell: workersCell, key: (queue) => -queue.consumers },
    { title: "Oldest", number: true, wide: true, cell: (queue) => (queue.oldest_at ? about(age(queue) / 1000) : "–"), key: age },
    { title: "Size", number: true, wide: true, cell: (queue) => bytes(queue.bytes), key: (queue) => queue.bytes },
  ], { sort: 1, empty: "No queue here.", height });
  held.element.classList.add("queues");
  return {
    element: held.element,
    /** @param {Queue[]} queues */
    show(queues) {
      several = new Set(queues.map((queue) => queue.namespace)).size > 1;
      targets = deadLetterQueues();
      held.show(queues);
    },
  };
}

/** @param {Queue[]} queues and groups */
function totalsOf(queues) {
  const targets = deadLetterQueues();
  const sum = (/** @type {(queue: Queue) => number} */ of) => queues.reduce((all, queue) => all + of(queue), 0);
  const oldest = queues.reduce((first, queue) => Math.min(first, (waiting(queue, targets) > 0 && queue.oldest_at) || Infinity), Infinity);
  const dead = sum((queue) => letters(queue, targets));
  return [
    ["waiting", count(sum((queue) => waiting(queue, targets)))],
    ["in flight", count(sum((queue) => queue.in_flight))],
    ["coming", rate(sum((queue) => ("group" in queue ? 0 : queue.came)))],
    ["done", rate(sum((queue) => queue.done))],
    ["oldest waiting", Number.isFinite(oldest) ? about((live.at - oldest) / 1000) : "–"],
    ["dead letters", dead > 0 ? h("a", { class: "bad", href: "/dead-letters" }, count(dead)) : "0"],
  ].map(([name, value]) => h("div", {}, h("dt", {}, name), h("dd", {}, knowsQueues() ? value : "…")));
}

/** @param {import("./live.js").ClusterNode} node */
function nodeItem(node) {
  const { word, kind } = standing(node);
  const behind = node.lag_entries ? `${count(node.lag_entries)} ${node.lag_entries === 1 ? "entry" : "entries"} behind, ` : "";
  return h("li", { class: kind }, h("a", { href: "/cluster" }, `node ${node.id}`), ` ${word}`,
    node.up && h("small", {}, `${behind}${bytes(node.disk_free_bytes)} free`));
}
