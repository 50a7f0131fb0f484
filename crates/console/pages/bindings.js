// Bindings: in words, in a table, and the forms that add and remove one.

import { action, confirmed, field, fill, form, h, named, refill, scroll } from "./dom.js";
import { above, exchangeLink, folded, foreseen, headersEditor, nameInput, queueLink, trouble } from "./forms.js";
import { labelList, labelsEditor } from "./labels.js";
import { lacks } from "./rights.js";
import { get, poll, post } from "./server.js";

/**
 * @typedef {object} Binding
 * @property {string} exchange @property {string | null} queue @property {string | null} to_exchange @property {string} routing_key
 * @property {(import("./forms.js").Header & {any_value?: boolean, value?: unknown})[]} headers @property {string} match
 * @property {string | null} [filter] @property {Record<string, string>} [labels]
 */

const LOOK_EVERY_MS = 2_000;

/** What a binding takes: its key, its headers and its filter; empty if it names none. Text stands in quotes, as it takes no number. @param {Binding} binding */
export function bindingWords(binding) {
  const headers = binding.headers.map((one) => {
    if (one.type === "any" || one.any_value) return one.key;
    return `${one.key}=${one.type === "text" ? `"${one.text}"` : one.text ?? JSON.stringify(one.value)}`;
  });
  return [binding.routing_key, headers.join(binding.match === "any" ? " or " : " and "), binding.filter && `where ${binding.filter}`].filter(Boolean).join(" ");
}

/** Where a binding leads. @param {string} namespace @param {Binding} binding */
export function destination(namespace, binding) {
  return binding.to_exchange ? ["exchange ", exchangeLink(namespace, binding.to_exchange)] : ["queue ", queueLink(namespace, binding.queue ?? "")];
}

/** `from logs to queue errors (*.error)`, without links. @param {Binding} binding */
export function wholeBinding(binding) {
  const taken = bindingWords(binding);
  const to = binding.to_exchange ? [" to exchange ", named(binding.to_exchange)] : [" to queue ", named(binding.queue ?? "")];
  return ["from ", named(binding.exchange), to, taken && [" (", h("code", {}, taken), ")"]];
}

/**
 * The bindings to a queue, of an exchange, or else of the whole namespace.
 * @param {{namespace: string, queue?: string, exchange?: string}} of
 * @returns {{element: HTMLElement, close: () => void}}
 */
export function bindingsEditor(of) {
  const list = h("div");
  /** The pages that lead to the one in sight, which is the last. */
  const tokens = [""];
  let shown = "";

  async function look() {
    const token = tokens.at(-1);
    try {
      const page = await get("bindings", { ...of, page_token: token });
      const now = JSON.stringify([page, tokens]);
      if (token !== tokens.at(-1) || now === shown) return;
      shown = now;
      refill(list, bindingsTable(of, page.bindings, look), turning(page.next_page_token));
    } catch (error) {
      shown = "";
      // The page says so if its queue or its exchange is gone.
      refill(list, /** @type {any} */ (error).reason?.endsWith("_NOT_FOUND") ? null : trouble(error));
    }
  }

  /** @param {string} next */
  function turning(next) {
    const turn = (/** @type {string} */ words, /** @type {() => unknown} */ move) => action(words, () => {
      move();
      return look();
    });
    const buttons = [tokens.length > 1 && turn("Earlier bindings", () => tokens.pop()), next !== "" && turn("More bindings", () => tokens.push(next))];
    return buttons.some(Boolean) && h("p", { class: "bar" }, buttons);
  }

  const adding = folded("Add a binding", () => bindingForm(of, {}, look));
  return { element: h("div", { class: "bindings" }, list, adding), close: poll(LOOK_EVERY_MS, look) };
}

/** @param {{namespace: string, queue?: string, exchange?: string}} of @param {Binding[]} bindings @param {() => Promise<void>} look */
function bindingsTable(of, bindings, look) {
  const { namespace } = of;
  if (bindings.length === 0) return h("p", {}, of.queue ? "No binding leads here." : "There is no binding.");
  const remove = async (/** @type {Binding} */ binding) => {
    const question = ["Remove the binding ", wholeBinding(binding), "? New messages will no longer be routed through it. Messages already in queues are kept."];
    if (!await confirmed(question, "Remove it")) return;
    await post("binding/delete", { namespace, binding });
    await look();
  };
  const label = (/** @type {Binding} */ binding) => {
    const editor = labelsEditor({ namespace, binding });
    editor.show(binding.labels ?? {});
    above("Labels of a binding", h("div", {}, h("p", {}, "The binding ", wholeBinding(binding), "."), editor.element));
  };
  const rows = bindings.map((binding) => {
    const words = `the binding from ${binding.exchange} to ${binding.queue ?? binding.to_exchange} ${bindingWords(binding)}`.trim();
    const refused = lacks("configure", { namespace, exchange: binding.exchange }) && lacks("configure", { namespace, queue: binding.queue ?? binding.to_exchange ?? "" });
    return h("tr", {},
      !of.exchange && h("td", {}, exchangeLink(namespace, binding.exchange)),
      h("td", {}, bindingWords(binding) ? h("code", {}, bindingWords(binding)) : "–", labelList(binding.labels ?? {})),
      !of.queue && h("td", {}, destination(namespace, binding)),
      h("td", { class: "row-actions" },
        h("button", { type: "button", "aria-label": `Labels of ${words}`, onclick: () => label(binding) }, "Labels"),
        action("Remove", () => remove(binding), { "aria-label": `Remove ${words}`, refused })));
  });
  const heads = [!of.exchange && "From exchange", "Key, headers or filter", !of.queue && "To", "Change"].filter(Boolean);
  return scroll("bindings", h("table", {}, h("thead", {}, h("tr", {}, heads.map((title) => h("th", { scope: "col" }, title)))), h("tbody", {}, rows)));
}

