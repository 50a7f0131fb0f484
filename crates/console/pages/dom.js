// Elements, made so that whatever users typed stays text: children are nodes or text, never markup, and no text turns its
// neighbours round.

import { inert, isolated, runs } from "./direction.js";
import { undisturbed } from "./reader.js";

/** @typedef {Node | string | number | null | undefined | false} Child */

const SVG = "http://www.w3.org/2000/svg";
/** Attributes that people read. */
const READ = new Set(["title", "aria-label", "aria-valuetext", "placeholder", "alt"]);
/** What has a state or a listener, or is filled later: an old one cannot stand in for a new one that looks the same. */
const ACTIVE = "button, input, select, textarea, form, details, canvas, [role=status], [data-listens], :empty:is(div, span, p, ul, ol, dl, tbody)";

/**
 * An element. Names that begin with `on` are listeners, `style` is an object of properties, true and false set and leave out.
 * @param {string} name
 * @param {Record<string, any>} [attributes]
 * @param {...(Child | Child[])} children
 * @returns {any}
 */
export function h(name, attributes = {}, ...children) {
  return filled(document.createElement(name), attributes, children);
}

/**
 * Like `h`, for an SVG element.
 * @param {string} name
 * @param {Record<string, any>} [attributes]
 * @param {...(Child | Child[])} children
 * @returns {any}
 */
export function svg(name, attributes = {}, ...children) {
  return filled(document.createElementNS(SVG, name), attributes, children);
}

/** @param {any} element @param {Record<string, any>} attributes @param {(Child | Child[])[]} children */
function filled(element, attributes, children) {
  for (const [name, value] of Object.entries(attributes)) {
    if (name.startsWith("on")) {
      element.addEventListener(name.slice(2), value);
      element.setAttribute("data-listens", "");
    } else if (name === "style") for (const [key, one] of Object.entries(value)) element.style.setProperty(key, String(one));
    else if (name === "value" || name === "checked") element[name] = value;
    else if (value === true) element.setAttribute(name, "");
    else if (isThere(value)) element.setAttribute(name, READ.has(name) ? isolated(String(value)) : String(value));
  }
  // The value of an option is its text as it was given, not as it is shown.
  if (element.localName === "option" && !("value" in attributes)) element.value = children.flat(Infinity).filter(isThere).join("");
  element.append(...nodes(element, children));
  // A list can take its value only once it has its options.
  if (element.localName === "select" && "value" in attributes) element.value = attributes.value;
  return element;
}

/** @param {unknown} value */
function isThere(value) {
  return value !== null && value !== undefined && value !== false;
}

/** @param {Element} parent @param {any[]} children @returns {Node[]} */
function nodes(parent, children) {
  return children.flat(Infinity).filter(isThere).flatMap((child) => {
    if (child instanceof DocumentFragment) return Array.from(child.childNodes);
    return child instanceof Node ? child : textNodes(parent, String(child));
  });
}

/** @param {Element} parent @param {string} text @returns {Node[]} */
function textNodes(parent, text) {
  // What somebody edits stays as it is.
  if (parent.localName === "textarea") return [new Text(text)];
  if (parent.localName === "bdi") return [new Text(inert(text))];
  if (parent.namespaceURI === SVG || parent.localName === "option") return [new Text(isolated(text))];
  return runs(text).flatMap((run, place) => (run === "" ? [] : place % 2 === 1 ? named(run) : new Text(run)));
}

/** A name or a text of a user, in its own direction and without effect on its neighbours. @param {string} text @returns {HTMLElement} */
export function named(text) {
  return h("bdi", {}, text);
}

/**
 * Puts these in the place of all that an element has. The reader's selection and focus stay.
 * @param {Element} parent
 * @param {...(Child | Child[])} children
 */
export function fill(parent, ...children) {
  postponed.delete(parent);
  put(parent, nodes(parent, children), (old, one) => old.nodeType === Node.TEXT_NODE && old.isEqualNode(one));
}

