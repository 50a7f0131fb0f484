// The body of a message: as indented JSON, as text, or byte by byte. Its numbers are never read, so they stay as they were written.

import { action, choices, copy, fill, h } from "./dom.js";
import { bytes } from "./format.js";

/** Longer bodies are shown as they are. */
const INDENTED_CHARS_MAX = 2_000_000;
/** Deeper levels get no more spaces: each line of them would be longer than the last. */
const INDENT_LEVELS_MAX = 32;
const HEX_BYTES_MAX = 65_536;
/** A string, an empty object or array, a sign of structure, or a number or a word. */
const TOKENS = /"[^"\\]*(?:\\.[^"\\]*)*"|\{\s*\}|\[\s*\]|[{}[\],:]|[^\s"{}[\],:]+/g;

/** @param {{body: string, body_encoding: string, body_bytes: number}} message */
export function bodyView(message) {
  const text = message.body_encoding === "utf8" ? message.body : null;
  const all = [[text === null ? null : indented(text), "JSON"], [text, "Text"], [hex(message), "Hex"]];
  const forms = /** @type {[string, string][]} */ (all.filter(([form]) => form !== null));
  const shown = h("pre", { tabindex: 0, role: "region", "aria-label": "Body" }, forms[0][0]);
  return h("div", {}, h("div", { class: "bar" },
    choices("Form of the body", forms.map(([, name], place) => [place, name]), 0, (place) => fill(shown, forms[place][0])),
    text === null ? null : action("Copy", () => copy(text)), h("span", { class: "note" }, bytes(message.body_bytes))), shown);
}

/** A JSON object or array with other white space, and nothing else changed; null for other texts. @param {string} text */
export function indented(text) {
  if (text.length > INDENTED_CHARS_MAX || !/^\s*[[{]/.test(text) || !isJson(text)) return null;
  let depth = 0;
  const line = () => `\n${"  ".repeat(Math.min(depth, INDENT_LEVELS_MAX))}`;
  return Array.from(text.matchAll(TOKENS), ([token]) => {
    if (token === "{" || token === "[") {
      depth += 1;
      return token + line();
    }
    if (token === "}" || token === "]") {
      depth -= 1;
      return line() + token;
    }
    return token === "," ? token + line() : token === ":" ? ": " : token;
  }).join("");
}

/** @param {string} text */
function isJson(text) {
  try {
    JSON.parse(text);
    return true;
  } catch {
    return false;
  }
}

/** The first bytes, sixteen a line. @param {{body: string, body_encoding: string}} message */
function hex({ body, body_encoding: encoding }) {
  const data = encoding === "utf8" ? new TextEncoder().encode(body) : Uint8Array.from(atob(body), (letter) => letter.charCodeAt(0));
  const lines = [];
  for (let at = 0; at < Math.min(data.length, HEX_BYTES_MAX); at += 16) {
    const part = Array.from(data.subarray(at, at + 16));
    const codes = part.map((byte) => byte.toString(16).padStart(2, "0")).join(" ").padEnd(48);
    const letters = part.map((byte) => (byte >= 32 && byte < 127 ? String.fromCharCode(byte) : ".")).join("");
    lines.push(`${at.toString(16).padStart(6, "0")}  ${codes} ${letters}`);
  }
  if (data.length > HEX_BYTES_MAX) lines.push(`… ${bytes(data.length - HEX_BYTES_MAX)} more`);
  return lines.join("\n");
}
