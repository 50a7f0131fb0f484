// Pausing, purging and deleting a queue. Each question has the counts of that moment.

import { action, confirmed, fill, h, named } from "./dom.js";
import { count, many } from "./format.js";
import { listed } from "./forms.js";
import { queueOf, sourcesOf } from "./live.js";
import { lacks } from "./rights.js";
import { get, post } from "./server.js";

/** @typedef {{namespace: string, queue: string}} QueueName */

/**
 * @param {QueueName} of
 * @returns {{element: HTMLElement, show: (queue: {paused: boolean}) => void}}
 */
export function queueActions(of) {
  const { element, show } = pauseButton(of);
  const purging = action("Purge…", () => purge(of), { refused: lacks("operate", of) });
  const deleting = action("Delete the queue…", () => remove(of), { refused: lacks("configure", of) });
  return { element: h("p", { class: "bar" }, element, purging, deleting), show };
}

/**
 * @param {QueueName & {group?: string}} of
 * @returns {{element: HTMLElement, show: (queue: {paused: boolean}) => void}}
 */
export function pauseButton(of) {
  const pause = h("span");
  /** @type {boolean | null} */
  let isPaused = null;

  /** @param {{paused: boolean}} queue */
  function show({ paused }) {
    if (paused === isPaused) return;
    isPaused = paused;
    fill(pause, action(paused ? "Resume deliveries" : "Pause deliveries", async () => {
      await post(paused ? "queue/resume" : "queue/pause", of);
      show({ paused: !paused });
    }, { refused: lacks("pause", of) }));
  }

  return { element: pause, show };
}

/** @param {QueueName} of */
async function purge(of) {
  const { ready, delayed, in_flight: held, parked } = (await get("queue", of)).queue.stats;
  const staying = [held > 0 && `${count(held)} in flight`, parked > 0 && `${count(parked)} parked`].filter(Boolean).join(" and ");
  const stays = staying && ` A purge leaves the ${staying}.`;
  if (ready + delayed === 0) return `No message is waiting.${stays}`;
  const all = h("input", { type: "checkbox" });
  const question = [`Remove ${many(ready, "waiting message")} from `, named(of.queue), `? This cannot be undone. Messages that arrive before you confirm are also removed.${stays}`,
    delayed > 0 && h("label", { class: "check" }, all, `Also remove ${many(delayed, "delayed message")}`)];
  if (!await confirmed(question, "Remove them")) return "";
  return `${many((await post("queue/purge", { ...of, include_delayed: all.checked })).purged, "message")} removed.`;
}

/** @param {QueueName} of */
async function remove(of) {
  const found = await get("queue", of);
  const { ready, delayed, in_flight: held, parked, consumers } = found.queue.stats;
  const messages = ready + delayed + held + parked;
  const here = queueOf(of.namespace, of.queue);
  const sources = here ? sourcesOf(here).map((queue) => queue.name).filter((name) => name !== of.queue) : [];
  const question = ["Delete the queue ", named(of.queue), ` with ${many(messages, "message")} and ${many(found.binding_count, "binding")}? This cannot be undone.`,
    consumers > 0 && ` This cancels ${many(consumers, "consumer")}.`,
    sources.length > 0 && [" The dead letters of ", listed(sources, named), " come here. Without this queue, new ones are parked where they are."]];
  if (!await confirmed(question, "Delete it")) return "";
  const deleted = await post("queue/delete", { ...of, only_if_empty: messages === 0 }).catch((error) => {
    throw error.reason === "QUEUE_NOT_EMPTY" ? new Error("messages have arrived meanwhile, so nothing was deleted: press Delete again to see how many") : error;
  });
  return `It was deleted, with ${many(deleted.deleted_messages, "message")} and ${many(deleted.deleted_bindings, "binding")}.`;
}
