// Moving a group by hand. The form says beforehand how many messages come again or are skipped, and afterwards offers the way back.

import { action, confirmed, fill, form, h, remember } from "./dom.js";
import { clock, count, many } from "./format.js";
import { foreseen } from "./forms.js";
import { positionControl } from "./position.js";
import { lacks } from "./rights.js";
import { post } from "./server.js";

/** @typedef {{offset: number, time: string | null, previous_offset: number, replayed: number, skipped: number}} Seek */

/**
 * @param {{namespace: string, queue: string, group: string}} of
 * @param {URLSearchParams} params `back` is the offset at which the group stood before its last move from this page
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
    return h("p", {}, `It would go on ${place(would)}. ${counts(would)}`);
  });

  /** The question has the counts of this moment: the group has gone on since the form showed them. @param {import("./position.js").Position} to */
  async function move(to) {
    const would = await seek(to, true);
    const leases = "Its leases end, so work that is under way may be done twice. Other groups are not touched.";
    if (!await confirmed(`Move the group, so that it goes on ${place(would)}? ${counts(would)} ${leases}`, "Move it now")) return;
    const moved = await seek(to, false);
    remember({ back: moved.previous_offset });
    fill(went, h("p", {}, `It goes on ${place(moved)}. ${counts(moved)}`), wayBack(String(moved.previous_offset)));
    fill(effect.element);
    ontarget(null);
  }

  /** @param {string} offset */
  function wayBack(offset) {
    return h("p", {}, `Before its last move it stood at offset ${count(Number(offset))}. `, action("Move it back…", () => move({ offset }), { refused: lacks("operate", of) }));
  }

  const back = params.get("back") ?? "";
  if (/^\d+$/.test(back)) fill(went, wayBack(back));
  return h("div", {}, form(null, controls, effect.element, h("p", {}, action("Move the group…", async () => move(position.read()), { class: "primary", refused: lacks("operate", of) }))), went);
}

/** @param {Seek} seek */
function place({ offset, time }) {
  return `at offset ${count(offset)}, ${time ? `of ${clock(time)}` : "the end of the stream"}`;
}

/** @param {Seek} seek */
function counts({ replayed, skipped }) {
  const again = replayed > 0 && `${many(replayed, "message")} ${replayed === 1 ? "comes" : "come"} again.`;
  const left = skipped > 0 && `${many(skipped, "message")} ${skipped === 1 ? "is" : "are"} skipped.`;
  return [again, left].filter(Boolean).join(" ") || "No message comes again, and none is skipped.";
}
