// Why dead letters failed: their groups, and the choice of letters that an address holds.

import { h, named, path } from "./dom.js";
import { couldSayWhy, howItFailed, howToSayWhy, quoted } from "./failures.js";
import { clock, count, death, many } from "./format.js";
import { readerLink } from "./forms.js";

/** @typedef {import("./message-list.js").QueueName} QueueName */
/**
 * Which letters are meant. An empty `pattern` is a choice, too: those without a reason.
 * @typedef {object} Which
 * @property {string} [source] @property {string} [source_group] @property {string} [reason] @property {string} [kind] @property {string} [pattern] @property {string} [failure]
 * @property {string} [text] @property {Record<string, string>} [headers]
 * @property {(number | string)[]} [ids] @property {(number | string)[]} [offsets] @property {string} [before]
 */
/**
 * @typedef {object} Group
 * @property {string} source @property {string | null} source_group @property {string} reason @property {string} kind @property {string} pattern @property {number} count
 * @property {{reason: string, count: number}[]} failures @property {string} first_time @property {string} last_time @property {Which} which
 */

/** The parts of a choice that have their own name in the address. */
const NAMES = /** @type {const} */ (["source", "source_group", "reason", "kind", "pattern", "failure", "text"]);
/** A header is `header.KEY=VALUE` there. */
const HEADER = "header.";
/** At most this many reasons of a group are shown, the most frequent ones. */
const REASONS_SHOWN = 3;

/** @param {URLSearchParams} params @returns {Which} */
export function whichOf(params) {
  const headers = [...params].filter(([name]) => name.startsWith(HEADER)).map(([name, value]) => [name.slice(HEADER.length), value]);
  return { ...Object.fromEntries(NAMES.filter((name) => params.has(name)).map((name) => [name, params.get(name)])), headers: Object.fromEntries(headers) };
}

/** The address of these letters. @param {QueueName} of @param {Which} which */
export function lettersLink({ namespace, queue, group }, which) {
  const params = new URLSearchParams(group ? { group } : {});
  for (const name of NAMES) if (which[name] !== undefined) params.set(name, which[name]);
  for (const [key, value] of Object.entries(which.headers ?? {})) params.set(HEADER + key, value);
  return [path("dead-letters", namespace, queue), String(params)].filter(Boolean).join("?");
}

/** The parts of a choice; each leads to the choice without it. @param {QueueName} of @param {Which} which */
export function filterChips(of, which) {
  const words = { source: `from ${which.source}`, source_group: `from its group ${which.source_group}`, reason: death(which.reason), kind: howItFailed(which.kind),
    pattern: which.pattern ? `like “${which.pattern}”` : "without a reason", failure: `“${which.failure}”`, text: `with “${which.text}”` };
  const headers = Object.entries(which.headers ?? {});
  /** @type {[string, Which][]} */
  const parts = [
    ...NAMES.filter((name) => which[name] !== undefined).map((name) => [words[name], { [name]: undefined }]),
    ...headers.map(([key, value]) => [`${key}=${value}`, { headers: Object.fromEntries(headers.filter(([other]) => other !== key)) }]),
  ];
  const chips = parts.map(([text, rest]) => h("a", { class: "chip", href: lettersLink(of, { ...which, ...rest }), title: "remove this filter" }, named(text), " ×"));
  return chips.length > 0 && h("p", { class: "chips" }, "Only: ", chips, " ", h("a", { href: lettersLink(of, {}) }, "Show all"));
}

/** Why the letters of a group failed: in their consumers' words, or else in their queue's. @param {Group} group */
export function why(group) {
  const [first] = group.failures;
  if (group.pattern) return quoted(first?.count === group.count ? first.reason : group.pattern);
  if (group.reason === "expired" || group.reason === "max_length" || group.kind === "unknown") return death(group.reason);
  return couldSayWhy(group.kind) ? `${howItFailed(group.kind)}, and gave no reason` : howItFailed(group.kind);
}

/**
 * @param {QueueName} of
 * @param {Which} which the choice of the page
 * @param {{groups: Group[], group_count: number, count: number}} summary
 * @param {(group: Group) => Element[]} buttons what can be done with a group
 */
export function groupList(of, which, { groups, group_count: groupCount, count: all }, buttons) {
  const others = all - groups.reduce((sum, group) => sum + group.count, 0);
  const items = groups.map((group) => h("li", { style: { "--share": `${(100 * group.count) / all}%` } },
    h("b", { class: "number" }, count(group.count)),
    h("div", {}, h("p", { class: "why" }, why(group)),
      h("p", { class: "note" }, "In ", readerLink(of.namespace, group.source, group.source_group), `: ${death(group.reason)}, ${during(group)}.`), reasons(of, which, group)),
    groups.length > 1 && h("p", { class: "bar" }, h("a", { href: lettersLink(of, { ...which, ...group.which }) }, `List ${count(group.count)}`), buttons(group))));
  return [
    h("ul", { class: "groups", "aria-label": "why they failed" }, items),
    others > 0 && h("p", { class: "note" }, `And ${many(others, "message")} in ${many(groupCount - groups.length, "smaller group")}.`),
    groups.some((group) => !group.pattern && couldSayWhy(group.kind)) && howToSayWhy(),
  ];
}

/** The most frequent texts behind a pattern. @param {QueueName} of @param {Which} which @param {Group} group */
function reasons(of, which, group) {
  if (group.failures.length < 2) return null;
  const links = group.failures.slice(0, REASONS_SHOWN).map((one) =>
    h("a", { class: "chip", href: lettersLink(of, { ...which, ...group.which, failure: one.reason }) }, named(one.reason), one.count > 1 ? ` (${count(one.count)})` : ""));
  return h("p", { class: "chips" }, h("span", { class: "note" }, "For example "), links);
}

/** @param {Group} group */
function during(group) {
  const [first, last] = [clock(group.first_time), clock(group.last_time)];
  return first === last ? `at ${last}` : `from ${first} to ${last}`;
}
