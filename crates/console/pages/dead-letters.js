// Dead letters: why they failed, what they have in common, and how they get back to work.

import { action, confirmed, field, fill, form, h, named, refill, remember } from "./dom.js";
import { count, many } from "./format.js";
import { readerLink, readerName } from "./forms.js";
import { jobList } from "./jobs.js";
import { filterChips, groupList, lettersLink, whichOf, why } from "./letter-groups.js";
import { deadLetterQueues, isPlayed, knowsQueues, letters, live, noneOrUnknown, queueOf, watch } from "./live.js";
import { messageItem, nextPage, queueLink } from "./message-list.js";
import { lacks } from "./rights.js";
import { get, poll, post } from "./server.js";

/** @typedef {import("./letter-groups.js").Which} Which */
/** @typedef {import("./letter-groups.js").Group} Group */
/** @typedef {import("./message-list.js").QueueName} QueueName */

/** Between two counts of the same letters. */
const COUNT_EVERY_MS = 3_000;
const REASONS_EVERY_MS = 1_000;
/** The main reason is shown for this many queues, those with most letters. */
const REASONS_MAX = 20;
/** A main reason is asked for again after this time, if the number of letters has changed. */
const REASON_AGE_MS = 15_000;
/** At most this many values of a header are shown, the most frequent ones. */
const VALUES_SHOWN = 8;

/** All queues that have some. */
export function deadLettersPage() {
  const list = h("ul", { class: "needs" });
  /** By the ids of the queues. @type {Map<number, {dead: number, at: number, count?: number, main?: Group | null}>} */
  const reasons = new Map();
  let closed = false;

  function queues() {
    const targets = deadLetterQueues();
    const all = [...live.queues.values(), ...live.groups.values()].filter((queue) => !isPlayed(queue)).map((queue) => ({ queue, dead: letters(queue, targets) }));
    return all.filter((one) => one.dead > 0).sort((one, other) => other.dead - one.dead);
  }

  function show() {
    const items = queues().map(({ queue, dead }) => {
      const { main, count: all } = reasons.get(queue.id) ?? {};
      return h("li", { class: "grave" }, h("a", { href: lettersLink(nameOf(queue), {}) }, readerName(queue.name, queue.group?.name)), ` has ${many(dead, "dead letter")}`,
        queue.namespace !== "default" && h("small", {}, " ", named(queue.namespace)),
        main && h("div", {}, main.count === all ? (all === 1 ? "" : "All of them: ") : `${count(main.count)} of them: `, why(main)));
    });
    refill(list, items.length > 0 ? items : h("li", { class: knowsQueues() ? "well" : null }, noneOrUnknown("There are no dead letters.")));
  }

  async function askWhy() {
    for (const { queue, dead } of queues().slice(0, REASONS_MAX)) {
      const known = reasons.get(queue.id);
      if (lacks("peek", { namespace: queue.namespace, queue: queue.name })) continue;
      if (closed || (known && (known.dead === dead || performance.now() - known.at < REASON_AGE_MS))) continue;
      // Without an answer the line has no reason, and it is asked for again later.
      const brief = await get("letters/brief", nameOf(queue)).catch(() => ({ dead: 0 }));
      reasons.set(queue.id, { dead, at: performance.now(), ...brief });
      show();
    }
  }

  const ends = [watch(show), poll(REASONS_EVERY_MS, askWhy)];
  const element = h("section", {}, h("h1", {}, "Dead letters"),
    h("p", {}, "Dead letters are messages that exhausted their retries, were rejected, expired, or exceeded a queue's limit. They stay here until you redrive or delete them."), list);
  return { title: "Dead letters", element, close: () => {
    closed = true;
    for (const end of ends) end();
  } };
}

/** @param {import("./live.js").Queue & Partial<import("./live.js").Group>} queue @returns {QueueName} */
function nameOf({ namespace, name, group }) {
  return { namespace, queue: name, group: group?.name };
}

