// One message: why it failed, what happened to it, what is in it, and what can be done with it. It has a page also after it has left.

import { bodyView } from "./body.js";
import { action, fill, h, named, path } from "./dom.js";
import { couldSayWhy, failureWords, howToSayWhy } from "./failures.js";
import { clock, many } from "./format.js";
import { readerLink } from "./forms.js";
import { queueOf } from "./live.js";
import { messageActions } from "./message-actions.js";
import { messageItem, queueLink } from "./message-list.js";
import { eventWords, eventsOfCopy, memory, timeline } from "./message-past.js";
import { get } from "./server.js";
import { statusLink } from "./status.js";

/** @typedef {import("./message-list.js").QueueName} QueueName */
/** @typedef {import("./message-list.js").Header} Header */
/** @typedef {import("./message-past.js").Past} Past */

/** The events after which a copy of a message is in no queue. */
const LAST_EVENTS = new Set(["acknowledged", "dropped", "deleted"]);

/**
 * A message in its queue.
 * @param {string} namespace @param {string} queue @param {string} id
 * @param {URLSearchParams} params `offset` chooses among copies, and `group` shows it as that group of the stream has it
 */
export function messagePage(namespace, queue, id, params) {
  const of = { namespace, queue, group: params.get("group") ?? undefined };
  const [said, content] = [h("p", { class: "outcome", role: "status" }), h("div", {}, "…")];

  async function look(/** @type {boolean} */ wasChanged = false) {
    const past = pastOf(namespace, id);
    try {
      const found = await get("message", { ...of, id, offset: params.get("offset") });
      const isAhead = of.group !== undefined && found.message.delivery_count === 0 && found.message.offset >= (await get("group", of)).next_offset;
      const ahead = h("p", { id: "change", class: "note" }, "The group has not reached this message, so it cannot skip it alone yet.");
      fill(content, whole(of, found, await past, () => look()), isAhead ? ahead : messageActions(of, found, done));
    } catch (error) {
      const hasLeft = error.reason === "MESSAGE_NOT_FOUND" || error.reason === "QUEUE_NOT_FOUND";
      const choice = error.field === "offset" && [h("h2", {}, "Messages with this id"), h("ul", { class: "messages" }, error.copies.map((/** @type {any} */ copy) => messageItem(of, copy)))];
      fill(content, hasLeft && wasChanged ? null : h("p", { class: hasLeft ? null : "bad" }, error.message),
        error.reason === "MESSAGE_NOT_FOUND" && !of.group && !queueOf(namespace, queue)?.stream && h("p", {}, h("a", { href: statusLink(namespace, queue, id) }, "See its status and result")),
        hasLeft ? await everywhere(namespace, id, past) : choice);
    }
  }

  function done(/** @type {any[]} */ ...words) {
    fill(content, "…");
    fill(said, words);
    scrollTo(0, 0);
    look(true);
  }

  look();
  const element = h("section", {}, h("h1", {}, `Message ${id} `, h("small", {}, "in ", readerLink(namespace, queue, of.group))), said, content);
  return { title: `Message ${id}`, element, close: () => {} };
}

/** A message by its id alone, wherever it is or was. @param {string} namespace @param {string} id */
export function pastMessagePage(namespace, id) {
  const content = h("div", {}, "…");
  const look = async () => fill(content, await everywhere(namespace, id, pastOf(namespace, id)), action("Refresh", look));
  look();
  const element = h("section", {}, h("h1", {}, `Message ${id}`, namespace === "default" ? null : h("small", {}, " ", named(namespace))), content);
  return { title: `Message ${id}`, element, close: () => {} };
}

/** @param {string} namespace @param {string} id @returns {Promise<Past>} */
function pastOf(namespace, id) {
  return get("message/events", { namespace, id }).catch((error) => ({ events: [], error: error.message }));
}

