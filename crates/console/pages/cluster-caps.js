// The caps that all namespaces share: how much of each is used, and who holds the most.

import { h, refill, scroll } from "./dom.js";
import { bytes, count } from "./format.js";
import { shards } from "./live.js";
import { lacks } from "./rights.js";
import { get, poll } from "./server.js";

/** @typedef {{cap: string, shard?: string, used: number, limit: number, holders: {namespace: string, stream: string | null, used: number}[]}} Cap */

const LOOK_EVERY_MS = 5_000;
const TITLES = ["Cap", "Used", "Limit", "Most held by"];

/** A section that lists the caps in use. It is hidden while there are none, and from users who are no administrators. */
export function capsTable() {
  const body = h("tbody");
  const head = TITLES.map((title) => h("th", { scope: "col", class: title === "Used" || title === "Limit" ? "number" : null }, title));
  const content = [h("h2", {}, "Caps"), scroll("caps of the cluster", h("table", {}, h("thead", {}, h("tr", {}, head)), body))];
  const element = h("div", { hidden: true });
  const show = (/** @type {Cap[]} */ caps) => {
    const used = caps.filter((cap) => cap.used > 0);
    element.hidden = used.length === 0;
    if (element.hidden) return;
    if (!element.hasChildNodes()) element.append(...content);
    refill(body, used.map(row));
  };
  // Nodes before release 0.5.0 have no such list, and the page says itself when the cluster does not answer.
  const ask = (/** @type {import("./live.js").Shard} */ { name: shard, leader }) => (shard && leader === null ? []
    : get("caps", { shard }).then((found) => found.caps.map((/** @type {Cap} */ cap) => ({ ...cap, shard })), () => []));
  const close = lacks("admin") ? () => {} : poll(LOOK_EVERY_MS, async () => show((await Promise.all(shards().map(ask))).flat()));
  return { element, close };
}

/** @param {Cap} cap */
function row({ cap, shard, used, limit, holders }) {
  const shown = cap.startsWith("bytes") ? bytes : count;
  const most = holders.map((one) => `${one.stream ? `${one.stream} in ` : ""}${one.namespace} (${shown(one.used)})`);
  return h("tr", {}, h("th", { scope: "row" }, cap, shard && h("small", {}, ` shard ${shard}`)), h("td", { class: used >= limit ? "number bad" : "number" }, shown(used)),
    h("td", { class: "number" }, shown(limit)), h("td", {}, most.join(", ")));
}
