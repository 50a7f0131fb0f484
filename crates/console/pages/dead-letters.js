// Dead letters: why they died, what they have in common, and how they get back to work.

import { action, confirmed, field, fill, h, path, refill, scroll } from "./dom.js";
import { clock, count, death, many } from "./format.js";
import { deadLetterQueues, letters, live, queueOf, watch } from "./live.js";
import { messageItem } from "./queue.js";
import { get, post } from "./server.js";
import { realQueues } from "./overview.js";

const JOBS_EVERY_MS = 1_000;
/** Between two counts while a job runs. */
const COUNT_EVERY_MS = 3_000;
/** So many jobs are shown, the newest ones. */
const JOBS_SHOWN = 8;

/** @typedef {{reason?: string, source?: string, headers?: Record<string, string>, text?: string, ids?: number[], offsets?: number[], before?: string}} Which */

/** All queues that have some. */
export function deadLettersPage() {
  const list = h("ul", { class: "needs" });
  const show = () => {
    const targets = deadLetterQueues();
    const found = realQueues().map((queue) => ({ queue, dead: letters(queue, targets) })).filter((one) => one.dead > 0);
    found.sort((one, other) => other.dead - one.dead);
    refill(list, found.length > 0 ? found.map(({ queue, dead }) => h("li", { class: "grave" },
      h("a", { href: path("dead-letters", queue.namespace, queue.name) }, queue.name), ` has ${many(dead, "dead letter")}`))
      : h("li", { class: "well" }, live.connected ? "There are none: nothing was given up." : "…"));
  };
  const element = h("section", {}, h("h1", {}, "Dead letters"),
    h("p", {}, "Messages that a queue gave up: they failed too often, were rejected, expired, or were over its limit. They wait here until somebody sends them back or deletes them."), list);
  return { title: "Dead letters", element, close: watch(show) };
}

