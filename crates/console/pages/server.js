// What pages ask of the console's server.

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

/**
 * @param {string} path
 * @param {Record<string, string | number | undefined | null>} [query]
 * @returns {Promise<any>}
 */
export function get(path, query = {}) {
  const given = Object.entries(query).filter(([, value]) => value !== undefined && value !== null && value !== "");
  const search = new URLSearchParams(given.map(([name, value]) => [name, String(value)]));
  return ask(`/api/${path}?${search}`, {});
}

/**
 * @param {string} path
 * @param {unknown} body
 * @returns {Promise<any>}
 */
export function post(path, body) {
  const headers = { "content-type": "application/json" };
  return ask(`/api/${path}`, { method: "POST", headers, body: JSON.stringify(body) });
}

/** @param {string} address @param {RequestInit} options */
async function ask(address, options) {
  let response;
  try {
    response = await fetch(address, options);
  } catch {
    throw new Refused({ message: "the console does not answer: does it still run?", reason: "NO_CONSOLE" });
  }
  const text = await response.text();
  let told;
  try {
    told = JSON.parse(text);
  } catch {
    told = { message: text.trim() || response.statusText };
  }
  if (!response.ok) throw new Refused(told);
  return told;
}