/** @param {Element} parent @param {Node[]} given @param {(old: Node, one: Node) => boolean} standsIn whether the old node may stay */
function put(parent, given, standsIn) {
  const [is, all] = [Array.from(parent.childNodes), new Set(given)];
  const wanted = given.map((one, place) => (is[place] && !one.parentNode && !all.has(is[place]) && standsIn(is[place], one) ? is[place] : one));
  if (is.length === wanted.length && wanted.every((one, place) => one === is[place])) return;
  undisturbed(parent, () => {
    const kept = new Set(wanted);
    for (const old of is) if (!kept.has(old)) old.remove();
    let next = parent.firstChild;
    for (const one of wanted) {
      if (one === next) next = one.nextSibling;
      else parent.insertBefore(one, next);
    }
  });
}

/** What the mouse or a finger is on now; a click is lost where its element is replaced meanwhile. @type {Element | null} */
let pressed = null;
/** What waits for that to end, the newest for each parent. @type {Map<Element, (Child | Child[])[]>} */
const postponed = new Map();

addEventListener("pointerdown", (event) => {
  pressed = /** @type {Element} */ (event.target);
}, { capture: true });
// A context menu takes the release of the button for itself.
for (const end of ["pointerup", "pointercancel", "contextmenu"]) {
  // The click comes right behind it.
  addEventListener(end, () => setTimeout(() => {
    pressed = null;
    for (const [parent, children] of postponed) refill(parent, ...children);
  }), { capture: true });
}

/**
 * Like `fill`, for what is shown anew again and again: whoever is about to press something there can, and a child that only shows
 * something stays while the new one is equal to it.
 * @param {Element} parent
 * @param {...(Child | Child[])} children
 */
export function refill(parent, ...children) {
  if (pressed && parent.contains(pressed)) {
    postponed.set(parent, children);
    return;
  }
  postponed.delete(parent);
  const isActive = (/** @type {Node} */ one) => one instanceof Element && (one.matches(ACTIVE) || one.querySelector(ACTIVE) !== null);
  put(parent, nodes(parent, children), (old, one) => old.isEqualNode(one) && !isActive(one));
}

/**
 * A path of the console: parts may be anything that users typed.
 * @param {...(string | number)} parts
 */
export function path(...parts) {
  return `/${parts.map((part) => encodeURIComponent(String(part))).join("/")}`;
}

/** Opens a page of the console, as a click on a link does. @param {string} href */
export function go(href) {
  if (new URL(href, location.href).href !== location.href) history.pushState(null, "", href);
  dispatchEvent(new PopStateEvent("popstate"));
}

/** Opens another page in the place of this one, which Back then leaves out. @param {string} href */
export function redirect(href) {
  history.replaceState(null, "", href);
  dispatchEvent(new PopStateEvent("popstate"));
}

/**
 * Writes the state of a view into its address, so that Back and links keep it. Empty values are removed, and other names stay.
 * @param {Record<string, string | number | boolean | null | undefined>} values
 */
export function remember(values) {
  const address = new URL(location.href);
  for (const [name, value] of Object.entries(values)) {
    if (isThere(value) && value !== "") address.searchParams.set(name, String(value));
    else address.searchParams.delete(name);
  }
  // Commas and colons need no escape, and read better without.
  address.search = address.searchParams.toString().replaceAll("%2C", ",").replaceAll("%3A", ":");
  if (address.href !== location.href) history.replaceState(null, "", address);
}

/** @param {unknown} error */
export function failure(error) {
  return h("span", { class: "bad" }, error instanceof Error ? error.message : String(error));
}

/**
 * A button that does something on the server. While that lasts it cannot be pressed again; what goes wrong is said beside it.
 * @param {string} text
 * @param {() => Promise<unknown>} act
 * @param {Record<string, any>} [attributes] `refused` is why the user may not: the button is disabled, and says so
 * @returns {HTMLElement}
 */
export function action(text, act, { refused = null, ...attributes } = {}) {
  if (refused) return h("span", { class: "action" }, h("button", { type: "button", ...attributes, disabled: true }, text), h("small", {}, refused));
  const said = h("span", { class: "said", role: "status" });
  const button = h("button", { type: "button", ...attributes, onclick: async () => {
    button.disabled = true;
    fill(said);
    try {
      const answer = await act();
      if (typeof answer === "string") fill(said, answer);
    } catch (error) {
      fill(said, failure(error));
    }
    button.disabled = false;
  } }, text);
  return h("span", { class: "action" }, button, said);
}

