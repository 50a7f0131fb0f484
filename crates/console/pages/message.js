// One message: what is in it, which way it went, and what happened to it, as a line of time.

import { action, field, fill, h, path } from "./dom.js";
import { about, bytes, clock, count, death, many } from "./format.js";
import { messageItem } from "./queue.js";
import { get, post } from "./server.js";

/** @typedef {{key: string, text: string, type: string}} Header */

/** @param {string} namespace @param {string} queue @param {string} id @param {URLSearchParams} query */
export function messagePage(namespace, queue, id, query) {
  const of = { namespace, queue };
  const content = h("div", {}, "…");
  const element = h("section", {}, h("h1", {}, `Message ${id}`),
    h("p", {}, "in ", h("a", { href: path("queues", namespace, queue) }, queue)), content);
  get("message", { ...of, id, offset: query.get("offset") }).then(
    ({ message, headers, route }) => fill(content, whole(of, { ...message, headers }, route, content)),
    (error) => fill(content, h("p", { class: "bad" }, error.message),
      error.copies?.length > 0 && [h("h2", {}, "Messages with this id"),
        h("ul", { class: "messages" }, error.copies.map((/** @type {any} */ copy) => messageItem(of, copy)))]),
  );
  return { title: `Message ${id}`, element, close: () => {} };
}

/** @param {{namespace: string, queue: string}} of @param {any} message @param {any} route @param {Element} all where it is shown */
function whole(of, message, route, all) {
  const headers = message.headers.map((/** @type {Header} */ { key, text }) => [key, text]);
  const told = [["content type", message.content_type], ["priority", message.priority], ["correlation id", message.correlation_id], ["reply to", message.reply_to]]
    .filter(([, value]) => value !== undefined);
  return [
    h("h2", {}, "What happened to it"), h("ol", { class: "time" }, events(message)),
    h("h2", {}, "Which way it went"), way(of.namespace, message, route),
    h("h2", {}, "Body"), body(message),
    h("h2", {}, "Headers"), headers.length + told.length > 0
      ? h("dl", { class: "pairs" }, [...told, ...headers].map(([key, value]) => h("div", {}, h("dt", {}, key), h("dd", {}, String(value)))))
      : h("p", {}, "None."),
    message.deaths.length > 0 ? [h("h2", {}, "Correct it and send it again"), edit(of, message, all)] : null,
  ];
}

/** @param {any} message */
function events(message) {
  const from = message.corrected_from;
  const all = [[message.published_at, from ? `corrected from dead letter ${from.message_id}, at offset ${from.offset} of ${from.queue}` : "published"]];
  for (const one of message.deaths) {
    const what = `given up by ${one.queue}: ${death(one.reason)}`;
    all.push([one.first_time, what]);
    if (one.count > 1) all.push([one.last_time, `${what}, ${count(one.count)} times in all`]);
  }
  all.sort(([one], [other]) => Date.parse(one) - Date.parse(other));
  const now = [`${message.state} now, at offset ${message.offset}`];
  if (message.delivery_count > 0) now.push(`delivered ${many(message.delivery_count, "time")}`);
  if (message.time_remaining_seconds) now.push(`for ${about(message.time_remaining_seconds)} more`);
  if (message.expires_at) now.push(`expires at ${clock(message.expires_at)}`);
  if (message.redriven_by) now.push(`sent here by job ${message.redriven_by}`);
  return [...all.map(([at, what]) => h("li", {}, h("time", {}, clock(at)), ` ${what}`)), h("li", { class: "now" }, now.join(", "))];
}

/** @param {string} namespace @param {any} message @param {any} route */
function way(namespace, message, route) {
  const begin = message.exchange ? `Through the exchange ${message.exchange}, with the key ${message.routing_key || "“”"}.` : `To the queue ${message.routing_key}, by its name.`;
  if (!message.exchange || !route) return h("p", {}, begin);
  const queues = route.queues.flatMap((/** @type {string} */ queue, /** @type {number} */ place) =>
    [place > 0 ? ", " : "", h("a", { href: path("queues", namespace, queue) }, queue)]);
  return h("p", {}, begin, " By the present bindings it gets to ", queues.length > 0 ? queues : "no queue", ".");
}

