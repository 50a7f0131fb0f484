// What needs somebody, as the console's server found it: a sentence for each trouble, and the way to where one acts.

import { asideWords, isAside, putAside, takeBack } from "./aside.js";
import { action, h, named, path, refill } from "./dom.js";
import { about, clock, count } from "./format.js";
import { groupPath } from "./forms.js";
import { lettersLink } from "./letter-groups.js";
import { live } from "./live.js";
import { messageLink } from "./message-list.js";
import { lacks } from "./rights.js";

/** @typedef {"cluster" | "quota" | "full" | "schedule" | "cut" | "near_cut" | "fills_disk" | "held_back" | "compaction_overdue" | "no_worker" | "stuck" | "held_keys" | "grows" | "unroutable" | "failing" | "drops" | "dead_letters" | "paused"} Kind */
/** @typedef {string | {name: string} | {quote: string} | {at: number} | {since: number}} Part */
/**
 * @typedef {object} Need
 * @property {Kind} kind @property {"grave" | "notable" | "minor"} weight
 * @property {string} [namespace] @property {string} [queue] @property {string} [group] @property {string} [exchange] @property {string} [schedule]
 * @property {Part[]} sentence
 * @property {number} messages how many it concerns
 * @property {{id: number, offset: number} | null} message the one to look at
 * @property {import("./aside.js").Aside | null} aside
 */
/** @typedef {{lines: Need[], more: number, more_aside: number}} Needs the worst first, and how many were left out */

/** At most this many lines are shown at first. */
const SHOWN_MAX = 8;
const WEIGHTS = ["grave", "notable", "minor"];

/** Each kind in a word or two, and what its link says. @type {Record<Kind, {word: string, link: string}>} */
const KINDS = {
  cluster: { word: "", link: "See the cluster" },
  quota: { word: "", link: "See the quota" },
  full: { word: "full", link: "See its consumers" },
  schedule: { word: "", link: "See the schedule" },
  cut: { word: "lost messages", link: "See the group" },
  near_cut: { word: "may lose messages", link: "See its position" },
  fills_disk: { word: "filling the disk", link: "See its retention" },
  held_back: { word: "held back", link: "See the transaction" },
  compaction_overdue: { word: "compaction overdue", link: "See the stream" },
  no_worker: { word: "no worker", link: "See the queue" },
  stuck: { word: "stuck", link: "See who holds its messages" },
  held_keys: { word: "blocked keys", link: "See and unblock the keys" },
  grows: { word: "growing", link: "See its consumers" },
  unroutable: { word: "losing messages", link: "See its bindings" },
  failing: { word: "failing messages", link: "See the message" },
  drops: { word: "dropping messages", link: "See the queue" },
  dead_letters: { word: "dead letters", link: "Inspect and redrive them" },
  paused: { word: "paused", link: "Resume it" },
};

/**
 * The worst trouble of a queue, for a table or a picture. One that was put aside counts only if there is no other.
 * @param {import("./live.js").Queue} queue
 * @returns {{word: string, tone: string, rank: number} | null} the lowest rank is the worst
 */
export function trouble(queue) {
  const need = queue.needs.find((one) => !isAside(one));
  if (!need) return queue.needs.length > 0 ? { word: "snoozed", tone: "aside", rank: WEIGHTS.length } : null;
  const word = need.kind === "no_worker" && need.weight === "grave" ? "lost its workers" : KINDS[need.kind].word;
  return { word, tone: need.weight, rank: WEIGHTS.indexOf(need.weight) };
}

/** @param {import("./live.js").Queue} queue */
export function troubleCell(queue) {
  const found = trouble(queue);
  return found ? h("span", { class: `trouble ${found.tone}` }, found.word) : "–";
}

/** @param {string} namespace @param {string} name @returns {Need[]} */
export function needsOfExchange(namespace, name) {
  return live.needs.lines.filter((need) => need.namespace === namespace && need.exchange === name);
}

/** A full quota stops the producers of each queue in its namespace. @param {string} namespace @returns {Need[]} */
export function fullQuota(namespace) {
  return live.needs.lines.filter((need) => need.kind === "quota" && need.weight === "grave" && need.namespace === namespace);
}

/**
 * A list of lines. Those that were put aside stand below the others.
 * @returns {{element: HTMLElement, show: (needs: Need[], options?: {more?: number, well?: string}) => void}} `more` were left out; `well` is
 * said while no line is open
 */
