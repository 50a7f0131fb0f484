// What an operator does with one message: correct it, move it, delete it, or end its lease. Each says beforehand what it will do.

import { action, confirmed, field, fill, form, h, named, path } from "./dom.js";
import { many, pairs } from "./format.js";
import { readerLink, readerName } from "./forms.js";
import { live, queueOf } from "./live.js";
import { queueLink } from "./message-list.js";
import { lacks } from "./rights.js";
import { post } from "./server.js";

/** @typedef {import("./message-list.js").QueueName} QueueName */
/** @typedef {import("./message-list.js").Header} Header */
/** Shows what was done, and the message as it is then. @typedef {(...words: any[]) => void} Done */
/** Names one message to the server. @typedef {QueueName & {id: number | string, offset: number | string}} Placed */

/** At most this many queues are suggested as a target. */
const SUGGESTED_MAX = 200;

/**
 * @param {QueueName} of
 * @param {{message: any, is_dead_letter: boolean, holders: {client: string | null, messages: number} | null}} found
 * @param {Done} done
 */
export function messageActions(of, { message, is_dead_letter: isLetter, holders }, done) {
  const placed = { ...of, id: message.message_id, offset: message.offset };
  if (message.state === "kept") return h("p", { class: "note" }, "A stream's message cannot be changed or deleted by itself. To skip or correct it for one group, open it from that group's page. To deliver it again, move a group to its offset.");
  if (holders) return [h("h2", { id: "change", tabindex: -1 }, "End its lease"), endLease(placed, holders, done)];
  return [
    h("h2", { id: "change", tabindex: -1 }, isLetter ? "Correct it and send it again" : "Correct it"),
    of.group && !isLetter ? h("p", {}, "A group's message can be corrected once it has become a dead letter.") : correct(placed, message, isLetter, done),
    h("h2", {}, "Move it"), move(placed, done),
    of.group ? [h("h2", {}, "Skip it"), skip(placed, message, done)] : [h("h2", {}, "Delete it"), remove(placed, done)],
  ];
}

/** @param {Placed} placed @param {{client: string | null, messages: number}} holders @param {Done} done */
function endLease(placed, { client, messages }, done) {
  const who = client ? `The consumer at ${client} holds ${many(messages, "message")} of this ${placed.group ? "group" : "queue"}.`
    : `The cluster cannot tell which consumer holds it. All of them together hold ${many(messages, "message")}.`;
  const end = async () => {
    const { ended } = await post("message/end-lease", { ...placed, client });
    done(`${many(ended, "lease")} ended.`);
  };
  return h("div", {}, h("p", {}, who, messages === 1 ? " It is" : " Their leases end together. They are",
    " then ready again, and this delivery does not count. The consumer may still be processing, so the work may be done twice."),
  h("p", { class: "note" }, "A message in flight cannot be corrected, moved or deleted. To keep it from the next consumer, pause ",
    readerLink(placed.namespace, placed.queue, placed.group), " first."),
  action(messages === 1 ? "End the lease" : `End ${many(messages, "lease")}`, end, { refused: lacks("pause", placed) }));
}