/**
 * The form for a new binding. It asks for what the type of the exchange looks at.
 * @param {{namespace: string, queue?: string, exchange?: string}} of the ends that are fixed
 * @param {Partial<Binding>} begin what it is filled in with
 * @param {() => unknown} done
 */
export function bindingForm(of, begin, done) {
  const { namespace } = of;
  const from = nameInput(namespace, () => "exchange");
  const kind = h("select", {}, h("option", { value: "queue" }, "a queue"), h("option", { value: "exchange", selected: Boolean(begin.to_exchange) }, "another exchange"));
  const to = nameInput(namespace, () => kind.value);
  const key = h("input", { value: begin.routing_key ?? "", spellcheck: "false" });
  const headers = headersEditor(begin.headers?.length ? begin.headers : [{ key: "", type: "text", text: "" }], true);
  const match = h("select", {}, h("option", { value: "all" }, "all of these headers"), h("option", { value: "any" }, "any of these headers"));
  const [keyField, headerFields] = [field("Key or pattern", key), h("div", { class: "whole", hidden: true }, field("A message must have", match), headers.element)];
  const filter = h("input", { value: begin.filter ?? "", placeholder: "region = 'eu' AND body.total > 100", spellcheck: "false" });
  from.input.value = of.exchange ?? "";
  to.input.value = of.queue ?? begin.queue ?? begin.to_exchange ?? "";
  const controls = h("div", { class: "form" }, !of.exchange && field("From the exchange", from.element),
    !of.queue && [field("Destination type", kind), field("Destination name", to.element)], keyField, headerFields,
    h("div", { class: "whole" }, field("Filter (optional)", filter)));

  /** @returns {Promise<[string, Binding]>} the type of the exchange, and the binding */
  async function read() {
    if (from.input.value === "") throw new Error("name the exchange that the messages come from");
    const { name, type } = (await get("exchange", { namespace, exchange: from.input.value })).exchange;
    [keyField.hidden, headerFields.hidden] = [type === "fanout" || type === "headers", type !== "headers"];
    key.placeholder = type === "topic" ? "orders.*" : "paid";
    return [type, {
      exchange: name, queue: kind.value === "queue" ? to.input.value : null, to_exchange: kind.value === "queue" ? null : to.input.value,
      routing_key: keyField.hidden ? "" : key.value, headers: headerFields.hidden ? [] : headers.read(), match: headerFields.hidden ? "all" : match.value,
      filter: filter.value.trim(),
    }];
  }

  const effect = foreseen(controls, async () => from.input.value !== "" && effectOf(...await read()));
  const add = async () => {
    const [, binding] = await read();
    const created = await post("binding/create", { namespace, binding });
    await done();
    return created.already_existed ? "This binding already exists." : "The binding was created.";
  };
  const end = { namespace, queue: of.queue };
  const refused = lacks("configure", end) ?? lacks("publish", end) ?? lacks("consume", { namespace, exchange: of.exchange });
  const button = action("Add it", add, { class: "primary", refused });
  controls.addEventListener("input", () => fill(button.querySelector(".said")));
  effect.again();
  return form(null, controls, effect.element, button);
}

/** @param {string} type of the exchange @param {Binding} binding */
function effectOf(type, binding) {
  const taken = h("code", {}, bindingWords({ ...binding, filter: null }) || "…");
  /** @type {Record<string, any>} */
  const which = {
    direct: binding.routing_key === "" ? " without a key" : [" with exactly the key ", taken],
    topic: [" whose key matches ", taken],
    headers: (binding.headers.length > 0 || !binding.filter) && [" with ", taken],
  };
  const name = binding.queue ?? binding.to_exchange;
  const isPattern = binding.routing_key.includes("*") || binding.routing_key.split(".").includes("#");
  return [
    h("p", {}, "From now on, each message to ", named(binding.exchange), which[type], binding.filter && " that passes the filter",
      ` goes to the ${binding.queue === null ? "exchange" : "queue"} `,
      name ? named(name) : "that you name", "."),
    type === "topic" && h("p", { class: "note" }, "Dots separate words. * stands for one word, and # for any number of them."),
    type === "direct" && isPattern && h("p", { class: "bad" }, "This is a direct exchange: * and # are ordinary characters there. Patterns need a topic exchange."),
  ];
}