/**
 * Controls that Enter submits; in a text area it is Ctrl+Enter. What goes wrong is said below them.
 * @param {(() => unknown) | null} onsubmit null: its primary button is pressed, or else that of its first `action`
 * @param {...(Child | Child[])} children
 * @returns {HTMLFormElement}
 */
export function form(onsubmit, ...children) {
  const said = h("p", { class: "said failure", role: "status" });
  const press = () => (element.querySelector("button.primary") ?? element.querySelector(".action button"))?.click();
  let busy = false;
  const submit = async (/** @type {Event} */ event) => {
    event.preventDefault();
    if (busy) return;
    busy = true;
    fill(said);
    try {
      await (onsubmit ?? press)();
    } catch (error) {
      fill(said, failure(error));
    }
    busy = false;
  };
  // A browser submits by itself only with a submit button, or with a single field.
  const onkeydown = (/** @type {KeyboardEvent} */ event) => {
    if (event.key !== "Enter" || event.isComposing || event.defaultPrevented) return;
    const isInput = event.target instanceof HTMLInputElement && event.target.type !== "file";
    if (isInput || event.ctrlKey || event.metaKey) submit(event);
  };
  const element = h("form", { novalidate: true, onsubmit: submit, onkeydown }, ...children, said);
  return element;
}

/**
 * A row of buttons of which one is chosen.
 * @template T
 * @param {string} label
 * @param {[T, string][]} values each with its words
 * @param {T} chosen
 * @param {(value: T) => void} onchoose
 * @returns {HTMLElement}
 */
export function choices(label, values, chosen, onchoose) {
  /** @type {HTMLElement[]} */
  const buttons = values.map(([value, words], place) => h("button", { type: "button", "aria-pressed": String(value === chosen), onclick: () => {
    buttons.forEach((button, other) => button.setAttribute("aria-pressed", String(other === place)));
    onchoose(value);
  } }, words));
  return h("div", { class: "choices", role: "group", "aria-label": label }, buttons);
}

/**
 * Puts text on the clipboard. Call it from a click.
 * @param {string} text
 * @returns {Promise<string>} what to tell the reader
 */
export async function copy(text) {
  // The clipboard API exists only on loopback and HTTPS addresses, and may be denied there.
  if (await navigator.clipboard?.writeText(text).then(() => true, () => false)) return "Copied.";
  const oncopy = (/** @type {ClipboardEvent} */ event) => {
    event.clipboardData?.setData("text/plain", text);
    event.preventDefault();
  };
  // Some browsers copy only while something is selected.
  const [focused, holder] = [document.activeElement, h("textarea", { class: "unseen", readonly: true, value: text, oncopy })];
  (document.querySelector("dialog[open]") ?? document.body).append(holder);
  holder.select();
  const isDone = document.execCommand("copy");
  holder.remove();
  /** @type {any} */ (focused)?.focus({ preventScroll: true });
  if (!isDone) throw new Error("the browser does not let this page copy: select the text and press Ctrl+C");
  return "Copied.";
}

/**
 * Asks before something that cannot be taken back.
 * @param {string} question
 * @param {string} yes
 * @returns {Promise<boolean>}
 */
export function confirmed(question, yes) {
  return new Promise((resolve) => {
    const dialog = h("dialog", { onclose: () => {
      dialog.remove();
      resolve(dialog.returnValue === "yes");
    } },
    h("p", {}, question),
    h("p", { class: "buttons" },
      h("button", { type: "button", class: "danger", onclick: () => dialog.close("yes") }, yes),
      h("button", { type: "button", autofocus: true, onclick: () => dialog.close("no") }, "Cancel")));
    document.body.append(dialog);
    dialog.showModal();
  });
}

/**
 * What may be wider than the window; the keyboard scrolls it, too.
 * @param {string} label
 * @param {...(Child | Child[])} children
 */
export function scroll(label, ...children) {
  return h("div", { class: "scroll", tabindex: 0, role: "region", "aria-label": label }, children);
}

/**
 * A labelled control.
 * @param {string} label
 * @param {Element} control
 * @param {string} [hint]
 */
export function field(label, control, hint) {
  return h("label", { class: "field" }, h("span", {}, label), control, hint ? h("small", {}, hint) : null);
}
