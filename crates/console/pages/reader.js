// What a reader did to a part of the page: selected, focused, scrolled, opened. It is carried over when that part is shown anew.

const FOCUSABLE = "a, button, input, select, textarea, summary, [tabindex]";

/**
 * Makes a change to the children of an element, and gives the new ones the state of those that they replace.
 * @param {Element} parent
 * @param {() => void} change
 */
export function undisturbed(parent, change) {
  const restores = parent.isConnected ? [opened(parent), scrolled(parent), focused(parent), selected(parent)] : [];
  change();
  for (const restore of restores) restore?.();
}

/** What an element is known by when it is made anew. @param {Element} element */
function sign(element) {
  return element.tagName + (element.getAttribute("href") ?? element.getAttribute("aria-label") ?? element.textContent);
}

/** @param {Element} parent */
function opened(parent) {
  const open = new Set(Array.from(parent.querySelectorAll("details[open] > summary"), sign));
  return open.size === 0 ? null : () => {
    for (const summary of parent.querySelectorAll("details > summary")) {
      if (open.has(sign(summary))) summary.parentElement?.setAttribute("open", "");
    }
  };
}

/** @param {Element} parent */
function scrolled(parent) {
  const places = new Map(Array.from(parent.querySelectorAll(".scroll"), (one) => [sign(one), [one.scrollLeft, one.scrollTop]]));
  return places.size === 0 ? null : () => {
    for (const one of parent.querySelectorAll(".scroll")) {
      const [left, top] = places.get(sign(one)) ?? [0, 0];
      if (left > 0 || top > 0) one.scrollTo(left, top);
    }
  };
}

/** @param {Element} parent */
function focused(parent) {
  const old = document.activeElement;
  if (!old || old === parent || !parent.contains(old)) return null;
  const alike = () => Array.from(parent.querySelectorAll(FOCUSABLE)).filter((one) => sign(one) === sign(old));
  const place = alike().indexOf(old);
  return () => {
    if (document.activeElement === old) return;
    /** @type {any} */ (parent.contains(old) ? old : alike()[place])?.focus({ preventScroll: true });
  };
}

/** @param {Element} parent */
function selected(parent) {
  const selection = getSelection();
  if (!selection?.anchorNode || !selection.focusNode || selection.isCollapsed) return null;
  if (!parent.contains(selection.anchorNode) && !parent.contains(selection.focusNode)) return null;
  const anchor = follow(parent, selection.anchorNode, selection.anchorOffset);
  const focus = follow(parent, selection.focusNode, selection.focusOffset);
  return () => {
    const [from, to] = [anchor(), focus()];
    if (!from || !to) return;
    const is = [selection.anchorNode, selection.anchorOffset, selection.focusNode, selection.focusOffset];
    if ([...from, ...to].some((part, place) => part !== is[place])) selection.setBaseAndExtent(...from, ...to);
  };
}

/**
 * Finds one end of a selection again after the change. A text that stands there once is found wherever it moves, as a name does in a
 * table that is sorted anew. Any other end keeps its place.
 * @param {Element} parent
 * @param {Node} node
 * @param {number} offset
 * @returns {() => [Node, number] | null}
 */
function follow(parent, node, offset) {
  if (!parent.contains(node)) return () => [node, offset];
  const text = node.nodeValue;
  const isUnique = text !== null && texts(parent, text).length === 1;
  /** @type {number[]} */
  const steps = [];
  for (let at = node; at !== parent && at.parentNode; at = at.parentNode) steps.unshift(Array.prototype.indexOf.call(at.parentNode.childNodes, at));
  return () => {
    const same = isUnique ? texts(parent, text) : [];
    const there = steps.reduce((/** @type {Node | undefined} */ at, step) => at?.childNodes[step], parent);
    const found = node.isConnected ? node : same.length === 1 ? same[0] : there;
    if (!found || found.nodeType !== node.nodeType) return null;
    return [found, text === null ? Math.min(offset, found.childNodes.length) : moved(offset, text, found.nodeValue ?? "")];
  };
}

/** The text nodes that say just this. @param {Element} parent @param {string} text */
function texts(parent, text) {
  const [walker, found] = [document.createTreeWalker(parent, NodeFilter.SHOW_TEXT), []];
  while (walker.nextNode()) {
    if (walker.currentNode.nodeValue === text) found.push(walker.currentNode);
  }
  return found;
}

/** Where a place in a sentence is once its figures have changed: in the same word, by count. @param {number} offset @param {string} old @param {string} now */
function moved(offset, old, now) {
  if (old === now) return offset;
  if (offset === old.length) return now.length;
  const [before, words] = [old.slice(0, offset).split(" "), now.split(" ")];
  const place = before.length - 1;
  if (place >= words.length) return now.length;
  const begin = words.slice(0, place).reduce((sum, word) => sum + word.length + 1, 0);
  const endsWord = before[place] !== "" && old[offset] === " ";
  return begin + (endsWord ? words[place].length : Math.min(before[place].length, words[place].length));
}
