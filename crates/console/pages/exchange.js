// One exchange: what it lost, its bindings, which way a message would go, and how it is changed.

import { bindingsEditor } from "./bindings.js";
import { action, confirmed, field, fill, form, h, named, refill } from "./dom.js";
import { clock, count, many } from "./format.js";
import { exchangeLink, folded, foreseen, listed, nameInput, queueLink, trouble } from "./forms.js";
import { changeList } from "./import.js";
import { labelsEditor } from "./labels.js";
import { live } from "./live.js";
import { publishForm } from "./publish.js";
import { lacks } from "./rights.js";
import { routeForm } from "./route.js";
import { get, poll, post } from "./server.js";

export { bindingsEditor };

/** @typedef {{namespace: string, exchange: string}} ExchangeName */
/**
 * @typedef {object} Exchange
 * @property {string} name @property {string} type @property {string | null} alternate_exchange @property {number} bindings
 * @property {number} unroutable @property {string | null} created_at @property {Record<string, string>} labels
 * @property {boolean} auto_delete @property {boolean} rabbitmq_rules
 */
/** @typedef {{bound_from: string[], alternate_of: string[], may_lose_at: string[]}} Neighbours */

const LOOK_EVERY_MS = 2_000;

/** What each type looks at. @type {Record<string, string>} */
const TYPES = {
  direct: "a message follows each binding whose key equals its routing key",
  fanout: "each binding gets a copy",
  topic: "a message follows each binding whose pattern matches its routing key: * is a word, # any number of them",
  headers: "a message follows each binding that matches its headers",
};

/** @param {string} namespace @param {string} name @param {URLSearchParams} params */
export function exchangePage(namespace, name, params) {
  const of = { namespace, exchange: name };
  const [state, lost, remedy, kept] = [h("div"), h("div"), h("div"), h("p", { role: "status" })];
  const [bindings, route, labels] = [bindingsEditor(of), routeForm(of, params), labelsEditor(of)];
  /** The first look, to tell whether it still loses messages. @type {Exchange | null} */
  let first = null;
  /** @type {Exchange} */
  let exchange;
  /** @type {Neighbours} */
  let neighbours;
  let routing = "";

  const keeping = keepForm(of, async (queue) => {
    fill(kept, "From now on, the queue ", queueLink(namespace, queue), " keeps them.");
    await look();
  });
  const content = h("div", { hidden: true },
    h("h2", {}, "Unroutable messages"), lost, kept, remedy,
    h("h2", {}, "Bindings"), bindings.element,
    h("h2", {}, "Where would a message go?"), route.element,
    h("h2", {}, "Messages"), publishForm(of),
    h("h2", {}, "Labels"), labels.element,
    h("h2", {}, "Change it"), folded("Change its alternate exchange", () => alternateForm(of, exchange.alternate_exchange, look)),
    h("p", {}, action("Delete the exchange…", () => remove(of, look), { refused: lacks("configure", of) })));

  async function look() {
    try {
      ({ exchange } = await get("exchange", of));
      const now = JSON.stringify([exchange.created_at, exchange.bindings, exchange.alternate_exchange]);
      if (now !== routing) {
        neighbours = await get("exchange/neighbours", of);
        if (routing !== "") route.again();
        routing = now;
      }
    } catch (error) {
      const isGone = /** @type {any} */ (error).reason === "EXCHANGE_NOT_FOUND";
      const all = h("a", { href: `/topology?${new URLSearchParams({ namespace })}` }, "See all exchanges");
      refill(state, isGone ? h("p", {}, first ? "This exchange is deleted. " : "There is no such exchange. ", all) : trouble(error));
      content.hidden ||= isGone;
      return;
    }
    if (first?.created_at !== exchange.created_at) first = exchange;
    refill(state, description(namespace, exchange, neighbours));
    refill(lost, loss(namespace, exchange, first, neighbours));
    keeping.show(exchange);
    fill(remedy, !exchange.alternate_exchange && keeping.element);
    labels.show(exchange.labels);
    content.hidden = false;
  }

  const end = poll(LOOK_EVERY_MS, look);
  const element = h("section", {}, h("h1", {}, named(name), h("small", {}, namespace === "default" ? " exchange" : ` exchange in ${namespace}`)), state, content);
  return { title: name, element, close: () => {
    end();
    bindings.close();
  } };
}

/** @param {string} namespace @param {Exchange} exchange @param {Neighbours} neighbours */
function description(namespace, exchange, neighbours) {
  const links = (/** @type {string[]} */ names) => listed(names, (name) => exchangeLink(namespace, name));
  return h("p", {}, `A ${exchange.type} exchange: ${TYPES[exchange.type]}. `,
    exchange.rabbitmq_rules && "It follows RabbitMQ's rules. ", exchange.auto_delete && "It is deleted with its last binding. ",
    neighbours.bound_from.length > 0 && ["Bindings of ", links(neighbours.bound_from), " lead here. "],
    neighbours.alternate_of.length > 0 && ["It is the alternate exchange of ", links(neighbours.alternate_of), "."]);
}

