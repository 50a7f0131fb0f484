// The status of one message of a work queue, followed until it has ended: its progress, its failures and its result.

import { bodyView } from "./body.js";
import { action, confirmed, field, fill, form, h, named, path, refill, remember } from "./dom.js";
import { failureWords } from "./failures.js";
import { about, clock, death } from "./format.js";
import { queueLink, trouble } from "./forms.js";
import { live } from "./live.js";
import { messageLink } from "./message-list.js";
import { lacks } from "./rights.js";
import { get, poll, post } from "./server.js";

/** @typedef {{namespace: string, queue: string}} QueueName */
/** @typedef {{id: string} | {deduplication_id: string}} Key */

const LOOK_EVERY_MS = 1_000;
const UNFINISHED = ["delayed", "ready", "in_flight", "retrying"];
/** Polling ends with these. A dead message may still be redriven, and an unknown one published. */
const FINAL = ["done", "cancelled", "gone"];
/** Refusals that asking again does not change. */
const LASTING = ["INVALID_FIELD", "NOT_ALLOWED", "NOT_LOGGED_IN"];

/** The address of a message's status. @param {string} namespace @param {string} queue @param {number | string} id */
export function statusLink(namespace, queue, id) {
  return `${path("queues", namespace, queue)}?${new URLSearchParams({ id: String(id) })}#status`;
}

/**
 * The form that looks a message up, and its status. The message is in the address: `id` or `deduplication_id`.
 * @param {QueueName} of
 * @param {URLSearchParams} params
 * @returns {{element: HTMLElement, close: () => void}}
 */
export function statusSection(of, params) {
  const by = h("select", { value: params.has("deduplication_id") ? "deduplication_id" : "id" },
    h("option", { value: "id" }, "its id"), h("option", { value: "deduplication_id" }, "its deduplication id"));
  const id = h("input", { type: "search", spellcheck: "false", autocomplete: "off", value: params.get(by.value) ?? "" });
  const shown = h("div");
  let close = () => {};

  async function lookUp() {
    const key = /** @type {Key} */ ({ [by.value]: by.value === "id" ? id.value.trim() : id.value });
    close();
    remember({ id: null, deduplication_id: null, ...key });
    fill(shown);
    if (Object.values(key)[0] === "") throw new Error("enter the id that publishing the message returned, or its deduplication id");
    const view = statusView(of, key);
    close = view.close;
    fill(shown, view.element);
  }

  if (id.value.trim() !== "") lookUp();
  return { element: h("div", {}, form(null, h("div", { class: "bar" }, field("Look it up by", by), field("Id", id), action("Show its status", lookUp))), shown), close: () => close() };
}

/** @param {QueueName} of @param {Key} key */
function statusView(of, key) {
  const [refusal, sentence, progress, failures, traceback, result] = [h("div"), h("p"), h("div"), h("div"), h("div"), h("div")];
  // Only the word is announced: the sentence counts down.
  const word = h("b", { role: "status" }, "…");
  // The publisher of a message may cancel it, too.
  const cancelling = action("Cancel the message…", cancel, { refused: lacks("publish", { namespace: of.namespace }) && lacks("operate", { namespace: of.namespace }) });
  const card = h("div", { hidden: true }, h("div", { class: "queue-head" }, word, cancelling), sentence, progress, failures, traceback, result);
  /** @type {any} */
  let shown = null;

  async function look() {
    try {
      show(await get("message/status", { ...of, ...key }));
      refill(refusal);
      if (FINAL.includes(shown.status)) close();
    } catch (error) {
      refill(refusal, trouble(error));
      if (LASTING.includes(error.reason)) close();
    }
  }

  function show(/** @type {any} */ status) {
    // A poll may be overtaken by the look that follows a cancellation.
    if (FINAL.includes(shown?.status)) return;
    shown = status;
    [card.hidden, card.className] = [false, `verdict status ${status.status}`];
    cancelling.hidden = !UNFINISHED.includes(status.status) || status.cancel_requested;
    refill(word, status.message_id === null ? "The message" : `Message ${status.message_id}`, `: ${status.words}`);
    refill(sentence, explanation(of.namespace, status), place(of, status));
    refill(progress, status.progress && progressOf(status.progress));
    refill(failures, status.failures && h("p", {}, "It ", failureWords(status.failures)));
    refill(traceback, status.traceback && h("pre", { tabindex: 0, role: "region", "aria-label": "Traceback" }, status.traceback));
    fill(result, status.result && [h("p", {}, "Its result", status.result.content_type && [", ", named(status.result.content_type)], ":"), bodyView(status.result)]);
  }

  async function cancel() {
    // A deduplication id may mean a newer message by the time of the answer, so name the one that is shown.
    const which = shown.queue ? { ...of, queue: shown.queue, id: shown.message_id } : { ...of, ...key };
    const effect = shown.status === "in_flight" ? "Its worker is told to stop, and may still finish it. It is not retried." : "It is deleted. This cannot be undone.";
    if (!await confirmed(`Cancel message ${shown.message_id}? ${effect}`, "Yes, cancel the message")) return;
    await post("message/cancel", which);
    await look();
  }

  const close = poll(LOOK_EVERY_MS, look);
  return { element: h("div", {}, refusal, card), close };
}

