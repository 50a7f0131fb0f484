// The topology of a namespace: its exchanges, bindings and policies, creating things, and the whole of it as a file.

import { bindingsEditor } from "./bindings.js";
import { action, copy, field, fill, go, h, refill, scroll } from "./dom.js";
import { newExchangeForm } from "./exchange.js";
import { bytes, count, many } from "./format.js";
import { exchangeLink, folded, trouble } from "./forms.js";
import { importForm } from "./import.js";
import { labelsEditor } from "./labels.js";
import { knowsQueues, live, watch } from "./live.js";
import { policiesSection } from "./policies.js";
import { get, poll } from "./server.js";
import { newQueueForm } from "./settings.js";

const LOOK_EVERY_MS = 5_000;
/** A browser may begin a download some time after the click. */
const DOWNLOAD_KEPT_MS = 60_000;

/** @typedef {Record<"queues" | "bytes" | "routes" | "deduplication_ids", {used: number, max: number}>} Quota a `max` of 0 is no limit */

/** @param {URLSearchParams} params */
export function topologyPage(params) {
  const element = h("section", {}, h("h1", {}, "Topology"));
  let [closed, close] = [false, () => {}];
  get("topology/namespaces", { namespace: params.get("namespace") }).then((found) => {
    if (closed) return;
    const page = namespacePart(found);
    close = page.close;
    element.append(page.element);
    if (location.hash === "#policies") document.getElementById("policies")?.scrollIntoView();
  }, (error) => element.append(trouble(error), h("p", {}, action("Try again", async () => go(error.reason === "NAMESPACE_NOT_FOUND" ? "/topology" : location.href)))));
  return { title: "Topology", element, close: () => {
    closed = true;
    close();
  } };
}

/** @param {{namespace: string, namespaces: string[], labels: Record<string, string>, quota: Quota | null}} found */
function namespacePart({ namespace, namespaces, labels, quota }) {
  const [exchanges, queues] = [h("div"), h("p")];
  const [bindings, policies, labelled] = [bindingsEditor({ namespace }), policiesSection(namespace), labelsEditor({ namespace })];
  labelled.show(labels);

  async function look() {
    refill(exchanges, await get("topology", { namespace }).then((found) => exchangesTable(namespace, found), trouble));
  }

  async function imported() {
    await Promise.all([look(), policies.look()]);
    labelled.show((await get("topology/namespaces", { namespace })).labels);
  }

  function countQueues() {
    const number = [...live.queues.values()].filter((queue) => queue.namespace === namespace).length;
    if (knowsQueues()) refill(queues, number === 0 ? "There is no queue." : h("a", { href: "/queues" }, `${live.cluster.more_queues ? "At least " : ""}${many(number, "queue")}`));
  }

  const chosen = h("select", { onchange: () => go(`/topology?${new URLSearchParams({ namespace: chosen.value })}`) },
    namespaces.map((name) => h("option", { value: name, selected: name === namespace }, name)));
  const element = h("div", {}, namespaces.length > 1 && h("p", { class: "bar" }, field("Namespace", chosen)), quota && quotaPart(quota),
    h("h2", {}, "Queues"), queues, folded("Create a queue", () => newQueueForm(namespace)), folded("Create a stream", () => newQueueForm(namespace, "stream")),
    h("h2", {}, "Exchanges"), exchanges, folded("Create an exchange", () => newExchangeForm(namespace, look)),
    h("h2", {}, "Bindings"), bindings.element,
    h("h2", { id: "policies", tabindex: -1 }, "Policies"), policies.element,
    h("h2", {}, "Export and import"), exporting(namespace), folded("Import a file", () => importForm(namespace, imported)),
    h("h2", {}, "Labels of the namespace"), labelled.element);
  const ends = [poll(LOOK_EVERY_MS, look), watch(countQueues), bindings.close, policies.close];
  return { element, close: () => ends.forEach((end) => end()) };
}

/** @param {Quota} quota */
function quotaPart(quota) {
  /** @type {[Quota["bytes"], string, (value: number) => string][]} */
  const limits = [[quota.queues, "queues, streams and groups", count], [quota.bytes, "size of all messages and results", bytes], [quota.routes, "exchanges, bindings and schedules", count],
    [quota.deduplication_ids, "deduplication ids", count]];
  return [h("h2", {}, "Quota"), h("dl", { class: "counts" }, limits.filter(([{ max }]) => max > 0).map(([{ used, max }, words, shown]) =>
    h("div", {}, h("dt", {}, words), h("dd", { class: used >= max ? "bad" : null }, `${shown(used)} of ${shown(max)}`))))];
}

/** @param {string} namespace @param {{exchanges: import("./exchange.js").Exchange[], exchange_count: number}} found */
function exchangesTable(namespace, { exchanges, exchange_count: total }) {
  if (total === 0) return h("p", {}, "There is no exchange. Producers can publish to a queue by its name without one.");
  const rows = exchanges.map((exchange) => h("tr", {},
    h("td", {}, exchangeLink(namespace, exchange.name)),
    h("td", {}, exchange.type),
    h("td", { class: "number" }, count(exchange.bindings)),
    h("td", { class: "wide" }, exchange.alternate_exchange ? exchangeLink(namespace, exchange.alternate_exchange) : "–"),
    h("td", { class: "number" }, exchange.unroutable > 0 ? h("b", { class: "bad" }, count(exchange.unroutable)) : "0")));
  const heads = [["Exchange"], ["Type"], ["Bindings", "number"], ["Alternate exchange", "wide"], ["Lost", "number"]];
  return scroll("exchanges", h("table", {}, h("thead", {}, h("tr", {}, heads.map(([title, kind]) => h("th", { scope: "col", class: kind }, title)))), h("tbody", {}, rows)),
    total > exchanges.length && h("p", { class: "note" }, `${count(total - exchanges.length)} more are not shown.`));
}

/** @param {string} namespace */
function exporting(namespace) {
  const shown = h("div");
  const name = `topology-${namespace}.toml`;
  const save = async () => {
    const file = await get("topology/export", { namespace });
    fill(shown);
    if (file.text === "") return "This namespace has no queues, exchanges, bindings, schedules or policies.";
    const address = URL.createObjectURL(new Blob([file.text], { type: "application/toml" }));
    h("a", { href: address, download: name }).click();
    setTimeout(() => URL.revokeObjectURL(address), DOWNLOAD_KEPT_MS);
    fill(shown, folded("See the file", () => h("div", {}, h("pre", { tabindex: 0 }, file.text), action("Copy", () => copy(file.text)))));
    const schedules = file.schedules > 0 ? `${many(file.schedules, "schedule")}, ` : "";
    const policies = file.policies > 0 ? `${many(file.policies, "policy", "policies")}, ` : "";
    return `${name} has ${many(file.queues, "queue")}, ${schedules}${policies}${many(file.exchanges, "exchange")} and ${many(file.bindings, "binding")}.`;
  };
  return h("div", {}, h("p", {}, action("Export as a file", save)),
    h("p", { class: "note" }, "The file has the queues, exchanges, bindings, schedules and policies with their settings and labels. It has no stored messages."), shown);
}