/** Where its copies are, and what happened to all of them. @param {string} namespace @param {string} id @param {Promise<Past>} asked */
async function everywhere(namespace, id, asked) {
  const [places, past] = await Promise.all([get("message/places", { namespace, id }).catch((error) => ({ error: error.message })), asked]);
  if (places.error) return [h("p", { class: "bad" }, places.error)];
  const copies = places.copies.map((/** @type {any} */ { queue, message }) => messageItem({ namespace, queue }, message, true));
  const last = past.events.at(-1);
  const end = last && LAST_EVENTS.has(last.kind) && [` Its last event, at ${clock(last.time)} in `, queueLink(namespace, last.queue), ": ", ...eventWords(namespace, last), "."];
  const nothing = copies.length > 0 ? "It has not been delivered in that time." : "It left before that time, was purged, or never existed.";
  return [
    h("h2", {}, "Where it is now"),
    copies.length > 0 ? h("ul", { class: "messages" }, copies) : h("p", { class: "verdict" }, places.is_all ? "It is in no queue." : "It was not found.", end),
    places.is_all ? null : h("p", { class: "note" }, "Not all queues were searched. ", h("a", { href: `/search?${new URLSearchParams({ q: id })}` }, "Search all of them"), "."),
    h("h2", {}, "History"), last ? timeline(namespace, past.events) : null, memory(past),
    last || past.error ? null : h("p", {}, nothing),
  ];
}

/** @param {QueueName} of @param {any} found @param {Past} past @param {() => Promise<void>} again */
function whole(of, { message, route, is_dead_letter: isLetter, holders }, past, again) {
  const { failures } = message;
  const events = eventsOfCopy(past.events, of.queue, message).filter((event) => !of.group || !event.group || event.group === of.group);
  const [others, unlisted] = [past.events.length - events.length, (failures?.count ?? 0) - events.filter((event) => event.kind === "failed").length];
  return [
    failures && h("p", { class: "verdict failed" }, "It ", failureWords(failures)),
    failures && !failures.reason && couldSayWhy(failures.kind) ? howToSayWhy() : null,
    h("h2", {}, "History"), timeline(of.namespace, events, message, isLetter), memory(past, unlisted),
    h("p", { class: "bar" }, action("Refresh", again),
      message.state !== "kept" && h("a", { href: "#change" }, holders ? "End its lease" : of.group ? "Change it for this group" : "Correct, move or delete it"),
      message.state !== "kept" && !of.group && h("a", { href: statusLink(of.namespace, of.queue, message.message_id) }, "See its status and progress"),
      others > 0 && h("a", { href: path("messages", of.namespace, message.message_id) }, `${many(others, "event")} of its other copies`)),
    h("h2", {}, "Routing"), way(of.namespace, message, route),
    message.in_partition && h("p", {}, `Kafka's clients see it in partition ${message.in_partition.partition}, at offset ${message.in_partition.offset}.`),
    h("h2", {}, "Body"), bodyView(message),
    h("h2", {}, "Headers"), headerList(message),
  ];
}

/** The properties and the headers of a message. @param {any} message */
export function headerList(message) {
  const properties = [["content type", message.content_type], ["priority", message.priority], ["correlation id", message.correlation_id], ["reply to", message.reply_to],
    ["ordering key", message.group_key], ["deduplication id", message.deduplication_id],
    ...Object.entries(message.extra ?? {}).map(([key, value]) => [key.replaceAll("_", " "), value])];
  const pairs = [...properties.filter(([, value]) => value !== undefined), ...message.header_texts.map((/** @type {Header} */ { key, text }) => [key, text])];
  if (pairs.length === 0) return h("p", {}, "None.");
  return h("dl", { class: "pairs" }, pairs.map(([key, value]) => h("div", {}, h("dt", {}, named(key)), h("dd", {}, named(String(value))))));
}

/** @param {string} namespace @param {any} message @param {any} route */
function way(namespace, { exchange, routing_key: key }, route) {
  if (!exchange) return h("p", {}, "To the queue ", named(key), ", by its name.");
  const queues = route?.queues.flatMap((/** @type {string} */ queue, /** @type {number} */ place) => [place > 0 ? ", " : "", queueLink(namespace, queue)]);
  return h("p", {}, "Through the exchange ", h("a", { href: path("exchanges", namespace, exchange) }, named(exchange)), ", with the routing key “", named(key), "”.",
    queues && [" With the current bindings it reaches ", queues.length > 0 ? queues : "no queue", "."]);
}
