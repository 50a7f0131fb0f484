// The cluster: who belongs to it, who leads, what happened; and a proof that nothing confirmed is missing, whatever one stops.

import { chart, samples } from "./chart.js";
import { action, confirmed, fill, h, refill, scroll } from "./dom.js";
import { bytes, clock, count, many } from "./format.js";
import { live, watch } from "./live.js";
import { get, post } from "./server.js";

const HISTORY_EVERY_MS = 10_000;
const EVENTS_SHOWN = 30;

/** What the proof sends: fifty messages a second, and a worker that takes them at once. */
const WITNESS = { exchange: "default", rate: 50, workers: [{ ms: 0, fails: 0 }], ttl_ms: null, limit: null, overflow: "reject", prefetch: 50 };

export function clusterPage() {
  const [state, body, events] = [h("p"), h("tbody"), h("ol", { class: "time" })];
  const speed = chart("Messages", "rate", [
    { name: "coming", of: (sample) => sample.came, color: "blue" },
    { name: "done", of: (sample) => sample.done, color: "green" },
  ]);
  /** @type {{samples: import("./chart.js").Sample[], events: import("./live.js").NodeEvent[]}} */
  let past = { samples: [], events: [] };
  let startsNodes = false;
  get("console").then((told) => {
    startsNodes = told.starts_nodes;
    show();
  }, () => {});
  const remember = async () => {
    const told = await get("history").catch(() => null);
    if (told) past = { samples: samples(told.samples), events: told.events };
    show();
  };
  const timer = setInterval(remember, HISTORY_EVERY_MS);
  /** The buttons of a node stay as they are while nothing changes for it. @type {Map<number, {key: string, element: Element}>} */
  const buttons = new Map();

  function buttonsOf(/** @type {import("./live.js").ClusterNode} */ node) {
    const leads = node.id === live.cluster.leader;
    const key = `${node.up} ${leads} ${startsNodes}`;
    const known = buttons.get(node.id);
    if (known?.key === key) return known.element;
    const element = h("span", {},
      node.up && !leads && node.role === "follower" ? action("Make leader", async () => post("leader", { node: node.id }).then(() => ""), { "aria-label": `Make leader: node ${node.id}` }) : null,
      startsNodes ? action(node.up ? "Kill" : "Start", async () => {
        const question = `Kill node ${node.id}${leads ? ", which leads" : ""}, as a power cut would?`;
        if (node.up && !await confirmed(question, "Kill it")) return "";
        await post("node", { node: node.id, start: !node.up });
        return node.up ? "It was killed." : "It starts.";
      }, { class: node.up ? "danger" : "primary", "aria-label": `${node.up ? "Kill" : "Start"} node ${node.id}` }) : null);
    buttons.set(node.id, { key, element });
    return element;
  }

  /** All queues together, at the last look. @returns {import("./chart.js").Sample} */
  function now() {
    const sum = (/** @type {"came" | "done"} */ name) => [...live.queues.values()].reduce((all, queue) => all + queue[name], 0);
    return { at: live.at, ready: 0, in_flight: 0, came: sum("came"), done: sum("done"), oldest: 0 };
  }

  function show() {
    const { nodes, leader, term, id } = live.cluster;
    const up = nodes.filter((node) => node.up).length;
    const needed = Math.floor(nodes.filter((node) => node.role !== "learner").length / 2) + 1;
    fill(state, `${count(up)} of ${many(nodes.length, "node")} answer; ${leader ? `node ${leader} leads, in term ${term}` : "nobody leads"}. `,
      up >= needed ? `Messages are confirmed while ${count(needed)} answer.` : h("b", { class: "bad" }, `${count(needed)} are needed: nothing is confirmed until then.`),
      h("small", {}, ` cluster ${id.slice(0, 8)}`));
    refill(body, nodes.map((node) => h("tr", {},
      h("th", { scope: "row" }, `node ${node.id}`), h("td", {}, node.up ? (node.id === leader ? h("b", {}, "leader") : node.role) : h("span", { class: "bad", title: node.remark }, "no answer")),
      h("td", { class: "wide" }, node.address), h("td", { class: "number" }, node.lag_entries === null ? "–" : count(node.lag_entries)),
      h("td", { class: "number wide" }, bytes(node.disk_taken_bytes)), h("td", { class: "number wide" }, bytes(node.disk_free_bytes)),
      h("td", {}, node.up ? h("small", { class: node.why_not_well ? "bad" : "" }, node.remark || (node.why_not_well ? `not well: ${node.why_not_well} ` : "")) : null, buttonsOf(node)))));
    const seen = new Map([...past.events, ...live.events].map((event) => [`${event.at} ${event.text}`, event]));
    const all = [...seen.values()].sort((one, other) => one.at - other.at);
    speed.show([...past.samples, now()], all);
    const last = all.slice(-EVENTS_SHOWN).reverse();
    refill(events, last.length > 0 ? last.map((event) => h("li", { class: event.kind }, h("time", {}, clock(event.at)), ` ${event.text}`)) : h("li", {}, "Nothing in the last hour."));
  }

  const proof = witness();
  const element = h("section", {}, h("h1", {}, "Cluster"), state,
    scroll("nodes", h("table", {}, h("thead", {}, h("tr", {},
      ["Node", "Role", "Address", "Entries behind", "Disk taken", "Disk free", "Change"].map((title, place) =>
        h("th", { scope: "col", class: [place > 2 && place < 6 ? "number" : "", [2, 4, 5].includes(place) ? "wide" : ""].join(" ").trim() || null }, title)))), body)),
    h("h2", {}, "Is anything lost when a node dies?"), proof.element,
    h("h2", {}, "The last hour"), speed.element, events);
  const close = watch(show);
  remember();
  return { title: "Cluster", element, close: () => {
    close();
    proof.close();
    clearInterval(timer);
  } };
}

/** What the last proof came to, also when somebody looked at other pages since. */
let lastCount = "";

/** Sends messages, takes them, and counts those that were confirmed and did not arrive. */
function witness() {
  /** @type {EventSource | null} */
  let source = null;
  const [told, button] = [h("dl", { class: "totals", "aria-live": "off" }), h("button", { type: "button", class: "primary" }, "Send messages and count them")];
  const said = h("p", { role: "status" }, lastCount);
  const show = (/** @type {any} */ state) => {
    if (!state.counts) return;
    const pairs = [["confirmed", state.counts.copies], ["received", state.counts.received], ["on their way", state.not_received]];
    fill(told, pairs.map(([name, value]) => h("div", {}, h("dt", {}, name), h("dd", {}, count(value)))));
    lastCount = `Last time ${count(state.counts.copies)} messages were confirmed, and ${count(state.counts.received)} of them had arrived when it was stopped.`;
    fill(said, state.trouble ? "Waiting for the cluster. What is not confirmed is sent again."
      : state.not_received > 0 ? "Confirmed messages are on their way." : "No confirmed message is missing.");
  };
  const close = () => {
    source?.close();
    source = null;
    fill(button, "Send messages and count them");
  };
  button.onclick = () => {
    if (source) return close();
    source = new EventSource(`/api/playground?${new URLSearchParams({ settings: JSON.stringify(WITNESS) })}`);
    source.onmessage = (message) => show(JSON.parse(message.data));
    fill(button, "Stop");
  };
  const element = h("div", {}, h("p", {}, "Fifty messages a second go through a queue of their own. Kill a node meanwhile, the leader, say, and see whether all that was confirmed arrives."), h("p", { class: "bar" }, button), told, said);
  return { element, close };
}
