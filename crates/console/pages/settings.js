// The settings of a queue: the forms that create a queue and change one, and what the settings mean for messages that fail.

import { action, field, fill, form, h, named, refill } from "./dom.js";
import { about, bytes, count, many } from "./format.js";
import { exchangeLink, foreseen, nameInput, numberIn, queueLink } from "./forms.js";
import { knowsQueues, live, queueOf } from "./live.js";
import { lossWords } from "./losses.js";
import { sourcesOfValues } from "./policy-values.js";
import { lacks } from "./rights.js";
import { post } from "./server.js";
// The server generates this module from its table of settings: see src/pages.rs. WORDS has the labels of the values of choices.
import { SETTINGS, WORDS } from "./setting-table.js";

export { queueActions } from "./queue-actions.js";

/** @typedef {{name: string, label: string, kind: "seconds" | "real" | "whole" | "target" | "backoff" | "flag" | string[], owners: Owner[], empty: string | null, hint: string | null, in_policies: boolean}} Setting */
/** @typedef {"queue" | "stream" | "group" | "kafka_group"} Owner what has settings */
/** @typedef {{fields: Element[], read: () => any, write: (value: any) => void}} Control */
/** @typedef {Record<string, any>} Settings as the console's server names them; null is the default */

/** The default of `max_deliveries` for a queue with a dead-letter target. Without one it is 0, which is no limit. */
const DELIVERIES_WITH_TARGET = 10;

/** What an empty control means in a policy. */
const NOT_GIVEN = "not set";

/** The default waits before retries. */
const BACKOFF = { base_seconds: 1, factor: 2, max_seconds: 60, jitter_percent: 25, first_at_once: true };

/**
 * What becomes of a message that fails, is rejected or expires, with the defaults as they take effect.
 * @param {string} namespace
 * @param {Settings} settings
 * @param {Owner} [owner]
 */
export function givenUp(namespace, settings, owner = "queue") {
  const target = settings.dead_letter;
  const deliveries = settings.max_deliveries ?? defaultDeliveries(settings);
  const moves = () => ["moves to ", target.exchange ? ["the exchange ", exchangeLink(namespace, target.exchange)]
    : target.routing_key ? queueLink(namespace, target.routing_key) : "the queue that its routing key names"];
  const times = deliveries === 1 ? "once" : `${count(deliveries)} times`;
  const isLimited = (settings.max_messages ?? settings.max_bytes ?? null) !== null;
  const fails = deliveries === 0 ? "A message that fails is retried forever. " : [`A message that fails ${times} `, target ? moves() : WORDS.park, ". "];
  const held = settings.on_key_failure === "hold" && ` But a message with an ordering key that is rejected or out of retries ${WORDS.park}, and blocks its key.`;
  if (owner === "group") return [fails, "One that is rejected ", target ? moves() : WORDS[settings.on_reject], ". One that has expired is skipped.", held];
  return [
    fails,
    target ? ["One that is rejected or expires ", deliveries === 0 ? moves() : "goes there, too", "."]
      : settings.on_reject === "park" ? `One that is rejected ${WORDS.park}. One that expires is dropped.` : "One that is rejected or expires is dropped.",
    held,
    isLimited && ` When the queue is full, ${WORDS[settings.overflow]}.`,
  ];
}

/** What a stream keeps. @param {Settings} settings */
export function retention({ max_age_seconds: age, max_messages: messages, max_bytes: size, max_partition_bytes: each, compact, keep_forever: forever }) {
  const limits = [age && `a message is ${about(age)} old`, messages && `it has more than ${many(messages, "message")}`, size && `it has more than ${bytes(size)}`].filter(Boolean);
  if (forever && limits.length > 0) return "A stream cannot have a limit and keep all messages: choose one.";
  if (each) limits.push(`their partition has more than ${bytes(each)}`);
  const compaction = compact ? "Compaction removes each message that a later one with its key replaces. " : "";
  if (limits.length === 0 && compact) return `${compaction}The last message of each key stays until a tombstone deletes it.`;
  if (limits.length === 0) return forever ? "It keeps every message, and grows until the disk is full." : "Give it a limit, or let it keep all messages forever.";
  return `${compaction}Retention deletes its oldest messages when ${limits.join(", or ")}, whether its groups have read them or not.`;
}

/** @param {Settings} settings */
function defaultDeliveries(settings) {
  return settings.dead_letter && !settings.rabbitmq_rules ? DELIVERIES_WITH_TARGET : 0;
}