/** The dead letters of one queue, or those that are parked in the `group` of a stream. @param {string} namespace @param {string} name @param {URLSearchParams} params the filter */
export function lettersPage(namespace, name, params) {
  const of = { namespace, queue: name, group: params.get("group") ?? undefined };
  let which = whichOf(params);
  let [running, countedAt] = [false, 0];
  /** The letters that are ticked, by their offsets: the copies of one message have one id. @type {Map<number | string, any>} */
  const chosen = new Map();
  /** What the page asked for last. Answers to earlier questions are dropped. */
  let asked = {};
  /** What was counted, and what the buttons mean; null while it is counted. @type {any} */
  let summary = null;
  const [total, filter, groups, work, common] = [h("p", { role: "status" }, "…"), h("div"), h("div"), h("div"), h("div")];
  const [list, more] = [h("ul", { class: "messages" }), h("div")];
  const effect = h("p");
  const showEffect = () => summary && refill(effect, whatSendingDoes(namespace, summary.sources));
  const speed = h("input", { type: "number", min: 0.001, step: "any", placeholder: "no limit" });
  const text = h("input", { type: "search", placeholder: "text in the body", value: which.text ?? "" });

  async function look() {
    const mine = asked = { ...of, which: JSON.stringify(which) };
    summary = null;
    chosen.clear();
    fill(filter, filterChips(of, which));
    for (const part of [groups, work, common, list, more]) fill(part);
    try {
      const counted = await get("letters/summary", mine);
      if (mine !== asked) return;
      summary = counted;
      const held = summary.in_flight > 0 ? `, of which consumers hold ${count(summary.in_flight)}` : "";
      fill(total, summary.count === 0 ? "No dead letter matches." : `${many(summary.count, "dead letter")}${held}.`);
      showWork();
      const [headers] = await Promise.all([get("letters/headers", mine), page(mine, "")]);
      if (mine === asked) fill(common, headerList(of, which, headers));
    } catch (error) {
      if (mine === asked) fill(total, h("span", { class: "bad" }, error.message));
    }
  }

  async function page(/** @type {object} */ mine, /** @type {string} */ token) {
    const found = await nextPage("letters", mine, token);
    if (mine !== asked) return;
    for (const letter of found.letters) {
      const box = h("input", { type: "checkbox", "aria-label": `select message ${letter.message_id} at offset ${letter.offset}`, onchange: () => {
        if (box.checked) chosen.set(letter.offset, letter);
        else chosen.delete(letter.offset);
        showWork();
      } });
      list.appendChild(messageItem(of, letter)).prepend(box);
    }
    fill(more, found.next_page_token ? action("More", () => page(mine, found.next_page_token)) : null);
  }

  /** Buttons mean the letters that they count, and none that comes while the page is open. @param {Which} wanted @param {number} number @param {string} what @param {string} [kind] */
  function buttons(wanted, number, what, kind) {
    const send = async () => {
      await post("letters/redrive", { ...of, which: wanted, messages_per_second: speed.value ? Number(speed.value) : null });
      await jobs.look();
    };
    const remove = async () => {
      if (!await confirmed([`Permanently delete ${many(number, "dead letter")}?`, of.group && [" Only ", readerName(name, of.group), " loses them."]], "Delete them")) return;
      await post("letters/delete", { ...of, which: wanted });
      await jobs.look();
    };
    return [action(`Redrive ${what}`, send, { class: kind, refused: lacks("redrive", of) }), action(`Delete ${what}`, remove, { refused: lacks("operate", of) })];
  }

  function showWork() {
    if (!summary) return;
    const ofGroup = (/** @type {Group} */ group) => (running ? [] : buttons({ ...which, ...group.which, before: justAfter([group.last_time]) }, group.count, count(group.count)));
    fill(groups, summary.count > 0 && groupList(of, which, summary, ofGroup));
    if (running || summary.count === 0) return fill(work, running && h("p", { class: "note" }, "An operation on them is in progress."));
    const [send, remove] = chosen.size > 0 ? buttons(exactly([...chosen.values()]), chosen.size, many(chosen.size, "selected message"), "primary")
      : buttons({ ...which, before: justAfter([summary.last_time]) }, summary.count, summary.count === 1 ? "the message" : `all ${count(summary.count)}`, "primary");
    showEffect();
    fill(work, effect, h("p", { class: "bar" }, send, field("Messages per second", speed), remove));
  }

  const jobs = jobList(of, async (isRunning, hasEnded) => {
    const wasRunning = running;
    running = isRunning;
    if (hasEnded) return look();
    if (running !== wasRunning) showWork();
    if (!running || performance.now() - countedAt < COUNT_EVERY_MS) return;
    countedAt = performance.now();
    const mine = asked;
    const left = await get("letters/brief", mine);
    if (mine === asked) fill(total, `${many(left.count, "dead letter")}.`);
  });

  function searchText() {
    remember({ text: text.value });
    which = { ...which, text: text.value || undefined };
    return look();
  }

  look();
  const unwatch = watch(showEffect);
  const element = h("section", {}, h("h1", {}, "Dead letters in ", readerLink(namespace, name, of.group)), total, filter, groups, work, jobs.element, common,
    h("h2", {}, "Messages"), form(null, h("div", { class: "bar" }, field("Containing", text), action("Filter", searchText))), list, more);
  return { title: `Dead letters in ${name}`, element, close: () => {
    jobs.close();
    unwatch();
  } };
}

