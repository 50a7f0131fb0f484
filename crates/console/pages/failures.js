// Failed deliveries, as people read them.

import { h, named } from "./dom.js";
import { many } from "./format.js";

/** @typedef {{count: number, kind: string, reason: string | null}} Failures */

/** @type {Record<string, string>} */
const KINDS = {
  nacked: "the consumer sent a nack",
  rejected: "the consumer rejected it",
  lease_expired: "the lease expired before the consumer answered",
  consumer_lost: "the consumer was lost during processing",
};

/** How a delivery failed. @param {string | null | undefined} kind */
export function howItFailed(kind) {
  return KINDS[kind ?? ""] ?? "no failure is recorded";
}

/** Whether a consumer that failed in this way could have said why. @param {string | null | undefined} kind */
export function couldSayWhy(kind) {
  return kind === "nacked" || kind === "rejected";
}

/** A consumer's own words. @param {string} reason */
export function quoted(reason) {
  return h("span", { class: "reason" }, "“", named(reason), "”");
}

/** `failed 3 times: “no such customer”`. @param {Failures} failures */
export function failureWords({ count, kind, reason }) {
  return [`failed ${count === 1 ? "once" : many(count, "time")}: `, reason ? quoted(reason) : howItFailed(kind)];
}

/** How consumers say why. */
export function howToSayWhy() {
  return h("p", { class: "note" }, "A consumer can say why it failed: it sends ", h("code", {}, "failure_reason"), " with its nack or reject. ",
    h("code", {}, "ticketrail consume --exec"), " and the workers of the Rust library do that automatically.");
}
