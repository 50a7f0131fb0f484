// The form that publishes a message. It says where the message would go, and then where it went.

import { action, field, fill, form, h, named, path } from "./dom.js";
import { clock, many } from "./format.js";
import { folded, given, headersEditor, listed, numberIn } from "./forms.js";
import { lacks } from "./rights.js";
import { foreseenWay } from "./route.js";
import { post } from "./server.js";

/** @typedef {{namespace: string, queue?: string, exchange?: string}} Address */

/** At most this many copies are linked; the message's own page has all. */
const COPIES_MAX = 30;
/** After these the message may be stored or not. */
const UNSURE = ["NO_CONSOLE", "OUTCOME_UNKNOWN", "DEADLINE_EXCEEDED"];

/** @param {Address} of a queue or an exchange @returns {HTMLElement} */
export function publishForm(of) {
  return folded("Publish a message", () => whole(of));
}

/** @param {Address} of */
function whole(of) {
  const key = h("input", { placeholder: "a routing key", spellcheck: "false" });
  const headers = headersEditor();
  const content = contentFields();
  const addressed = () => ({ exchange: of.exchange ?? "", routing_key: of.queue ?? key.value, headers: headers.read() });
  const routing = h("div", { class: "form" }, of.exchange && field("Routing key", key), headers.element);
  const way = foreseenWay(of.namespace, routing, key, () => ({ ...addressed(), body: { text: content.text() } }));
  content.body.addEventListener("change", way.again);
  const went = h("div", { class: "went", role: "status" });
  /** The last message that was sent, under which id, and the answer to it. @type {{text: string, id: string, stored: any} | null} */
  let last = null;

  async function send() {
    const message = { namespace: of.namespace, ...addressed(), ...content.read() };
    const text = JSON.stringify(message);
    if (last?.text !== text) last = { text, id: requestId(), stored: null };
    const attempt = last;
    const isRepeated = attempt.stored !== null;
    fill(went);
    attempt.stored ??= await post("publish", { ...message, request_id: attempt.id }).catch((error) => {
      if (UNSURE.includes(error.reason)) error.message += " It may be stored. Press Publish again within five minutes, and it is stored once.";
      throw error;
    });
    const another = () => {
      last = null;
      button.querySelector("button")?.click();
    };
    fill(went, whereItWent(of.namespace, attempt.stored, isRepeated), timing(message),
      h("p", {}, h("button", { type: "button", onclick: another }, "Send another one like it")));
  }

  const button = action("Publish", send, { class: "primary", refused: lacks("publish", of) });
  const element = form(null, content.body, routing, content.properties, way.element, button, went);
  // The bindings may have changed while the reader was elsewhere.
  element.addEventListener("pointerenter", way.again);
  element.addEventListener("focusin", (event) => {
    if (event.relatedTarget instanceof Node && !element.contains(event.relatedTarget)) way.again();
  });
  way.again();
  return element;
}

/**
 * The body and the properties of a message.
 * @param {boolean} [isScheduled] it is published again and again, so it has no deduplication id and no delivery time
 * @param {any} [old] the message to begin with
 */
