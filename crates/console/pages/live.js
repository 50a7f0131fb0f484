// What the cluster does now, as the console's server tells it: all at first, then what changes. Whoever shows something of it subscribes.

import { Feed, merge } from "./feed.js";
import { me } from "./rights.js";

/**
 * @typedef {object} Queue
 * @property {number} id @property {string} namespace @property {string} name
 * @property {number} ready @property {number} in_flight @property {number} delayed @property {number} parked
 * @property {number} consumers @property {number} bytes @property {boolean} paused @property {boolean} full @property {boolean} played
 * @property {number} came @property {number} done @property {number} failed @property {number | null} oldest_at
 * @property {string | null} dead_letter_queue @property {string | null} dead_letter_exchange
 * @property {number} acknowledged @property {number} dead_letters_in @property {number} dead_letters_out
 * @property {number} expired @property {number} dropped
 * @property {import("./needs.js").Need[]} needs
 * @property {string[] | null} workers the names of the first three; null if the cluster cannot tell
 * @property {{name: string, until: number | null} | null} last_worker
 * @property {Kept} [stream] only of a stream
 */
/** @typedef {{first_offset: number, end_offset: number, messages: number, first_at: number | null, last_at: number | null}} Kept what a stream keeps */
/** @typedef {{name: string, next_offset: number, oldest_pending_offset: number, lag: number, pending_at: number | null, has_positions: boolean}} Place a group on its stream */
/** @typedef {Queue & {group: Place}} Group its `name` is that of its stream */
/**
 * @typedef {object} ClusterNode
 * @property {number} id @property {string | null} role @property {boolean} up @property {string} remark @property {string | null} why_not_well
 * @property {string} [shard] absent if the cluster has only one
 * @property {string} address @property {string} version @property {number | null} applied_index
 * @property {number | null} lag_entries @property {number | null} disk_taken_bytes @property {number | null} disk_free_bytes
 * @property {import("./cluster-tls.js").Tls} [tls] absent if it has no certificate, or does not answer
 * @property {import("./cluster-archive.js").Archive} [archive] absent if there is none, or the node does not answer
 */
/** @typedef {{name?: string, leader: number | null, term: number}} Shard the only one has no name */
/** @typedef {{at: number, kind: string, text: string}} NodeEvent */
/**
 * @typedef {object} Live
 * @property {Map<number, Queue>} queues
 * @property {Map<number, Group>} groups
 * @property {{id: string, leader: number | null, term: number, shards?: Shard[], nodes: ClusterNode[], unavailable_namespaces?: string[], error: string | null, more_queues: boolean, more_groups: boolean, publishes_refused: string | null}} cluster
 * @property {NodeEvent[]} events the newest that this browser heard of
 * @property {import("./needs.js").Needs} needs
 * @property {number} at when the last look was made, by the cluster's clock; the browser's own may be days off
 * @property {boolean} connected
 * @property {import("./feed.js").Loss | null} lost why it is not connected; null before the first try has ended
 */

/** The time between two heartbeats to the shared worker, which answers each. */
const RENEW_EVERY_MS = 3_000;
/** A worker that has not answered this many heartbeats is dead, or never ran. */
const UNANSWERED_MAX = 3;

/** Besides these it has every other field of the server's looks, as it was told last. @type {Live & Record<string, any>} */
export const live = {
  queues: new Map(),
  groups: new Map(),
  cluster: { id: "", leader: null, term: 0, nodes: [], error: null, more_queues: false, more_groups: false, publishes_refused: null },
  events: [],
  needs: { lines: [], more: 0, more_aside: 0 },
  at: 0,
  connected: false,
  lost: null,
};

/** @type {Set<() => void>} */
const readers = new Set();

/**
 * Calls it now, and whenever there is something new while the tab is in sight.
 * @param {() => void} reader
 * @returns {() => void} ends that
 */
export function watch(reader) {
  readers.add(reader);
  reader();
  return () => readers.delete(reader);
}

