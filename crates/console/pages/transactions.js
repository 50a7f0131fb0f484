// The transactions of Kafka's producers that hold back the readers of a stream, each with a button that aborts it.

import { action, confirmed, fill, h, named, refill, scroll } from "./dom.js";
import { about, clock, many } from "./format.js";
import { live } from "./live.js";
import { lacks } from "./rights.js";
import { get, post } from "./server.js";

/** @typedef {{namespace: string, queue: string}} QueueName */
/**
 * @typedef {object} Transaction
 * @property {string} transactional_id @property {string | null} user @property {"open" | "aborting"} state @property {number} began_index
 * @property {string} began_at @property {string | null} times_out_at @property {string[]} streams @property {number} unlisted_streams
 */

/** Healthy producers have younger transactions all the time, which would make the page jump. */
const SHOWN_FROM_SECONDS = 5;

/** @param {string} time */
const secondsSince = (time) => ((live.at || Date.now()) - Date.parse(time)) / 1000;

/**
 * The section is hidden while no transaction has held the readers back for some seconds.
 * @param {QueueName} of
 * @returns {{element: HTMLElement, show: (stats: {held_back: number}) => Promise<void>}}
 */
export function transactionsSection(of) {
  const [body, trouble, said] = [h("tbody"), h("p", { class: "note" }), h("p", { class: "said", role: "status" })];
  const heads = ["Transactional id", "User", "Open for", "Times out", "Action"].map((title) => h("th", { scope: "col" }, title));
  const section = h("div", { hidden: true }, h("h2", {}, "Open transactions"),
    h("p", {}, "Readers wait at the first record of the oldest of these transactions of Kafka producers, until it is committed or aborted."),
    scroll("open transactions", h("table", { class: "workers" }, h("thead", {}, h("tr", {}, heads)), body)), trouble);
  /** @type {Map<string, ReturnType<typeof transactionRow>>} */
  let rows = new Map();

  /** A button goes with its row, so the outcome is told below the section. @param {Transaction} one */
  async function abort({ transactional_id, user, began_index, streams, unlisted_streams }) {
    const question = ["Abort the transaction of ", named(transactional_id), `? Its records in ${many(streams.length + unlisted_streams, "stream")} are removed,`,
      " and its producer is fenced. A program that would commit it later, as Flink does after a restart, loses these records."];
    if (!await confirmed(question, "Abort it")) return;
    await post("transaction/abort", { namespace: of.namespace, transactional_id, user, began_index });
    fill(said, "The transaction of ", named(transactional_id), " was aborted.");
  }

  /** @param {{held_back: number}} stats */
  async function show(stats) {
    const { transactions = [], error } = stats.held_back > 0 ? await get("stream/transactions", of).catch((failed) => ({ error: failed.message })) : {};
    const before = rows;
    rows = new Map();
    for (const one of transactions) {
      if (secondsSince(one.began_at) < SHOWN_FROM_SECONDS) continue;
      const id = JSON.stringify([one.transactional_id, one.user, one.began_index, one.state]);
      const row = before.get(id) ?? transactionRow(of, one, abort);
      row.show(one);
      rows.set(id, row);
    }
    refill(body, [...rows.values()].map((row) => row.element));
    refill(trouble, error && `Currently unavailable: ${error}`);
    section.hidden = rows.size === 0 && !error;
  }

  return { element: h("div", {}, section, said), show };
}

/** A row whose button lasts while its times change. @param {QueueName} of @param {Transaction} one @param {(one: Transaction) => Promise<void>} abort */
function transactionRow(of, one, abort) {
  const [age, end] = [h("td", { class: "whole" }), h("td", { class: "whole" })];
  const refused = one.streams.map((queue) => lacks("operate", { namespace: of.namespace, queue })).find(Boolean) ?? null;
  const way = one.state === "open" ? action("Abort…", () => abort(one), { class: "danger", refused }) : "Aborted; its records are being removed.";
  return {
    element: h("tr", {}, h("td", {}, h("b", {}, named(one.transactional_id))), h("td", {}, one.user === null ? "a deleted user" : named(one.user)), age, end, h("td", {}, way)),
    /** @param {Transaction} now */
    show({ began_at: began, times_out_at: ends }) {
      refill(age, about(secondsSince(began)));
      refill(end, ends ? clock(ends) : "–");
    },
  };
}