/** A setting in a plan of the cluster, in the words of the form. @param {{name: string, before: string, after: string}} change */
export function settingChange({ name, before, after }) {
  const stem = (/** @type {string} */ one) => one.replace(/_(seconds|duration)$/, "");
  const setting = SETTINGS.find((one) => stem(one.name) === stem(name));
  const label = setting?.label ?? (name === "alternate_exchange" ? "Alternate exchange" : name.replace(/^labels\./, "Label "));
  const words = (/** @type {string} */ value) => named(Array.isArray(setting?.kind) ? WORDS[value] ?? value : value);
  return [`${label}: `, words(before), " → ", words(after)];
}

/** Where something that exists differs from the form. @param {{name: string, before: string, after: string}[]} tuned */
export function tunedWords(tuned) {
  return tuned.length > 0 && [" Changes made by an operator are kept.", tuned.map((one) => [" ", settingChange(one), "."])];
}

/**
 * The form that changes a queue, a stream or a group. It says what would change before it does. It holds only the own settings, so
 * that saving never turns the values of a policy into those.
 * @param {{namespace: string, queue: string, group?: string}} of
 * @param {Owner} [owner]
 * @returns {{element: HTMLElement, show: (found: {settings: Settings, policy: import("./policy-values.js").Applied | null}) => void}}
 */
export function settingsForm(of, owner = "queue") {
  const fields = settingsFields(of.namespace, owner);
  const plan = h("div", { class: "plan", role: "status" });
  const sources = h("div");
  const ownOnly = h("p", { class: "note", hidden: true }, "This form shows and changes its own settings, as they would act without the policy. A value of the policy may still win.");
  /** The settings that the cluster told last, and what the form had before somebody edited it. */
  let [told, before, untouched] = ["", fields.read(), fields.typed()];
  const settle = () => {
    [before, untouched] = [fields.read(), fields.typed()];
  };

  async function look() {
    const [typed, all] = [fields.typed(), fields.read()];
    const settings = Object.fromEntries(Object.entries(all).filter(([name, value]) => JSON.stringify(value) !== JSON.stringify(before[name])));
    fill(plan);
    const { changes, losses } = await post("queue/settings", { ...of, settings, preview: true });
    if (typed !== fields.typed()) return;
    const lines = changes.flatMap((/** @type {any} */ change) => change.settings).map((/** @type {any} */ one) => h("li", {}, settingChange(one)));
    const apply = async () => {
      await post("queue/settings", { ...of, settings });
      [before, untouched] = [all, typed];
      fill(plan, h("p", {}, "Changed."));
    };
    const warning = losses.length > 0 ? losses.map(lossWords) : owner === "stream" && h("p", {}, "It deletes none of the messages that the stream has now.");
    fill(plan, lines.length > 0 ? [h("ul", {}, lines), warning, action("Change it", apply, { class: "danger" })] : h("p", {}, "Nothing would change."));
  }

  // A plan is for the values that it was made of.
  fields.element.addEventListener("input", () => fill(plan));
  return {
    element: h("div", {}, sources, h("details", { class: "folded" }, h("summary", {}, owner === "stream" ? "Change retention or partitions" : "Edit settings"), ownOnly,
      form(null, fields.element, fields.effect.element, action("What would change?", look, { class: "primary", refused: lacks(of.group ? "operate" : "configure", of) }), plan))),
    /** Shows them, unless somebody is changing them. */
    show({ settings: inEffect, policy }) {
      const settings = policy?.own_settings ?? inEffect;
      refill(sources, policy && sourcesOfValues(of.namespace, inEffect, policy));
      ownOnly.hidden = !policy;
      fields.catchUp();
      if (JSON.stringify(settings) === told || fields.typed() !== untouched) return;
      told = JSON.stringify(settings);
      fields.write(settings);
      settle();
    },
  };
}

/** The form that creates a work queue or a stream. @param {string} namespace @param {"queue" | "stream"} [owner] */
export function newQueueForm(namespace, owner = "queue") {
  const name = h("input", { placeholder: owner === "stream" ? "events" : "orders", spellcheck: "false" });
  const settings = newSettings(namespace, owner);
  const made = h("p", { role: "status" });
  const create = async () => {
    fill(made);
    const queue = name.value;
    const created = await post("queue/create", { namespace, queue, stream: owner === "stream", settings: settings.read() });
    fill(made, `The ${owner} `, queueLink(namespace, queue), created.already_existed ? [" already exists", created.tuned.length > 0 ? "." : ", with these settings.", tunedWords(created.tuned)] : " was created.");
  };
  return form(null, h("div", { class: "form" }, field(`Name of the ${owner}`, name)), settings.element, action(`Create the ${owner}`, create, { class: "primary", refused: lacks("configure", { namespace }) }), made);
}

