// Lists of messages. Looking at them takes none away.

import { action, field, fill, form, h, named, path, remember, scroll } from "./dom.js";
import { failureWords } from "./failures.js";
import { bytes, clock, death, many } from "./format.js";
import { readerName } from "./forms.js";
import { lacks } from "./rights.js";
import { get } from "./server.js";

/** An id or an offset. It is text if a number would round it, so nothing is computed with it. @typedef {number | string} Exact */
/** @typedef {{namespace: string, queue: string, group?: string}} QueueName */
/** @typedef {{key: string, text: string, type: string}} Header */

const STATES = ["ready", "in flight", "delayed", "parked"];
/** A filter may leave a page empty. At most this many pages are read before the reader is asked. */
const EMPTY_PAGES_MAX = 5;
const HEADERS_CHARS_MAX = 200;

/**
 * The messages of a queue. The filter is in the address: `state`, `text` and `failed`.
 * @param {QueueName} of
 * @param {URLSearchParams} params
 * @returns {HTMLElement}
 */
export function messageList(of, params) {
  const options = ["", ...STATES].map((word) => h("option", { value: word, selected: word === params.get("state") }, word || "all"));
  const again = () => look().catch((error) => fill(list, h("li", { class: "bad" }, error.message)));
  const state = h("select", { onchange: again }, options);
  const text = h("input", { type: "search", placeholder: "text in the body", value: params.get("text") ?? "" });
  const failed = h("input", { type: "checkbox", checked: params.has("failed"), onchange: again });
  const [list, more] = [h("ul", { class: "messages" }, h("li", {}, "…")), h("div")];
  /** The filter whose messages are shown. Answers for an earlier one are dropped. */
  let shown = {};

  function look() {
    remember({ state: state.value, text: text.value, failed: failed.checked ? 1 : null });
    shown = { ...of, state: state.value, text: text.value, failed: failed.checked ? "true" : null };
    fill(more);
    return add(shown, "", 0);
  }

  async function add(/** @type {object} */ filter, /** @type {string} */ token, /** @type {number} */ listed) {
    const page = await nextPage("messages", filter, token);
    if (filter !== shown) return;
    const items = page.messages.map((/** @type {any} */ message) => messageItem(of, message));
    if (listed > 0) list.append(...items);
    else fill(list, items.length > 0 ? items : h("li", {}, page.next_page_token ? "None so far." : "None."));
    fill(more, page.next_page_token ? action("More", () => add(filter, page.next_page_token, listed + items.length)) : null);
  }

  const refused = lacks("peek", { namespace: of.namespace, queue: of.queue });
  if (refused) return h("p", { class: "note" }, `Browsing its messages ${refused}.`);
  again();
  return h("div", { class: "message-list" },
    form(null, h("div", { class: "bar" }, field("State", state), field("Containing", text),
      h("label", { class: "tick" }, failed, h("span", {}, "only those that have failed")), action("Browse messages", again))),
    h("p", { class: "note" }, "Browsing does not remove messages or count as a delivery."), scroll("its messages", list, more));
}

/**
 * The next page that is not empty, or the last one that was read.
 * @param {"messages" | "letters"} list its path, and its field in the answer
 * @param {object} filter
 * @param {string} token
 * @returns {Promise<any>}
 */
export async function nextPage(list, filter, token) {
  let page = await get(list, { ...filter, page_token: token });
  for (let read = 1; read < EMPTY_PAGES_MAX && page[list].length === 0 && page.next_page_token; read += 1) {
    page = await get(list, { ...filter, page_token: page.next_page_token });
  }
  return page;
}

/** The address of a message in a queue or a group. @param {string} namespace @param {string} queue @param {Exact} id @param {Exact} offset @param {string} [group] */
export function messageLink(namespace, queue, id, offset, group) {
  return `${path("queues", namespace, queue, "messages", id)}?offset=${offset}${group ? `&${new URLSearchParams({ group })}` : ""}`;
}

/** A queue's name that leads to it. @param {string} namespace @param {string} queue */
export function queueLink(namespace, queue) {
  return h("a", { href: path("queues", namespace, queue) }, named(queue));
}

/**
 * A message in a list.
 * @param {QueueName} of
 * @param {any} message
 * @param {boolean} [withQueue] the list has messages of several queues
 */
export function messageItem(of, message, withQueue = false) {
  const headers = message.header_texts.map((/** @type {Header} */ { key, text }) => `${key}=${text}`).join(" ");
  const tries = message.delivery_count > 0 ? `, delivered ${many(message.delivery_count, "time")}` : "";
  return h("li", {}, h("a", { href: messageLink(of.namespace, of.queue, message.message_id, message.offset, of.group) }, `message ${message.message_id}`),
    withQueue && [" in ", queueLink(of.namespace, of.queue)],
    h("small", {}, ` offset ${message.offset}, ${message.state}, ${clock(message.published_at)}${tries}`,
      message.in_partition && `, partition ${message.in_partition.partition} at offset ${message.in_partition.offset}`,
      message.group_key && [", ordering key ", named(message.group_key)],
      message.extra?.tombstone && ", a tombstone",
      message.reason && [`, ${death(message.reason)} in `, readerName(message.source_queue, message.source_group)], " ",
      named(headers.length > HEADERS_CHARS_MAX ? `${headers.slice(0, HEADERS_CHARS_MAX)}…` : headers)),
    message.failures && h("div", { class: "failed" }, failureWords(message.failures)),
    h("code", {}, message.body_encoding === "utf8" ? named(message.body) : `${bytes(message.body_bytes)} of binary data`));
}