/** @param {string} namespace @param {Exchange} exchange @param {Exchange} first @param {Neighbours} neighbours */
function loss(namespace, exchange, first, neighbours) {
  const since = exchange.created_at ? ` since it was created at ${clock(exchange.created_at)}` : " since it was created";
  const lately = exchange.unroutable - first.unroutable;
  const behind = neighbours.may_lose_at;
  return [
    exchange.unroutable === 0 ? h("p", {}, `No message${since}.`) : h("p", {}, h("b", { class: "bad" }, `It lost ${many(exchange.unroutable, "message")}`), since,
      lately > 0 && `, ${count(lately)} of them since this page was opened`, ". They reached no queue, so they were confirmed and dropped. They cannot be recovered."),
    h("p", {}, "A message that matches no binding ", exchange.alternate_exchange
      ? ["goes to the alternate exchange ", exchangeLink(namespace, exchange.alternate_exchange), ", and is lost only if that has no queue for it."]
      : "is dropped and counted here. If its producer sets “mandatory”, it is refused instead."),
    behind.length > 0 && h("p", {}, "A message that is routed on to ", listed(behind, (name) => exchangeLink(namespace, name)),
      " can be lost there, and is counted here. Only an alternate exchange there keeps it."),
    h("p", { class: "note" }, "Releases before 0.3.0 did not count these messages. The count begins when the last node is upgraded."),
  ];
}

/**
 * Offers an alternate exchange with a queue, in one step.
 * @param {ExchangeName} of
 * @param {(queue: string) => Promise<void>} done
 */
function keepForm(of, done) {
  const make = () => {
    const name = h("input", { value: `${of.exchange}.unrouted`, spellcheck: "false" });
    const controls = h("div", { class: "form" }, field("Keep them in the queue", name));
    const plan = foreseen(controls, async () => [
      changeList((await post("exchange/keep", { ...of, name: name.value, preview: true })).changes),
      h("p", { class: "note" }, "They wait there until they are consumed. Producers that set “mandatory” are no longer refused."),
    ]);
    const keep = async () => {
      const queue = name.value;
      await post("exchange/keep", { ...of, name: queue });
      await done(queue);
    };
    plan.again();
    return form(null, controls, plan.element, action("Keep them from now on", keep, { class: "primary", refused: lacks("configure", of) }));
  };
  const element = folded("Keep such messages", make);
  let isOffered = false;
  return {
    element,
    /** Opens once, when there is a loss. @param {Exchange} exchange */
    show(exchange) {
      if (isOffered || exchange.unroutable === 0 || exchange.alternate_exchange) return;
      [isOffered, element.open] = [true, true];
    },
  };
}

/** @param {string} namespace @param {string | null} alternate */
function unmatched(namespace, alternate) {
  return ["A message that matches no binding ", alternate ? ["goes to ", exchangeLink(namespace, alternate), "."] : "is dropped, or refused if its producer sets “mandatory”."];
}

/** @param {ExchangeName} of @param {string | null} present @param {() => Promise<void>} done */
function alternateForm(of, present, done) {
  const { input, element } = nameInput(of.namespace, () => "exchange");
  Object.assign(input, { value: present ?? "", placeholder: "none" });
  const controls = h("div", { class: "form" }, field("Alternate exchange", element));
  const effect = foreseen(controls, () => h("p", {}, unmatched(of.namespace, input.value)));
  const change = async () => {
    await post("exchange/alternate", { ...of, alternate_exchange: input.value || null });
    await done();
    return "Changed.";
  };
  effect.again();
  return form(null, controls, effect.element, action("Set the alternate exchange", change, { class: "primary", refused: lacks("configure", of) }),
    h("p", { class: "note" }, "The type of an exchange cannot be changed. Delete it and create it again instead."));
}

/** @param {ExchangeName} of @param {() => Promise<void>} done */
async function remove(of, done) {
  const [{ exchange }, neighbours] = await Promise.all([get("exchange", of), get("exchange/neighbours", of)]);
  const before = [...new Set([...neighbours.bound_from, ...neighbours.alternate_of])];
  if (before.length > 0) throw new Error(`other exchanges lead here: change ${listed(before, (name) => name).flat().join("")} first`);
  const sources = [...live.queues.values()].filter((queue) => queue.namespace === of.namespace && queue.dead_letter_exchange === of.exchange);
  const question = ["Delete the exchange ", named(of.exchange), ` with ${many(exchange.bindings, "binding")}? Publishing to it will fail from then on.`,
    " Messages in queues stay.", sources.length > 0 && [" New dead letters of ", listed(sources.map((queue) => queue.name), named), " are parked where they are."]];
  if (!await confirmed(question, "Delete it")) return;
  await post("exchange/delete", { ...of, with_bindings: exchange.bindings > 0 });
  await done();
}

/** The form that creates an exchange. @param {string} namespace @param {() => Promise<void>} done */
export function newExchangeForm(namespace, done) {
  const name = h("input", { placeholder: "events", spellcheck: "false" });
  const type = h("select", {}, Object.keys(TYPES).map((word) => h("option", { value: word }, word)));
  const alternate = nameInput(namespace, () => "exchange");
  alternate.input.placeholder = "none";
  const controls = h("div", { class: "form" }, field("Name of the exchange", name), field("Type", type, "cannot be changed later"), field("Alternate exchange", alternate.element));
  const effect = foreseen(controls, () => h("p", {}, `A ${type.value} exchange: ${TYPES[type.value]}. `, unmatched(namespace, alternate.input.value)));
  const made = h("p", { role: "status" });
  const create = async () => {
    fill(made);
    const exchange = name.value;
    const created = await post("exchange/create", { namespace, exchange, type: type.value, alternate_exchange: alternate.input.value || null });
    fill(made, "The exchange ", exchangeLink(namespace, exchange), created.already_existed ? " already exists." : " was created. Add a binding, so that its messages reach a queue.");
    await done();
  };
  effect.again();
  return form(null, controls, effect.element, action("Create the exchange", create, { class: "primary", refused: lacks("configure", { namespace }) }), made);
}
