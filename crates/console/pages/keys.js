// The keys that wait in a queue or a group: since when, how many messages, and for which one. A held key has the ways to free it.

import { action, confirmed, field, fill, h, named, refill, scroll } from "./dom.js";
import { failureWords } from "./failures.js";
import { about, clock, count, many } from "./format.js";
import { live } from "./live.js";
import { messageLink } from "./message-list.js";
import { lacks } from "./rights.js";
import { get, post } from "./server.js";

/** @typedef {import("./message-list.js").QueueName} QueueName */
/** @typedef {{key: string, waiting: number, since: string | null, held: boolean, head: any}} Key */
/** Starts a job on a parked message, and says `words` once it has begun. @typedef {(path: string, key: Key, words: string) => Promise<void>} Free */

const SHOWN = { wait: "the longest wait first", count: "the most messages first", held: "only blocked keys" };
/** What the message that a key waits for does. @type {Record<string, string>} */
const STATES = { "ready": "is waiting for a worker", "in flight": "is in flight", "delayed": "is waiting for a retry", "parked": "failed permanently and blocks the key" };

/**
 * The section is hidden until the queue has had a key.
 * @param {QueueName} of
 * @returns {{element: HTMLElement, show: (stats: any) => Promise<void>}}
 */
export function keysSection(of) {
  const [summary, rest, said, body] = [h("p"), h("p", { class: "note" }), h("p", { class: "said", role: "status" }), h("tbody")];
  const order = h("select", { onchange: look }, Object.entries(SHOWN).map(([value, words]) => h("option", { value }, words)));
  const only = h("input", { type: "search", placeholder: "exact ordering key", spellcheck: "false", onchange: look });
  const heads = [["Ordering key"], ["Has waited", "whole"], ["Waiting messages", "number"], ["Waiting for"]];
  const table = scroll("waiting ordering keys", h("table", { class: "workers keys" },
    h("thead", {}, h("tr", {}, heads.map(([title, kind]) => h("th", { scope: "col", class: kind }, title)))), body));
  const element = h("div", { hidden: true }, h("h2", { id: "keys", tabindex: -1 }, "Waiting ordering keys"), summary,
    h("p", { class: "bar" }, field("Which keys", order), field("Only the key", only)), table, rest, said);
  /** By key and message. @type {Map<string, ReturnType<typeof keyRow>>} */
  let rows = new Map();
  let asked = 0;

  async function look() {
    const mine = asked += 1;
    const { keys = [], total = 0, error } = await get("keys", { ...of, show: order.value, key: only.value }).catch((failed) => ({ error: failed.message }));
    if (mine !== asked) return;
    const before = rows;
    rows = new Map(keys.map((/** @type {Key} */ key) => {
      const id = JSON.stringify([key.key, key.head?.offset, key.held]);
      const row = before.get(id) ?? keyRow(of, key, free);
      row.show(key);
      return [id, row];
    }));
    refill(body, [...rows.values()].map((row) => row.element));
    table.hidden = keys.length === 0;
    refill(rest, error ? `Currently unavailable: ${error}` : keys.length === 0 ? "No matching key is waiting." : total > keys.length && `${count(total - keys.length)} more are not listed.`);
  }

  /** A button goes with its row, so the outcome is told below the table. @type {Free} */
  async function free(path, { key, head }, words) {
    await post(path, { ...of, which: { ids: [head.message_id], offsets: [head.offset] } });
    fill(said, `Message ${head.message_id} of the key `, named(key), ` ${words}.`);
  }

  return {
    element,
    async show({ keys, waiting_for_key: waiting, held_keys: held }) {
      element.hidden &&= keys === 0 || lacks("peek", { namespace: of.namespace, queue: of.queue }) !== null;
      if (element.hidden) return;
      refill(summary, `${many(keys, "key")} here; ${many(waiting, "message")} behind an earlier one of the same key.`,
        held > 0 && h("b", {}, ` ${many(held, "key")} ${held === 1 ? "is" : "are"} blocked until an operator intervenes.`));
      await look();
    },
  };
}

/** A row whose link and buttons last while its figures change. @param {QueueName} of @param {Key} key @param {Free} free */
function keyRow(of, key, free) {
  const { head } = key;
  const [age, behind, state] = [h("td", { class: "whole" }), h("td", { class: "number" }), h("span")];
  const href = head && messageLink(of.namespace, of.queue, head.message_id, head.offset, of.group);
  const giveUp = async () => {
    const question = [of.group ? `Skip message ${head.message_id} in this group?` : `Permanently delete message ${head.message_id}?`, " The key ", named(key.key), " continues without it."];
    if (await confirmed(question, "Continue without it")) await free("letters/delete", key, of.group ? "is skipped" : "is deleted");
  };
  const refused = lacks("operate", of);
  const ways = key.held && h("p", { class: "bar" }, action("Retry it", () => free("letters/redrive", key, "is redriven to its original position"), { refused: lacks("redrive", of) }),
    h("a", { href: `${href}#change` }, "Correct or move it"), action(of.group ? "Skip it…" : "Delete it…", giveUp, { class: "danger", refused }));
  return {
    element: h("tr", {}, h("td", {}, h("b", {}, named(key.key))), age, behind, h("td", {}, head && h("a", { href }, `message ${head.message_id}`), " ", state, ways)),
    /** @param {Key} now */
    show({ since, waiting, head: now }) {
      refill(age, since ? [about(((live.at || Date.now()) - Date.parse(since)) / 1000), h("small", {}, `, since ${clock(since)}`)] : "–");
      refill(behind, count(waiting));
      refill(state, now && (STATES[now.state] ?? now.state), now?.failures && [". It ", failureWords(now.failures)]);
    },
  };
}
