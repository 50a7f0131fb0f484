// Who works on a queue, and who holds its messages.

import { action, confirmed, fill, h, named, refill, scroll } from "./dom.js";
import { about, clock, count, many, rate } from "./format.js";
import { lacks } from "./rights.js";
import { get, poll, post } from "./server.js";

/**
 * @typedef {object} Consumer
 * @property {string | null} name @property {"stream" | "receive"} kind @property {string | null} program @property {string | null} user_agent
 * @property {string | null} user @property {string | null} protocol @property {string | null} client @property {number} node_id @property {string | null} session_id
 * @property {string | null} since @property {string | null} until
 * @property {number} delivered @property {number} delivered_per_second @property {number} in_flight @property {number | null} prefetch
 */
/**
 * @typedef {object} Workers
 * @property {number} stream_count @property {number} receiver_count @property {Consumer[]} consumers @property {Consumer | null} last
 * @property {number[]} unanswered_node_ids @property {string | null} known_since
 */
/**
 * @typedef {object} Holder
 * @property {string | null} holder null if the cluster has forgotten who it is
 * @property {"consumer" | "receive"} who @property {string | null} client @property {number} messages
 * @property {number | null} held_for_seconds @property {number | null} lease_remaining_seconds
 */
/** @typedef {{namespace: string, queue: string, group?: string}} Of */

const LOOK_EVERY_MS = 2_000;
/** Shorter leases are gone before anybody could end them, and would only make the page jump. */
const HELD_SECONDS_MIN = 3;
const HOLDERS_MAX = 10;

/**
 * The workers of a queue in a few words: `mailer ×2, billing`, or `7 workers: mailer, billing, …`.
 * @param {import("./live.js").Queue} queue
 * @returns {string} empty if it has none
 */
export function workerNames({ workers, consumers, done, in_flight }) {
  if (consumers === 0) return workers === null && (done > 0 || in_flight > 0) ? "a polling consumer" : "";
  if (!workers?.length) return many(consumers, "worker");
  const others = consumers - workers.length;
  const times = (/** @type {string} */ name) => workers.filter((one) => one === name).length;
  const names = [...new Set(workers)].map((name) => (times(name) > 1 && others <= 0 ? `${name} ×${times(name)}` : name));
  return others > 0 ? `${many(consumers, "worker")}: ${names.join(", ")}, …` : names.join(", ");
}

/** A table cell with the names of the workers, or else of the last worker. @param {import("./live.js").Queue} queue */
export function workersCell(queue) {
  const [names, last] = [workerNames(queue), queue.last_worker];
  if (names) return h("span", { class: "names", title: names }, names);
  const before = last && `${last.name} until ${clock(last.until)}`;
  return before ? h("small", { class: "names", title: before }, `none; ${before}`) : "–";
}

/** @param {Of} of @returns {{element: HTMLElement, close: () => void}} */
export function workersSection(of) {
  const [who, list, said] = [h("div"), h("ul", { class: "holders" }), h("p", { class: "said", role: "status" })];
  const forAll = h("p", { hidden: true }, action("End all leases", () => end({ everybody: true }, everybody), { refused: lacks("pause", of) }));
  /** What that button takes, in words. */
  let everybody = "";
  /** By holder. @type {Map<string | null, ReturnType<typeof holderItem>>} */
  let items = new Map();

  async function look() {
    try {
      const { workers, holders, holder_count } = await get("consumers", of);
      refill(who, workers ? workersOf(workers) : h("p", {}, "This is available once all nodes run release 0.3.0 or later."));
      showLeases(holders, holder_count, workers?.consumers ?? []);
    } catch (error) {
      refill(who, h("p", { class: "note" }, `Currently unavailable: ${error.message}`));
      showLeases([], 0, []);
    }
  }

  /** @param {Holder[]} holders @param {number} all how many there are @param {Consumer[]} consumers */
  function showLeases(holders, all, consumers) {
    const long = holders.filter((holder) => (holder.held_for_seconds ?? Infinity) >= HELD_SECONDS_MIN);
    const before = items;
    items = new Map(long.slice(0, HOLDERS_MAX).map((holder) => {
      const item = before.get(holder.holder) ?? holderItem(of, holder.holder, end);
      item.show(holder, holderName(holder, consumers));
      return [holder.holder, item];
    }));
    refill(list, [...items.values()].map((item) => item.element));
    const messages = holders.reduce((sum, holder) => sum + holder.messages, 0);
    everybody = `${all > holders.length ? "more than " : ""}${many(messages, "message")} back from ${many(all, "holder")}`;
    forAll.hidden = long.length === 0 || (all === 1 && long[0].holder !== null);
  }

  /** A button goes with its holder, so the outcome is told below the list. @param {object} whose @param {string} what */
  async function end(whose, what) {
    const effect = "They are ready again at once, and this delivery does not count. Work that is still in progress may then be done twice.";
    if (!await confirmed(`Take ${what}? ${effect}`, "Take them back")) return;
    try {
      const { ended } = await post("leases/end", { ...of, ...whose });
      fill(said, ended === 0 ? "Those leases had already ended." : `${many(ended, "message")} ${ended === 1 ? "is" : "are"} ready again.`);
    } catch (error) {
      fill(said, h("span", { class: "bad" }, error.message));
    }
    await look();
  }

  return { element: h("div", {}, who, list, forAll, said), close: poll(LOOK_EVERY_MS, look) };
}

