// The cluster: who belongs to it, who leads, what happened; and a proof that nothing confirmed is missing, whatever one stops.

import { charts } from "./chart.js";
import { archiveTable } from "./cluster-archive.js";
import { capsTable } from "./cluster-caps.js";
import { tlsTable } from "./cluster-tls.js";
import { action, confirmed, fill, h, named, refill, scroll } from "./dom.js";
import { bytes, clock, count, many } from "./format.js";
import { isShort, live, majority, nodeName, nodesOf, outage, shardOf, shards, standing, watch } from "./live.js";
import { play } from "./play.js";
import { lacks } from "./rights.js";
import { get, post } from "./server.js";

const EVENTS_SHOWN = 30;

/** What the proof sends: fifty messages a second, and a worker that takes them at once. */
const WITNESS = { exchange: "default", rate: 50, workers: [{ ms: 0, fails: 0 }], ttl_ms: null, limit: null, overflow: "reject", prefetch: 50 };

export function clusterPage() {
  const [sections, events] = [h("div"), h("ol", { class: "time" })];
  const speed = charts(["speed"], (all) => {
    const last = all.slice(-EVENTS_SHOWN).reverse();
    refill(events, last.length > 0 ? last.map((event) => h("li", { class: event.kind }, h("time", {}, clock(event.at)), ` ${event.text}`)) : h("li", {}, "No node events were recorded in this period."));
  });
  speed.follow(null);
  const [archive, tls, caps] = [archiveTable(), tlsTable(), capsTable()];
  let startsNodes = false;
  get("console").then((told) => {
    startsNodes = told.starts_nodes;
    show();
  }, () => {});
  /** The buttons of a node stay as they are while nothing changes for it. @type {Map<string, {key: string, element: Element}>} */
  const buttons = new Map();

  function buttonsOf(/** @type {import("./live.js").ClusterNode} */ node) {
    const [name, leads] = [nodeName(node.id, node.shard), node.id === shardOf(node).leader];
    const mayLead = node.up && !leads && node.role === "follower" && !outage() && shardOf(node).leader !== null;
    const key = `${node.up} ${leads} ${mayLead} ${startsNodes}`;
    const known = buttons.get(name);
    if (known?.key === key) return known.element;
    const element = h("span", { class: "bar" },
      mayLead ? action("Make leader", async () => post("leader", { node: node.id, shard: node.shard }).then(() => ""), { "aria-label": `Make leader: ${name}`, refused: lacks("admin") }) : null,
      startsNodes ? action(node.up ? "Kill" : "Start", async () => {
        const question = `Kill ${name}${leads ? ", the leader" : ""}, as a power cut would?`;
        if (node.up && !await confirmed(question, "Kill it")) return "";
        await post("node", { node: node.id, start: !node.up });
        return node.up ? "It was killed." : "It is starting.";
      }, { class: node.up ? "danger" : "primary", "aria-label": `${node.up ? "Kill" : "Start"} ${name}`, refused: lacks("admin") }) : null);
    buttons.set(name, { key, element });
    return element;
  }

  function rowOf(/** @type {import("./live.js").ClusterNode} */ node) {
    return h("tr", {},
      h("th", { scope: "row" }, `node ${node.id}`), h("td", {}, h("span", { class: `standing ${standing(node).kind}`, title: node.up ? null : node.remark }, standing(node).word)),
      h("td", { class: "wide" }, node.address), h("td", { class: "number" }, node.lag_entries === null ? "–" : count(node.lag_entries)),
      h("td", { class: "number wide" }, bytes(node.disk_taken_bytes)), h("td", { class: "number wide" }, bytes(node.disk_free_bytes)),
      h("td", {}, node.up ? h("small", { class: node.why_not_well ? "bad" : "" }, node.remark || (node.why_not_well ? `unhealthy: ${node.why_not_well} ` : "")) : null, buttonsOf(node)));
  }

  /** @type {ReturnType<typeof section>[]} */
  let shown = [];
  function show() {
    const all = shards();
    if (all.length !== shown.length || all.some((shard, place) => shard.name !== shown[place].name)) {
      shown = all.map((shard) => section(shard.name));
      fill(sections, shown.map((one) => one.element));
    }
    all.forEach((shard, place) => {
      refill(shown[place].state, stateOf(shard));
      refill(shown[place].body, nodesOf(shard).map(rowOf));
    });
    archive.show(live.cluster.nodes);
    tls.show(live.cluster.nodes);
  }

  const proof = witness();
  const element = h("section", {}, h("h1", {}, "Cluster"), sections,
    archive.element,
    tls.element,
    caps.element,
    !lacks("admin") && h("p", {}, h("a", { href: "/cluster/connections" }, "See the connections of clients")),
    // The demonstration is a playground, and creates a namespace.
    !lacks("admin") && [h("h2", {}, "Is anything lost when a node dies?"), proof.element],
    h("h2", {}, "Events"), speed.element, events);
  const close = watch(show);
  return { title: "Cluster", element, close: () => {
    close();
    caps.close();
    proof.close();
    speed.close();
  } };
}

