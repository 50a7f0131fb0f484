// The way of the messages: exchanges, queues, and who works on them. Lines move where messages do.

import { isAside } from "./aside.js";
import { bindingWords } from "./bindings.js";
import { workerNames } from "./consumers.js";
import { fill, h, path, refill, remember, scroll, svg } from "./dom.js";
import { clock, count, many, rate } from "./format.js";
import { groupPath } from "./forms.js";
import { deadLetterQueues, knowsQueues, letters, live, waiting } from "./live.js";
import { layout } from "./map-layout.js";
import { needsOfExchange, trouble } from "./needs.js";
import { get, poll } from "./server.js";

/** @typedef {import("./live.js").Queue} Queue */
/** @typedef {import("./map-layout.js").Topology} Topology */
/** @typedef {import("./map-layout.js").Layout} Layout */
/** @typedef {[number, number]} Point */

const TOPOLOGY_EVERY_MS = 5_000;
const DRAW_EVERY_MS = 3_000;
const [MARGIN, ROW, BOX] = [12, 62, 46];
const WIDTH = { exchange: 170, queue: 270, workers: 190 };
/** The room to the left of each kind of box. */
const GAP = { exchange: 100, queue: 140, workers: 50 };
/** The ways of dead letters begin and end this far from the middle of a box, where the others do. */
const OFFSET = 13;
/** About how wide a letter is. */
const LETTER = { large: 7.6, small: 6.2 };
/** With more ways than this, their keys are told only under the mouse. */
const LABELS_MAX = 24;
/** @type {Topology} */
const NOTHING = { exchanges: [], bindings: [], exchange_count: 0, binding_count: 0 };

/**
 * The map with its controls. The address keeps the namespace and the filter.
 * @param {URLSearchParams} params
 * @returns {{element: HTMLElement, show: (queues: Queue[]) => void, close: () => void}}
 */
export function mapSection(params) {
  /** Empty until the console has said where this user begins. */
  let namespace = params.get("namespace") ?? "";
  /** The first one stays a choice, also without queues. */
  let home = "";
  let [topology, drawnAt] = [NOTHING, -Infinity];
  /** @type {Queue[]} */
  let queues = [];
  /** @type {string[]} */
  let namespaces = [];
  const picture = h("div");
  const choice = h("select", { hidden: true, "aria-label": "Namespace of the diagram", onchange: () => {
    [namespace, topology] = [choice.value, NOTHING];
    remember({ namespace });
    look();
  } });
  const filter = h("input", { type: "search", placeholder: "part of a name", "aria-label": "Filter the diagram by name", value: params.get("map") ?? "", oninput: () => {
    remember({ map: filter.value.trim() });
    draw();
  } });

  async function look() {
    if (!namespace) {
      const told = await get("console").catch(() => null);
      if (!told) return;
      namespace ||= told.namespace;
      show(queues);
    }
    const asked = namespace;
    // The banner says what is wrong with the cluster; the picture stays as it was.
    const found = await get("topology", { namespace: asked }).catch(() => topology);
    if (asked !== namespace) return;
    topology = found;
    draw();
  }

  function draw() {
    drawnAt = performance.now();
    refill(picture, map(namespace, queues.filter((queue) => queue.namespace === namespace), topology, filter.value.trim().toLowerCase()));
  }

  function show(/** @type {Queue[]} */ all) {
    const isNews = all.length !== queues.length;
    queues = all;
    home ||= namespace;
    const wanted = [...new Set([home, namespace, ...all.map((queue) => queue.namespace)])].sort();
    if (namespace && wanted.join("\n") !== namespaces.join("\n")) {
      namespaces = wanted;
      fill(choice, wanted.map((name) => h("option", { value: name }, name)));
      [choice.value, choice.hidden] = [namespace, wanted.length < 2];
    }
    if (isNews || performance.now() - drawnAt > DRAW_EVERY_MS) draw();
  }

  return { element: h("div", {}, h("p", { class: "bar filters" }, choice, filter), picture), show, close: poll(TOPOLOGY_EVERY_MS, look) };
}