/** @param {import("./feed.js").News} news */
function take({ look, lost }) {
  if (look) merge(live, look);
  [live.connected, live.lost] = [Boolean(look), lost ?? null];
  for (const reader of readers) {
    try {
      reader();
    } catch (error) {
      // The other readers go on.
      reportError(error);
    }
  }
}

/**
 * Listens for as long as the page is open and in sight. A browser has six connections for one address, so all its tabs share one stream,
 * which a worker holds. Where there is no such worker each tab in sight has a stream of its own.
 */
export function connect() {
  /** @type {Feed | null} */
  let own = null;
  /** @type {MessagePort | null} */
  let port = null;
  let [unanswered, isShown] = [0, true];
  const renew = () => {
    const watches = isShown && !document.hidden;
    if (own) return watches ? own.add(take) : own.remove(take);
    return port?.postMessage(watches);
  };
  const alone = () => {
    port?.postMessage(false);
    port?.close();
    [port, own] = [null, own ?? new Feed()];
    renew();
  };
  try {
    // A worker outlasts a logout, with what it knows. So each user has one.
    const worker = new SharedWorker("/assets/feed-worker.js", { type: "module", name: me.state === "logged_in" ? `ticketrail ${me.user}` : "ticketrail" });
    worker.onerror = alone;
    port = worker.port;
    port.onmessage = ({ data }) => {
      unanswered = 0;
      if (data) take(data);
    };
  } catch {
    alone();
  }
  setInterval(() => {
    if (own || document.hidden) return;
    unanswered += 1;
    if (unanswered > UNANSWERED_MAX) alone();
    else renew();
  }, RENEW_EVERY_MS);
  document.addEventListener("visibilitychange", renew);
  for (const name of ["pagehide", "pageshow"]) {
    addEventListener(name, () => {
      isShown = name === "pageshow";
      renew();
    });
  }
  renew();
}

/** Whether the cluster has told its queues. Until then no page may say that there is none. */
export function knowsQueues() {
  return live.queues.size > 0 || (live.at > 0 && !live.cluster.error);
}

/** What a page says where it has nothing to list. @param {string} none */
export function noneOrUnknown(none) {
  return knowsQueues() ? none : outage() ? "Currently unavailable." : "Loading…";
}

/** `node 2`, or `node 2 of shard events`: ids count within a shard. @param {number} id @param {string} [shard] */
export function nodeName(id, shard) {
  return shard ? `node ${id} of shard ${shard}` : `node ${id}`;
}

/** @returns {Shard[]} */
export function shards() {
  return live.cluster.shards ?? [live.cluster];
}

/** @param {Shard} shard */
export function nodesOf(shard) {
  return live.cluster.nodes.filter((node) => node.shard === shard.name);
}

/** @param {ClusterNode} node */
export function shardOf(node) {
  return shards().find((shard) => shard.name === node.shard) ?? live.cluster;
}

/** Whether a shard lacks its majority, and it shows. @param {Shard} shard */
export function isShort(shard) {
  const { up, needed } = majority(shard);
  return up < needed && (shard.leader === null || outage() !== null);
}

/** Whether the figures of a queue are old, because its shard does not answer. @param {Queue} queue */
export function isUnavailable(queue) {
  return live.cluster.unavailable_namespaces?.includes(queue.namespace) ?? false;
}

/** How many of the nodes that vote answer, and how many must. @param {Shard} shard */
export function majority(shard) {
  const voters = nodesOf(shard).filter((node) => node.role !== "learner");
  return { voters: voters.length, up: voters.filter((node) => node.up).length, needed: Math.floor(voters.length / 2) + 1 };
}