/** The place for the nodes of one shard. @param {string} [name] */
function section(name) {
  const [state, body] = [h("p"), h("tbody")];
  const head = ["Node", "State", "Address", "Entries behind", "Disk used", "Disk free", "Change"].map((title, place) =>
    h("th", { scope: "col", class: [place > 2 && place < 6 ? "number" : "", [2, 4, 5].includes(place) ? "wide" : ""].join(" ").trim() || null }, title));
  const table = scroll(name ? `nodes of shard ${name}` : "nodes", h("table", {}, h("thead", {}, h("tr", {}, head)), body));
  return { name, state, body, element: [name && h("h2", {}, "Shard ", named(name)), state, table] };
}

/** @param {import("./live.js").Shard} shard */
function stateOf(shard) {
  const [nodes, { needed }, lacksMajority] = [nodesOf(shard), majority(shard), isShort(shard)];
  const answering = nodes.filter((node) => node.up).length;
  if (nodes.length === 0) return "No node is known yet.";
  const leader = shard.leader && !lacksMajority ? `node ${shard.leader} is the leader in term ${shard.term}` : "there is no leader";
  return [`${count(answering)} of ${many(nodes.length, "node")} ${answering === 1 ? "answers" : "answer"}; ${leader}. `,
    lacksMajority ? h("b", { class: "bad" }, `${count(needed)} must answer: nothing is confirmed until then. Start a node that is down; confirmed messages are safe on disk.`)
      : `Messages are confirmed while ${count(needed)} ${needed === 1 ? "answers" : "answer"}.`,
    !shard.name && h("small", {}, ` cluster ${live.cluster.id.slice(0, 8)}`)];
}

/** What the last proof came to, also when somebody looked at other pages since. */
let lastCount = "";

/** Sends messages, takes them, and counts those that were confirmed and did not arrive. */
function witness() {
  /** @type {(() => void) | null} */
  let end = null;
  const [told, button] = [h("dl", { class: "totals", "aria-live": "off" }), h("button", { type: "button", class: "primary" }, "Send messages and count them")];
  const said = h("p", { role: "status" }, lastCount);
  const show = (/** @type {any} */ state) => {
    if (!state.counts) return;
    const pairs = [["confirmed", state.counts.copies], ["received", state.counts.received], ["in transit", state.not_received]];
    refill(told, pairs.map(([name, value]) => h("div", {}, h("dt", {}, name), h("dd", {}, count(value)))));
    lastCount = `Last time ${count(state.counts.copies)} messages were confirmed, and ${count(state.counts.received)} of them had arrived when it was stopped.`;
    fill(said, state.trouble ? "Waiting for the cluster. Unconfirmed messages are sent again."
      : state.not_received > 0 ? "Confirmed messages are in transit." : "No confirmed message is missing.");
  };
  const close = () => {
    end?.();
    end = null;
    fill(button, "Send messages and count them");
  };
  button.onclick = () => {
    if (end) return close();
    end = play(() => WITNESS, show, (why, isOver) => {
      fill(said, why);
      if (isOver) close();
    });
    fill(button, "Stop");
  };
  const element = h("div", {}, h("p", {}, "Fifty messages a second go through a dedicated queue. Kill a node, such as the leader, and check that every confirmed message arrives."), h("p", { class: "bar" }, button), told, said);
  return { element, close };
}
