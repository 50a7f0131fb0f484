// A stream of events from the console's server. Unlike `EventSource` it tells why it was refused, and notices silence.

import { noAnswer, read } from "./server.js";

/** The server says something at least every 15 s. Who hears nothing for longer is not connected, whatever the browser thinks. */
const SILENCE_MS = 20_000;

/**
 * Reads a stream until it ends. It is not opened again.
 * @param {string} address
 * @param {(told: any) => void} onevent
 * @param {(why: import("./server.js").Refused) => void} onend is not called if the reader ends it
 * @returns {() => void} ends it
 */
export function listen(address, onevent, onend) {
  const stop = new AbortController();
  let [timer, closed] = [0, false];
  const heard = () => {
    clearTimeout(timer);
    timer = setTimeout(() => stop.abort(), SILENCE_MS);
  };
  const run = async () => {
    heard();
    const response = await fetch(address, { signal: stop.signal }).catch(() => null);
    if (!response?.body) return noAnswer();
    if (!response.ok) return read(response).catch((refused) => refused);
    const reader = response.body.pipeThrough(new TextDecoderStream()).getReader();
    let rest = "";
    for (;;) {
      const { value } = await reader.read().catch(() => ({ value: undefined }));
      if (value === undefined || closed) return noAnswer();
      heard();
      const lines = value.split("\n");
      lines[0] = rest + lines[0];
      rest = lines.pop() ?? "";
      // The server writes each event as one line of JSON.
      for (const line of lines) if (line.startsWith("data: ") && !closed) onevent(JSON.parse(line.slice("data: ".length)));
    }
  };
  run().catch((error) => {
    reportError(error);
    return noAnswer();
  }).then((why) => {
    clearTimeout(timer);
    stop.abort();
    if (!closed) onend(why);
  });
  return () => {
    closed = true;
    stop.abort();
  };
}
