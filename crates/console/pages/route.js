// Where a message would go: its way as a tree, and what is missing if it reaches no queue.

import { bindingForm, bindingWords, destination, wholeBinding } from "./bindings.js";
import { field, form, h, named, remember } from "./dom.js";
import { count, many } from "./format.js";
import { above, changed, exchangeLink, foreseen, headersEditor, listed, queueLink } from "./forms.js";
import { post } from "./server.js";

/**
 * @typedef {object} Way
 * @property {string} exchange @property {string} routing_key @property {string[]} queues @property {number} queue_count
 * @property {any[]} steps @property {number} step_count @property {{binding: any, reason: string}[]} failed_filters
 * @property {import("./bindings.js").Binding | null} nearest
 * @property {any} [dead_end] why it reaches no queue
 */

/**
 * The form "Where would a message go?". It answers while somebody types, and keeps the question in the address.
 * @param {{namespace: string, exchange: string}} of
 * @param {URLSearchParams} params
 * @returns {{element: HTMLElement, again: () => void}}
 */
export function routeForm(of, params) {
  const key = h("input", { value: params.get("key") ?? "", placeholder: "a routing key", spellcheck: "false" });
  const headers = headersEditor(headersOf(params.get("headers")));
  const body = h("input", { placeholder: "JSON, for filters", spellcheck: "false" });
  const controls = h("div", {}, h("div", { class: "bar" }, field("Routing key", key), field("Body", body), h("button", { type: "submit" }, "Show it")), headers.element);
  let isAsked = params.has("key") || params.has("headers");
  const way = foreseenWay(of.namespace, controls, key, () => {
    isAsked = true;
    return { exchange: of.exchange, routing_key: key.value, headers: headers.read(), body: { text: body.value } };
  });
  controls.addEventListener("input", () => {
    const rows = headers.read().map((one) => [one.key, one.type, one.text]);
    remember({ key: key.value, headers: rows.length > 0 && JSON.stringify(rows) });
  });
  const again = () => {
    if (isAsked) way.again();
  };
  again();
  return { element: form(way.again, controls, way.element), again };
}

/** The headers in an address, which anybody may have written. @param {string | null} text @returns {import("./forms.js").Header[]} */
function headersOf(text) {
  try {
    return JSON.parse(text ?? "[]").map((/** @type {unknown[]} */ [key, type, value]) => ({ key: String(key), type: String(type), text: String(value) }));
  } catch {
    return [];
  }
}

/**
 * Where the message of a form would go, anew after each change.
 * @param {string} namespace
 * @param {Element} controls
 * @param {HTMLInputElement} key gets the key that was probably meant, on request
 * @param {() => {exchange: string, routing_key: string, headers: import("./forms.js").Header[], body?: {text: string}}} read
 */
export function foreseenWay(namespace, controls, key, read) {
  const shown = foreseen(controls, async () => {
    /** @type {Way} */
    const way = await post("route", { namespace, ...read() });
    const tree = way.exchange !== "" && routeTree(namespace, way);
    if (way.queue_count > 0) {
      const queues = listed(way.queues, (name) => queueLink(namespace, name), way.queue_count);
      return [h("p", {}, "It would go to ", way.queue_count > 1 && `${many(way.queue_count, "queue")}: `, queues, "."), tree];
    }
    const useKey = (/** @type {string} */ meant) => {
      key.value = meant;
      changed(key);
    };
    const lines = way.dead_end ? advice(namespace, way, useKey, shown.again) : [missingQueue(namespace, way)];
    return [h("p", { class: "bad" }, "No queue would get it."), tree, h("ul", { class: "advice" }, lines.filter(Boolean).map((line) => h("li", {}, line)))];
  });
  return shown;
}

/** @param {string} namespace @param {Way} way on the default exchange */
function missingQueue(namespace, way) {
  return ["There is no queue ", named(way.routing_key), ".", way.nearest?.queue && [" Did you mean ", queueLink(namespace, way.nearest.queue), "?"]];
}

/** @param {string} namespace @param {Way} way @param {(key: string) => void} useKey @param {() => unknown} again */
function advice(namespace, way, useKey, again) {
  const { nearest, dead_end: end } = way;
  const bind = () => {
    const close = above("Add a binding", bindingForm({ namespace, exchange: end.missing.exchange }, end.missing, () => {
      close();
      again();
    }));
  };
  const button = (/** @type {any} */ words, /** @type {() => void} */ onclick) => h("button", { type: "button", class: "link", onclick }, words);
  return [
    end.lacks_headers && [exchangeLink(namespace, end.exchange), " routes by headers, and this message has none."],
    nearest && ["The closest match is the binding ", wholeBinding(nearest), ".",
      end.meant_key !== null && [" Did you mean the key ", button(named(end.meant_key), () => useKey(end.meant_key)), "?"]],
    end.mistyped_header !== null && ["The header ", named(end.mistyped_header), " has the right value, but not the type that the binding requires."],
    end.literal_pattern !== null && [exchangeLink(namespace, end.exchange), " is a direct exchange: * and # of the key ", h("code", {}, end.literal_pattern),
      " are ordinary characters there. Patterns need a topic exchange."],
    end.passed_alternate !== null && ["The alternate exchange ", exchangeLink(namespace, end.passed_alternate), " gets only messages that match no binding of ",
      named(way.exchange), "."],
    end.missing && button(nearest ? "Add a matching binding…" : "Bind a queue…", bind),
  ];
}

/** The way of a message: exchanges, what their bindings take, and the queues at its end. @param {string} namespace @param {Way} way */
export function routeTree(namespace, way) {
  /** The hops that begin at each exchange. @type {Map<string, {taken: string, to: any, exchange?: string | null}[]>} */
  const hops = new Map();
  for (const step of way.steps) {
    const [from, hop] = hopOf(namespace, step);
    if (!hops.has(from)) hops.set(from, []);
    hops.get(from)?.push(hop);
  }
  const untold = way.step_count - way.steps.length;
  const drawn = new Set();
  /** @returns {Element | false} */
  const behind = (/** @type {string} */ exchange) => {
    const onwards = hops.get(exchange);
    if (!onwards) return untold === 0 && h("small", {}, " (no binding matches there)");
    if (drawn.has(exchange)) return h("small", {}, " (as above)");
    drawn.add(exchange);
    return h("ul", {}, onwards.map((hop) => h("li", {}, hop.taken && [h("code", {}, hop.taken), " "], "→ ", hop.to, hop.exchange && behind(hop.exchange))));
  };
  return h("div", { class: "route" }, way.exchange === "" ? "the default exchange" : ["exchange ", exchangeLink(namespace, way.exchange)], behind(way.exchange),
    untold > 0 && h("p", { class: "note" }, `And ${count(untold)} more bindings.`),
    way.failed_filters.map(({ binding, reason }) => h("p", { class: "note" }, "It fails the filter of the binding ", wholeBinding(binding), `: ${reason}.`)));
}

/** @param {string} namespace @param {any} step @returns {[string, {taken: string, to: any, exchange?: string | null}]} */
function hopOf(namespace, step) {
  const { binding, alternate_exchange: alternate } = step;
  if (binding) return [binding.exchange, { taken: bindingWords(binding), to: destination(namespace, binding), exchange: binding.to_exchange }];
  if (alternate) return [step.exchange, { taken: "otherwise", to: ["exchange ", exchangeLink(namespace, alternate)], exchange: alternate }];
  return ["", { taken: step.default_to_queue, to: ["queue ", queueLink(namespace, step.default_to_queue)] }];
}