/** The settings of something new. `read` gives those that somebody chose. @param {string} namespace @param {Owner} owner */
export function newSettings(namespace, owner) {
  const fields = settingsFields(namespace, owner);
  const defaults = fields.read();
  fields.effect.again();
  return {
    // A stream has no defaults.
    element: h("div", {}, owner === "stream" ? fields.element : h("details", {}, h("summary", {}, "Its settings"), fields.element), fields.effect.element),
    read: () => Object.fromEntries(Object.entries(fields.read()).filter(([name, value]) => JSON.stringify(value) !== JSON.stringify(defaults[name]))),
  };
}

/**
 * The controls of the settings that a policy can give. An empty one gives nothing, and reads as null.
 * @param {string} namespace @param {Owner} owner @param {Settings} given
 */
export function policyFields(namespace, owner, given) {
  const offered = SETTINGS.filter((setting) => setting.in_policies && setting.owners.includes(owner));
  const controls = offered.map((setting) => ({ name: setting.name, ...control(namespace, setting, NOT_GIVEN) }));
  for (const one of controls) one.write(given[one.name] ?? null);
  return {
    element: h("div", { class: "form" }, controls.map((one) => one.fields)),
    read: () => Object.fromEntries(controls.map((one) => [one.name, one.read()])),
  };
}

/** The controls of all settings, and the sentence on their effect. @param {string} namespace @param {Owner} owner */
function settingsFields(namespace, owner) {
  const own = SETTINGS.filter((setting) => (owner === "kafka_group" ? setting.name === "idle_expiry_seconds" : setting.owners.includes(owner)));
  const controls = new Map(own.map((setting) => [setting.name, control(namespace, setting)]));
  const element = h("div", { class: "form" }, Array.from(controls.values(), (one) => one.fields));
  /** @returns {Settings} */
  const read = () => {
    const all = Object.fromEntries(Array.from(controls, ([name, one]) => [name, one.read()]));
    // The two cannot be combined.
    return all.deduplication === "until_done" ? { ...all, deduplication_window_seconds: null } : all;
  };
  const deliveries = controls.get("max_deliveries")?.fields[0].querySelector("input");
  let knewQueues = true;
  const effect = foreseen(element, () => {
    knewQueues = knowsQueues();
    const settings = read();
    if (owner === "stream") return h("p", {}, retention(settings));
    if (owner === "kafka_group") return h("p", {}, "Kafka's consumers handle failures themselves, so the group has no other settings.");
    deliveries?.setAttribute("placeholder", `${defaultDeliveries(settings) || "no limit"}, by default`);
    // With a target, rejected messages go there whatever this says.
    controls.get("on_reject")?.fields[0].toggleAttribute("hidden", settings.dead_letter !== null);
    controls.get("deduplication_window_seconds")?.fields[0].toggleAttribute("hidden", settings.deduplication === "until_done");
    return [h("p", {}, givenUp(namespace, settings, owner)), missingTarget(namespace, settings.dead_letter)];
  });
  return {
    element, effect, read,
    /** A missing target can be told only once the queues are known. */
    catchUp() {
      if (knowsQueues() && !knewQueues) effect.again();
    },
    /** All that is typed, whether or not it can be read. */
    typed: () => JSON.stringify(Array.from(element.querySelectorAll("input, select"), (/** @type {any} */ one) => [one.value, one.checked])),
    /** @param {Settings} settings */
    write(settings) {
      // The default stays empty, because it follows the dead-letter target.
      const shown = { ...settings, max_deliveries: settings.max_deliveries === defaultDeliveries(settings) ? null : settings.max_deliveries };
      for (const [name, one] of controls) one.write(shown[name] ?? null);
      effect.again();
    },
  };
}

/** @param {string} namespace @param {{exchange: string, routing_key: string | null} | null} target */
function missingTarget(namespace, target) {
  const queue = target?.exchange === "" ? target.routing_key : null;
  if (!queue || !knowsQueues() || live.cluster.more_queues || queueOf(namespace, queue)) return null;
  const create = async () => {
    await post("queue/create", { namespace, queue });
    fill(element, "The queue ", queueLink(namespace, queue), " was created.");
  };
  const element = h("p", {}, "There is no queue ", named(queue), ". Until there is, dead letters stay here, parked. ", action("Create it now", create, { refused: lacks("configure", { namespace, queue }) }));
  return element;
}

