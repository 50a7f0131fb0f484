// Text from right to left, kept from turning the text beside it round. dom.js passes every string through here.

/** Embeddings, overrides and isolates: each acts on all that follows it, until another one ends it. */
const CONTROLS = /[\u202a-\u202e\u2066-\u2069]/g;
/** Letters, digits and marks of the scripts that are written from right to left. */
const LETTER = "[\\u0590-\\u08ff\\u200f\\ufb1d-\\ufdff\\ufe70-\\ufefc\\u{10800}-\\u{10fff}\\u{1e800}-\\u{1efff}]";
/** What may stand between two words of one text. Quotes, colons and brackets are left out: they separate the parts of JSON. */
const BETWEEN = "[ 0-9,.!?'_\\u200c\\u200d-]";
const RUN = new RegExp(`(${LETTER}(?:${BETWEEN}*${LETTER})*)`, "u");
/** A longer text is a body, which stands in a block of its own. It would take too many elements. */
const SPLIT_LENGTH_MAX = 20_000;

/** The text with its direction controls written out, as `\u{202e}`. @param {string} text */
export function inert(text) {
  return text.replace(CONTROLS, (control) => `\\u{${control.charCodeAt(0).toString(16)}}`);
}

/** The inert text in parts: every second one is written from right to left. @param {string} text */
export function runs(text) {
  return text.length > SPLIT_LENGTH_MAX ? [inert(text)] : inert(text).split(RUN);
}

/** The inert text with isolates around what is written from right to left: for titles and pictures, which have no `<bdi>`. @param {string} text */
export function isolated(text) {
  return runs(text).map((run, place) => (place % 2 === 1 ? `\u2067${run}\u2069` : run)).join("");
}