/** Those of one queue. @param {string} namespace @param {string} name */
export function lettersPage(namespace, name) {
  const of = { namespace, queue: name };
  /** @type {Which} */
  let which = {};
  let [running, countedAt] = [false, 0];
  let [closed, token] = [false, ""];
  /** The letters that are ticked, by their offsets: the copies of one message have one id. @type {Map<number, any>} */
  let chosen = new Map();
  /** When the letters that were counted were given up last. @type {string[]} */
  let countedTimes = [];
  /** The queues that gave them up. @type {string[]} */
  let sources = [];
  const [groups, common, filter, list, more] = [h("div"), h("div"), h("p", { class: "bar" }), h("ul", { class: "messages" }), h("span")];
  const [work, jobs, total] = [h("div"), h("div"), h("p", { role: "status" })];
  const speed = h("input", { type: "number", min: 0.001, step: "any", placeholder: "as fast as it goes" });
  const text = h("input", { type: "search", placeholder: "text in the body" });

  async function look() {
    [token, chosen] = ["", new Map()];
    showFilter();
    fill(work);
    try {
      const asked = { ...of, which: JSON.stringify(which) };
      const [summary, headers] = await Promise.all([get("letters/summary", asked), get("letters/headers", asked)]);
      fill(total, summary.count === 0 ? "No dead letter fits." : `${many(summary.count, "dead letter")}${summary.in_flight > 0 ? `, of which consumers hold ${count(summary.in_flight)}` : ""}.`);
      sources = summary.groups.map((/** @type {any} */ group) => group.source);
      countedTimes = summary.groups.map((/** @type {any} */ group) => group.last_time);
      fill(groups, groupTable(summary.groups));
      fill(common, headerTable(headers));
      showWork(summary.count);
      await page(true);
    } catch (error) {
      fill(total, h("span", { class: "bad" }, error.message));
    }
  }

  function choose(/** @type {Which} */ part) {
    which = { ...which, ...part };
    look();
  }

  function showFilter() {
    const parts = [
      which.reason && [death(which.reason), { reason: undefined }],
      which.source && [`from ${which.source}`, { source: undefined }],
      which.text && [`with “${which.text}”`, { text: undefined }],
      ...Object.entries(which.headers ?? {}).map(([key, value]) => [`${key}=${value}`, { headers: without(which.headers, key) }]),
    ].filter(Boolean);
    fill(filter, field("With", text), action("Search", async () => choose({ text: text.value || undefined })),
      parts.map(([words, rest]) => h("button", { type: "button", class: "chip", "aria-label": `without the filter ${words}`, onclick: () => choose(rest) }, `${words} ×`)));
  }

  function groupTable(/** @type {any[]} */ all) {
    const rows = all.map((group) => h("tr", {},
      h("td", {}, h("button", { type: "button", class: "link", onclick: () => choose({ reason: group.reason, source: group.source }) }, death(group.reason))),
      h("td", {}, h("a", { href: path("queues", namespace, group.source) }, group.source)),
      h("td", { class: "number" }, count(group.count)), h("td", { class: "wide" }, clock(group.first_time)), h("td", {}, clock(group.last_time))));
    return scroll("why they died", h("table", {}, h("thead", {}, h("tr", {},
      h("th", { scope: "col" }, "Why"), h("th", { scope: "col" }, "In the queue"), h("th", { scope: "col", class: "number" }, "How many"),
      h("th", { scope: "col", class: "wide" }, "First"), h("th", { scope: "col" }, "Last"))), h("tbody", {}, rows)));
  }

  function headerTable(/** @type {any} */ told) {
    if (told.keys.length === 0) return null;
    const rows = told.keys.map((/** @type {any} */ one) => h("li", {}, h("b", {}, one.key), " ", one.values.slice(0, 8).map((/** @type {[string, number]} */ [value, number]) =>
      h("button", { type: "button", class: "chip", onclick: () => choose({ headers: { ...which.headers, [one.key]: value } }) }, `${value} (${count(number)})`)),
      one.value_count > 8 ? ` and ${count(one.value_count - 8)} more values` : ""));
    return h("div", {}, h("h2", {}, "Their headers"), h("ul", { class: "common" }, rows),
      told.is_all ? null : h("p", { class: "note" }, `By the first ${count(told.looked_at)} of them.`));
  }

  async function page(/** @type {boolean} */ again) {
    const found = await get("letters", { ...of, which: JSON.stringify(which), page_token: token });
    token = found.next_page_token;
    const items = found.letters.map((/** @type {any} */ letter) => {
      const box = h("input", { type: "checkbox", "aria-label": `choose message ${letter.message_id} at offset ${letter.offset}`, onchange: () => {
        if (box.checked) chosen.set(letter.offset, letter);
        else chosen.delete(letter.offset);
        showWork(Number(work.dataset.count));
      } });
      const item = messageItem(of, letter);
      item.prepend(box);
      return item;
    });
    if (again) fill(list, items);
    else list.append(...items);
    fill(more, token ? action("More", () => page(false)) : null);
  }

  function showWork(/** @type {number} */ all) {
    work.dataset.count = String(all);
    const number = chosen.size || all;
    // The buttons mean the letters that they count, and none that comes while the page is open.
    const wanted = { ...of, which: chosen.size > 0 ? exactly([...chosen.values()]) : { ...clean(which), before: justAfter(countedTimes) } };
    const what = chosen.size > 0 ? `${many(number, "chosen letter")}` : number === 1 ? "the letter" : `all ${count(number)}`;
    const alone = [...new Set(sources)].filter((source) => queueOf(namespace, source)?.consumers === 0);
    const warning = alone.length > 0 ? `Nobody works on ${alone.join(", ")} now: there they will wait. ` : "";
    if (running) return fill(work, h("p", { class: "note" }, "A job works on them."));
    fill(work, number === 0 ? null : h("p", {}, warning, "What failed for what is in it fails again, unless it is corrected first: open it for that."), number === 0 ? null : h("p", { class: "bar" },
      action(`Send back ${what}`, async () => {
        const job = await post("letters/redrive", { ...wanted, messages_per_second: speed.value ? Number(speed.value) : null });
        showJobs();
        return `Job ${job.job} sends them back to where they came from.`;
      }, { class: "primary" }), field("Messages a second", speed),
      action(`Delete ${what}`, async () => {
        if (!await confirmed(`Delete ${many(number, "dead letter")} for good?`, "Delete them")) return "";
        await post("letters/delete", wanted);
        showJobs();
        return "";
      })));
  }

  /** Which jobs have ended: after each of them the letters are others. */
  let ended = "";
  async function showJobs() {
    if (closed) return;
    const found = (await get("jobs", { namespace })).jobs.filter((/** @type {any} */ job) => job.queue === name).slice(0, JOBS_SHOWN);
    const before = ended;
    ended = found.filter((/** @type {any} */ job) => job.ended_at).map((/** @type {any} */ job) => job.job).join();
    const undone = new Set(found.map((/** @type {any} */ job) => job.undone_job));
    running = found.some((/** @type {any} */ job) => job.state === "running");
    refill(jobs, found.length > 0 ? [h("h2", {}, "Jobs"), h("ul", { class: "jobs" }, found.map((/** @type {any} */ job) => jobItem(namespace, job, undone.has(job.job), showJobs)))] : null);
    if (running && Date.now() - countedAt > COUNT_EVERY_MS) {
      countedAt = Date.now();
      const { count: left } = await get("letters/summary", { ...of, which: JSON.stringify(which) });
      fill(total, `${many(left, "dead letter")}.`);
      showWork(left);
    }
    if (ended !== before) look();
  }

  const timer = setInterval(() => {
    if (running) showJobs().catch(() => {});
  }, JOBS_EVERY_MS);
  showJobs().catch(() => {}).finally(() => {
    if (!ended) look();
  });
  const element = h("section", {}, h("h1", {}, "Dead letters in ", h("a", { href: path("queues", namespace, name) }, name)),
    total, groups, work, jobs, common, h("h2", {}, "The letters"), filter, list, more);
  return { title: `Dead letters in ${name}`, element, close: () => {
    closed = true;
    clearInterval(timer);
  } };
}

