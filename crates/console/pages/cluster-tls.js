// The TLS of each node: what it requires, when its certificates expire, and who still comes in plain.

import { h, refill, scroll } from "./dom.js";
import { clock, count } from "./format.js";
import { nodeName } from "./live.js";

/** @typedef {{what: string, expires_at: number, end: "past" | "very_soon" | "soon" | "far"}} Certificate */
/** @typedef {{policy: string, between_nodes: boolean, certificates: Certificate[], plain_clients: number, plain_peers: number[]}} Tls */

const TITLES = ["Node", "TLS with", "Policy", "Valid until", "Plaintext clients"];
/** @type {Record<string, string>} */
const POLICIES = { "allow-plain": "allows plaintext", "require-for-clients": "requires TLS for clients", require: "requires TLS" };
const ENDS = { past: " (expired)", very_soon: " (renew it now)", soon: " (renew it)", far: "" };

/** A section that is hidden while no node has a certificate. */
export function tlsTable() {
  const body = h("tbody");
  const head = TITLES.map((title) => h("th", { scope: "col", class: title === "Plaintext clients" ? "number" : null }, title));
  const element = h("div", { hidden: true });
  const content = [h("h2", {}, "TLS"), scroll("TLS of the nodes", h("table", {}, h("thead", {}, h("tr", {}, head)), body)),
    h("p", { class: "note" }, h("code", {}, "ticketrail cluster tls"), " lists the plaintext clients and shows the next step.")];
  return {
    element,
    /** @param {import("./live.js").ClusterNode[]} nodes */
    show(nodes) {
      element.hidden = !nodes.some((node) => node.tls);
      if (element.hidden) return;
      if (!element.hasChildNodes()) element.append(...content);
      refill(body, nodes.map((node) => h("tr", {}, h("th", { scope: "row" }, nodeName(node.id, node.shard)), cells(node))));
    },
  };
}

/** @param {import("./live.js").ClusterNode} node */
function cells({ tls, up }) {
  if (!tls) return h("td", { colspan: TITLES.length - 1, class: up ? "bad" : null }, up ? "nobody: it has no certificate" : "unknown: it does not answer");
  const peers = tls.plain_peers.map((id) => `node ${id}`).join(", ");
  return [
    h("td", {}, tls.between_nodes ? "clients and nodes" : "clients", peers ? h("div", { class: "bad" }, `plaintext to ${peers}`) : null),
    h("td", {}, POLICIES[tls.policy] ?? tls.policy),
    h("td", {}, tls.certificates.map(({ what, expires_at, end }) => h("div", { class: end === "far" ? null : "bad" }, `${what}: ${clock(expires_at)}${ENDS[end]}`))),
    h("td", { class: "number" }, count(tls.plain_clients)),
  ];
}
