// One stream of looks at the cluster, for any number of listeners. It runs in the shared worker, or in a tab where there is none.

import { listen } from "./stream.js";

const AGAIN_AFTER_MS = 1_000;
/** The stream outlasts its last listener by this time, so that changing tabs or loading a page needs no new stream. */
const LINGER_MS = 1_000;
const EVENTS_MAX = 500;

/** @typedef {{message: string, reason: string}} Loss */
/** @typedef {{look?: any, lost?: Loss}} News a look, whole or as changes; or why there is none */
/** @typedef {{queues: Map<number, any>, groups: Map<number, any>, events: any[]} & Record<string, any>} Known */

/** Adds a look to what is known. Fields that it does not have keep their values. @param {Known} known @param {any} look */
export function merge(known, { whole, gone = [], queues = [], groups = [], events = [], ...rest }) {
  if (whole) [known.queues, known.groups] = [new Map(), new Map()];
  for (const id of gone) if (!known.queues.delete(id)) known.groups.delete(id);
  for (const group of groups) known.groups.set(group.id, group);
  for (const queue of queues) known.queues.set(queue.id, queue);
  if (events.length > 0) {
    const all = new Map([...known.events, ...events].map((event) => [`${event.at} ${event.text}`, event]));
    known.events = [...all.values()].slice(-EVENTS_MAX);
  }
  Object.assign(known, rest);
}

export class Feed {
  /** @type {Set<(news: News) => void>} */
  #listeners = new Set();
  /** @type {Known} */
  #known = { queues: new Map(), groups: new Map(), events: [] };
  /** What was told last; null while nothing was heard. @type {News | null} */
  #last = null;
  /** Ends the stream, or the wait for the next try; null while there is neither. @type {(() => void) | null} */
  #end = null;
  #linger = 0;

  /** Tells it all that is known, and from then on what changes. @param {(news: News) => void} listener */
  add(listener) {
    if (this.#listeners.has(listener)) return;
    this.#listeners.add(listener);
    clearTimeout(this.#linger);
    if (!this.#end) this.#open();
    else if (this.#last?.lost) listener(this.#last);
    else if (this.#last) listener({ look: { ...this.#known, whole: true, queues: [...this.#known.queues.values()], groups: [...this.#known.groups.values()] } });
  }

  /** @param {(news: News) => void} listener */
  remove(listener) {
    if (!this.#listeners.delete(listener) || this.#listeners.size > 0) return;
    this.#linger = setTimeout(() => {
      this.#end?.();
      [this.#end, this.#last] = [null, null];
    }, LINGER_MS);
  }

  #open() {
    this.#end = listen("/api/live", (look) => {
      merge(this.#known, look);
      this.#tell({ look });
    }, ({ message, reason }) => {
      const timer = setTimeout(() => this.#open(), AGAIN_AFTER_MS);
      this.#end = () => clearTimeout(timer);
      this.#tell({ lost: { message, reason } });
    });
  }

  /** @param {News} news */
  #tell(news) {
    this.#last = news;
    for (const listener of this.#listeners) listener(news);
  }
}
