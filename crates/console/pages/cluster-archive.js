// The archive: how far back a restore can go, what the bucket holds, and whether each node reaches it.

import { h, refill, scroll } from "./dom.js";
import { bytes, clock } from "./format.js";
import { nodeName, nodesOf, shards } from "./live.js";

/**
 * @typedef {object} Archive
 * @property {string} url empty for all but administrators @property {boolean} is_disabling
 * @property {number | null} newest_restore_point @property {number | null} oldest_restore_point
 * @property {number} pack_bytes @property {number} waiting_bytes
 * @property {boolean} is_offloaded @property {number} bytes_written @property {number} bytes_read @property {string[]} failing
 */

const TITLES = ["Node", "Streams", "Uploaded", "Downloaded", "State"];

/** A section that is hidden while there is no archive. */
export function archiveTable() {
  const [where, totals, body] = [h("p"), h("dl", { class: "counts", "aria-live": "off" }), h("tbody")];
  const head = TITLES.map((title) => h("th", { scope: "col", class: title.endsWith("loaded") ? "number" : null }, title));
  const element = h("div", { hidden: true });
  const content = [h("h2", {}, "Archive"), where, totals, scroll("archive of the nodes", h("table", {}, h("thead", {}, h("tr", {}, head)), body)),
    h("p", { class: "note" }, h("code", {}, "ticketrail archive status"), " shows the settings and the causes of failures.")];
  return {
    element,
    /** @param {import("./live.js").ClusterNode[]} nodes */
    show(nodes) {
      const archive = ofAll(shards().flatMap((shard) => {
        const own = nodesOf(shard).filter((node) => node.archive);
        return (own.find((node) => node.id === shard.leader) ?? own[0])?.archive ?? [];
      }));
      element.hidden = !archive;
      if (!archive) return;
      if (!element.hasChildNodes()) element.append(...content);
      refill(where, "The archive", archive.url ? [" at ", h("code", {}, archive.url)] : null, archive.is_disabling ? " is being disabled." : " is on.");
      const figures = [["newest restore point", clock(archive.newest_restore_point)], ["oldest restore point", clock(archive.oldest_restore_point)],
        ["messages in the bucket", bytes(archive.pack_bytes)], ["not uploaded yet", bytes(archive.waiting_bytes)]];
      refill(totals, figures.map(([name, value]) => h("div", {}, h("dt", {}, name), h("dd", {}, value))));
      refill(body, nodes.map((node) => h("tr", {}, h("th", { scope: "row" }, nodeName(node.id, node.shard)), cells(node))));
    },
  };
}

/** The sizes of all shards, and the times to which all of them can go back. @param {Archive[]} parts */
function ofAll(parts) {
  const time = (/** @type {(number | null)[]} */ all, /** @type {typeof Math.min} */ pick) => (all.includes(null) ? null : pick(...all.map(Number)));
  return parts.length > 0 && {
    ...parts[0],
    newest_restore_point: time(parts.map((one) => one.newest_restore_point), Math.min),
    oldest_restore_point: time(parts.map((one) => one.oldest_restore_point), Math.max),
    pack_bytes: parts.reduce((sum, one) => sum + one.pack_bytes, 0),
    waiting_bytes: parts.reduce((sum, one) => sum + one.waiting_bytes, 0),
  };
}

/** @param {import("./live.js").ClusterNode} node */
function cells({ archive }) {
  if (!archive) return h("td", { colspan: TITLES.length - 1 }, "unknown: it does not answer");
  return [
    h("td", {}, archive.is_offloaded ? "partly archived" : "all local"),
    h("td", { class: "number" }, bytes(archive.bytes_written)),
    h("td", { class: "number" }, bytes(archive.bytes_read)),
    archive.failing.length > 0 ? h("td", { class: "bad" }, `failing: ${archive.failing.join(", ")}`) : h("td", {}, "ok"),
  ];
}
