// Putting a line of "Needs attention" aside, for all who look. The console's server keeps that in a label of the queue or exchange.

import { field, form, h, named } from "./dom.js";
import { clock } from "./format.js";
import { live } from "./live.js";
import { post } from "./server.js";

/** @typedef {{from: string, until: string, zone: string}} Hours times of day as `HH:MM`; they may span midnight */
/** @typedef {{note: string, until?: string, daily?: Hours, lost?: number}} Aside with none of its ends it lasts until it is taken back */
/** @typedef {import("./needs.js").Need} Need */

/** As the server allows. */
const NOTE_CHARS_MAX = 200;
const MORNING_HOUR = 6;
const ZONE = Intl.DateTimeFormat().resolvedOptions().timeZone;

/** What tells the time of day in each zone; null for a zone that this browser does not know. @type {Map<string, Intl.DateTimeFormat | null>} */
const clocks = new Map();

/** Whether a line is put aside at this moment. The server has judged all but the hours of the day. @param {Need} need */
export function isAside({ aside }) {
  return aside !== null && (!aside.daily || isWithin(aside.daily, live.at));
}

/** Whether a time lies in these hours, by the rules of their zone. It never does in an unknown zone. @param {Hours} hours @param {number} at */
export function isWithin({ from, until, zone }, at) {
  if (!clocks.has(zone)) {
    try {
      clocks.set(zone, new Intl.DateTimeFormat("en-GB", { timeZone: zone, hour: "2-digit", minute: "2-digit", hourCycle: "h23" }));
    } catch {
      clocks.set(zone, null);
    }
  }
  const now = clocks.get(zone)?.format(at);
  return now !== undefined && (from < until ? from <= now && now < until : from <= now || now < until);
}

/** Until when, and why. @param {Aside} aside @param {boolean} holds false outside its hours */
export function asideWords({ note, until, daily, lost }, holds) {
  const zone = daily && daily.zone !== ZONE ? ` (${daily.zone})` : "";
  const end = daily ? `${holds ? "every day" : "only"} from ${daily.from} to ${daily.until}${zone}`
    : until ? `until ${clock(until)}` : lost === undefined ? "until it is unsnoozed" : "until it loses another message";
  return [`Snoozed ${end}`, note ? [": “", named(note), "”"] : "."];
}

/** @param {Need} need */
export async function takeBack(need) {
  await post("needs/back", lineOf(need));
}

/** Asks why and until when, in a dialog that does the rest. @param {Need} need @param {any[]} sentence */
export function putAside(need, sentence) {
  const known = need.aside;
  const note = h("input", { maxlength: NOTE_CHARS_MAX, placeholder: "backlog expected until 6:00", value: known?.note ?? "", autofocus: true });
  const once = h("input", { type: "datetime-local", "aria-label": "Until when", value: nextMorning() });
  const from = h("input", { type: "time", "aria-label": "Every day from", value: known?.daily?.from ?? "22:00" });
  const until = h("input", { type: "time", "aria-label": "Every day until", value: known?.daily?.until ?? "06:00" });
  const zone = known?.daily?.zone ?? ZONE;
  const ends = [
    (need.kind === "unroutable" || need.kind === "cut") && end("Until it loses another message", [], () => ({ lost: need.messages })),
    end("Until", [once], () => ({ until: moment(once.value) })),
    end("Every day from", [from, " to ", until, h("small", {}, zone)], () => ({ daily: { from: from.value, until: until.value, zone } })),
    end("Until it is unsnoozed", [], () => ({})),
  ].filter((one) => one !== false);
  ends[0].radio.checked = true;

  const send = async () => {
    const chosen = ends.find((one) => one.radio.checked) ?? ends[0];
    await post("needs/aside", { ...lineOf(need), aside: { note: note.value.trim(), ...chosen.read() } });
    dialog.close();
  };
  const dialog = h("dialog", { class: "put-aside", "aria-label": "Snooze a problem", onclose: () => dialog.remove() }, form(send,
    h("p", {}, sentence),
    field("Reason", note),
    h("fieldset", {}, h("legend", {}, "Duration"), ends.map((one) => one.element)),
    h("p", { class: "note" }, "The problem is snoozed for all users. Other problems of ", named(need.group ?? need.queue ?? need.exchange ?? ""), " are still shown."),
    h("p", { class: "buttons" },
      h("button", { type: "submit", class: "primary" }, "Snooze it"),
      h("button", { type: "button", onclick: () => dialog.close() }, "Cancel"))));
  document.body.append(dialog);
  dialog.showModal();
}

/** One of the ends to choose from. Whoever changes its controls has chosen it. @param {string} words @param {any[]} controls @param {() => Partial<Aside>} read */
function end(words, controls, read) {
  const radio = h("input", { type: "radio", name: "end" });
  const oninput = () => {
    radio.checked = true;
  };
  return { radio, read, element: h("p", { oninput }, h("label", {}, radio, h("span", {}, words)), controls) };
}

/** @param {Need} need */
function lineOf({ namespace, queue, group, exchange, kind }) {
  return { namespace, queue, group, exchange, kind };
}

/** The next 6:00 that is a minute away by the cluster's clock, in this browser's zone, as a control has it. */
function nextMorning() {
  const morning = new Date(live.at + 60_000);
  if (morning.getHours() >= MORNING_HOUR) morning.setDate(morning.getDate() + 1);
  morning.setHours(MORNING_HOUR, 0, 0, 0);
  return new Date(morning.getTime() - morning.getTimezoneOffset() * 60_000).toISOString().slice(0, "2026-01-31T06:00".length);
}

/** A time of this browser's zone in UTC. @param {string} local */
function moment(local) {
  const time = new Date(local);
  if (Number.isNaN(time.getTime())) throw new Error("“Until” needs a date and a time.");
  return time.toISOString();
}
