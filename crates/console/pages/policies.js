// The policies of a namespace. The cluster does not refuse one that deletes messages, so each change is previewed first.

import { action, confirmed, field, fill, form, h, named, refill, scroll } from "./dom.js";
import { many } from "./format.js";
import { above, folded, listed, numberIn, readerLink, readerName, trouble } from "./forms.js";
import { labelList } from "./labels.js";
import { settingValue } from "./policy-values.js";
import { lacks } from "./rights.js";
import { get, poll, post } from "./server.js";
import { policyFields, settingChange } from "./settings.js";
import { plainTable } from "./users.js";

/** @typedef {{name: string, pattern: string, priority: number, applies_to: string, settings: Record<string, any>, labels: Record<string, string>}} Policy */
/** @typedef {{matched_queues: number, changed_queues: number, deleted_messages: number, dead_lettered_messages: number, queues: import("./import.js").Change[]}} Effect */

const LOOK_EVERY_MS = 5_000;

/** What a policy can apply to, each with its words. @type {Record<string, [string, import("./settings.js").Owner]>} */
const SCOPES = {
  queues: ["work queues", "queue"],
  classic_queues: ["work queues other than quorum queues", "queue"],
  quorum_queues: ["quorum queues of AMQP", "queue"],
  streams: ["streams", "stream"],
  groups: ["consumer groups, by their stream's name", "group"],
};

/** @param {string} namespace @returns {{element: HTMLElement, look: () => Promise<void>, close: () => void}} */
export function policiesSection(namespace) {
  const unseen = lacks("watch", { namespace, queue: "*" });
  if (unseen) return { element: h("p", { class: "note" }, `Listing them ${unseen}.`), look: async () => {}, close: () => {} };
  const [list, said] = [h("div"), h("div", { role: "status" })];
  const creating = folded("Create a policy", () => policyForm(namespace, null, look));
  let shown = "";

  async function look() {
    try {
      const { policies } = await get("policies", { namespace });
      creating.hidden = false;
      // New buttons would lose the focus, and the error that stands beside one.
      if (JSON.stringify(policies) === shown) return;
      shown = JSON.stringify(policies);
      refill(list, policies.length > 0 ? plainTable("policies", ["Policy", "Pattern", "Applies to", "Priority", "Settings", "Actions"], policies.map(cells))
        : h("p", {}, "There is no policy. A policy gives settings to all queues whose names match a pattern, now and later."));
    } catch (error) {
      shown = "";
      creating.hidden = error.reason === "NOT_YET";
      refill(list, creating.hidden ? h("p", { class: "note" }, "Policies are available once all nodes run release 0.5.0 or later.") : trouble(error));
    }
  }

  /** @param {Policy} policy */
  function cells(policy) {
    const refused = refusal(namespace);
    const values = Object.entries(policy.settings).map(([name, value]) => h("li", {}, settingValue(name, value)));
    const edit = async () => above("Edit the policy", policyForm(namespace, policy, look));
    return [
      [named(policy.name), labelList(policy.labels)], policy.pattern === "" ? "every name" : h("code", {}, named(policy.pattern)),
      SCOPES[policy.applies_to]?.[0] ?? policy.applies_to, String(policy.priority),
      values.length > 0 ? h("ul", {}, values) : "none, so its queues are exempt from the policies below",
      [action("Edit…", edit, { "aria-label": `Edit the policy ${policy.name}`, refused }), " ",
        action("Delete…", () => remove(policy), { "aria-label": `Delete the policy ${policy.name}`, refused })],
    ];
  }

  /** @param {Policy} policy */
  async function remove({ name }) {
    fill(said);
    const { effect } = await post("policy/delete", { namespace, name, preview: true });
    const question = ["Delete the policy ", named(name), "? Its queues go back to their own settings, or follow the next policy that matches. ",
      `This changes ${many(effect.changed_queues, "queue")}. `, lossesOf(effect)];
    if (!await confirmed(question, "Delete it")) return;
    const done = await post("policy/delete", { namespace, name });
    fill(said, h("p", {}, "The policy ", named(name), " was deleted. ", outcome(done.effect)));
    await look();
  }

  return { element: h("div", {}, list, said, creating), look, close: poll(LOOK_EVERY_MS, look) };
}

/** Why the user may not change policies, or null. @param {string} namespace */
function refusal(namespace) {
  const all = { namespace, queue: "*" };
  return lacks("configure", all) ?? lacks("consume", all) ?? lacks("publish", all);
}

