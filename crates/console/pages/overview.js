// What one sees first: whether all is well, and what is not; then the way of the messages, and the queues.

import { fill, h, path, refill } from "./dom.js";
import { about, bytes, count, many, rate, waits } from "./format.js";
import { deadLetterQueues, isPlayed, letters, live, waiting, watch } from "./live.js";
import { map } from "./map.js";
import { get } from "./server.js";
import { table } from "./table.js";

/** A queue whose oldest message waits for so long, while nothing is done, needs somebody; sooner where nobody works on it. */
const STUCK_MS = 20_000;
const ALONE_MS = 5_000;
const TOPOLOGY_EVERY_MS = 5_000;
const MAP_EVERY_MS = 3_000;
/** So many troubles are told; the table has all queues. */
const TOLD_MAX = 12;

/** @typedef {{grave: boolean, text: any, link: string, what: string}} Trouble */

/**
 * What is wrong with a queue, and where one does something about it.
 * @param {import("./live.js").Queue} queue
 * @param {Set<string>} targets
 * @returns {Trouble | null}
 */
export function trouble(queue, targets) {
  const here = path("queues", queue.namespace, queue.name);
  const name = h("b", {}, queue.name);
  const dead = letters(queue, targets);
  if (dead > 0) {
    const link = path("dead-letters", queue.namespace, queue.name);
    return { grave: true, text: [name, ` has ${many(dead, "dead letter")}: messages that were given up`], link, what: "See why, and send them again" };
  }
  if (queue.full) return { grave: true, text: [name, " is full: producers have to wait"], link: here, what: "See who works on it" };
  const age = queue.oldest_at ? live.at - queue.oldest_at : 0;
  const long = `${waits(queue.ready)}, for up to ${about(age / 1000)}`;
  if (queue.paused) return { grave: false, text: [name, ` is paused; ${long}`], link: here, what: "Resume it" };
  if (queue.ready === 0 || age < (queue.consumers === 0 ? ALONE_MS : STUCK_MS) || queue.done > 0) return null;
  const why = queue.consumers === 0 ? "nobody works on it" : `${many(queue.consumers, "consumer")} finish nothing`;
  return { grave: true, text: [name, ` is stuck: ${why}; ${long}`], link: here, what: "See the queue" };
}

/** The name of a queue as a link, and its namespace where there are several. @param {import("./live.js").Queue} queue @param {boolean} many */
function named(queue, many) {
  return [h("a", { href: path("queues", queue.namespace, queue.name) }, queue.name), many ? h("small", {}, ` ${queue.namespace}`) : null];
}

/** The table of queues, as two pages have it. @param {string} [height] */
export function queueTable(height) {
  let several = false;
  let targets = new Set();
  const held = table("Queues", [
    { title: "Queue", cell: (queue) => named(queue, several), key: (queue) => queue.name },
    { title: "Waiting", number: true, cell: (queue) => count(waiting(queue, targets)), key: (queue) => waiting(queue, targets) },
    { title: "Worked on", number: true, wide: true, cell: (queue) => count(queue.in_flight), key: (queue) => queue.in_flight },
    { title: "Dead letters", number: true, cell: (queue) => dead(queue), key: (queue) => letters(queue, targets) },
    { title: "In", number: true, wide: true, cell: (queue) => rate(queue.came), key: (queue) => queue.came },
    { title: "Done", number: true, wide: true, cell: (queue) => rate(queue.done), key: (queue) => queue.done },
    { title: "Consumers", number: true, wide: true, cell: (queue) => count(queue.consumers), key: (queue) => queue.consumers },
    { title: "Oldest", number: true, wide: true, cell: age, key: (queue) => (queue.oldest_at ? live.at - queue.oldest_at : 0) },
    { title: "Size", number: true, wide: true, cell: (queue) => bytes(queue.bytes), key: (queue) => queue.bytes },
  ], { empty: "No queue yet. `ticketrail queue create NAME` makes one.", height });
  /** @param {import("./live.js").Queue} queue */
  function dead(queue) {
    const number = letters(queue, targets);
    return number > 0 ? h("a", { class: "bad", href: path("dead-letters", queue.namespace, queue.name) }, count(number)) : "–";
  }
  return {
    element: held.element,
    /** @param {import("./live.js").Queue[]} queues */
    show(queues) {
      several = new Set(queues.map((queue) => queue.namespace)).size > 1;
      targets = deadLetterQueues();
      held.show(queues);
    },
  };
}

/** @param {import("./live.js").Queue} queue */
function age(queue) {
  return queue.oldest_at ? about((live.at - queue.oldest_at) / 1000) : "–";
}

/** All queues but those of playgrounds. */
export function realQueues() {
  return [...live.queues.values()].filter((queue) => !isPlayed(queue));
}

/** A page of nothing but the table, with a filter. */
export function queuesPage() {
  const rows = queueTable("calc(100vh - 13rem)");
  const filter = h("input", { type: "search", placeholder: "part of a name", "aria-label": "Filter by name", oninput: show });
  const note = h("span", { class: "note", role: "status" });
  function show() {
    const wanted = filter.value.trim().toLowerCase();
    const all = realQueues();
    const fitting = wanted ? all.filter((queue) => queue.name.toLowerCase().includes(wanted)) : all;
    const more = live.cluster.more_queues ? ", and more that are not looked at" : "";
    fill(note, wanted ? `${count(fitting.length)} of ${many(all.length, "queue")}${more}` : `${many(all.length, "queue")}${more}`);
    rows.show(fitting);
  }
  return { title: "Queues", element: h("section", {}, h("h1", {}, "Queues"), h("p", { class: "bar" }, filter, note), rows.element), close: watch(show) };
}