/** @param {string} namespace @param {Queue[]} queues @param {Topology} topology @param {string} filter */
function map(namespace, queues, topology, filter) {
  const groups = [...live.groups.values()].filter((group) => group.namespace === namespace);
  const placed = layout(mostTellingFirst(queues), mostTellingFirst(groups), topology, filter);
  if (placed.rows === 0 && (topology === NOTHING || !knowsQueues())) return h("p", {}, "…");
  if (placed.rows === 0) return h("p", {}, filter ? "No queue and no exchange has that in its name." : "This namespace has no queue and no exchange yet.");
  const at = places(placed);
  const [width, height] = [at.workers + WIDTH.workers + MARGIN, 2 * MARGIN + ROW * (placed.rows - 1) + BOX];
  const targets = deadLetterQueues();
  const ways = [...routes(placed, topology, at), ...deaths(placed, at)];
  const picture = svg("svg", {
    viewBox: `0 0 ${width} ${height}`, class: "map", role: "group", "aria-label": "exchanges, queues and workers",
    style: { "aspect-ratio": `${width} / ${height}`, "min-width": `${0.8 * width}px`, "max-width": `${1.1 * width}px` },
  },
  svg("defs", {}, ["binding", "alternate", "death"].map(arrow)),
  ways.map((way) => way.line), ways.length <= LABELS_MAX && ways.map((way) => way.label),
  [...placed.exchanges.values()].map(({ exchange, row, column }) => exchangeBox(namespace, exchange, at.exchange(column), top(row))),
  [...placed.queues.values()].map((one) =>
    (one.queue.stream ? streamBoxes(one, at) : [queueBox(one.queue, targets, at.queue, top(one.row)), workersBox(one.queue, at, top(one.row))])));
  const legend = Object.entries({ binding: "binding", alternate: "unroutable messages", death: "dead letters" })
    .filter(([kind]) => ways.some((way) => way.kind === kind)).map(([kind, words]) => h("li", { class: kind }, words));
  const isCut = topology.binding_count > topology.bindings.length || topology.exchange_count > topology.exchanges.length;
  return [
    scroll("message flow", picture),
    legend.length > 0 && h("ul", { class: "map-legend" }, legend),
    placed.leftOut > 0 && h("p", { class: "note" }, `${count(placed.leftOut)} quieter queues and exchanges are left out: type a part of a name to see one.`),
    isCut && h("p", { class: "note" },
      `The diagram shows ${count(topology.exchanges.length)} of ${many(topology.exchange_count, "exchange")}, and ${count(topology.bindings.length)} of ${many(topology.binding_count, "binding")}.`),
  ];
}

/** Sorts the queues: those in trouble, then the busiest. @template {Queue} T @param {T[]} queues */
function mostTellingFirst(queues) {
  const ranked = queues.map((queue) => ({ queue, rank: trouble(queue)?.rank ?? Number.MAX_VALUE, busy: queue.came + queue.done + Math.log1p(queue.ready + queue.parked) }));
  return ranked.sort((one, other) => one.rank - other.rank || other.busy - one.busy).map(({ queue }) => queue);
}

/** The left edges of the columns. @param {Layout} placed */
function places({ columns }) {
  const exchange = (/** @type {number} */ column) => MARGIN + column * (WIDTH.exchange + GAP.exchange);
  const queue = columns > 0 ? exchange(columns - 1) + WIDTH.exchange + GAP.queue : MARGIN + GAP.queue / 2;
  return { exchange, queue, workers: queue + WIDTH.queue + GAP.workers };
}

/** @typedef {ReturnType<typeof places>} Places */

/** @param {number} row */
function top(row) {
  return MARGIN + row * ROW;
}

/** @param {number} row */
function middle(row) {
  return top(row) + BOX / 2;
}

/** The ways that leave exchanges. All bindings with the same two ends are one way. Nothing flows on them: the cluster does not count by which way messages came. @param {Layout} placed @param {Topology} topology @param {Places} at */
function routes(placed, { bindings }, at) {
  return [...placed.exchanges.values()].flatMap(({ exchange, row, column }) => {
    const own = bindings.filter((binding) => binding.exchange === exchange.name);
    const x = at.exchange(column) + WIDTH.exchange;
    /** @param {string} kind @param {import("./map-layout.js").Binding[]} some @param {string} name @param {Point} end @param {number} gap */
    const route = (kind, some, name, end, gap) => {
      const keys = exchange.type === "fanout" ? "" : [...new Set(some.map(bindingWords))].join(", ");
      const y = middle(row) + (kind === "alternate" ? OFFSET / 2 : 0);
      const what = kind === "alternate" ? "unroutable messages" : keys || "messages";
      return way(kind, `M${x} ${y}H${end[0] - gap}${curve([end[0] - gap, y], end)}`, `${exchange.name} sends ${what} to ${name}`, 0,
        keys && text(end[0] - gap / 2, (y + end[1]) / 2 - 5, keys, gap, "key"));
    };
    const toQueues = [...placed.queues.values()].flatMap(({ queue, row: to }) => {
      const some = own.filter((binding) => binding.queue === queue.name);
      return some.length > 0 ? route("binding", some, queue.name, [at.queue, middle(to)], GAP.queue) : [];
    });
    const toExchanges = [...placed.exchanges].flatMap(([name, to]) => {
      const some = own.filter((binding) => binding.to_exchange === name);
      /** @type {Point} */
      const end = [at.exchange(to.column), middle(to.row)];
      return [
        ...(some.length > 0 ? [route("binding", some, name, end, GAP.exchange)] : []),
        ...(exchange.alternate_exchange === name ? [route("alternate", [], name, end, GAP.exchange)] : []),
      ];
    });
    return [...toQueues, ...toExchanges];
  });
}