/** The body as JSON, as text, or byte by byte. @param {any} message */
function body(message) {
  const data = bytesOf(message);
  const forms = { JSON: json(message), Text: message.body_encoding === "utf8" ? message.body : null, Hex: hex(data) };
  const shown = h("pre", { tabindex: 0, "aria-label": "Body" });
  const tabs = Object.entries(forms).filter(([, text]) => text !== null).map(([name, text]) => {
    const tab = h("button", { type: "button", "aria-pressed": "false", onclick: () => {
      for (const other of tabs) other.setAttribute("aria-pressed", String(other === tab));
      fill(shown, /** @type {string} */ (text));
    } }, name);
    return tab;
  });
  tabs[0].click();
  return h("div", {}, h("p", { class: "bar" }, tabs, h("span", { class: "note" }, bytes(message.body_bytes))), shown);
}

/** @param {any} message @returns {string | null} */
function json(message) {
  if (message.body_encoding !== "utf8") return null;
  try {
    const read = JSON.parse(message.body);
    return typeof read === "object" ? JSON.stringify(read, null, 2) : null;
  } catch {
    return null;
  }
}

/** @param {any} message */
function bytesOf(message) {
  if (message.body_encoding === "utf8") return new TextEncoder().encode(message.body);
  return Uint8Array.from(atob(message.body), (letter) => letter.charCodeAt(0));
}

/** Sixteen bytes a line, the first 64 KiB. @param {Uint8Array} data */
function hex(data) {
  const most = 65_536;
  const lines = [];
  for (let at = 0; at < Math.min(data.length, most); at += 16) {
    const part = Array.from(data.subarray(at, at + 16));
    const codes = part.map((byte) => byte.toString(16).padStart(2, "0")).join(" ").padEnd(48);
    const letters = part.map((byte) => (byte >= 32 && byte < 127 ? String.fromCharCode(byte) : ".")).join("");
    lines.push(`${at.toString(16).padStart(6, "0")}  ${codes} ${letters}`);
  }
  if (data.length > most) lines.push(`… ${bytes(data.length - most)} more`);
  return lines.join("\n");
}

/** @param {{namespace: string, queue: string}} of @param {any} message @param {Element} all what is shown of it */
function edit(of, message, all) {
  const isText = message.body_encoding === "utf8";
  const text = control(h("textarea", { rows: 8, spellcheck: "false", value: isText ? message.body : "" }));
  const headers = message.headers.map((/** @type {Header} */ header) =>
    ({ ...header, ...control(h(/[\r\n]/.test(header.text) ? "textarea" : "input", { value: header.text })) }));
  const to = h("input", { placeholder: message.source_queue ?? "" });
  const send = async () => {
    const changed = headers.filter((one) => one.isChanged()).map((one) => [one.key, one.element.value]);
    const sent = await post("letters/replace", {
      ...of, id: message.message_id, offset: message.offset, headers: Object.fromEntries(changed),
      body: text.isChanged() ? { text: text.element.value } : null, keep_line_ends: true, to: to.value || null,
    });
    const queue = to.value || message.source_queue;
    fill(all, h("p", { role: "status" }, "It was corrected and sent as ",
      h("a", { href: path("queues", of.namespace, queue, "messages", sent.message_id) }, `message ${sent.message_id}`), ` to ${queue}. This one is gone.`));
  };
  return h("div", { class: "form" },
    isText ? field("Body", text.element) : h("p", {}, "The body is no text: ", h("code", {}, "ticketrail dead edit --body-file"), " changes it."),
    headers.map((one) => field(one.key, one.element, one.type === "text" ? undefined : `${one.type}; anything else is sent as text`)),
    field("To the queue", to, "empty: back to the one that gave it up"), action("Send it again", send));
}

/** A control that knows whether somebody changed it. A browser rewrites line ends, so its first value is not the message's. @param {any} element */
function control(element) {
  const first = element.value;
  return { element, isChanged: () => element.value !== first };
}