export function needList() {
  const [open, aside] = [h("ul", { class: "needs" }), h("ul", { class: "needs aside", "aria-label": "Snoozed" })];
  let isWhole = false;
  let again = () => {};
  /** The lines in sight, and those of the look before. @type {Map<string, Line>[]} */
  let [kept, before] = [new Map(), new Map()];
  const unfold = () => {
    isWhole = true;
    again();
  };

  /** @param {Need} need */
  function lineOf(need) {
    let key = keyOf(need);
    // A node may have several troubles.
    while (kept.has(key)) key += "+";
    const its = before.get(key) ?? line(need);
    kept.set(key, its);
    its.show(need);
    return its.element;
  }

  /** @param {Need[]} needs */
  function lines(needs) {
    const shown = isWhole ? needs : needs.slice(0, SHOWN_MAX);
    const button = h("button", { type: "button", class: "link", onclick: unfold }, `Show ${count(needs.length - shown.length)} more`);
    return [shown.map(lineOf), shown.length < needs.length && h("li", { class: "more" }, button)];
  }

  /** @param {Need[]} needs @param {{more?: number, well?: string}} [options] */
  function show(needs, options = {}) {
    again = () => show(needs, options);
    [kept, before] = [new Map(), kept];
    const [now, later] = [needs.filter((need) => !isAside(need)), needs.filter(isAside)];
    const rest = Boolean(options.more) && isWhole
      && h("li", { class: "more" }, h("a", { href: "/queues?trouble=1" }, `${count(options.more ?? 0)} more are in the table of queues`));
    refill(open, lines(now), rest, now.length === 0 && Boolean(options.well) && h("li", { class: "well" }, options.well));
    refill(aside, lines(later));
  }

  return { element: h("div", {}, open, aside), show };
}

/** @typedef {{element: HTMLElement, show: (need: Need) => void}} Line */

/** A line whose link and button last while its figures change. @param {Need} need @returns {Line} */
function line(need) {
  const [quiet, href, words] = [isAside(need), address(need), h("span", { class: "sentence" })];
  const link = href !== location.pathname && h("a", { href }, linkWords(need));
  const [verb, act] = quiet ? ["Unsnooze", () => takeBack(need)] : ["Snooze", () => putAside(need, sentence(need))];
  // The label is on the stream, and not on its group.
  const refused = lacks("operate", { namespace: need.namespace ?? "", queue: need.queue, exchange: need.exchange });
  const isInNamespace = (need.queue ?? need.exchange) !== undefined;
  const button = isInNamespace && action(verb, act, { class: "link", refused, "aria-label": `${verb}: ${need.group ?? need.queue ?? need.exchange}, ${KINDS[need.kind].word}` });
  return {
    element: h("li", { class: quiet ? null : need.weight }, words, " ", h("span", { class: "ways" }, link, " ", button)),
    show(now) {
      need = now;
      const elsewhere = (isInNamespace || need.schedule !== undefined) && need.namespace !== "default" && h("small", {}, " (namespace ", named(need.namespace), ")");
      refill(words, sentence(need), elsewhere, " ", need.aside && h("small", { class: "remark" }, asideWords(need.aside, quiet)));
    },
  };
}

/** @param {Need} need */
function linkWords({ kind, group, schedule }) {
  if (kind === "schedule" && schedule === undefined) return "See the schedules";
  return group === undefined ? KINDS[kind].link : KINDS[kind].link.replace("the queue", "the group");
}

/** Two troubles with the same key can stand in the same line. @param {Need} need */
function keyOf(need) {
  return JSON.stringify([need.kind, need.weight, isAside(need), address(need), need.kind === "cluster" && need.sentence[0]]);
}

/** @param {Need} need */
function sentence(need) {
  return need.sentence.map((part) => {
    if (typeof part === "string") return part;
    if ("name" in part) return h("b", {}, named(part.name));
    if ("quote" in part) return ["“", named(part.quote), "”"];
    return "at" in part ? clock(part.at) : about((live.at - part.since) / 1000);
  });
}

/** Where one acts. @param {Need} need */
function address({ kind, namespace = "", queue, group, exchange, schedule, message }) {
  if (kind === "schedule") return schedule === undefined ? `/schedules?${new URLSearchParams({ namespace, failing: "1" })}` : path("schedules", namespace, schedule);
  if (kind === "quota") return `/topology?${new URLSearchParams({ namespace })}`;
  if (exchange !== undefined) return path("exchanges", namespace, exchange);
  if (queue === undefined) return "/cluster";
  if (message) return messageLink(namespace, queue, message.id, message.offset, group);
  if (kind === "dead_letters") return lettersLink({ namespace, queue, group }, {});
  const page = group === undefined ? path(["fills_disk", "held_back", "compaction_overdue"].includes(kind) ? "streams" : "queues", namespace, queue) : groupPath(namespace, queue, group);
  return kind === "held_keys" ? `${page}#keys` : page;
}