/** The ways of dead letters: in a bow to another queue, or back to an exchange. @param {Layout} placed @param {Places} at */
function deaths(placed, at) {
  return [...placed.queues.values()].flatMap(({ queue, groups, row }) => [queue, ...groups].map((one) => ({ queue: one, row }))).flatMap(({ queue, row }) => {
    const [x, y] = [at.queue, middle(row) + OFFSET];
    const [toQueue, toExchange] = [placed.queues.get(queue.dead_letter_queue ?? ""), placed.exchanges.get(queue.dead_letter_exchange ?? "")];
    const title = `${"group" in queue ? `group ${queue.group.name} of ` : ""}${queue.name} sends its dead letters to ${queue.dead_letter_queue ?? queue.dead_letter_exchange}`;
    if (toQueue) {
      const [bow, end] = [x - Math.min(GAP.queue / 2 + MARGIN, 30 + 8 * Math.abs(toQueue.row - row)), middle(toQueue.row) - OFFSET];
      return way("death", `M${x} ${y}C${bow} ${y} ${bow} ${end} ${x} ${end}`, title);
    }
    if (!toExchange) return [];
    const back = curve([x, y], [x - GAP.queue + MARGIN, middle(toExchange.row) - OFFSET]);
    return way("death", `M${x} ${y}${back}H${at.exchange(toExchange.column) + WIDTH.exchange - 4}`, title);
  });
}

/** A line along which messages move, the faster the more they are. @param {string} kind @param {string} d @param {string} title @param {any} [label] */
function way(kind, d, title, perSecond = 0, label = null) {
  return { kind, label: label || null, line: svg("path", { d, class: `way ${kind} ${speed(perSecond)}`, "marker-end": `url(#arrow-${kind})` }, svg("title", {}, title)) };
}

/** @param {number} perSecond */
function speed(perSecond) {
  return perSecond <= 0 ? "" : perSecond < 1 ? "slow" : perSecond < 50 ? "steady" : "quick";
}

/** @param {Point} from @param {Point} to */
function curve([x1, y1], [x2, y2]) {
  return `C${(x1 + x2) / 2} ${y1} ${(x1 + x2) / 2} ${y2} ${x2} ${y2}`;
}

/** @param {string} kind */
function arrow(kind) {
  return svg("marker", { id: `arrow-${kind}`, viewBox: "0 0 8 8", refX: 8, refY: 4, markerWidth: 9, markerHeight: 9, markerUnits: "userSpaceOnUse", orient: "auto" },
    svg("path", { d: "M0 0L8 4L0 8Z", class: `head ${kind}` }));
}

/** @param {string} namespace @param {import("./map-layout.js").Exchange} exchange @param {number} x @param {number} y */
function exchangeBox(namespace, { name, type, unroutable }, x, y) {
  const [need] = needsOfExchange(namespace, name);
  const tone = unroutable === 0 ? "" : need && isAside(need) ? "aside" : (need?.weight ?? "notable");
  const lost = unroutable > 0 ? `: ${many(unroutable, "message")} reached no queue` : "";
  const label = `${type} exchange ${name}${lost}`;
  return svg("a", { class: `exchange ${tone}`, href: path("exchanges", namespace, name), "aria-label": label }, svg("title", {}, label),
    box(x, y, WIDTH.exchange, BOX / 2, name, unroutable > 0 ? `${type} · lost ${count(unroutable)}` : `${type} exchange`));
}