/** A holder in the list, with a button that lasts while its figures change. @param {Of} of @param {string | null} id @param {(whose: object, what: string) => Promise<void>} end */
function holderItem(of, id, end) {
  const words = h("span");
  let what = "";
  return {
    element: h("li", {}, words, " ", id !== null && action("End its leases", () => end({ holder: id }, what), { refused: lacks("pause", of) })),
    /** @param {Holder} holder @param {string} name */
    show({ messages, held_for_seconds: held, lease_remaining_seconds: left }, name) {
      what = `${many(messages, "message")} back from ${name}`;
      refill(words, h("b", {}, name), ` holds ${many(messages, "message")}`, held !== null && `, the oldest for ${about(held)}`,
        left !== null && `; unless renewed, the leases expire in ${about(left)}`, ".");
    },
  };
}

/** @param {Workers} workers */
function workersOf({ consumers, stream_count, receiver_count, last, unanswered_node_ids: silent, known_since }) {
  const more = stream_count + receiver_count - consumers.length;
  const lastOne = last && ["The last consumer to disconnect was ", h("b", {}, named(last.name ?? last.program ?? "without a name")),
    last.name && last.program ? [" (", named(last.program), ")"] : null, last.user && last.user !== "anonymous" ? [" of user ", named(last.user)] : null,
    last.client ? ` at ${last.client}` : null,
    `, until ${clock(last.until)}. It received ${many(last.delivered, "message")}.`];
  const nobody = ["None. ", lastOne ?? (known_since && `The nodes have seen no worker on this queue since ${clock(known_since)}.`)];
  return [
    consumers.length > 0 ? workersTable(consumers) : more <= 0 && h("p", {}, nobody),
    more > 0 && h("p", { class: "note" }, `${count(more)} more are not listed.`),
    consumers.length > 0 && lastOne && h("p", { class: "note" }, lastOne),
    silent.length > 0 && h("p", { class: "note" },
      `Node ${silent.join(" and node ")} did not answer: subscriptions there are shown without names, and polling consumers there are missing.`),
  ];
}

/** @param {Consumer[]} consumers */
function workersTable(consumers) {
  /** @type {[string, string | null, (one: Consumer) => any][]} */
  const columns = [
    ["Name", null, (one) => (one.name ? h("b", {}, named(one.name)) : "–")],
    ["Rate", "number", (one) => rate(one.delivered_per_second)],
    ["In flight", "number", (one) => (one.prefetch ? `${count(one.in_flight)} of ${count(one.prefetch)}` : count(one.in_flight))],
    ["User", "whole", (one) => (one.user ? named(one.user) : "–")],
    ["Client", null, (one) => h("span", { title: one.user_agent }, one.program ?? "–")],
    ["Protocol", "whole", (one) => one.protocol ?? "–"],
    ["Address", "whole", (one) => one.client ?? "–"],
    ["Mode", "whole", (one) => `${one.kind === "stream" ? "subscription" : "Receive"}${one.node_id ? `, node ${one.node_id}` : ""}`],
    ["Since", "whole", (one) => clock(one.since)],
    ["Delivered", "number", (one) => count(one.delivered)],
  ];
  return plainTable("consumers", columns, consumers);
}

/** @template T @param {string} label @param {[string, string | null, (row: T) => any][]} columns title, class and cell @param {T[]} rows */
export function plainTable(label, columns, rows) {
  return scroll(label, h("table", { class: "workers" },
    h("thead", {}, h("tr", {}, columns.map(([title, kind]) => h("th", { scope: "col", class: kind }, title)))),
    h("tbody", {}, rows.map((one) => h("tr", {}, columns.map(([, kind, cell]) => h("td", { class: kind }, cell(one))))))));
}

/** A lease knows its session, or the connection of its call of Receive. @param {Holder} holder @param {Consumer[]} consumers */
function holderName({ holder, who, client }, consumers) {
  const isIt = (/** @type {Consumer} */ one) => (who === "consumer" ? one.session_id === holder : one.kind === "receive" && one.client === client);
  const found = consumers.filter(isIt);
  const name = found.length === 1 ? (found[0].name ?? found[0].program) : null;
  const address = client ?? (found.length === 1 ? found[0].client : null);
  return `${name ?? (who === "consumer" ? "a consumer" : "a polling consumer")}${address ? ` at ${address}` : ""}`;
}
