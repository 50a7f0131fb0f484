// What only a group of Kafka's consumers has: a position in each partition, and members.

import { plainTable } from "./consumers.js";
import { h, named } from "./dom.js";
import { count } from "./format.js";

/** @typedef {{partition: number, offset: number, first_offset: number, end_offset: number, lag: number}} Position */
/** @typedef {{member_id: string, instance_id: string | null, client_id: string, client_host: string, partitions: number[]}} Member */

const PARTITIONS_SHOWN_MAX = 200;

/** @param {{positions: Position[], members: Member[]}} group */
export function partitionTable({ positions, members }) {
  const readers = new Map(members.flatMap((member) => member.partitions.map((partition) => [partition, member.instance_id ?? member.member_id])));
  const isCut = positions.length > PARTITIONS_SHOWN_MAX;
  const shown = isCut ? [...positions].sort((one, other) => other.lag - one.lag).slice(0, PARTITIONS_SHOWN_MAX) : positions;
  return [
    plainTable("partitions", [
      ["Partition", "number", (one) => String(one.partition)],
      ["Position", "number", (one) => one.offset < 0 ? "no commit" : [count(one.offset), (one.offset < one.first_offset || one.offset > one.end_offset) && h("small", {}, " out of range")]],
      ["End", "number", (one) => count(one.end_offset)],
      ["Lag", "number", (one) => one.offset < 0 ? "–" : count(one.lag)],
      ["Member", null, (one) => named(readers.get(one.partition) ?? "–")],
    ], shown),
    h("p", { class: "note" }, isCut && `These ${PARTITIONS_SHOWN_MAX} of ${count(positions.length)} partitions have the most lag. `,
      "Each partition has its own offsets. A partition counts for the lag only after the group's first commit in it."),
  ];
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
