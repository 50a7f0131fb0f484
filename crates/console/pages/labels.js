// Labels, as text: whatever they say, none of it is markup or a link.

import { h } from "./dom.js";

/** Each label in a line of its own; nothing where there is none. @param {Record<string, string>} labels */
export function labelList(labels) {
  const items = Object.entries(labels).map(([key, text]) => h("li", {}, `${key}=${text}`));
  return items.length > 0 ? h("ul", { class: "labels" }, items) : null;
}

/** The same below a heading. @param {string} title @param {Record<string, string>} labels */
export function labelSection(title, labels) {
  const list = labelList(labels);
  return list ? [h("h2", {}, title), list] : null;
}
