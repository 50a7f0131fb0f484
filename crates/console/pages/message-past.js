// What happened to a message, as a line of time. It joins two memories: the events that a node remembers, and what the message itself
// carries.

import { h, named, path } from "./dom.js";
import { howItFailed, quoted } from "./failures.js";
import { about, clock, count, death, many } from "./format.js";
import { readerLink, readerName } from "./forms.js";
import { queueLink } from "./message-list.js";

/**
 * @typedef {object} MessageEvent
 * @property {string} time @property {string} kind @property {string} queue @property {string | null} group @property {number | string} offset
 * @property {number | null} delivery_count @property {string | null} consumer_name @property {string | null} client
 * @property {string | null} failure_kind @property {string | null} failure_reason @property {string | null} reason
 * @property {string | null} to_queue @property {number | string | null} replaced_by @property {string | null} old_body_sha256
 */
/** What a node remembers; with `error` it could not be asked. @typedef {{events: MessageEvent[], omitted?: number, known_since?: string, node_id?: number, error?: string}} Past */
/** @typedef {{time: string, kind?: string, words: any[]}} Line */

/** The events that end a delivery. */
const ENDINGS = new Set(["acknowledged", "failed", "released"]);
/** The events by which a queue gives a message up. */
const DEATHS = new Set(["parked", "dead_lettered", "dropped"]);
/** A longer line of time is folded in its middle. */
const LINES_MAX = 9;

/**
 * The events of one copy of a message: those at its place, and those at the places that it came from.
 * @param {MessageEvent[]} events of all copies
 * @param {string} queue
 * @param {any} message
 */
export function eventsOfCopy(events, queue, message) {
  const gaveItUp = new Set(message.deaths.map((/** @type {any} */ one) => one.queue));
  const placeOf = (/** @type {{queue: string, offset: number | string}} */ one) => `${one.offset} ${one.queue}`;
  let here = { queue, offset: message.offset };
  const own = [];
  for (let at = events.length - 1; at >= 0; at -= 1) {
    const event = events[at];
    const isHere = (/** @type {MessageEvent} */ one) => placeOf(one) === placeOf(here);
    // Another copy may have come to the same queue while this one was there.
    const broughtIt = event.to_queue === here.queue && (event.kind === "moved" || gaveItUp.has(event.queue)) && !events.slice(0, at).some(isHere);
    if (broughtIt) here = event;
    if (isHere(event)) own.unshift(event);
  }
  return own;
}

/**
 * @param {string} namespace
 * @param {MessageEvent[]} events
 * @param {any} [message] as it lies in its queue; absent if it has left
 * @param {boolean} [isLetter] it is a dead letter
 */
export function timeline(namespace, events, message, isLetter = false) {
  const lines = [...(message ? carried(message, events) : []), ...remembered(namespace, events, !message)];
  lines.sort((one, other) => Date.parse(one.time) - Date.parse(other.time));
  const items = lines.map(({ time, kind, words }) => h("li", { class: kind }, h("time", { datetime: time }, clock(time)), " ", words));
  if (items.length > LINES_MAX) {
    const middle = items.splice(LINES_MAX / 3, items.length - LINES_MAX + 1);
    items.splice(LINES_MAX / 3, 0, h("li", {}, h("details", {}, h("summary", {}, `${count(middle.length)} more`), h("ol", { class: "time" }, middle))));
  }
  return h("ol", { class: "time past" }, items, message && h("li", { class: "now" }, isLetter && "a dead letter, ", now(message)));
}

/** Since when the node knows. @param {Past} past @param {number} [unlisted] failures that the message counts, and no event tells */
export function memory(past, unlisted = 0) {
  if (past.error) return h("p", { class: "note" }, `Its delivery history is unavailable: ${past.error}`);
  return h("p", { class: "note" }, `Node ${past.node_id} has recorded events since ${clock(past.known_since)}.`,
    past.omitted ? ` Not shown: ${many(past.omitted, "older event")}.` : "",
    unlisted > 0 ? ` Not listed: ${many(unlisted, "earlier failure")}.` : "");
}

