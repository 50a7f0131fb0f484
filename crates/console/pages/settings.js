// The settings of a queue: changed in a form, which says what would change before it does.

import { action, field, fill, h } from "./dom.js";
import { post } from "./server.js";

/** @typedef {{name: string, label: string, kind: "seconds" | "number" | "queue" | "flag" | string[], hint?: string}} Setting */

/** What the words of the API mean. @type {Record<string, string>} */
const WORDS = {
  drop: "it is removed", park: "it stays here, parked",
  reject_publish: "it refuses new messages", drop_head: "it drops the oldest", dead_letter_head: "the oldest are dead letters",
};

/** @type {Setting[]} */
const SETTINGS = [
  { name: "lease_seconds", label: "Lease, in seconds", kind: "seconds", hint: "how long a consumer may stay silent about a message" },
  { name: "max_deliveries", label: "Deliveries until it is given up", kind: "number", hint: "0 is never; empty: 10 with a dead-letter queue, else never" },
  { name: "dead_letter", label: "Dead-letter queue", kind: "queue", hint: "empty: parked after too many failures; dropped when expired, and by default when rejected" },
  { name: "on_reject", label: "What a consumer rejects without one", kind: ["drop", "park"] },
  { name: "message_ttl_seconds", label: "Messages expire after, in seconds", kind: "seconds", hint: "empty: never" },
  { name: "max_messages", label: "Most messages", kind: "number", hint: "empty: any number" },
  { name: "max_bytes", label: "Most bytes", kind: "number", hint: "empty: any number" },
  { name: "overflow", label: "When it is full", kind: ["reject_publish", "drop_head", "dead_letter_head"] },
  { name: "messages_per_second", label: "Deliveries a second", kind: "seconds", hint: "empty: any number" },
  { name: "idle_expiry_seconds", label: "Deleted when unused for, in seconds", kind: "seconds", hint: "empty: never" },
  { name: "single_active_consumer", label: "One consumer at a time", kind: "flag" },
];

/** @param {{namespace: string, queue: string}} of */
export function settingsForm(of) {
  /** @type {Record<string, any>} */
  let known = {};
  const controls = SETTINGS.map((setting) => [setting, control(setting)]);
  const preview = h("ul", { class: "changes", role: "status" });
  const apply = h("span");

  /** What differs from what is set. */
  function changes() {
    const given = controls.map(([setting, input]) => [setting.name, read(setting, input)]);
    return Object.fromEntries(given.filter(([name, value]) => !same(value, written(known, name))));
  }

  async function look() {
    const settings = changes();
    const told = await post("queue/settings", { ...of, settings, preview: true });
    const lines = told.changes.flatMap((/** @type {any} */ change) => change.settings)
      .map((/** @type {any} */ one) => h("li", {}, `${one.name}: ${one.before} → ${one.after}`));
    fill(preview, lines.length > 0 ? lines : h("li", {}, "Nothing would change."));
    fill(apply, lines.length > 0 ? action("Change it", async () => {
      await post("queue/settings", { ...of, settings });
      fill(preview, h("li", {}, "Changed."));
      fill(apply);
      // Not nothing: the next look would write over what somebody types until then.
      known = { ...known, ...settings };
    }) : null);
  }

  return {
    element: h("details", {}, h("summary", {}, "See and change them"),
      h("div", { class: "form" }, controls.map(([setting, input]) => field(setting.label, input, setting.hint)),
        action("What would change?", look), preview, apply)),
    /** Shows them, unless somebody is changing them. @param {Record<string, any>} settings */
    show(settings) {
      if (Object.keys(known).length > 0 && Object.keys(changes()).length > 0) return;
      known = settings;
      for (const [setting, input] of controls) write(setting, input, written(settings, setting.name));
    },
  };
}

/** @param {Setting} setting */
function control(setting) {
  if (Array.isArray(setting.kind)) return h("select", {}, setting.kind.map((word) => h("option", { value: word }, WORDS[word])));
  if (setting.kind === "flag") return h("input", { type: "checkbox" });
  if (setting.kind === "queue") return h("input", { maxlength: 255 });
  return h("input", { type: "number", min: 0, step: setting.kind === "seconds" ? "any" : 1 });
}

/** The value of a setting as a control has it. @param {Record<string, any>} settings @param {string} name */
function written(settings, name) {
  const value = settings[name] ?? null;
  // One that goes to an exchange is changed by `ticketrail queue update`.
  return name === "dead_letter" ? (value?.routing_key ?? null) : value;
}

/** @param {Setting} setting @param {any} input */
function read(setting, input) {
  if (setting.kind === "flag") return input.checked;
  if (Array.isArray(setting.kind)) return input.value;
  if (input.value === "") return null;
  return setting.kind === "queue" ? { exchange: "", routing_key: input.value } : Number(input.value);
}

/** @param {Setting} setting @param {any} input @param {any} value */
function write(setting, input, value) {
  if (setting.kind === "flag") input.checked = value;
  else input.value = value ?? "";
}

/** @param {any} value @param {any} before */
function same(value, before) {
  return value !== null && typeof value === "object" ? value.routing_key === before : value === before;
}
