// Consumer groups in a table: where each stands on its stream, and how far it is behind.

import { workersCell } from "./consumers.js";
import { h, named, refill } from "./dom.js";
import { about, count, rate } from "./format.js";
import { groupPath, queueLink } from "./forms.js";
import { live } from "./live.js";
import { trouble, troubleCell } from "./needs.js";
import { lane, laneEnds, laneLegend } from "./position.js";
import { table } from "./table.js";

/** @typedef {import("./live.js").Group} Group */

/** The age of the oldest message that a group is not done with, in seconds. @param {Group} group */
export function lagSeconds({ group: { pending_at } }) {
  return pending_at ? Math.max(0, live.at - pending_at) / 1000 : 0;
}

/**
 * @param {boolean} ofOneStream its heading then says what the ends of the lanes are; otherwise each row names its stream
 * @returns {{element: HTMLElement, show: (groups: Group[]) => void}}
 */
export function groupTable(ofOneStream) {
  const keyOf = (/** @type {{namespace: string, name: string}} */ one) => JSON.stringify([one.namespace, one.name]);
  /** @type {Map<string, import("./live.js").Kept>} */
  let streams = new Map();
  const name = (/** @type {Group} */ one) => [h("a", { href: groupPath(one.namespace, one.name, one.group.name), title: one.group.name }, named(one.group.name)),
    one.group.has_positions && h("small", {}, " (Kafka)"),
    !ofOneStream && h("small", {}, " of ", queueLink(one.namespace, one.name))];
  const place = (/** @type {Group} */ one) => {
    const stream = streams.get(keyOf(one));
    return stream ? lane(stream, one.group) : "–";
  };
  const held = table("Consumer groups", [
    { title: "Group", cell: name, key: (one) => `${one.name} ${one.group.name}` },
    { title: "Position", cell: place },
    { title: "Lag", number: true, cell: (one) => count(one.group.lag), key: (one) => one.group.lag },
    { title: "Behind by", number: true, wide: true, cell: (one) => (one.group.lag > 0 ? about(lagSeconds(one)) : "–"), key: lagSeconds },
    { title: "Done", number: true, wide: true, cell: (one) => rate(one.done), key: (one) => one.done },
    { title: "Workers", wide: true, cell: workersCell, key: (one) => -one.consumers },
    { title: "Problem", wide: true, cell: troubleCell, key: (one) => `${trouble(one)?.rank ?? "none"} ${one.name} ${one.group.name}` },
  ], { sort: ofOneStream ? 0 : 6, empty: "No group reads it yet.", height: "60vh" });
  held.element.classList.add("queues", "lanes");
  const ends = held.element.querySelector("th:nth-child(2)")?.appendChild(h("span"));
  return {
    element: h("div", {}, held.element, laneLegend()),
    show(groups) {
      streams = new Map([...live.queues.values()].flatMap((queue) => (queue.stream ? [[keyOf(queue), queue.stream]] : [])));
      const stream = ofOneStream && groups.length > 0 && streams.get(keyOf(groups[0]));
      refill(ends, stream && laneEnds(stream));
      held.show(groups);
    },
  };
}
