// The messages that an action would delete: how many, and which groups have not finished them.

import { h, named } from "./dom.js";
import { about, count, many } from "./format.js";
import { readerName } from "./forms.js";

/** @typedef {[number, "exact" | "about" | "at_most"]} Count */
/** @typedef {{groups: [string, Count][], more_groups: number}} Unfinished */
/** @typedef {Unfinished & {queue: string, group?: string | null, messages: Count, unused_seconds?: number | null, auto_delete?: boolean, is_later?: boolean}} Loss */

const PRECISION = { exact: "", about: "about ", at_most: "up to " };

/** What new settings delete. @param {Loss} loss */
export function lossWords(loss) {
  const [name, messages] = [readerName(loss.queue, loss.group), `${PRECISION[loss.messages[1]]}${many(loss.messages[0], "message")}`];
  if (loss.auto_delete) return h("p", { class: "bad" }, "This deletes ", name, ` with its ${messages}, once its last consumer leaves.`);
  if (loss.unused_seconds) return h("p", { class: "bad" }, "This deletes ", name, ` with its ${messages}, once it is unused for ${about(loss.unused_seconds)}.`);
  return [h("p", { class: "bad" }, `This deletes ${messages} from `, name, loss.is_later ? " soon, and permanently." : " immediately and permanently."), unfinishedList(loss)];
}

/** @param {Unfinished} unfinished */
export function unfinishedList({ groups, more_groups: more }) {
  const items = groups.map(([name, [number, precision]]) => h("li", {}, "Group ", h("b", {}, named(name)),
    number > 0 ? ` has not finished ${PRECISION[precision]}${count(number)} of them.` : " has finished all of them, but can no longer replay them."));
  return items.length + more > 0 && h("ul", {}, items, more > 0 && h("li", {}, `Not listed: ${many(more, "group")}.`));
}
