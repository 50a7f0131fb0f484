// One exchange: its bindings, and which way a message would go.

import { action, field, fill, h, path, scroll } from "./dom.js";
import { pairs } from "./format.js";
import { labelList, labelSection } from "./labels.js";
import { get, post } from "./server.js";

/** What each type looks at. @type {Record<string, string>} */
const TYPES = {
  direct: "a message goes where a binding has its key",
  fanout: "each binding gets a copy",
  topic: "a message goes where the pattern of a binding fits its key: * is a word, # any number of them",
  headers: "a message goes where a binding wants headers that it has",
};

/** @param {string} namespace @param {string} name */
export function exchangePage(namespace, name) {
  const content = h("div", {}, "…");
  get("exchange", { namespace, exchange: name }).then(
    ({ exchange, bindings }) => fill(content, whole(namespace, exchange, bindings)),
    (error) => fill(content, h("p", { class: "bad" }, error.message)),
  );
  const element = h("section", {}, h("h1", {}, name, h("small", {}, " exchange")), content);
  return { title: name, element, close: () => {} };
}

/** @param {string} namespace @param {any} exchange @param {any[]} bindings */
function whole(namespace, exchange, bindings) {
  const queue = (/** @type {string} */ name) => h("a", { href: path("queues", namespace, name) }, name);
  const other = (/** @type {string} */ name) => h("a", { href: path("exchanges", namespace, name) }, name);
  const rows = bindings.map((binding) => h("tr", {},
    h("td", {}, binding.routing_key || "–"),
    h("td", {}, binding.headers.map((/** @type {any} */ one) => (one.any_value ? one.key : `${one.key}=${one.value}`)).join(binding.match === "any" ? " or " : " and ") || "–"),
    h("td", {}, binding.queue ? queue(binding.queue) : ["exchange ", other(binding.to_exchange)], labelList(binding.labels))));
  const more = exchange.bindings - bindings.length;
  const key = h("input", { placeholder: "orders.paid" });
  const headers = h("input", { placeholder: "type=order, city=Bern" });
  const told = h("p", { role: "status" });
  const explain = async () => {
    const way = await post("route", { namespace, exchange: exchange.name, routing_key: key.value, headers: pairs(headers.value) });
    fill(told, way.queues.length > 0 ? ["It would go to ", way.queues.flatMap((/** @type {string} */ name, /** @type {number} */ place) => [place > 0 ? ", " : "", queue(name)]), "."]
      : "No queue would get it.");
  };
  return [
    h("p", {}, `A ${exchange.type} exchange: ${TYPES[exchange.type]}. What no binding takes `,
      exchange.alternate_exchange ? ["goes to ", other(exchange.alternate_exchange)] : "is refused, or dropped if its producer wants it so", "."),
    exchange.unroutable > 0 ? h("p", { class: "bad" }, `Published here, confirmed, and dropped since no queue took them: ${exchange.unroutable.toLocaleString("en")}.`) : null,
    labelSection("Labels", exchange.labels),
    h("h2", {}, "Bindings"),
    scroll("bindings", h("table", {}, h("thead", {}, h("tr", {}, ["Key", "Headers", "To"].map((title) => h("th", { scope: "col" }, title)))), h("tbody", {}, rows)),
      more > 0 ? h("p", { class: "note" }, `${more} more.`) : null),
    h("h2", {}, "Where would a message go?"),
    h("div", { class: "form" }, field("Key", key), field("Headers", headers), action("Show it", explain)), told,
  ];
}
