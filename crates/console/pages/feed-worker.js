// The worker that all tabs of a browser share: it holds their one stream of looks.
//
// A tab says whether it watches (true or false), and repeats it while it does. It gets news, and null as the answer to each of its messages.

import { Feed } from "./feed.js";

/** A tab that crashed cannot say so: it is forgotten after this silence. */
const FORGET_AFTER_MS = 15_000;

const feed = new Feed();

addEventListener("connect", (event) => {
  const [port] = /** @type {MessageEvent} */ (event).ports;
  const tell = (/** @type {import("./feed.js").News} */ news) => port.postMessage(news);
  let timer = 0;
  port.onmessage = ({ data: watches }) => {
    port.postMessage(null);
    clearTimeout(timer);
    if (!watches) return feed.remove(tell);
    timer = setTimeout(() => feed.remove(tell), FORGET_AFTER_MS);
    return feed.add(tell);
  };
});