/** What an event says, other than who got a delivery. @param {string} namespace @param {MessageEvent} event */
export function eventWords(namespace, event) {
  const givenUp = ["dead-lettered by ", readerName(event.queue, event.group), `: ${death(event.reason)}; `];
  const target = event.to_queue ? queueLink(namespace, event.to_queue) : "another queue";
  switch (event.kind) {
    case "delivered": return ["delivered"];
    case "acknowledged": return ["acknowledged"];
    case "failed": return [`failed: ${howItFailed(event.failure_kind)}`, ...(event.failure_reason ? [": ", quoted(event.failure_reason)] : [])];
    case "released": return ["released, which does not count as a delivery"];
    case "parked": return [...givenUp, "parked there"];
    case "dead_lettered": return [...givenUp, "moved to ", target];
    case "dropped": return [...givenUp, "deleted"];
    case "moved": return event.to_queue === event.queue ? ["redriven, or parked again, by an operator"] : ["moved to ", target, " by an operator"];
    case "deleted":
      if (!event.replaced_by) return [`${event.group ? "skipped" : "deleted"} or replaced by an operator`];
      return ["replaced by an operator with ", h("a", { href: path("messages", namespace, event.replaced_by) }, `message ${event.replaced_by}`),
        event.old_body_sha256 && ["; its body had the SHA-256 ", h("code", {}, event.old_body_sha256)]];
    default: return ["an event that this console does not recognize"];
  }
}

/** A delivery and its end are one line. @param {string} namespace @param {MessageEvent[]} events @param {boolean} withQueues @returns {Line[]} */
function remembered(namespace, events, withQueues) {
  const inQueue = (/** @type {MessageEvent} */ event) =>
    ((withQueues || event.group) && !DEATHS.has(event.kind) ? ["in ", readerLink(namespace, event.queue, event.group), ": "] : []);
  /** The deliveries that have not ended, by their places. @type {Map<string, Line>} */
  const open = new Map();
  /** @type {Line[]} */
  const lines = [];
  for (const event of events) {
    const place = JSON.stringify([event.offset, event.queue, event.group]);
    const delivery = open.get(place);
    open.delete(place);
    if (delivery && ENDINGS.has(event.kind)) {
      const took = about((Date.parse(event.time) - Date.parse(delivery.time)) / 1000);
      delivery.words.push(h("div", { class: "ending" }, `took ${took}; `, eventWords(namespace, event)));
      delivery.kind = event.kind;
      continue;
    }
    const words = event.kind === "delivered" ? [h("b", {}, `attempt ${event.delivery_count}`), ", delivered to ", ...consumer(event)] : eventWords(namespace, event);
    const line = { time: event.time, kind: DEATHS.has(event.kind) ? "given-up" : event.kind, words: [...inQueue(event), ...words] };
    lines.push(line);
    if (event.kind === "delivered") open.set(place, line);
  }
  return lines;
}

/** @param {MessageEvent} event */
function consumer({ consumer_name: name, client }) {
  return [name ? h("b", {}, named(name)) : "a consumer", client ? ` at ${client}` : ""];
}

/** The lines for the message's publish, and for its deaths that have no event. @param {any} message @param {MessageEvent[]} events @returns {Line[]} */
function carried(message, events) {
  const from = message.corrected_from;
  const lines = [{ time: message.published_at, words: from ? [`corrected from message ${from.message_id}, at offset ${from.offset} of `, named(from.queue)] : ["published"] }];
  for (const one of message.deaths) {
    const told = events.filter((event) => DEATHS.has(event.kind) && event.queue === one.queue && event.group === one.group && event.reason === one.reason).length;
    const words = () => ["dead-lettered by ", readerName(one.queue, one.group), `: ${death(one.reason)}`];
    if (told < one.count) lines.push({ time: one.first_time, kind: "given-up", words: words() });
    if (told === 0 && one.count > 1) lines.push({ time: one.last_time, kind: "given-up", words: [...words(), `, ${count(one.count)} times in all`] });
  }
  return lines;
}

/** @param {any} message */
function now(message) {
  const parts = [`${message.state} now, at offset ${message.offset}`];
  if (message.time_remaining_seconds) parts.push(`for ${about(message.time_remaining_seconds)} more`);
  if (message.delivery_count > 0) parts.push(`delivered ${many(message.delivery_count, "time")}`);
  if (message.expires_at) parts.push(`expires at ${clock(message.expires_at)}`);
  if (message.redriven_by) parts.push(`redriven here by operation ${message.redriven_by}`);
  return parts.join(", ");
}
