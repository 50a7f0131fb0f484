// What the map draws, and where. It knows rows and columns, and no pixels.
//
// Each exchange has a row of its own, so a way can run along that row past other columns without crossing a box.

/** @typedef {import("./live.js").Queue} Queue */
/** @typedef {import("./live.js").Group} Group */
/** @typedef {{name: string, type: string, alternate_exchange: string | null, unroutable: number}} Exchange */
/** @typedef {{exchange: string, queue: string | null, to_exchange: string | null, routing_key: string, headers: any[], match: string}} Binding */
/** @typedef {{exchanges: Exchange[], bindings: Binding[], exchange_count: number, binding_count: number}} Topology */
/** @typedef {{exchange: Exchange, row: number, column: number}} PlacedExchange */
/** @typedef {{queue: Queue, row: number, groups: Group[], moreGroups: number}} PlacedQueue each of its groups has a row, from its own on */
/** @typedef {{exchanges: Map<string, PlacedExchange>, queues: Map<string, PlacedQueue>, rows: number, columns: number, leftOut: number}} Layout */

/** At most this many queues are drawn, and this many exchanges. */
const DRAWN_MAX = 30;
/** At most this many groups of a stream are drawn. */
const GROUPS_MAX = 4;

/**
 * @param {Queue[]} queues of one namespace, those that matter most first
 * @param {Group[]} groups of the same namespace, in the same order
 * @param {Topology} topology
 * @param {string} filter in lower case: only names that contain it are drawn, and what they are connected to
 * @returns {Layout}
 */
export function layout(queues, groups, topology, filter) {
  const graph = graphOf(topology);
  const fitting = choose(queues, topology, graph, filter);
  const drawn = new Map(fitting.queues.slice(0, DRAWN_MAX).map((queue) => [queue.name, queue]));
  const exchanges = mostTelling(fitting.exchanges, [...drawn.values()], graph);
  const columns = columnsOf(exchanges, graph);

  /** @type {Layout} */
  const placed = {
    exchanges: new Map(), queues: new Map(), rows: 0, columns: Math.max(-1, ...columns.values()) + 1,
    leftOut: fitting.queues.length - drawn.size + fitting.exchanges.length - exchanges.size,
  };
  let [exchangeRow, queueRow] = [0, 0];
  const placeQueue = (/** @type {string} */ name) => {
    const queue = drawn.get(name);
    if (!queue || placed.queues.has(name)) return;
    const all = queue.stream ? groups.filter((group) => group.name === name) : [];
    const own = all.slice(0, GROUPS_MAX).sort((one, other) => (one.group.name < other.group.name ? -1 : 1));
    placed.queues.set(name, { queue, row: queueRow, groups: own, moreGroups: all.length - own.length });
    queueRow += Math.max(1, own.length);
  };
  const placeExchange = (/** @type {string} */ name) => {
    const exchange = exchanges.get(name);
    if (!exchange || placed.exchanges.has(name)) return;
    const own = graph.queues(name).filter((queue) => drawn.has(queue) && !placed.queues.has(queue)).sort();
    // Beside its first queue.
    if (own.length > 0) exchangeRow = queueRow = Math.max(exchangeRow, queueRow);
    placed.exchanges.set(name, { exchange, row: exchangeRow++, column: columns.get(name) ?? 0 });
    own.forEach(placeQueue);
    graph.next(name).forEach(placeExchange);
  };
  const forLetters = new Set([...drawn.values()].map((queue) => queue.dead_letter_exchange));
  const order = (/** @type {string} */ name) => 2 * (columns.get(name) ?? 0) + Number(forLetters.has(name));
  [...exchanges.keys()].sort().sort((one, other) => order(one) - order(other)).forEach(placeExchange);
  [...drawn.keys()].sort().forEach(placeQueue);
  return { ...placed, rows: Math.max(exchangeRow, queueRow) };
}

/** Where each exchange leads, and which lead to it. @param {Topology} topology */
function graphOf({ exchanges, bindings }) {
  const steps = [...bindings.map((one) => [one.exchange, one.to_exchange]), ...exchanges.map((one) => [one.name, one.alternate_exchange])];
  const ends = bindings.map((one) => [one.exchange, one.queue]);
  const turned = (/** @type {any[][]} */ pairs) => pairs.map(([from, to]) => [to, from]);
  return { next: index(steps), before: index(turned(steps)), queues: index(ends), sources: index(turned(ends)) };
}

/** @typedef {ReturnType<typeof graphOf>} Graph */

/** @param {(string | null)[][]} pairs @returns {(key: string) => string[]} the second of each pair with that first */
function index(pairs) {
  /** @type {Map<string, Set<string>>} */
  const all = new Map();
  for (const [key, value] of pairs) {
    if (key && value) all.set(key, (all.get(key) ?? new Set()).add(value));
  }
  return (key) => [...(all.get(key) ?? [])];
}

/** These names, and all that their steps lead to, the nearest first. @param {string[]} names @param {(name: string) => string[]} step */
function reach(names, step) {
  const reached = new Set(names);
  // A set's loop also visits what is added meanwhile.
  for (const name of reached) step(name).forEach((next) => reached.add(next));
  return reached;
}

/** What fits the filter, with the ways into it and out of it. @param {Queue[]} queues @param {Topology} topology @param {Graph} graph @param {string} filter */
function choose(queues, { exchanges }, graph, filter) {
  if (!filter) return { queues, exchanges };
  const fits = (/** @type {{name: string}} */ one) => one.name.toLowerCase().includes(filter);
  const [ofQueues, ofExchanges] = [queues.filter(fits), exchanges.filter(fits).map((one) => one.name)];
  const after = reach([...ofExchanges, ...ofQueues.flatMap((queue) => queue.dead_letter_exchange ?? [])], graph.next);
  const before = reach([...ofExchanges, ...ofQueues.flatMap((queue) => graph.sources(queue.name))], graph.before);
  const reached = new Set([...[...after].flatMap(graph.queues), ...ofQueues.map((queue) => queue.dead_letter_queue)]);
  return {
    queues: [...ofQueues, ...queues.filter((queue) => !fits(queue) && reached.has(queue.name))],
    exchanges: exchanges.filter((one) => after.has(one.name) || before.has(one.name)),
  };
}

/** The exchanges to draw: those that lose messages, those around the drawn queues, then others. @param {Exchange[]} all @param {Queue[]} queues @param {Graph} graph */
function mostTelling(all, queues, graph) {
  const around = reach(queues.flatMap((queue) => [...graph.sources(queue.name), queue.dead_letter_exchange ?? ""]), graph.before);
  const order = (/** @type {Exchange} */ one) => (one.unroutable > 0 ? 0 : around.has(one.name) ? 1 : 2);
  const chosen = [...all].sort((one, other) => order(one) - order(other)).slice(0, DRAWN_MAX);
  return new Map(chosen.map((one) => [one.name, one]));
}

/** Each exchange stands to the right of all that lead to it. @param {Map<string, Exchange>} exchanges @param {Graph} graph */
function columnsOf(exchanges, graph) {
  /** @type {Map<string, number>} */
  const columns = new Map();
  /** @returns {number} */
  const column = (/** @type {string} */ name) => {
    if (!columns.has(name)) {
      // The cluster allows no cycle, but two lists from different moments may show one. It ends here.
      columns.set(name, 0);
      columns.set(name, Math.max(-1, ...graph.before(name).filter((one) => exchanges.has(one)).map(column)) + 1);
    }
    return columns.get(name) ?? 0;
  };
  for (const name of exchanges.keys()) column(name);
  return columns;
}
