// A topology from a file: first the plan, then the changes.

import { wholeBinding } from "./bindings.js";
import { action, confirmed, field, fill, h, named, scroll } from "./dom.js";
import { bytes, many } from "./format.js";
import { listed, queueLink, readerName, trouble } from "./forms.js";
import { lossWords } from "./losses.js";
import { lacks } from "./rights.js";
import { post } from "./server.js";
import { settingChange } from "./settings.js";

/**
 * @typedef {object} Change
 * @property {string} change @property {string} [queue] @property {string | null} group @property {string} [exchange] @property {import("./bindings.js").Binding} [binding]
 * @property {string} [schedule] @property {string} [policy] @property {boolean} [namespace] @property {{name: string, before: string, after: string}[]} settings @property {number} messages
 */

/** The command line reads no larger file. */
const FILE_BYTES_MAX = 16 << 20;
/** The kinds of change, the gravest first, each with its heading. */
const KINDS = [["delete", "Deleted"], ["update", "Changed"], ["create", "Created"]];
const SUBJECTS = ["queue", "group", "exchange", "binding", "schedule", "policy", "namespace"];

/** `2 queues, 1 binding`; empty if there is no change of this kind. @param {Change[]} changes @param {string} kind */
function counted(changes, kind) {
  const counts = SUBJECTS.map((subject) => changes.filter((one) => one.change === kind && (one.group ? subject === "group" : subject !== "group" && subject in one)).length);
  return SUBJECTS.flatMap((subject, place) => (counts[place] > 0 ? many(counts[place], subject, subject === "policy" ? "policies" : undefined) : [])).join(", ");
}

/** What a plan deletes, changes and creates, with counts. @param {Change[]} changes */
export function changeList(changes) {
  const line = (/** @type {Change} */ one) => h("li", {},
    one.binding ? ["binding ", wholeBinding(one.binding)] : one.namespace ? "the namespace" : one.schedule ? ["schedule ", named(one.schedule)]
      : one.policy ? ["policy ", named(one.policy)] : one.group ? readerName(one.queue ?? "", one.group) : [one.queue ? "queue " : "exchange ", named(one.queue ?? one.exchange ?? "")],
    one.messages > 0 && h("b", {}, `, which ${one.policy ? "deletes" : "has"} ${many(one.messages, "message")}`),
    one.settings.map((setting, place) => [place === 0 ? ". " : "; ", settingChange(setting)]));
  return KINDS.filter(([kind]) => counted(changes, kind) !== "").map(([kind, title]) => h("div", { class: `changes ${kind}` },
    h("p", {}, h("b", {}, `To be ${title.toLowerCase()}: ${counted(changes, kind)}`)),
    h("ul", {}, changes.filter((one) => one.change === kind).map(line))));
}

/** @param {string} namespace @param {() => Promise<void>} done */
export function importForm(namespace, done) {
  const plan = h("div", { class: "plan", role: "status" });
  /** The file as it was when it was chosen. @type {{name: string, base64: string} | null} */
  let file = null;
  let turn = 0;

  async function choose() {
    const [chosen] = picker.files;
    if (!chosen) return;
    [file, turn] = [null, turn + 1];
    const mine = turn;
    try {
      if (chosen.size > FILE_BYTES_MAX) throw new Error(`${chosen.name} has ${bytes(chosen.size)}, and a topology file at most ${bytes(FILE_BYTES_MAX)}: choose another file`);
      const base64 = await base64Of(chosen);
      if (mine !== turn) return;
      file = { name: chosen.name, base64 };
      await look();
    } catch (error) {
      fill(plan, trouble(error));
    } finally {
      // A browser tells of no change when the same file is chosen again, after a correction.
      picker.value = "";
    }
  }

  /** @param {unknown} [refusal] why the plan is made anew */
  async function look(refusal) {
    if (!file) return;
    turn += 1;
    const [mine, name] = [turn, file.name];
    const request = { namespace, file: file.base64, delete_others: others.checked };
    const title = (/** @type {string} */ words) => h("p", {}, h("b", {}, named(name)), words);
    fill(plan, title(" is being read."));
    const children = await post("topology/import", request).then(
      (told) => [title(told.changes.length > 0 ? ": nothing is changed yet." : ": nothing to change. The namespace matches the file."), offer(request, told)],
      (error) => [title(" cannot be imported:"), trouble(error)],
    );
    if (mine === turn) fill(plan, refusal !== undefined && trouble(refusal), children);
  }

  /** @param {object} request @param {{changes: Change[], losses: import("./losses.js").Loss[], plan: string}} told */
  function offer(request, { changes, losses, plan: agreed }) {
    if (changes.length === 0) return null;
    const deleted = counted(changes, "delete");
    const full = changes.filter((one) => one.messages > 0 && !one.policy).map((one) => one.queue ?? "");
    const byPolicies = changes.reduce((sum, one) => sum + (one.policy ? one.messages : 0), 0);
    const warnings = () => [losses.map(lossWords), byPolicies > 0 && h("p", { class: "bad" }, `The change of policies permanently deletes ${many(byPolicies, "message")}.`)];
    const deletes = deleted !== "" || losses.length > 0 || byPolicies > 0;
    const apply = async () => {
      const question = deleted ? ["Delete ", deleted, " of the namespace ", named(namespace), "? This cannot be undone."] : "Import the file?";
      if (deletes && !await confirmed([question, warnings()], "Delete and import")) return;
      try {
        await post("topology/import", { ...request, agreed });
      } catch (error) {
        await look(error);
        return;
      }
      const summary = KINDS.filter(([kind]) => counted(changes, kind) !== "").map(([kind, title]) => ` ${title}: ${counted(changes, kind)}.`);
      fill(plan, h("p", {}, "Imported.", summary));
      await done();
    };
    return [
      scroll("the plan", changeList(changes)), warnings(),
      full.length > 0
        ? h("p", { class: "bad" }, "An import does not delete a queue that has messages. Declare ", listed(full, (name) => queueLink(namespace, name)), " in the file, or delete the messages first.")
        : h("p", {}, action(`Make ${many(changes.length, "change")}`, apply, { class: deletes ? "danger" : "primary", refused: lacks("operate", { namespace, group: null }) && lacks("configure", { namespace }) }), deletes ? null : h("small", {}, " Nothing is deleted.")),
    ];
  }

  const picker = h("input", { type: "file", onchange: choose });
  const others = h("input", { type: "checkbox", onchange: () => look() });
  return h("div", {}, h("div", { class: "form" }, field("Topology file", picker, "as “ticketrail topology export” writes it")),
    h("label", { class: "check" }, others, "Also delete the queues, exchanges, bindings and schedules that the file does not declare, and other policies if it declares any"), plan);
}

/** The bytes of a file as they are: the console reads its encoding. @param {File} file @returns {Promise<string>} */
function base64Of(file) {
  return new Promise((resolve, reject) => {
    const reader = new FileReader();
    reader.onload = () => resolve(String(reader.result).split(";base64,")[1] ?? "");
    reader.onerror = () => reject(new Error(`${file.name} cannot be read: ${reader.error?.message}`));
    reader.readAsDataURL(file);
  });
}