/** @param {string} namespace @param {any} status */
function explanation(namespace, status) {
  const left = (Date.parse(status.until) - live.at) / 1000;
  const [until, ended] = [`${clock(status.until)}${live.at > 0 && left > 0 ? `, in ${about(left)}` : ""}`, clock(status.ended_at)];
  const worker = [status.consumer_name ? h("b", {}, named(status.consumer_name)) : "a worker", status.client && ` at ${status.client}`];
  switch (status.status) {
    case "delayed": return `It becomes ready at ${until}.`;
    case "ready": return "It is waiting for a worker.";
    case "in_flight": return [`Attempt ${status.delivery_count} is running on `, worker, `. Its lease ends at ${until}.`,
      status.cancel_requested && h("b", {}, " It was cancelled, and is deleted unless its worker acknowledges it.")];
    case "retrying": return `It is retried at ${until}.`;
    case "done": return status.result_dropped ? [`It was acknowledged at ${ended}, but `, h("b", {}, "its result was dropped"), ": ", named(status.result_dropped)]
      : `It was acknowledged at ${ended}${status.result ? "" : ", without a result"}.`;
    case "dead": return `It was given up${status.ended_at ? ` at ${ended}` : ""}: ${death(status.reason)}.`;
    case "cancelled": return `It was cancelled, deleted or purged at ${ended}.`;
    case "gone": return ["The queue does not have it, and does not remember how it ended. A queue remembers that for as long as its setting ", h("code", {}, "keep_results"), " says. ",
      status.message_id !== null && h("a", { href: path("messages", namespace, status.message_id) }, "See its delivery history")];
    case "never_published": return "The queue knows of no message with this id.";
    default: return "This console does not recognize its status.";
  }
}

/** Where the message is now. @param {QueueName} of @param {any} status */
function place({ namespace, queue }, status) {
  if (!status.queue) return status.status === "dead" && " It is in no queue that you can see.";
  const where = status.queue !== queue ? [" It is now in ", queueLink(namespace, status.queue), "."] : status.status === "dead" && " It is parked in this queue.";
  return [where, " ", h("a", { href: messageLink(namespace, status.queue, status.message_id, status.offset) }, "Open the message")];
}

/** @param {{fraction: number | null, note: string | null}} progress */
function progressOf({ fraction, note }) {
  // The cluster keeps millionths. Round down from those, so that 100 % means finished.
  const percent = Math.floor(Math.round((fraction ?? 0) * 1e6) / 1e4);
  return [
    fraction !== null && h("p", { class: "progress" }, h("progress", { max: 100, value: percent, "aria-label": "Progress" }), `${percent} %`),
    Boolean(note) && h("p", { class: "lines" }, named(note ?? "")),
  ];
}
