// What pages ask of the console's server.

const EARLY_MS = 50;

/** An answer that refuses, with the field that is wrong, if one is. */
export class Refused extends Error {
  /** @param {{message?: string, reason?: string, field?: string, violations?: [string, string][], copies?: any[]}} told */
  constructor(told) {
    const violations = (told.violations ?? []).map(([, text]) => text).filter((text) => text && !told.message?.includes(text));
    super([told.message ?? "no answer", ...violations].join("; "));
    this.reason = told.reason ?? "";
    this.field = told.field ?? "";
    /** The messages to choose from, where an id names several. */
    this.copies = told.copies ?? [];
  }
}

/** Ends the questions of the page that is shown. */
let reading = new AbortController();

/** The page is left: its questions give their connections back, and are never answered. */
export function endReading() {
  reading.abort();
  reading = new AbortController();
}

/**
 * @param {string} path
 * @param {Record<string, string | number | undefined | null>} [query]
 * @returns {Promise<any>}
 */
export function get(path, query = {}) {
  const given = Object.entries(query).filter(([, value]) => value !== undefined && value !== null && value !== "");
  const search = new URLSearchParams(given.map(([name, value]) => [name, String(value)]));
  const { signal } = reading;
  return ask(`/api/${path}?${search}`, { signal }).catch((refused) => {
    if (signal.aborted) return new Promise(() => {});
    // The cluster's own words are for somebody who wanted a change.
    if (refused.reason === "NO_LEADER") refused.message = "this is unavailable while the cluster has no leader";
    throw refused;
  });
}

/**
 * @param {string} path
 * @param {unknown} body
 * @returns {Promise<any>}
 */
export function post(path, body) {
  // No page of another origin can send the second one. Behind a proxy the console knows its own pages by it.
  const headers = { "content-type": "application/json", "ticketrail-page": "1" };
  return ask(`/api/${path}`, { method: "POST", headers, body: JSON.stringify(body) });
}

/**
 * Looks now, and again and again while the tab is in sight. All tabs look at the same moments, so that the console asks the cluster once
 * for all of them. A look begins only after the one before it has ended.
 * @param {number} everyMs
 * @param {() => unknown} look tells its own errors
 * @returns {() => void} ends that
 */
export function poll(everyMs, look) {
  let [timer, busy, closed] = [0, false, false];
  const run = async () => {
    clearTimeout(timer);
    busy = true;
    try {
      await look();
    } finally {
      busy = false;
      // A timer may fire a little early, and must not fire again for the same moment.
      if (!closed) timer = setTimeout(again, everyMs + EARLY_MS - ((Date.now() + EARLY_MS) % everyMs));
    }
  };
  const again = () => {
    if (!document.hidden && !busy) run();
  };
  document.addEventListener("visibilitychange", again);
  run();
  return () => {
    closed = true;
    clearTimeout(timer);
    document.removeEventListener("visibilitychange", again);
  };
}

/** A connection that broke, or could not be made. */
export function noAnswer() {
  return new Refused({ message: "the console does not answer: is it still running?", reason: "NO_CONSOLE" });
}

/** The JSON of an answer. Throws `Refused` if it is a refusal. @param {Response} response @returns {Promise<any>} */
export async function read(response) {
  const text = await response.text().catch(() => Promise.reject(noAnswer()));
  let told;
  try {
    told = JSON.parse(text);
  } catch {
    // The console answers no call with a page.
    if (response.headers.get("content-type")?.startsWith("text/html")) {
      throw new Refused({ message: `a proxy answered in place of the console: ${response.status} ${response.statusText}`, reason: "NO_CONSOLE" });
    }
    told = { message: text.trim() || response.statusText };
  }
  if (!response.ok) throw new Refused(told);
  return told;
}

/** @param {string} address @param {RequestInit} options */
async function ask(address, options) {
  return read(await fetch(address, options).catch(() => Promise.reject(noAnswer())));
}