/** Why the figures are not those of now, in a sentence or two; null while they are. @returns {string | null} */
export function outage() {
  if (live.lost?.reason === "NOT_ALLOWED") return `The console no longer recognizes this browser: ${live.lost.message}.`;
  if (["NOT_LOGGED_IN", "TOO_MANY_LOOKS"].includes(live.lost?.reason ?? "")) return `The console shows no figures: ${live.lost?.message}.`;
  if (live.lost) return "The console does not answer: trying again.";
  const { nodes, leader, error } = live.cluster;
  if (nodes.length === 0) return error ? `No node answers: ${error}` : null;
  // One of several shards that is down is a line of "Needs attention", and leaves the figures of the others current.
  if (live.cluster.shards && nodes.some((node) => node.up)) return error && `The cluster cannot list its queues: ${error}`;
  const { voters, up, needed } = majority(live.cluster);
  if (up === 0) return "No node answers: they are down, or the console cannot reach them.";
  // A leader that answers calls has its majority, also if the console reaches too few of the others.
  if (leader !== null && !error) return null;
  if (up < needed) {
    const more = needed - up === 1 ? "one more is" : `${needed - up} more are`;
    return `Only ${up} of ${voters} nodes ${up === 1 ? "answers" : "answer"}. Nothing can be published or delivered until ${more} back.`;
  }
  return leader === null ? "The nodes are electing a leader. Messages wait until they have one." : `The cluster cannot list its queues: ${error}`;
}

/** What a node does now, and whether that is as it should be. @param {ClusterNode} node @returns {{word: string, kind: "well" | "unwell" | "down"}} */
export function standing(node) {
  if (!node.up) return { word: "does not answer", kind: "down" };
  const shard = shardOf(node);
  if (isShort(shard)) return { word: "waiting for a majority", kind: "unwell" };
  if (node.role === "candidate") return { word: "requesting votes", kind: "unwell" };
  if (shard.leader === null) return { word: "waiting for a leader", kind: "unwell" };
  const word = node.id === shard.leader ? "leader" : node.role === "learner" ? "learner" : "follower";
  return { word, kind: node.why_not_well ? "unwell" : "well" };
}

/** @param {string} namespace @param {string} name */
export function queueOf(namespace, name) {
  for (const queue of live.queues.values()) {
    if (queue.name === name && queue.namespace === namespace) return queue;
  }
  return undefined;
}

/** @param {string} namespace @param {string} stream */
export function groupsOf(namespace, stream) {
  return [...live.groups.values()].filter((group) => group.name === stream && group.namespace === namespace);
}

/** What a playground made is left out where all are shown. @param {Queue} queue */
export function isPlayed(queue) {
  return queue.played;
}

/** The queues that other queues send their dead letters to: `namespace name`. */
export function deadLetterQueues() {
  const all = new Set();
  for (const queue of [...live.queues.values(), ...live.groups.values()]) {
    if (queue.dead_letter_queue) all.add(`${queue.namespace} ${queue.dead_letter_queue}`);
  }
  return all;
}

/** How many dead letters a queue has: those parked in it, and those that others sent. @param {Queue} queue @param {Set<string>} targets */
export function letters(queue, targets) {
  if (queue.stream || "group" in queue) return queue.parked;
  const collects = targets.has(`${queue.namespace} ${queue.name}`) || queue.dead_letters_in > 0;
  const there = queue.ready + queue.in_flight + queue.delayed;
  return queue.parked + (collects ? Math.min(there, queue.dead_letters_in) : 0);
}

/** The queues that send their dead letters to this one. A stream is named once for all of its groups. @param {Queue} queue */
export function sourcesOf(queue) {
  const all = [...live.queues.values(), ...live.groups.values()].filter((one) => one.dead_letter_queue === queue.name && one.namespace === queue.namespace);
  return [...new Map(all.map((one) => [one.name, one])).values()];
}

/** How many messages of a queue wait for a consumer: all that are ready but dead letters. @param {Queue} queue @param {Set<string>} targets */
export function waiting(queue, targets) {
  return Math.max(0, queue.ready - (letters(queue, targets) - queue.parked));
}
