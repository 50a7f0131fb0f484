// What the forms have in common: typed headers, numbers, suggestions, and the answer that follows what somebody types.

import { field, fill, h, named, path, refill } from "./dom.js";
import { count } from "./format.js";
import { live } from "./live.js";
import { get } from "./server.js";

/** @typedef {{key: string, type: string, text: string}} Header A value is always text here, so that no number is rounded. */

/** An answer is fetched when nothing was typed for this long. */
const TYPING_MS = 200;
const SUGGESTED_MAX = 200;
/** At most this many names stand in a sentence. */
const NAMED_MAX = 10;

/** The types of a header's value, each with its words and an example. @type {Record<string, [string, string]>} */
const HEADER_TYPES = {
  text: ["text", "Bern"],
  integer: ["whole number", "12"],
  real: ["number", "10.5"],
  boolean: ["true or false", "true"],
  time: ["time", "2026-01-31T12:00:00Z"],
  bytes: ["bytes in base64", "/wA="],
  any: ["any value", ""],
};

let lists = 0;

/** @param {string} namespace @param {string} name */
export function queueLink(namespace, name) {
  return h("a", { href: path("queues", namespace, name) }, named(name));
}

/** @param {string} namespace @param {string} stream @param {string} group */
export function groupPath(namespace, stream, group) {
  return path("streams", namespace, stream, "groups", group);
}

/** A queue, or a group of a stream. @param {string} namespace @param {string} queue @param {string | null} [group] */
export function readerLink(namespace, queue, group) {
  return group ? ["group ", h("a", { href: groupPath(namespace, queue, group) }, named(group)), " of ", queueLink(namespace, queue)] : queueLink(namespace, queue);
}

/** Like `readerLink`, without links. @param {string} queue @param {string | null} [group] */
export function readerName(queue, group) {
  return group ? ["group ", named(group), " of ", named(queue)] : named(queue);
}

/** @param {string} namespace @param {string} name */
export function exchangeLink(namespace, name) {
  return h("a", { href: path("exchanges", namespace, name) }, named(name));
}

/**
 * `a, b and c`; the end of a long list is counted.
 * @param {string[]} names
 * @param {(name: string) => Node} shown
 * @param {number} [total] if there are more than are named
 * @param {number} [most]
 */
export function listed(names, shown, total = names.length, most = NAMED_MAX) {
  /** @type {(Node | string)[]} */
  const parts = names.slice(0, most).map((name) => shown(name));
  if (total > parts.length) parts.push(`${count(total - parts.length)} more`);
  return parts.map((part, place) => [place === 0 ? "" : place + 1 === parts.length ? " and " : ", ", part]);
}

/** @param {unknown} error */
export function trouble(error) {
  return h("p", { class: "bad lines" }, error instanceof Error ? error.message : String(error));
}

/** What a control has, or null. Throws if the browser cannot read it, which it would report as empty. @param {HTMLInputElement} input */
export function given(input) {
  if (!input.validity.valid) throw new Error(`${input.closest("label")?.firstChild?.textContent}: ${input.validationMessage}`);
  return input.value === "" ? null : input.value;
}

/** Like `given`, as a number. @param {HTMLInputElement} input */
export function numberIn(input) {
  const text = given(input);
  return text === null ? null : Number(text);
}

/** Tells the form of a control that a script has changed it. @param {Element} control */
export function changed(control) {
  control.dispatchEvent(new Event("input", { bubbles: true }));
}

/**
 * An input that suggests the queues or the exchanges of a namespace.
 * @param {string} namespace
 * @param {() => string} kind `queue` or `exchange`
 * @returns {{input: HTMLInputElement, element: Element}}
 */