export function contentFields(isScheduled = false, old = null) {
  const body = h("textarea", { rows: 3, placeholder: '{"order": 17}', spellcheck: "false" });
  const encoding = h("select", {}, h("option", { value: "text" }, "text"), h("option", { value: "base64" }, "bytes, written in base64"));
  const type = h("input", { placeholder: "application/json", spellcheck: "false" });
  const [groupKey, id] = [h("input", { placeholder: "customer-12", spellcheck: "false" }), h("input", { placeholder: "invoice-7", spellcheck: "false" })];
  const priority = h("input", { type: "number", min: 0, max: 31, placeholder: "4" });
  const [delay, ttl] = [h("input", { type: "number", min: 0, step: "any" }), h("input", { type: "number", min: 0, step: "any", placeholder: "forever" })];
  const at = h("input", { type: "datetime-local", step: 1 });
  const [delayField, atField] = [field("Delay, in seconds", delay), field("Ready at", at, "in the time zone of this browser")];
  const follow = () => {
    [delayField.hidden, atField.hidden] = [when.value !== "delay", when.value !== "time"];
  };
  const when = h("select", { oninput: follow }, [["now", "at once"], ["delay", "after a delay"], ["time", "at a time"]]
    .filter(([value]) => !isScheduled || value !== "time").map(([value, words]) => h("option", { value }, words)));
  if (old) {
    [body.value, encoding.value, type.value, groupKey.value] = [old.body, old.body_encoding === "utf8" ? "text" : "base64", old.content_type ?? "", old.group_key ?? ""];
    [priority.value, ttl.value, delay.value, when.value] = [old.priority ?? "", old.ttl_seconds ?? "", old.delay_seconds ?? "", old.delay_seconds ? "delay" : "now"];
  }
  follow();
  // A text area rewrites line ends. A body that nobody has edited keeps its own.
  const unedited = body.value;
  const text = () => (old && body.value === unedited ? old.body : body.value);
  /** The fields, by their names in the API. */
  const fields = {
    body: field("Body", body), content_type: field("Content type", type), priority: field("Priority, 0 to 31", priority), ttl: field("Time to live, in seconds", ttl),
    delay: delayField, group_key: field("Ordering key", groupKey, "messages with the same key are delivered in order"),
  };

  function read() {
    const time = when.value === "time" ? given(at) : null;
    const seconds = when.value === "delay" ? numberIn(delay) : null;
    if (when.value !== "now" && time === null && seconds === null) throw new Error("enter a delivery time, or choose “at once”");
    return {
      body: { [encoding.value]: encoding.value === "text" ? text() : body.value.replace(/\s/g, "") },
      content_type: type.value, priority: numberIn(priority), ttl_seconds: numberIn(ttl),
      group_key: groupKey.value, deduplication_id: id.value,
      delay_seconds: seconds, deliver_at: time && new Date(time).toISOString(),
    };
  }

  return {
    body: h("div", { class: "form" }, fields.body),
    properties: h("div", { class: "form compact" }, field("The body is", encoding), fields.content_type, fields.priority, fields.ttl, field("It is ready", when), delayField, atField,
      fields.group_key, !isScheduled && field("Deduplication id", id, "a second message with this id is not stored")),
    fields, read, text,
  };
}

/** `crypto.randomUUID` exists only on loopback and HTTPS addresses. */
function requestId() {
  return Array.from(crypto.getRandomValues(new Uint8Array(16)), (byte) => byte.toString(16).padStart(2, "0")).join("");
}

/** @param {string} namespace @param {any} stored @param {boolean} isRepeated */
function whereItWent(namespace, stored, isRepeated) {
  const id = stored.message_id;
  if (stored.duplicate && stored.queues === 0) {
    return h("p", {}, h("a", { href: path("messages", namespace, id) }, `Message ${id}`), " has the same deduplication id. ", h("b", {}, "This one was not stored."));
  }
  const copy = (/** @type {string} */ queue) => h("a", { href: path("queues", namespace, queue, "messages", id) }, named(queue));
  const queues = stored.route ? [stored.queues > 1 && `${many(stored.queues, "queue")}: `, listed(stored.route.queues, copy, stored.queues, COPIES_MAX)]
    : many(stored.queues, "queue");
  return h("p", {}, h("a", { href: path("messages", namespace, id) }, `Message ${id}`), " is stored on a majority of the nodes. It went to ", queues, ".",
    (isRepeated || stored.duplicate) && h("b", {}, " It was already stored, so no duplicate was created."));
}

/** @param {{delay_seconds: number | null, deliver_at: string | null}} message */
function timing(message) {
  if (message.deliver_at) return h("p", {}, `No consumer gets it before ${clock(message.deliver_at)}.`);
  return message.delay_seconds ? h("p", {}, `It is ready ${message.delay_seconds} s after it was stored.`) : null;
}
