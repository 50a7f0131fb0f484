// One queue: how it goes, who works on it, what is in it, and how it is set.

import { charts, samples } from "./chart.js";
import { action, confirmed, field, fill, h, path, refill, scroll } from "./dom.js";
import { about, bytes, clock, count, death, many, pairs, waits } from "./format.js";
import { labelList, labelSection } from "./labels.js";
import { deadLetterQueues, letters, live, queueOf, sourcesOf, waiting, watch } from "./live.js";
import { get, post } from "./server.js";
import { settingsForm } from "./settings.js";

const LOOK_EVERY_MS = 2_000;
/** So many queues are named whose dead letters come here. */
const SOURCES_MAX = 20;
const HISTORY_EVERY_MS = 10_000;
/** Until it is known what there is. */
const FIRST_LOOK_MS = 100;

/** @param {string} namespace @param {string} name */
export function queuePage(namespace, name) {
  const of = { namespace, queue: name };
  const [state, holders, ways, counts] = [h("p", { class: "state" }), h("div"), h("div"), h("dl", { class: "counts" })];
  const lines = charts();
  const settings = settingsForm(of);
  const pause = h("span");
  const labels = h("div");
  let [closed, told] = [false, 0];
  /** @type {{samples: any[], events: any[]}} */
  let past = { samples: [], events: [] };

  async function look() {
    if (closed) return;
    const id = queueOf(namespace, name)?.id;
    if (id === undefined && !live.connected) {
      setTimeout(look, FIRST_LOOK_MS);
      return;
    }
    try {
      if (id !== undefined && Date.now() - told > HISTORY_EVERY_MS) {
        told = Date.now();
        const history = await get("history", { id });
        past = { samples: samples(history.samples), events: history.events };
      }
      show(await get("queue", of));
    } catch (error) {
      fill(state, h("span", { class: "bad" }, error.message));
    }
    setTimeout(look, LOOK_EVERY_MS);
  }

  function show(/** @type {any} */ found) {
    const { queue } = found;
    const stats = queue.stats;
    settings.show(queue.settings);
    refill(holders, holdersTable(found.holders, stats.consumers));
    refill(ways, waysHere(found));
    refill(labels, labelSection("Labels", queue.labels), labelSection("Labels of its namespace", found.namespace_labels));
    const all = [
      ["waiting", stats.ready], ["worked on", stats.in_flight], ["delayed", stats.delayed], ["parked", stats.parked],
      ["published", stats.published], ["acknowledged", stats.acknowledged], ["delivered again", stats.redelivered],
      ["dead letters in", stats.dead_lettered_in], ["dead letters out", stats.dead_lettered_out],
      ["expired", stats.expired], ["dropped", stats.dropped], ["purged", stats.purged],
    ];
    fill(counts, all.map(([word, value]) => h("div", {}, h("dt", {}, word), h("dd", {}, count(value)))));
    const verb = queue.paused ? "resume" : "pause";
    if (pause.dataset.verb !== verb) {
      pause.dataset.verb = verb;
      fill(pause, action(queue.paused ? "Resume deliveries" : "Pause deliveries", () => post(`queue/${verb}`, of)));
    }
  }

  function now() {
    const queue = queueOf(namespace, name);
    if (!queue) {
      if (live.connected) fill(state, "There is no such queue now.");
      return;
    }
    const dead = letters(queue, deadLetterQueues());
    const link = dead > 0 && h("a", { class: "bad", href: path("dead-letters", namespace, name) }, `${many(dead, "dead letter")}: see why`);
    const age = queue.oldest_at ? `, the oldest for ${about((live.at - queue.oldest_at) / 1000)}` : "";
    const left = waiting(queue, deadLetterQueues());
    refill(state, left > 0 || dead === 0 ? `${waits(left)}${left > 0 ? age : ""}; ${bytes(queue.bytes)}. ` : "",
      queue.paused ? "It is paused: nobody gets messages. " : "", queue.full ? "It is full: producers have to wait. " : "",
      left > 0 && queue.consumers === 0 ? h("b", {}, "No consumer is connected: start the program that works on it. ") : "", link);
    const point = { at: live.at, ready: queue.ready, in_flight: queue.in_flight, came: queue.came, done: queue.done,
      oldest: queue.oldest_at ? (live.at - queue.oldest_at) / 1000 : 0 };
    lines.show([...past.samples, point], [...past.events, ...live.events]);
  }

  const element = h("section", {}, h("h1", {}, name, namespace === "default" ? null : h("small", {}, ` ${namespace}`)), state,
    h("p", { class: "bar" }, pause,
      action("Purge", async () => {
        if (!await confirmed(`Remove all messages that wait in ${name}, for good?`, "Remove them")) return "";
        return `${many((await post("queue/purge", of)).purged, "message")} removed`;
      }),
      action("Delete", async () => {
        if (!await confirmed(`Delete the queue ${name} with all its messages?`, "Delete it")) return "";
        await post("queue/delete", of);
        return "It is gone.";
      })),
    lines.element, counts,
    h("h2", {}, "Who works on it"), holders,
    h("h2", {}, "Where messages come from and go"), ways, labels,
    h("h2", {}, "Messages"), publishForm(of), browse(of),
    h("h2", {}, "Settings"), settings.element);
  const close = watch(now);
  look();
  return { title: name, element, close: () => {
    closed = true;
    close();
  } };
}