export function overviewPage() {
  const [totals, needs, nodes, picture] = [h("dl", { class: "totals" }), h("ul", { class: "needs" }), h("ul", { class: "nodes" }), h("div")];
  const rows = queueTable("60vh");
  const choice = h("select", { "aria-label": "Namespace of the picture", onchange: () => look(true) });
  let topology = { exchanges: [], bindings: [] };
  let [drawnAt, lookedAt] = [0, 0];

  async function look(/** @type {boolean} */ now) {
    if (!now && Date.now() - lookedAt < TOPOLOGY_EVERY_MS) return;
    lookedAt = Date.now();
    try {
      topology = await get("topology", { namespace: choice.value || "default" });
    } catch {
      // The banner says what is wrong with the cluster.
      topology = { exchanges: [], bindings: [] };
    }
    drawnAt = 0;
    if (now) show();
  }

  function show() {
    const queues = realQueues();
    const targets = deadLetterQueues();
    const sum = (/** @type {(queue: import("./live.js").Queue) => number} */ of) => queues.reduce((all, queue) => all + of(queue), 0);
    const oldest = Math.min(...queues.map((queue) => (waiting(queue, targets) > 0 && queue.oldest_at) || Infinity));
    const dead = sum((queue) => letters(queue, targets));
    refill(totals,
      total("waiting", count(sum((queue) => waiting(queue, targets)))),
      total("being worked on", count(sum((queue) => queue.in_flight))),
      total("coming", rate(sum((queue) => queue.came))),
      total("done", rate(sum((queue) => queue.done))),
      total("oldest waiting", Number.isFinite(oldest) ? about((live.at - oldest) / 1000) : "–"),
      total("dead letters", dead > 0 ? h("a", { class: "bad", href: "/dead-letters" }, count(dead)) : "0"));
    showNeeds(queues, targets);
    refill(nodes, live.cluster.nodes.map((node) => h("li", { class: node.up ? (node.why_not_well ? "up unwell" : "up") : "down" },
      h("a", { href: "/cluster" }, `node ${node.id}`), " ",
      node.up ? (node.id === live.cluster.leader ? "leads" : (node.role ?? "")) : "does not answer",
      h("small", {}, node.up ? `${node.lag_entries ? `${many(node.lag_entries, "entry").replace("entrys", "entries")} behind, ` : ""}${bytes(node.disk_free_bytes)} free` : ""))));
    const namespaces = [...new Set(["default", ...queues.map((queue) => queue.namespace)])].sort();
    if (choice.options.length !== namespaces.length) {
      const before = choice.value || "default";
      fill(choice, namespaces.map((name) => h("option", {}, name)));
      choice.value = before;
    }
    choice.hidden = namespaces.length < 2;
    rows.show(queues);
    look(false);
    if (Date.now() - drawnAt > MAP_EVERY_MS) {
      drawnAt = Date.now();
      const left = picture.firstElementChild?.scrollLeft ?? 0;
      const namespace = choice.value || "default";
      refill(picture, map(namespace, queues.filter((queue) => queue.namespace === namespace), topology));
      if (picture.firstElementChild) picture.firstElementChild.scrollLeft = left;
    }
  }

  function showNeeds(/** @type {import("./live.js").Queue[]} */ queues, /** @type {Set<string>} */ targets) {
    const found = queues.flatMap((queue) => trouble(queue, targets) ?? []);
    found.sort((one, other) => Number(other.grave) - Number(one.grave));
    const down = live.cluster.nodes.filter((node) => !node.up);
    const told = down.map((node) => h("li", { class: "grave" }, h("b", {}, `node ${node.id}`), " does not answer ", h("a", { href: "/cluster" }, "See the cluster")));
    const unwell = live.cluster.nodes.filter((node) => node.up && node.why_not_well);
    told.push(...unwell.map((node) => h("li", { class: "grave" }, h("b", {}, `node ${node.id}`), ` is not well: ${node.why_not_well} `, h("a", { href: "/cluster" }, "See the cluster"))));
    if (live.cluster.publishes_refused) told.unshift(h("li", { class: "grave" }, h("b", {}, "Nobody can publish: "), live.cluster.publishes_refused));
    told.push(...found.slice(0, TOLD_MAX).map((one) => h("li", { class: one.grave ? "grave" : "" }, one.text, " ", h("a", { href: one.link }, one.what))));
    if (found.length > TOLD_MAX) told.push(h("li", {}, h("a", { href: "/queues" }, `${count(found.length - TOLD_MAX)} more`)));
    refill(needs, told.length > 0 ? told : h("li", { class: "well" }, "All is well: nothing is stuck, and nothing was given up."));
  }

  const element = h("section", {}, h("h1", {}, "Overview"), totals,
    h("h2", {}, "What needs you"), needs,
    h("h2", {}, "Nodes"), nodes,
    h("h2", {}, "The way of the messages ", choice), picture,
    h("h2", {}, "Queues"), rows.element);
  const close = watch(show);
  look(true);
  return { title: "Overview", element, close };
}

/** @param {string} name @param {any} value */
function total(name, value) {
  return h("div", {}, h("dt", {}, name), h("dd", {}, value));
}