/** @param {string} namespace @param {string[]} sources the queues that gave the letters up */
function whatSendingDoes(namespace, sources) {
  const streams = sources.filter((source) => queueOf(namespace, source)?.stream);
  const alone = sources.filter((source) => queueOf(namespace, source)?.consumers === 0 && !streams.includes(source));
  return ["Dead letters are redriven to ", sources.length === 1 ? queueLink(namespace, sources[0]) : "their source queues", ". ",
    streams.length > 0 && "In a stream, a message is redelivered only to the group in which it failed, and only while the stream retains it. ",
    alone.length > 0 && ["No consumer is reading ", named(alone.join(", ")), " now, so they will wait there. "],
    "A message that failed because of its content will fail again: open it to correct it first."];
}

/** The headers that the letters have, and how many have which value. @param {QueueName} of @param {Which} which @param {any} told */
function headerList(of, which, told) {
  if (told.keys.length === 0) return null;
  const chip = (/** @type {string} */ key, /** @type {[string, number]} */ [value, number]) =>
    h("a", { class: "chip", href: lettersLink(of, { ...which, headers: { ...which.headers, [key]: value } }) }, named(value), ` (${count(number)})`);
  const rows = told.keys.map((/** @type {any} */ { key, values, value_count: all }) => h("li", {}, h("b", {}, named(key)), " ",
    values.slice(0, VALUES_SHOWN).map((/** @type {[string, number]} */ value) => chip(key, value)), all > VALUES_SHOWN ? ` and ${many(all - VALUES_SHOWN, "more value")}` : ""));
  return [h("h2", {}, "Their headers"), h("ul", { class: "common chips" }, rows), told.is_all ? null : h("p", { class: "note" }, `Based on the first ${count(told.looked_at)} of them.`)];
}

/** These letters and no others, also in a queue that was created again meanwhile. @param {any[]} all @returns {Which} */
function exactly(all) {
  return { ids: all.map((one) => one.message_id), offsets: all.map((one) => one.offset), before: justAfter(all.map((one) => one.given_up_at)) };
}

/** The millisecond after the last of these times. @param {string[]} times */
function justAfter(times) {
  return new Date(times.reduce((last, time) => Math.max(last, Date.parse(time)), 0) + 1).toISOString();
}
