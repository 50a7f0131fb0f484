// For administrators: the client connections of all nodes, each with a button that closes it.

import { action, confirmed, field, fill, h, named, refill, remember } from "./dom.js";
import { about, count } from "./format.js";
import { trouble } from "./forms.js";
import { nodeName } from "./live.js";
import { get, poll, post } from "./server.js";
import { table } from "./table.js";
import { adminPage, silentNodes } from "./users.js";

const LOOK_EVERY_MS = 5_000;

/** The columns that the filter searches. @type {[string, (one: any) => string][]} */
const TEXTS = [
  ["Address", (one) => one.address],
  ["Node", (one) => nodeName(one.node_id, one.shard)],
  ["Protocol", (one) => one.protocol ?? ""],
  ["User", (one) => one.user ?? ""],
  ["Program", (one) => one.program],
  ["Consumes", (one) => places(one.consumers)],
  ["Publishes to", (one) => places(one.destinations)],
];

/** @param {URLSearchParams} params */
export function connectionsPage(params) {
  return adminPage("Connections", () => {
    /** @type {any[]} */
    let all = [];
    const [notes, said] = [h("div"), h("p", { class: "said", role: "status" })];
    const filter = h("input", { type: "search", value: params.get("filter") ?? "", oninput: () => {
      remember({ filter: filter.value });
      show();
    } });
    const list = table("connections", [
      ...TEXTS.map(([title, text]) => ({ title, key: text, cell: (/** @type {any} */ one) => h("span", { title: text(one) }, named(text(one) || "–")) })),
      { title: "Age", number: true, key: (one) => one.connected_for_seconds, cell: (one) => about(one.connected_for_seconds) },
      { title: "Change", cell: (one) => action("Disconnect", () => disconnect(one), { "aria-label": `Disconnect ${one.address} from ${nodeName(one.node_id, one.shard)}` }) },
    ], { empty: "No connection matches." });
    list.element.classList.add("connections");

    function show() {
      const part = filter.value.trim().toLowerCase();
      list.show(all.filter((one) => TEXTS.some(([, text]) => text(one).toLowerCase().includes(part))));
    }

    async function look() {
      try {
        const found = await get("connections");
        const [total, silent] = [found.connection_count, silentNodes(found)];
        all = found.connections;
        refill(notes, total > all.length && h("p", { class: "note" }, `${count(total - all.length)} newer connections are not listed.`),
          silent.length > 0 && h("p", { class: "note" }, `Node ${silent.join(" and node ")} did not answer: connections there are missing.`));
      } catch (error) {
        all = [];
        refill(notes, trouble(error));
      }
      show();
    }

    /** A button goes with its row, so the outcome is told above the list. @param {any} one */
    async function disconnect({ address, node_id: node, shard }) {
      const effect = "Messages that it has not acknowledged may be delivered again. The client may connect again, unless you revoke its login.";
      if (!await confirmed(`Close the connection from ${address} to ${nodeName(node, shard)}? ${effect}`, "Disconnect")) return;
      try {
        const { closed } = await post("connections/close", { node, shard, address });
        fill(said, `The connection from ${address} ${closed > 0 ? "was closed" : "had already ended"}.`);
      } catch (error) {
        fill(said, h("span", { class: "bad" }, error.message));
      }
      await look();
    }

    const element = h("div", {}, h("p", { class: "bar" }, field("Filter", filter)), said, notes, list.element);
    return { element, close: poll(LOOK_EVERY_MS, look) };
  });
}

/** `orders, exchange events in shop`. @param {any[]} used consumers or destinations */
function places(used) {
  const words = used.map(({ namespace, queue, exchange, group }) =>
    `${queue ?? `exchange ${exchange}`}${group ? ` (group ${group})` : ""}${namespace === "default" ? "" : ` in ${namespace}`}`);
  return [...new Set(words)].join(", ");
}
