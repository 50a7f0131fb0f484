// What the cluster does now, as the console's server tells it: all at first, then what changes. Whoever shows something of it subscribes.

/**
 * @typedef {object} Queue
 * @property {number} id @property {string} namespace @property {string} name
 * @property {number} ready @property {number} in_flight @property {number} delayed @property {number} parked
 * @property {number} consumers @property {number} bytes @property {boolean} paused @property {boolean} full @property {boolean} played
 * @property {number} came @property {number} done @property {number} failed @property {number | null} oldest_at
 * @property {string | null} dead_letter_queue @property {string | null} dead_letter_exchange
 * @property {number} acknowledged @property {number} dead_letters_in @property {number} dead_letters_out
 * @property {number} expired @property {number} dropped
 */
/**
 * @typedef {object} ClusterNode
 * @property {number} id @property {string | null} role @property {boolean} up @property {string} remark @property {string | null} why_not_well
 * @property {string} address @property {string} version @property {number | null} applied_index
 * @property {number | null} lag_entries @property {number | null} disk_taken_bytes @property {number | null} disk_free_bytes
 */
/** @typedef {{at: number, kind: string, text: string}} NodeEvent */

/** The server looks at least this often; who hears nothing for longer is not connected, whatever the browser thinks. */
const SILENCE_MS = 15_000;
const AGAIN_AFTER_MS = 1_000;

export const live = {
  /** @type {Map<number, Queue>} */
  queues: new Map(),
  /** @type {{id: string, leader: number | null, term: number, nodes: ClusterNode[], error: string | null, more_queues: boolean, publishes_refused: string | null}} */
  cluster: { id: "", leader: null, term: 0, nodes: [], error: null, more_queues: false, publishes_refused: null },
  /** Since this page was loaded. @type {NodeEvent[]} */
  events: [],
  /** When the last look was made, by the cluster's clock. The browser's own may be days off. */
  at: 0,
  connected: false,
};

/** @type {Set<() => void>} */
const readers = new Set();

/**
 * Calls it now, and whenever there is something new.
 * @param {() => void} reader
 * @returns {() => void} ends that
 */
export function watch(reader) {
  readers.add(reader);
  reader();
  return () => readers.delete(reader);
}

function tell() {
  for (const reader of readers) reader();
}

/** Ends the present connection. */
let end = () => {};

/** Connects, and does so again for as long as the page is open. A browser keeps a page that one left, with its connections, and has few of them. */
export function connect() {
  end();
  const source = new EventSource("/api/live");
  let heard = Date.now();
  let later = 0;
  end = () => {
    clearInterval(timer);
    clearTimeout(later);
    source.close();
  };
  const lost = () => {
    end();
    live.connected = false;
    tell();
    later = setTimeout(connect, AGAIN_AFTER_MS);
  };
  const timer = setInterval(() => {
    if (Date.now() - heard > SILENCE_MS) lost();
  }, 1_000);
  source.onerror = lost;
  source.onmessage = (message) => {
    heard = Date.now();
    take(JSON.parse(message.data));
    tell();
  };
}

addEventListener("pagehide", () => end());
addEventListener("pageshow", (event) => {
  if (event.persisted) connect();
});

/** @param {any} told */
function take(told) {
  if (told.whole) live.queues = new Map();
  for (const id of told.gone ?? []) live.queues.delete(id);
  for (const queue of told.queues) live.queues.set(queue.id, queue);
  live.events.push(...(told.events ?? []));
  [live.cluster, live.at, live.connected] = [told.cluster, told.at, true];
}

/** @param {string} namespace @param {string} name */
export function queueOf(namespace, name) {
  for (const queue of live.queues.values()) {
    if (queue.name === name && queue.namespace === namespace) return queue;
  }
  return undefined;
}

/** What a playground made is left out where all are shown. @param {Queue} queue */
export function isPlayed(queue) {
  return queue.played;
}

/** The queues that other queues send their dead letters to: `namespace name`. */
export function deadLetterQueues() {
  const all = new Set();
  for (const queue of live.queues.values()) {
    if (queue.dead_letter_queue) all.add(`${queue.namespace} ${queue.dead_letter_queue}`);
  }
  return all;
}

/** How many dead letters a queue has: those parked in it, and those that others sent. @param {Queue} queue @param {Set<string>} targets */
export function letters(queue, targets) {
  const collects = targets.has(`${queue.namespace} ${queue.name}`) || queue.dead_letters_in > 0;
  const there = queue.ready + queue.in_flight + queue.delayed;
  return queue.parked + (collects ? Math.min(there, queue.dead_letters_in) : 0);
}

/** The queues that send their dead letters to this one. @param {Queue} queue */
export function sourcesOf(queue) {
  return [...live.queues.values()].filter((one) => one.dead_letter_queue === queue.name && one.namespace === queue.namespace);
}

/** How many messages of a queue wait for a consumer: all that are ready but dead letters. @param {Queue} queue @param {Set<string>} targets */
export function waiting(queue, targets) {
  return Math.max(0, queue.ready - (letters(queue, targets) - queue.parked));
}