/** @param {Queue} queue @param {Set<string>} targets @param {number} x @param {number} y */
function queueBox(queue, targets, x, y) {
  const [found, dead, left] = [trouble(queue), letters(queue, targets), waiting(queue, targets)];
  const held = [(left > 0 || dead === 0) && `${count(left)} waiting`, dead > 0 && many(dead, "dead letter")];
  const says = found && found.word !== "dead letters" ? found.word : dead === 0 && `${rate(queue.came)} in, ${rate(queue.done)} done`;
  const state = [...held, says].filter(Boolean).join(" · ");
  const label = `queue ${queue.name}: ${state}`;
  return svg("a", { href: path("queues", queue.namespace, queue.name), class: `queue ${found?.tone ?? ""}`, "aria-label": label }, svg("title", {}, label),
    box(x, y, WIDTH.queue, 6, queue.name, state));
}

/** A stream, with its groups where a queue has its workers. @param {import("./map-layout.js").PlacedQueue} placed @param {Places} at */
function streamBoxes({ queue, row, groups, moreGroups }, at) {
  const kept = queue.stream?.messages ?? 0;
  const found = trouble(queue);
  const state = [`${count(kept)} retained`, found?.word ?? `${rate(queue.came)} in`, moreGroups > 0 && many(moreGroups, "more group")].filter(Boolean).join(" · ");
  /** @type {Point} */
  const out = [at.queue + WIDTH.queue, middle(row)];
  const link = (/** @type {string} */ href, /** @type {string} */ kind, /** @type {string} */ label, /** @type {any} */ content) =>
    svg("a", { href, class: kind, "aria-label": label }, svg("title", {}, label), content);
  const ofGroups = groups.map((group, place) => {
    const its = trouble(group);
    const words = `lag ${count(group.group.lag)} · ${its?.word ?? `${rate(group.done)} done`}`;
    return [
      svg("path", { d: `M${out.join(" ")}${curve(out, [at.workers, middle(row + place)])}`, class: `way ${speed(group.done)}` }),
      link(groupPath(group.namespace, group.name, group.group.name), `group ${its?.tone ?? ""}`, `group ${group.group.name} of ${group.name}: ${words}`,
        box(at.workers, top(row + place), WIDTH.workers, 6, group.group.name, words)),
    ];
  });
  return [
    link(path("streams", queue.namespace, queue.name), `stream ${found?.tone ?? ""}`, `stream ${queue.name}: ${state}`,
      box(at.queue, top(row), WIDTH.queue, 0, queue.name, `stream · ${state}`)),
    groups.length > 0 ? ofGroups : workersBox(queue, at, top(row)),
  ];
}

/** @param {Queue} queue @param {Places} at @param {number} y */
function workersBox(queue, at, y) {
  const [names, last] = [workerNames(queue), queue.last_worker];
  const more = names ? `${rate(queue.done)} done, ${count(queue.in_flight)} in flight` : last ? `${last.name} until ${clock(last.until)}` : "";
  return [
    svg("path", { d: `M${at.queue + WIDTH.queue} ${y + BOX / 2}H${at.workers}`, class: `way ${names ? speed(queue.done) : "none"}` }),
    svg("g", { class: names ? "workers" : "workers none" }, svg("title", {}, `${names || "nobody"}${more ? `: ${more}` : ""}`),
      box(at.workers, y, WIDTH.workers, 6, names || "nobody", more)),
  ];
}

/** A box with one line or two. @param {number} x @param {number} y @param {number} width @param {number} radius @param {string} first @param {string} second */
function box(x, y, width, radius, first, second) {
  const padding = Math.max(12, 0.75 * radius);
  const room = width - 2 * padding;
  return [
    svg("rect", { x, y, width, height: BOX, rx: radius }),
    // An inner picture cuts off what wide letters push out of it.
    svg("svg", { x: x + padding, y, width: room + padding / 2, height: BOX }, text(0, second ? 20 : 28, first, room), second && text(0, 36, second, room, "small")),
  ];
}

/** Text that is too long loses its middle, because names often begin alike. @param {number} x @param {number} y @param {string} words @param {number} room @param {string} [kind] */
function text(x, y, words, room, kind) {
  const [all, most] = [Array.from(words), Math.floor(room / (kind ? LETTER.small : LETTER.large))];
  const half = Math.floor((most - 1) / 2);
  return svg("text", { x, y, class: kind }, all.length > most ? `${all.slice(0, half).join("")}…${all.slice(-half).join("")}` : words);
}
