// The jobs on the dead letters of a queue: how far they are, and what can be done about them.

import { action, h, named, refill } from "./dom.js";
import { count, many } from "./format.js";
import { lacks } from "./rights.js";
import { get, poll, post } from "./server.js";

const JOBS_EVERY_MS = 1_000;
/** At most this many jobs are shown, the newest ones. */
const JOBS_SHOWN = 8;

/**
 * Shows the jobs, and follows them while one runs.
 * @param {import("./message-list.js").QueueName} of
 * @param {(isRunning: boolean, hasEnded: boolean) => unknown} onlook `hasEnded`: a job has ended or paused since the last look
 * @returns {{element: HTMLElement, look: () => Promise<void>, close: () => void}}
 */
export function jobList({ namespace, queue, group }, onlook) {
  const element = h("div");
  let [isRunning, asked] = [false, 0];
  /** The jobs that do not run; null before the first look. @type {string | null} */
  let resting = null;

  async function look() {
    const mine = asked += 1;
    /** @type {any[]} */
    const all = (await get("jobs", { namespace })).jobs;
    if (mine !== asked) return;
    const [jobs, before] = [all.filter((job) => job.queue === queue && job.group === (group ?? null)).slice(0, JOBS_SHOWN), resting];
    const undone = new Set(jobs.map((job) => job.undone_job));
    isRunning = jobs.some((job) => job.state === "running");
    resting = jobs.filter((job) => job.state !== "running").map((job) => job.job).join();
    refill(element, jobs.length > 0 && [h("h2", {}, "Operations"), h("ul", { class: "jobs" }, jobs.map((job) => jobItem(namespace, job, undone.has(job.job), look)))]);
    await onlook(isRunning, before !== null && resting !== before);
  }

  // The banner of the page says that the cluster does not answer, and the next look tries again.
  const close = poll(JOBS_EVERY_MS, () => (isRunning || resting === null) && look().catch(() => {}));
  return { element, look, close };
}

/** @param {string} namespace @param {any} job @param {boolean} undone @param {() => Promise<void>} again */
function jobItem(namespace, job, undone, again) {
  const change = (/** @type {string} */ verb, /** @type {string} */ word) => action(word, async () => {
    await post("job", { namespace, job: job.job, change: verb });
    await again();
  }, { refused: lacks(job.kind === "delete" ? "operate" : "redrive", { namespace, queue: job.queue, group: job.group ?? undefined }) });
  const done = { redrive: "redriven", delete: "deleted", undo: "moved back" }[/** @type {"redrive"} */ (job.kind)] ?? "done";
  const state = job.waits_for_queue ? ["waiting because ", named(job.waits_for_queue), " is full"] : job.state;
  const buttons = job.state === "running" ? [change("pause", "Pause"), change("cancel", "Cancel")]
    : job.state === "paused" ? [change("resume", "Resume"), change("cancel", "Cancel")] : [];
  if (job.kind === "redrive" && job.moved > 0 && !undone) buttons.push(change("undo", "Undo"));
  return h("li", {}, h("progress", { max: 1, value: job.state === "done" ? 1 : job.progress, "aria-label": `operation ${job.job}` }),
    ` operation ${job.job}: ${many(job.moved, "message")} ${done}${job.left > 0 ? `, ${count(job.left)} skipped` : ""}; `, state, undone ? ", then undone " : " ", buttons);
}
