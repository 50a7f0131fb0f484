// Moving a group by hand. The form says beforehand how many messages come again or are skipped, and offers the way back if there is one.

import { action, confirmed, fill, form, h, remember } from "./dom.js";
import { clock, count, many } from "./format.js";
import { foreseen } from "./forms.js";
import { positionControl } from "./position.js";
import { lacks } from "./rights.js";
import { get, post } from "./server.js";

/** @typedef {{offset: number, time: string | null, previous_offset: number, replayed: number, skipped: number}} Seek */

const NO_UNDO = "This move cannot be undone: the group forgets which individual messages it has finished, and which ordering keys are waiting.";

/**
 * @param {{namespace: string, queue: string, group: string}} of
 * @param {URLSearchParams} params `back` is the offset at which the group stood before its last move from this page, if a move there undoes that
 * @param {(offset: number | null) => void} ontarget hears where the group would go
 */
export function seekForm(of, params, ontarget) {
  const position = positionControl("Move it to", "time");
  const controls = h("div", { class: "bar" }, position.fields);
  const went = h("div", { class: "went", role: "status" });
  const seek = (/** @type {import("./position.js").Position} */ to, /** @type {boolean} */ preview) => post("group/seek", { ...of, to, preview });

  const effect = foreseen(controls, async () => {
    ontarget(null);
    const would = await seek(position.read(), true);
    ontarget(would.offset);
    return h("p", {}, `It would continue ${place(would)}. ${counts(would)}`);
  });

  /** The question has the counts of this moment: the group has gone on since the form showed them. @param {import("./position.js").Position} to */
  async function move(to) {
    const [would, group] = await Promise.all([seek(to, true), get("group", of)]);
    const also = group.has_positions ? "Its position changes in every partition." : "Its leases end, so work that is in progress may be done twice.";
    const question = [`Move the group, so that it continues ${place(would)}? ${counts(would)} ${also} Other groups are not affected.`,
      warnings(group, would).map((words) => h("p", { class: "bad" }, words)), !await isUndoable(would) && h("p", {}, NO_UNDO)];
    if (!await confirmed(question, "Move it now")) return;
    // The group has worked on while the question was open.
    const hasWayBack = await isUndoable(await seek(to, true));
    const moved = await seek(to, false);
    remember({ back: hasWayBack ? moved.previous_offset : null });
    fill(went, h("p", {}, `It continues ${place(moved)}. ${counts(moved)}`), hasWayBack ? wayBack(String(moved.previous_offset)) : h("p", {}, NO_UNDO));
    fill(effect.element);
    ontarget(null);
  }

  /** A seek forgets all but an offset. So it can be undone only if a seek to where the group stands would change nothing. @param {Seek} would */
  async function isUndoable({ previous_offset: offset }) {
    // Retention may have cut that offset.
    const [stay, group] = await Promise.all([seek({ offset: String(offset) }, true).catch(() => null), get("group", of)]);
    return stay?.replayed === 0 && group.stats.parked === 0;
  }

  /** @param {string} offset */
  function wayBack(offset) {
    return h("p", {}, `Before its last move it was at offset ${count(Number(offset))}. `, action("Move it back…", () => move({ offset }), { refused: lacks("operate", of) }));
  }

  const back = params.get("back") ?? "";
  if (/^\d+$/.test(back)) fill(went, wayBack(back));
  return h("div", {}, form(null, controls, effect.element, h("p", {}, action("Move the group…", async () => move(position.read()), { class: "primary", refused: lacks("operate", of) }))), went);
}

/** What one does not expect of a move. @param {any} group @param {Seek} seek */
function warnings({ next_offset: next, stats }, { skipped, previous_offset: oldest }) {
  return [
    skipped > 0 && oldest < next && `It skips older messages that are leased, or wait for a retry or for their key. To keep them, move it to offset ${count(oldest)}.`,
    (stats.held_keys > 0 || (skipped > 0 && stats.keys > 0)) && "It unblocks waiting ordering keys: their later messages are delivered without those before the new offset.",
  ].filter(Boolean);
}

/** @param {Seek} seek */
function place({ offset, time }) {
  return `at offset ${count(offset)}, ${time ? `of ${clock(time)}` : "the end of the stream"}`;
}

/** @param {Seek} seek */
export function counts({ replayed, skipped }) {
  return `${many(replayed, "message")} ${replayed === 1 ? "is" : "are"} redelivered. ${many(skipped, "message")} ${skipped === 1 ? "is" : "are"} skipped.`;
}
