// The values that a policy gives, and what becomes of them in one queue, stream or group.

import { h, named } from "./dom.js";
import { bytes, count } from "./format.js";
import { SETTINGS, WORDS } from "./setting-table.js";

/** @typedef {import("./settings.js").Settings} Settings */
/**
 * @typedef {object} Applied the policy that a queue follows
 * @property {string} name
 * @property {{name: string, value: string, reason: string | null}[]} values `reason` says why a value is not in effect
 * @property {Record<string, "policy" | "own">} sources
 * @property {Settings} own_settings
 */

/** `Lease: 30 s`. @param {string} name @param {any} value */
export function settingValue(name, value) {
  const setting = SETTINGS.find((one) => one.name === name);
  return [`${setting?.label ?? name}: `, value === null ? "none" : valueWords(name, setting?.kind, value)];
}

/** @param {string} name @param {unknown} kind @param {any} value */
function valueWords(name, kind, value) {
  if (kind === "seconds") return `${value} s`;
  if (kind === "target") {
    if (value.exchange === "") return value.routing_key ? named(value.routing_key) : "the queue that their routing key names";
    return ["the exchange ", named(value.exchange), value.routing_key ? [", with the key ", named(value.routing_key)] : null];
  }
  if (kind === "backoff") return `${value.base_seconds} s, times ${value.factor}, up to ${value.max_seconds} s`;
  if (name === "max_deliveries" && value === 0) return "no limit";
  if (kind === "whole") return name === "max_bytes" ? bytes(value) : count(value);
  return WORDS[value] ?? String(value);
}

/** Says where the settings in effect come from. @param {string} namespace @param {Settings} inEffect @param {Applied} policy */
export function sourcesOfValues(namespace, inEffect, policy) {
  const items = SETTINGS.flatMap(({ name }) => {
    const unused = policy.values.find((one) => one.reason && [one.name, `${one.name}_seconds`].includes(name));
    const isFromPolicy = policy.sources[name] === "policy";
    if (!unused && !isFromPolicy) return [];
    return h("li", {}, settingValue(name, inEffect[name]), isFromPolicy ? ", from the policy." : ", its own.",
      unused && [" The policy's value, ", named(WORDS[unused.value] ?? unused.value), `, is not applied: ${unused.reason}.`]);
  });
  const link = h("a", { href: `/topology?${new URLSearchParams({ namespace })}#policies` }, named(policy.name));
  return items.length === 0 ? h("p", {}, "It follows the policy ", link, ", which gives it no values.")
    : [h("p", {}, "It follows the policy ", link, ". The settings that are not listed here are its own."), h("ul", {}, items)];
}