/** @param {any[]} holders @param {number} consumers */
function holdersTable(holders, consumers) {
  const idle = consumers > 0 ? `${many(consumers, "consumer")}; nobody holds a message now.` : "Nobody.";
  if (holders.length === 0) return h("p", {}, idle);
  const rows = holders.map((holder) => h("tr", {},
    h("td", {}, holder.client ?? "–"), h("td", {}, holder.who === "consumer" ? "consumer" : "Receive"),
    h("td", { class: "number" }, count(holder.messages)), h("td", { class: "number" }, holder.held_for_seconds === null ? "–" : about(holder.held_for_seconds))));
  const heads = ["Client", "How", "Messages", "Held for"];
  return scroll("who holds messages", h("table", {}, h("thead", {}, h("tr", {}, heads.map((head, place) =>
    h("th", { scope: "col", class: place > 1 ? "number" : null }, head)))), h("tbody", {}, rows)));
}

/** @param {any} found */
function waysHere(found) {
  const { namespace, name, settings } = found.queue;
  const link = (/** @type {string} */ queue) => h("a", { href: path("queues", namespace, queue) }, queue);
  const here = queueOf(namespace, name);
  const from = here ? sourcesOf(here).slice(0, SOURCES_MAX) : [];
  const target = settings.dead_letter;
  const taken = (/** @type {any} */ binding) => {
    const headers = binding.headers.map((/** @type {any} */ one) => (one.any_value ? one.key : `${one.key}=${one.value}`));
    const what = [binding.routing_key, ...headers].filter(Boolean).join(", ");
    return h("li", {}, "the exchange ", h("a", { href: path("exchanges", namespace, binding.exchange) }, binding.exchange), what ? ` with ${what}` : "", labelList(binding.labels));
  };
  const more = found.binding_count - found.bindings.length;
  return [
    h("p", {}, "Messages come from:"),
    h("ul", {}, h("li", {}, "whoever publishes to its name"), found.bindings.map(taken),
      more > 0 ? h("li", {}, `${count(more)} more bindings`) : null, from.map((queue) => h("li", {}, "dead letters of ", link(queue.name)))),
    h("p", {}, "Messages that it gives up ", target ? ["move to ", target.exchange ? `the exchange ${target.exchange}` : link(target.routing_key)] : "are parked after too many failures, and dropped when they expire. Rejected ones are dropped unless the settings say park", "."),
  ];
}

/** @param {{namespace: string, queue: string}} of */
function publishForm(of) {
  const body = h("textarea", { rows: 3, placeholder: '{"order": 17}' });
  const priority = h("input", { type: "number", min: 0, max: 31, placeholder: "4" });
  const headers = h("input", { placeholder: "customer=12, city=Bern" });
  const send = async () => {
    const sent = await post("publish", {
      namespace: of.namespace, routing_key: of.queue, body: { text: body.value },
      priority: priority.value === "" ? null : Number(priority.value), headers: pairs(headers.value),
    });
    return `Message ${sent.message_id} is stored on a majority of the nodes.`;
  };
  return h("details", {}, h("summary", {}, "Publish a message"),
    h("div", { class: "form" }, field("Body", body), field("Priority, 0 to 31", priority), field("Headers", headers), action("Publish", send)));
}

/** A look at the messages, which takes none. @param {{namespace: string, queue: string}} of */
function browse(of) {
  const state = h("select", {}, ["all", "ready", "in flight", "delayed", "parked"].map((word) => h("option", {}, word)));
  const text = h("input", { type: "search", placeholder: "text in the body" });
  const [list, more] = [h("ul", { class: "messages" }), h("span")];
  let token = "";
  async function look(/** @type {boolean} */ again) {
    if (again) token = "";
    const wanted = state.value === "all" ? "" : state.value;
    const page = await get("messages", { ...of, state: wanted, text: text.value, page_token: token });
    const items = page.messages.map((/** @type {any} */ message) => messageItem(of, message));
    if (again) fill(list, items.length > 0 ? items : h("li", {}, page.next_page_token ? "None so far." : "None."));
    else list.append(...items);
    token = page.next_page_token;
    fill(more, token ? action("More", () => look(false)) : null);
  }
  return h("div", {}, h("p", { class: "bar" }, field("State", state), field("With", text), action("Look at messages", () => look(true))),
    h("p", { class: "note" }, "Looking takes no message away, and counts as no delivery."), list, more);
}

/** A message in a list. @param {{namespace: string, queue: string}} of @param {any} message */
export function messageItem(of, message) {
  const link = `${path("queues", of.namespace, of.queue, "messages", message.message_id)}?offset=${message.offset}`;
  const headers = Object.entries(message.headers).map(([key, value]) => `${key}=${value}`).join(" ");
  const tries = message.delivery_count > 0 ? `, delivered ${many(message.delivery_count, "time")}` : "";
  const dead = message.reason ? `, ${death(message.reason)} in ${message.source_queue}` : "";
  return h("li", {}, h("a", { href: link }, `message ${message.message_id}`),
    h("small", {}, ` offset ${message.offset}, ${message.state}, ${clock(message.published_at)}${tries}${dead} ${headers}`),
    h("code", {}, message.body_encoding === "utf8" ? message.body : `${bytes(message.body_bytes)} that are no text`));
}