export function nameInput(namespace, kind) {
  lists += 1;
  const list = h("datalist", { id: `names-${lists}` });
  /** @type {{name: string}[]} */
  let known = [];
  const suggest = () => {
    const fitting = known.filter((one) => one.name.includes(input.value)).slice(0, SUGGESTED_MAX);
    fill(list, fitting.map((one) => h("option", { value: one.name })));
  };
  const onfocus = async () => {
    // Without suggestions one can still type the name.
    known = kind() === "queue" ? [...live.queues.values()].filter((queue) => queue.namespace === namespace)
      : await get("topology", { namespace }).then((found) => found.exchanges, () => []);
    suggest();
  };
  const input = h("input", { list: list.id, autocomplete: "off", spellcheck: "false", onfocus, oninput: suggest });
  return { input, element: h("span", { class: "suggesting" }, input, list) };
}

/**
 * Rows of name, type and value.
 * @param {Header[]} [headers]
 * @param {boolean} [ofBinding] a binding may take any value
 * @returns {{element: HTMLElement, read: () => Header[]}}
 */
export function headersEditor(headers = [], ofBinding = false) {
  const types = Object.entries(HEADER_TYPES).filter(([type]) => ofBinding || type !== "any");
  const rows = h("div");
  const add = (/** @type {Header} */ header = { key: "", type: "text", text: "" }) => {
    const key = h("input", { value: header.key, placeholder: "city", spellcheck: "false" });
    const text = h("input", { value: header.text, spellcheck: "false" });
    const follow = () => Object.assign(text, { placeholder: HEADER_TYPES[type.value][1], disabled: type.value === "any" });
    const type = h("select", { oninput: follow }, types.map(([value, [words]]) => h("option", { value, selected: value === header.type }, words)));
    const remove = () => {
      row.remove();
      more.focus();
      changed(rows);
    };
    const row = h("div", { class: "header-row" }, field("Name", key), field("Type", type), field("Value", text),
      h("button", { type: "button", "aria-label": "Remove this header", onclick: remove }, "Remove"));
    follow();
    rows.append(row);
    return key;
  };
  const more = h("button", { type: "button", onclick: () => add().focus() }, "Add a header");
  for (const header of headers) add(header);
  return {
    element: h("div", { class: "headers", role: "group", "aria-label": "Headers" }, rows, more),
    read: () => Array.from(rows.children, (/** @type {any} */ row) => {
      const [key, type, text] = Array.from(row.querySelectorAll("input, select"), (control) => control.value);
      return { key, type, text: type === "any" ? "" : text };
    }).filter((header) => header.key !== "" || header.text !== ""),
  };
}

/**
 * Shows what a click would do, anew after each change of the controls. An answer that is overtaken by a change is never shown.
 * @param {Element} controls
 * @param {() => Promise<any> | any} ask gives the children to show
 * @returns {{element: HTMLElement, again: () => Promise<void>}}
 */
export function foreseen(controls, ask) {
  const element = h("div", { class: "foreseen", role: "status" });
  let [turn, timer] = [0, 0];
  const outdate = () => {
    clearTimeout(timer);
    element.setAttribute("aria-busy", "true");
    turn += 1;
    return turn;
  };
  const again = async () => {
    const mine = outdate();
    const children = await Promise.resolve().then(ask).catch(trouble);
    if (mine !== turn) return;
    refill(element, children);
    element.removeAttribute("aria-busy");
  };
  controls.addEventListener("input", () => {
    outdate();
    timer = setTimeout(again, TYPING_MS);
  });
  return { element, again };
}

/** A form that is folded away until somebody wants it. @param {string} title @param {() => Element} make runs when it is first opened */
export function folded(title, make) {
  const element = h("details", { class: "folded", ontoggle: () => {
    if (element.open && element.children.length === 1) element.append(make());
  } }, h("summary", {}, title));
  return element;
}

/** Shows a form above the page. @param {string} title @param {Element} content @returns {() => void} closes it */
export function above(title, content) {
  const close = () => dialog.close();
  const dialog = h("dialog", { class: "form-dialog", "aria-label": title, onclose: () => dialog.remove() },
    h("h2", {}, title), content, h("p", { class: "buttons" }, h("button", { type: "button", onclick: close }, "Close")));
  // Inside of the page, so that it goes when a link in it opens another one.
  document.querySelector("main > *")?.append(dialog);
  dialog.showModal();
  return close;
}
