// The stream of one playground. A browser has six connections for one address, so its tabs agree that only the newest few play.

import { listen } from "./stream.js";

/** With the stream of looks this leaves two connections for everything else. */
const PLAYING_MAX = 3;
const AGAIN_AFTER_MS = 1_000;

/**
 * Plays until it is ended, and begins again when the connection breaks.
 * @param {() => unknown} settings as they are at each beginning
 * @param {(told: any) => void} ontold
 * @param {(why: string, isOver: boolean) => void} onpause it tries again by itself unless it is over
 * @returns {() => void} ends it
 */
export function play(settings, ontold, onpause) {
  const tabs = new BroadcastChannel("ticketrail-playgrounds");
  // The fraction decides between two of the same millisecond.
  const began = Date.now() + Math.random();
  /** When those began that play and are newer than this one. @type {Set<number>} */
  const newer = new Set();
  let [endStream, timer, isOver] = [() => {}, 0, false];

  const end = () => {
    if (isOver) return;
    isOver = true;
    endStream();
    clearTimeout(timer);
    tabs.postMessage({ began, plays: false });
    tabs.close();
  };
  const giveUp = (/** @type {string} */ why) => {
    end();
    onpause(why, true);
  };
  const open = () => {
    endStream = listen(`/api/playground?${new URLSearchParams({ settings: JSON.stringify(settings()) })}`, ontold, (refused) => {
      if (refused.reason !== "NO_CONSOLE") return giveUp(`It cannot start: ${refused.message}.`);
      timer = setTimeout(open, AGAIN_AFTER_MS);
      return onpause("The console does not answer. The playground restarts when the console is back.", false);
    });
  };

  tabs.onmessage = ({ data }) => {
    if (data.plays && data.began > began) newer.add(data.began);
    else newer.delete(data.began);
    if (newer.size >= PLAYING_MAX) giveUp(`It is paused, because ${PLAYING_MAX} other tabs of this browser are running a playground.`);
  };
  tabs.postMessage({ began, plays: true });
  open();
  return end;
}