/** @param {string} namespace @param {Setting} setting @param {string} [unset] the words for no value, if that differs from the default @returns {Control} */
function control(namespace, { kind, label, empty, hint }, unset) {
  if (kind === "target") return targetControl(namespace, label, unset);
  if (kind === "backoff") return backoffControl(label, unset !== undefined);
  if (kind === "flag") {
    const box = h("input", { type: "checkbox" });
    return { fields: [field(label, box, hint)], read: () => box.checked, write: (checked) => Object.assign(box, { checked }) };
  }
  const input = Array.isArray(kind) ? h("select", {}, unset && h("option", { value: "" }, unset), kind.map((word) => h("option", { value: word }, WORDS[word])))
    : h("input", { type: "number", min: 0, step: kind === "whole" ? 1 : "any", placeholder: unset ?? empty });
  return {
    fields: [field(kind === "seconds" ? `${label}, in seconds` : label, input, hint)],
    read: () => (Array.isArray(kind) ? input.value || null : numberIn(input)),
    write: (value) => Object.assign(input, { value: value ?? "" }),
  };
}

/** @param {string} namespace @param {string} label @param {string} [unset] @returns {Control} */
function targetControl(namespace, label, unset = "nowhere") {
  const follow = () => {
    [nameField.hidden, keyField.hidden] = [kind.value === "", kind.value !== "exchange"];
    fill(nameField.firstChild, `Dead-letter ${kind.value}`);
  };
  const kind = h("select", { oninput: follow }, [["", unset], ["queue", "a queue"], ["exchange", "an exchange"]].map(([value, words]) => h("option", { value }, words)));
  const name = nameInput(namespace, () => kind.value);
  const key = h("input", { placeholder: "their original routing key", spellcheck: "false" });
  const [nameField, keyField] = [field("", name.element), field("Dead-letter routing key", key)];
  // Under RabbitMQ's rules a target may be the default exchange without a key. The form shows that as an exchange without a name.
  let isDefaultExchange = false;
  follow();
  return {
    fields: [field(label, kind), nameField, keyField],
    read() {
      if (kind.value === "") return null;
      if (name.input.value === "" && !(isDefaultExchange && kind.value === "exchange")) throw new Error(`name the dead-letter ${kind.value}`);
      return kind.value === "queue" ? { exchange: "", routing_key: name.input.value } : { exchange: name.input.value, routing_key: key.value || null };
    },
    write(target) {
      isDefaultExchange = target?.exchange === "" && !target.routing_key;
      kind.value = !target ? "" : target.exchange || isDefaultExchange ? "exchange" : "queue";
      name.input.value = target?.exchange || target?.routing_key || "";
      key.value = target?.exchange ? target.routing_key ?? "" : "";
      follow();
    },
  };
}

/** An empty field has the default that it shows. @param {string} label @param {boolean} isOptional it reads as null while nothing is entered @returns {Control} */
function backoffControl(label, isOptional) {
  const parts = [
    ["base_seconds", "Initial delay, in seconds", "any"], ["factor", "Multiplier", "any"],
    ["max_seconds", "Maximum delay, in seconds", "any"], ["jitter_percent", "Jitter, in percent", 1],
  ].map(([name, words, step]) => ({ name, words, input: h("input", { type: "number", min: 0, step, placeholder: BACKOFF[name] }) }));
  const atOnce = h("input", { type: "checkbox", checked: BACKOFF.first_at_once });
  const fields = h("div", { class: "form compact" }, parts.map((part) => field(part.words, part.input)), field("The first retry is immediate", atOnce));
  const isUnset = () => isOptional && atOnce.checked === BACKOFF.first_at_once && parts.every(({ input }) => numberIn(input) === null);
  return {
    fields: [h("fieldset", { class: "whole" }, h("legend", {}, label, isOptional && ` (${NOT_GIVEN} unless you enter something)`), fields)],
    read: () => (isUnset() ? null : { ...Object.fromEntries(parts.map(({ name, input }) => [name, numberIn(input) ?? BACKOFF[name]])), first_at_once: atOnce.checked }),
    write(backoff) {
      for (const { name, input } of parts) input.value = backoff?.[name] ?? "";
      atOnce.checked = (backoff ?? BACKOFF).first_at_once;
    },
  };
}