/** @param {Placed} placed @param {any} message @param {boolean} isLetter @param {Done} done */
function correct(placed, message, isLetter, done) {
  const isText = message.body_encoding === "utf8";
  const body = control(h("textarea", { rows: 6, spellcheck: "false", value: isText ? message.body : "" }));
  /** @type {(Header & {element: any, isChanged: () => boolean, removed: HTMLInputElement})[]} */
  const headers = message.header_texts.map((/** @type {Header} */ header) => ({
    ...header, ...control(h(/[\r\n]/.test(header.text) ? "textarea" : "input", { value: header.text })),
    removed: h("input", { type: "checkbox", "aria-label": `remove the header ${header.key}` }),
  }));
  const added = h("input", { placeholder: "customer=12, city=Bern" });
  const to = isLetter ? queueChoice(placed.namespace, "send-to", { placeholder: message.source_group ? "" : message.source_queue }) : null;
  const hint = message.source_group ? "empty: only the group in which it failed" : "empty: its source queue";
  const send = async () => {
    const changed = headers.filter((one) => one.isChanged() && !one.removed.checked).map((one) => [one.key, one.element.value]);
    const correction = {
      ...placed, body: body.isChanged() ? { text: body.element.value } : null, keep_line_ends: true,
      headers: { ...Object.fromEntries(changed), ...pairs(added.value) }, remove_headers: headers.filter((one) => one.removed.checked).map((one) => one.key),
    };
    const sent = to ? await post("letters/replace", { ...correction, to: to.input.value || null }) : await post("message/replace", correction);
    const queue = to ? to.input.value || message.source_queue : placed.queue;
    if (to && !to.input.value && message.source_group) {
      return done(`It was corrected and sent as message ${sent.message_id} to `, readerLink(placed.namespace, queue, message.source_group), " alone. The stream keeps the original.");
    }
    done("It was corrected and sent as ", h("a", { href: path("queues", placed.namespace, queue, "messages", sent.message_id) }, `message ${sent.message_id}`),
      " to ", named(queue), ". This one is gone.");
  };
  return form(null, h("div", { class: "form" },
    isText ? field("Body", body.element) : h("p", {}, "The body is not text, so it cannot be edited here.", isLetter && [" ", h("code", {}, "ticketrail dead edit --body-file"), " changes it."]),
    headers.map((one) => h("div", { class: "header" }, field(one.key, one.element, one.type === "text" ? undefined : `${one.type}; anything else is sent as text`),
      h("label", { class: "tick" }, one.removed, "remove"))),
    field("More headers", added), to && [field("To the queue", to.input, hint), to.list]),
  isLetter && message.source_group ? h("p", {}, "The corrected message gets a new id, and takes the place of the original in ", readerName(message.source_queue, message.source_group),
    ". If you name a queue, it goes to the end of that one instead; in a stream, all groups then get it.")
  : h("p", {}, "This message is deleted, and the corrected one gets a new id and goes to the end of ", isLetter ? "that queue" : named(placed.queue), ".",
    (message.group_key ?? message.extra?.key) && message.state === "parked" && " If this one blocks its ordering key and the queue stays the same, the corrected one is the next of that key."),
  action(isLetter ? "Send it again" : "Replace it", send, { class: "primary", refused: lacks("operate", placed) }));
}

/** @param {Placed} placed @param {Done} done */
function move(placed, done) {
  const effect = h("p");
  const say = () => {
    const target = queueOf(placed.namespace, input.value);
    fill(effect, "It leaves ", readerName(placed.queue, placed.group), " and is ready at once at the end of ", input.value ? named(input.value) : "that queue",
      target ? `, behind ${many(target.ready, "message")}` : "", ". It keeps its id.", target?.consumers === 0 ? " That queue currently has no consumers." : "");
  };
  const { input, list } = queueChoice(placed.namespace, "move-to", { oninput: say }, placed.queue);
  say();
  const send = async () => {
    const to = input.value;
    if (!to) throw new Error("name the destination queue");
    await post("message/move", { ...placed, to });
    done("It was moved to ", queueLink(placed.namespace, to), ".");
  };
  return form(null, h("div", { class: "bar" }, field("Move to the queue", input), list), effect, action("Move it", send, { refused: lacks("operate", placed) }));
}

/** @param {Placed} placed @param {Done} done */
function remove(placed, done) {
  const send = async () => {
    if (!await confirmed(`Permanently delete message ${placed.id} from ${placed.queue}?`, "Delete permanently")) return;
    await post("message/delete", placed);
    done("It was deleted.");
  };
  return h("div", {}, h("p", {}, "It is removed from ", named(placed.queue), " permanently. Its copies in other queues stay."), action("Delete it", send, { class: "danger", refused: lacks("operate", placed) }));
}

/** @param {Placed} placed @param {any} message @param {Done} done */
function skip(placed, { group_key: key }, done) {
  const send = async () => {
    if (!await confirmed([`Skip message ${placed.id} in `, readerName(placed.queue, placed.group), "?"], "Continue without it")) return;
    await post("message/delete", placed);
    done("It was skipped.");
  };
  return h("div", {}, h("p", {}, "This group does not get it again. The stream keeps it for the other groups.", key && [" The key ", named(key), " continues without it."]),
    action("Skip it", send, { class: "danger", refused: lacks("operate", placed) }));
}

/**
 * A field for the name of a queue, and its suggestions.
 * @param {string} namespace
 * @param {string} id of the suggestions
 * @param {Record<string, any>} attributes
 * @param {string} [except]
 */
function queueChoice(namespace, id, attributes, except) {
  const list = h("datalist", { id });
  const onfocus = () => {
    const others = [...live.queues.values()].filter((queue) => queue.namespace === namespace && queue.name !== except);
    fill(list, others.slice(0, SUGGESTED_MAX).map((queue) => h("option", { value: queue.name })));
  };
  return { input: h("input", { list: id, autocomplete: "off", onfocus, ...attributes }), list };
}

/** A control that knows whether somebody changed it. A browser rewrites line ends, so its first value is not the message's. @param {any} element */
function control(element) {
  const first = element.value;
  return { element, isChanged: () => element.value !== first };
}