/** A job with its progress, and what can be done about it. @param {string} namespace @param {any} job @param {boolean} undone @param {() => Promise<void>} again */
function jobItem(namespace, job, undone, again) {
  const change = (/** @type {string} */ verb, /** @type {string} */ word) => action(word, async () => {
    await post("job", { namespace, job: job.job, change: verb });
    await again();
  });
  const done = { redrive: "sent back", delete: "deleted", undo: "taken back" }[/** @type {"redrive"} */ (job.kind)] ?? "done";
  const state = job.waits_for_queue ? `waits because ${job.waits_for_queue} is full` : job.state;
  const buttons = job.state === "running" ? [change("pause", "Pause"), change("cancel", "Cancel")]
    : job.state === "paused" ? [change("resume", "Resume"), change("cancel", "Cancel")] : [];
  if (job.kind === "redrive" && job.moved > 0 && !undone) buttons.push(change("undo", "Undo"));
  return h("li", {}, h("progress", { max: 1, value: job.state === "done" ? 1 : job.progress, "aria-label": `job ${job.job}` }),
    ` job ${job.job}: ${many(job.moved, "letter")} ${done}${job.left > 0 ? `, ${count(job.left)} left alone` : ""}; ${state}${undone ? ", then taken back" : ""} `, buttons);
}

/** @param {Record<string, string> | undefined} headers @param {string} key */
function without(headers, key) {
  const { [key]: _, ...rest } = headers ?? {};
  return rest;
}

/** These letters and no others, also in a queue that was created again meanwhile. @param {any[]} all @returns {Which} */
function exactly(all) {
  return { ids: all.map((one) => one.message_id), offsets: all.map((one) => one.offset), before: justAfter(all.map((one) => one.given_up_at)) };
}

/** The millisecond after the last of these times. @param {string[]} times */
function justAfter(times) {
  return new Date(times.reduce((last, time) => Math.max(last, Date.parse(time)), 0) + 1).toISOString();
}

/** Without what is not set. @param {Which} which */
function clean(which) {
  return Object.fromEntries(Object.entries(which).filter(([, value]) => value !== undefined));
}
