// What only a group of Kafka's consumers has: a position in each partition, and members.

import { plainTable } from "./consumers.js";
import { action, confirmed, field, fill, form, h, named } from "./dom.js";
import { count } from "./format.js";
import { foreseen, groupPath } from "./forms.js";
import { messageItem } from "./message-list.js";
import { lacks } from "./rights.js";
import { counts } from "./seek.js";
import { get, post } from "./server.js";

/** @typedef {{namespace: string, queue: string, group: string}} GroupName */
/** @typedef {{partition: number, offset: number, first_offset: number, end_offset: number, lag: number}} Position */
/** @typedef {{member_id: string, instance_id: string | null, client_id: string, client_host: string, partitions: number[]}} Member */

const PARTITIONS_SHOWN_MAX = 200;

/** @param {GroupName} of @param {{positions: Position[], members: Member[]}} group */
export function partitionTable(of, { positions, members }) {
  const next = (/** @type {Position} */ one) => `${groupPath(of.namespace, of.queue, of.group)}?partition=${one.partition}&offset=${one.end_offset - one.lag}`;
  const readers = new Map(members.flatMap((member) => member.partitions.map((partition) => [partition, member.instance_id ?? member.member_id])));
  const isCut = positions.length > PARTITIONS_SHOWN_MAX;
  const shown = isCut ? [...positions].sort((one, other) => other.lag - one.lag).slice(0, PARTITIONS_SHOWN_MAX) : positions;
  return [
    plainTable("partitions", [
      ["Partition", "number", (one) => String(one.partition)],
      ["Position", "number", (one) => one.offset < 0 ? "no commit" : [count(one.offset), (one.offset < one.first_offset || one.offset > one.end_offset) && h("small", {}, " out of range")]],
      ["End", "number", (one) => count(one.end_offset)],
      ["Lag", "number", (one) => one.offset < 0 ? "–" : count(one.lag)],
      ["Next record", null, (one) => one.lag > 0 ? h("a", { href: next(one) }, "Show or skip") : "–"],
      ["Member", null, (one) => named(readers.get(one.partition) ?? "–")],
    ], shown),
    h("p", { class: "note" }, isCut && `These ${PARTITIONS_SHOWN_MAX} of ${count(positions.length)} partitions have the most lag. `,
      "Each partition has its own offsets. A partition counts for the lag only after the group's first commit in it."),
  ];
}

/**
 * Shows the record at a place in a partition, and moves the group to it or past it.
 * @param {GroupName} of
 * @param {URLSearchParams} params `partition` and `offset` fill it in
 */
export function recordForm(of, params) {
  // As text, since a number would round a large offset.
  const [partition, offset] = ["partition", "offset"].map((name) => h("input", { inputmode: "numeric", autocomplete: "off", value: params.get(name) ?? "" }));
  const controls = h("div", { class: "bar" }, field("Partition", partition), field("Offset in the partition", offset));
  const [stream, went] = [{ namespace: of.namespace, queue: of.queue }, h("p", { role: "status" })];

  function place(ahead = 0n) {
    const digits = [partition, offset].map((input) => input.value.trim().replaceAll(",", ""));
    if (!digits.every((text) => /^\d+$/.test(text))) throw new Error("give a partition and an offset: whole numbers from 0");
    return { partition: digits[0], offset: String(BigInt(digits[1]) + ahead) };
  }

  const record = foreseen(controls, async () => h("ul", { class: "messages" }, messageItem(stream, await get("stream/record", { ...stream, ...place() }))));
  if (params.has("partition")) record.again();

  /** @param {bigint} ahead */
  async function move(ahead) {
    const to = place(ahead);
    const seek = (/** @type {boolean} */ preview) => post("group/seek-partition", { ...of, ...to, preview });
    const where = `at offset ${count(Number(to.offset))} of partition ${to.partition}`;
    if (!await confirmed(`Move the group, so that it continues ${where}? ${counts(await seek(true))} The other partitions are not affected.`, "Move it now")) return;
    fill(went, `It continues ${where}. ${counts(await seek(false))}`);
  }

  const refused = lacks("operate", of);
  return form(record.again, controls, record.element,
    h("p", { class: "bar" }, action("Skip this record…", () => move(1n), { refused }), action("Continue at this offset…", () => move(0n), { refused })), went);
}

/** @param {{members: Member[], rebalancing: boolean}} group */
export function memberTable({ members, rebalancing }) {
  if (members.length === 0) return h("p", {}, "It has no members. Consumers that choose their own partitions are not listed.");
  return [
    rebalancing && h("p", {}, "The group is rebalancing."),
    plainTable("members", [
      ["Member", null, (one) => named(one.instance_id ?? one.member_id)],
      ["Client", null, (one) => named(one.client_id)],
      ["Host", "whole", (one) => named(one.client_host)],
      ["Partitions", "number", (one) => count(one.partitions.length)],
    ], members),
  ];
}