/** @param {string} namespace @param {Policy | null} old @param {() => Promise<void>} done */
function policyForm(namespace, old, done) {
  const name = h("input", { value: old?.name ?? "", disabled: old !== null, placeholder: "ten-tries", spellcheck: "false" });
  const pattern = h("input", { value: old?.pattern ?? "", placeholder: "every name", spellcheck: "false" });
  const priority = h("input", { type: "number", step: 1, value: old?.priority ?? "", placeholder: "0" });
  const scope = h("select", { value: old?.applies_to ?? "queues", oninput: () => fill(settings, fields().element) },
    Object.entries(SCOPES).map(([value, [words]]) => h("option", { value }, words)));
  const [settings, plan] = [h("div"), h("div", { class: "plan", role: "status" })];
  /** The controls for each kind of owner, so that what was typed survives a change of mind. @type {Record<string, ReturnType<typeof policyFields>>} */
  const made = {};
  const fields = () => (made[SCOPES[scope.value][1]] ??= policyFields(namespace, SCOPES[scope.value][1], old?.settings ?? {}));
  let turn = 0;
  const outdate = () => {
    fill(plan);
    return turn += 1;
  };

  async function look() {
    const mine = outdate();
    // A policy is replaced together with its labels.
    const policy = { namespace, name: name.value, pattern: pattern.value, priority: numberIn(priority) ?? 0, applies_to: scope.value, settings: fields().read(), labels: old?.labels ?? {} };
    const { effect, already_existed: exists } = await post("policy/set", { ...policy, preview: true });
    if (mine !== turn) return;
    const apply = async () => {
      const set = await post("policy/set", policy);
      fill(plan, h("p", {}, "The policy is set. ", outcome(set.effect)));
      await done();
    };
    const replaces = exists && !old;
    const isGrave = replaces || effect.deleted_messages + effect.dead_lettered_messages > 0;
    fill(plan, replaces && h("p", { class: "bad" }, "This replaces the existing policy ", named(policy.name), "."),
      h("p", {}, `${many(effect.matched_queues, "queue")} would follow it, and ${many(effect.changed_queues, "queue")} would change. `, lossesOf(effect)),
      changedQueues(namespace, effect), h("p", {}, action("Set the policy", apply, { class: isGrave ? "danger" : "primary" })));
  }

  fill(settings, fields().element);
  const controls = h("div", { oninput: outdate },
    h("div", { class: "form" }, field("Name of the policy", name), field("Pattern", pattern, "a regular expression, such as ^jobs\\."), field("Applies to", scope),
      field("Priority", priority, "a queue follows only the highest that matches")),
    settings);
  return form(null, controls, action("What would change?", look, { class: "primary", refused: refusal(namespace) }), plan);
}

/** What a change would do to stored messages. @param {Effect} effect */
function lossesOf({ deleted_messages: deleted, dead_lettered_messages: dead, queues }) {
  const losers = queues.filter((one) => one.messages > 0);
  return [
    deleted === 0 ? "It deletes no stored message."
      : h("b", { class: "bad" }, `It permanently deletes ${many(deleted, "message")} from `, listed(losers, (one) => readerName(one.queue, one.group)), "."),
    dead > 0 && [" ", h("b", { class: "bad" }, `It dead-letters ${many(dead, "message")}.`)],
  ];
}

/** @param {string} namespace @param {Effect} effect */
function changedQueues(namespace, { queues, changed_queues: total }) {
  const line = (/** @type {import("./import.js").Change} */ one) => h("li", {}, readerLink(namespace, one.queue ?? "", one.group),
    one.messages > 0 && h("b", {}, ` loses ${many(one.messages, "message")}`),
    one.settings.map((setting, place) => [place === 0 ? ". " : "; ", settingChange(setting)]));
  return total > 0 && scroll("the queues that change", h("ul", {}, queues.map(line), total > queues.length && h("li", {}, `Not listed: ${many(total - queues.length, "queue")}.`)));
}

/** @param {Effect} effect */
function outcome({ changed_queues: changed, deleted_messages: deleted, dead_lettered_messages: dead }) {
  return [`${many(changed, "queue")} changed`, deleted > 0 && `, ${many(deleted, "message")} deleted`, dead > 0 && `, ${many(dead, "message")} dead-lettered`, "."];
}
