// Numbers and times as people read them.

import { live } from "./live.js";

const counts = new Intl.NumberFormat("en");
const rates = new Intl.NumberFormat("en", { maximumFractionDigits: 1 });

/** @param {number} value */
export function count(value) {
  return counts.format(Math.round(value));
}

/** @param {number} perSecond */
export function rate(perSecond) {
  return `${rates.format(perSecond >= 100 ? Math.round(perSecond) : perSecond)}/s`;
}

/** @param {number} number @param {string} word @param {string} [plural] */
export function many(number, word, plural = `${word}s`) {
  return `${count(number)} ${number === 1 ? word : plural}`;
}

/** `customer=12, city=Bern` as an object. @param {string} text @returns {Record<string, string>} */
export function pairs(text) {
  const given = text.split(",").map((one) => one.trim()).filter(Boolean);
  return Object.fromEntries(given.map((one) => [one.split("=", 1)[0], one.includes("=") ? one.slice(one.indexOf("=") + 1) : ""]));
}

/** `3 messages wait`. @param {number} number */
export function waits(number) {
  return `${many(number, "message")} ${number === 1 ? "is" : "are"} waiting`;
}

/** Two parts at most: `2m 05s`. @param {number} seconds */
export function about(seconds) {
  const whole = Math.max(0, Math.floor(seconds));
  const two = (/** @type {number} */ part) => String(part).padStart(2, "0");
  if (seconds < 1) return `${Math.max(0, Math.round(seconds * 1000))} ms`;
  if (whole < 10) return `${seconds.toFixed(1)} s`;
  if (whole < 60) return `${whole} s`;
  if (whole < 3_600) return `${Math.floor(whole / 60)}m ${two(whole % 60)}s`;
  if (whole < 86_400) return `${Math.floor(whole / 3_600)}h ${two(Math.floor((whole % 3_600) / 60))}m`;
  return `${Math.floor(whole / 86_400)}d ${two(Math.floor((whole % 86_400) / 3_600))}h`;
}

/** @param {number | null | undefined} value */
export function bytes(value) {
  if (value === null || value === undefined) return "–";
  const names = ["B", "KiB", "MiB", "GiB", "TiB"];
  let [size, unit] = [value, 0];
  while (size >= 1024 && unit + 1 < names.length) [size, unit] = [size / 1024, unit + 1];
  return unit === 0 ? `${value} B` : `${size.toFixed(1)} ${names[unit]}`;
}

/** A time of the cluster in the zone of this browser, with its date unless that is today by the cluster's clock. @param {string | number | null | undefined} time */
export function clock(time) {
  if (!time) return "–";
  const date = new Date(time);
  const today = date.toDateString() === new Date(live.at || Date.now()).toDateString();
  const shown = date.toLocaleTimeString("en-GB");
  return today ? shown : `${date.getFullYear()}-${pad(date.getMonth() + 1)}-${pad(date.getDate())} ${shown}`;
}

/** @param {number} number */
function pad(number) {
  return String(number).padStart(2, "0");
}

/** @type {Record<string, string>} */
const REASONS = {
  rejected: "rejected by a consumer",
  expired: "expired",
  max_deliveries: "retries exhausted",
  max_length: "the queue was full",
};

/** Why a queue gave a message up. @param {string | null | undefined} reason */
export function death(reason) {
  return REASONS[reason ?? ""] ?? "failed permanently";
}
