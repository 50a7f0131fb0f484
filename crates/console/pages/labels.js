// Labels, as text: whatever they say, none of it is markup or a link.

import { action, field, form, h, named, refill } from "./dom.js";
import { changed, folded, foreseen } from "./forms.js";
import { lacks } from "./rights.js";
import { post } from "./server.js";

/** Each label in a line of its own; nothing where there is none. @param {Record<string, string>} labels */
export function labelList(labels) {
  const items = Object.entries(labels).map(([key, text]) => h("li", {}, `${key}=${text}`));
  return items.length > 0 ? h("ul", { class: "labels" }, items) : null;
}

/** Like `labelList`, below a heading. @param {string} title @param {Record<string, string>} labels */
export function labelSection(title, labels) {
  const list = labelList(labels);
  return list ? [h("h2", {}, title), list] : null;
}

/**
 * The labels of a queue, an exchange, a binding, or else of the namespace: shown, set and removed.
 * @param {{namespace: string, queue?: string, exchange?: string, binding?: object}} of
 * @returns {{element: HTMLElement, show: (labels: Record<string, string>) => void}}
 */
export function labelsEditor(of) {
  const list = h("ul", { class: "labels edited" });
  /** @type {Record<string, string> | null} */
  let known = null;
  const isOfNamespace = !of.queue && !of.exchange && !of.binding;
  const refused = lacks("operate", isOfNamespace ? { ...of, queue: "*" } : of);

  /** @param {Record<string, string>} labels */
  function show(labels) {
    if (JSON.stringify(labels) === JSON.stringify(known)) return;
    known = labels;
    refill(list, Object.entries(labels).map(([key, text]) => h("li", {}, h("span", {}, `${key}=${text}`),
      action("Remove", () => change({ remove: [key] }), { "aria-label": `Remove the label ${key}`, refused }))));
  }

  /** @param {{set?: Record<string, string>, remove?: string[]}} wanted */
  async function change(wanted) {
    show((await post("labels", { ...of, ...wanted })).labels);
  }

  function labelForm() {
    const [key, text] = [h("input", { placeholder: "team", spellcheck: "false" }), h("input", { placeholder: "billing" })];
    const controls = h("div", { class: "form" }, field("Label", key), field("Value", text));
    const replaces = () => known && Object.hasOwn(known, key.value) && h("p", {}, "This replaces its current value, ", named(known[key.value]), ".");
    const set = async () => {
      await change({ set: { [key.value]: text.value } });
      [key.value, text.value] = ["", ""];
      changed(key);
    };
    return form(null, controls, foreseen(controls, replaces).element, action("Set it", set, { class: "primary", refused }));
  }

  return { element: h("div", {}, list, folded("Set a label", labelForm)), show };
}
