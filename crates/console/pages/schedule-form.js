// The form that creates or changes a schedule. The cluster checks the values, and its refusal is shown at the field that it names.

import { action, field, fill, form, h } from "./dom.js";
import { headersEditor, nameInput } from "./forms.js";
import { contentFields } from "./publish.js";
import { lacks } from "./rights.js";
import { post } from "./server.js";

/** @typedef {import("./schedule.js").Schedule} Schedule */

/** The policies for missed occurrences, each with what it publishes. @type {Record<string, string>} */
export const MISSED = { once: "the last one", skip: "none", all: "all, up to 1,000" };

/**
 * @param {string} namespace
 * @param {Schedule | null} old null creates a schedule
 * @param {(schedule: Schedule) => void} done
 */
export function scheduleForm(namespace, old, done) {
  const was = old?.settings ?? { zone: Intl.DateTimeFormat().resolvedOptions().timeZone, on_missed: "once" };
  const text = (/** @type {string | null} */ value, /** @type {string} */ placeholder) => h("input", { value: value ?? "", placeholder, spellcheck: "false", autocomplete: "off" });
  const select = (/** @type {string} */ value, /** @type {Record<string, string>} */ options) =>
    h("select", { value, oninput: follow }, Object.entries(options).map(([one, words]) => h("option", { value: one }, words)));
  const [name, cron, zone, every, key] = [text("", "nightly"), text(was.cron, "0 2 * * *"), text(was.zone, "UTC"), text(was.every, "5m"), text(was.routing_key, "a routing key")];
  const repeats = select(was.every ? "every" : "cron", { cron: "by a cron expression", every: "at an interval" });
  const kind = select(was.exchange ? "exchange" : "queue", { queue: "a queue", exchange: "an exchange" });
  const to = nameInput(namespace, () => kind.value);
  to.input.value = was.exchange ?? was.queue ?? "";
  const [missed, skips] = [select(was.on_missed, MISSED), h("input", { type: "checkbox", checked: was.skip_overlapping ?? false })];
  const [content, headers] = [contentFields(true, was.message), headersEditor(was.message?.header_texts)];
  zone.setAttribute("list", "zones");
  const zones = h("datalist", { id: "zones" }, Intl.supportedValuesOf("timeZone").map((value) => h("option", { value })));

  /** The fields, by the names that refusals give them. @type {Record<string, HTMLElement>} */
  const fields = {
    name: field("Name of the schedule", name),
    cron: field("Cron expression", cron, "minute, hour, day of the month, month, day of the week"),
    zone: field("Time zone", zone),
    every: field("Interval", every, "such as 30s, 5m or 1h30m"),
    target: field("", to.element),
    routing_key: field("Routing key", key),
    skip_overlapping: field("Skip an occurrence while the previous message is not done", skips),
    headers: headers.element,
    ...content.fields,
  };
  const mistake = h("small", { class: "bad lines", id: "mistake", role: "alert" });

  function follow() {
    [fields.cron.hidden, fields.zone.hidden, fields.every.hidden] = [repeats.value !== "cron", repeats.value !== "cron", repeats.value === "cron"];
    fields.routing_key.hidden = kind.value === "queue";
    fill(fields.target.firstChild, `Name of the ${kind.value}`);
  }

  /** @param {import("./server.js").Refused} error @returns {HTMLElement | undefined} */
  function fieldOf({ reason, field: path }) {
    if (["QUEUE_NOT_FOUND", "EXCHANGE_NOT_FOUND"].includes(reason)) return fields.target;
    if (reason === "ALREADY_EXISTS") return fields.name;
    // A path such as `settings.message.headers[2].key`: its last known part counts.
    const part = (path ?? "").split(/[^a-z_]+/).findLast((one) => one in fields || ["exchange", "queue", "message"].includes(one));
    if (part === "exchange" || part === "queue" || (part === "routing_key" && kind.value === "queue")) return fields.target;
    return fields[part === "message" ? "body" : part ?? ""];
  }

  const message = () => ({ ...content.read(), headers: headers.read() });
  const untouched = was.message && JSON.stringify(message());

  async function save() {
    mistake.remove();
    for (const control of element.querySelectorAll("[aria-invalid]")) for (const mark of ["aria-invalid", "aria-describedby"]) control.removeAttribute(mark);
    const request = {
      namespace, name: old?.name ?? name.value, etag: old?.etag,
      ...(repeats.value === "cron" ? { cron: cron.value.trim(), zone: zone.value.trim() } : { every: every.value.trim() }),
      ...(kind.value === "queue" ? { queue: to.input.value } : { exchange: to.input.value, routing_key: key.value }),
      on_missed: missed.value, skip_overlapping: skips.checked,
      // A form cannot hold every header exactly, so a message that nobody has edited is not sent back.
      message: JSON.stringify(message()) === untouched ? null : message(),
    };
    try {
      done(await post(old ? "schedule/update" : "schedule/create", request));
    } catch (error) {
      if (error.reason === "ETAG_MISMATCH") throw new Error("somebody has changed, paused or resumed the schedule meanwhile: close this form and edit it again");
      const at = fieldOf(error);
      const control = at?.querySelector("input, textarea");
      if (!control?.checkVisibility()) throw error;
      // Beside its field, the message need not name it.
      fill(mistake, error.message.replace(/^`[\w.]+` must/, "It must"));
      at.append(mistake);
      control.setAttribute("aria-invalid", "true");
      control.setAttribute("aria-describedby", mistake.id);
      control.focus();
    }
  }

  follow();
  const element = form(null,
    h("div", { class: "form" }, !old && fields.name, field("It repeats", repeats), fields.cron, fields.zone, fields.every, zones),
    h("div", { class: "form" }, field("It publishes to", kind), fields.target, fields.routing_key),
    h("div", { class: "form" }, field("Of occurrences missed in an outage, publish", missed), fields.skip_overlapping),
    old && !was.message && h("p", { class: "bad" }, "You may not read its message. Saving replaces it with the one below."),
    content.body, headers.element, content.properties,
    action(old ? "Save" : "Create the schedule", save, { class: "primary", refused: lacks("configure", { namespace, queue: old?.name }) }));
  return element;
}
