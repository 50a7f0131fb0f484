// One text, looked for in all queues: in bodies, headers, keys and ids, and in the names of queues and exchanges.

import { action, fill, h, named, path, refill } from "./dom.js";
import { failureWords } from "./failures.js";
import { clock, count, many } from "./format.js";
import { isPlayed, live, watch } from "./live.js";
import { messageLink, queueLink } from "./message-list.js";
import { eventWords } from "./message-past.js";
import { get } from "./server.js";

/** After this time, or after this many matches, the reader decides whether the search goes on. */
const LOOK_MS = 10_000;
const LOOK_MATCHES = 50;
/** At most this many queues are offered by their names. */
const NAMES_MAX = 20;
/** @type {Record<string, string>} */
const PARTS = { id: "its id", routing_key: "in its routing key", correlation_id: "in its correlation id", header: "in a header", body: "in its body" };

/** How far the search for one text has come. @typedef {{text: string, token: string, isOver: boolean, found: number, searched: number, unreadable: number, remaining: number, queues: number}} Search */

/** @param {URLSearchParams} params `q` is the text */
export function searchPage(params) {
  const text = (params.get("q") ?? "").trim();
  if (!text) {
    const help = h("p", {}, "Type into the field at the top: an order number, a customer's name, ", h("code", {}, "header=value"), ", a routing key, the id of a message, or the name of a queue or an exchange.");
    return { title: "Search", element: h("section", {}, h("h1", {}, "Search"), help), close: () => {} };
  }
  const [queues, exchanges, past] = [h("div"), h("div"), h("div")];
  const word = tellingWord(text);
  const messages = messageSearch(text, word);
  get("search/exchanges", { q: text }).then((told) => fill(exchanges, exchangeList(told)),
    (error) => fill(exchanges, error.field === "q" ? null : h("p", { class: "note" }, `Exchanges were not searched: ${error.message}`)));
  // An id is a u64. The search of the messages says what is wrong with the cluster.
  if (/^[1-9]\d{0,18}$/.test(word)) get("search/id", { id: word }).then(({ found }) => fill(past, found && pastLine(word, found)), () => {});
  const unwatch = watch(() => refill(queues, queueList(text)));
  // A number among other words is less likely to mean an id.
  const found = word === text ? [past, messages.element] : [messages.element, past];
  const element = h("section", { class: "search" }, h("h1", {}, "Search for “", named(text), "”"), queues, exchanges, found);
  return { title: `Search for ${text}`, element, close: () => {
    messages.close();
    unwatch();
  } };
}

/**
 * The word of a text that fewest messages will have: the longest of those with a digit, or else the longest. People type `order 4711`
 * for `{"order": 4711}`.
 * @param {string} text
 */
export function tellingWord(text) {
  const words = text.split(/[\s"',;]+/).map((word) => word.replace(/^[^\p{L}\p{N}]+|[^\p{L}\p{N}\p{M}]+$/gu, "")).filter(Boolean);
  const withDigits = words.filter((word) => /\d/.test(word));
  return (withDigits.length > 0 ? withDigits : words).reduce((best, word) => (word.length > best.length ? word : best), "") || text;
}

/** Searches for the text, and for the word if the text finds nothing. @param {string} text @param {string} word */
function messageSearch(text, word) {
  const [instead, progress, further] = [h("p", { class: "instead" }), h("p", { role: "status" }, "Searching…"), h("div")];
  const list = h("ul", { class: "messages" });
  let [search, closed] = [begin(text), false];

  async function look() {
    const [began, enough] = [performance.now(), search.found + LOOK_MATCHES];
    const hasTime = (/** @type {number} */ ms) => performance.now() - began < ms;
    fill(further);
    try {
      do {
        const matches = await step(search);
        if (closed) return;
        list.append(...matches.map((match) => matchItem(match, search.text)));
        // Whatever has the text has the word, too. So nothing is missed if the word gets the second half of the time.
        if (search.found === 0 && search.text !== word && (search.isOver || !hasTime(LOOK_MS / 2))) {
          fill(instead, search.isOver ? "No message has “" : `None of the first ${count(search.searched)} messages has “`, named(text), "”, so this is the search for “", named(word), "”.");
          search = begin(word);
        } else {
          fill(progress, howFar(search), search.isOver ? "" : " Searching…");
        }
      } while (!search.isOver && (!search.token || (search.found < enough && hasTime(LOOK_MS))));
      fill(progress, howFar(search));
      fill(further, search.found === 0 && h("p", {}, "Only messages that are in a queue now can be found. Acknowledged messages are gone."),
        !search.isOver && action("Search further", look, { class: "primary" }));
    } catch (error) {
      fill(progress, search.searched > 0 ? `${howFar(search)} ` : "", h("span", { class: "bad" }, error.message));
      fill(further, error.field === "q" ? null : action("Try again", look));
    }
  }

  look();
  return { element: h("div", {}, h("h2", {}, "Messages"), instead, progress, list, further), close: () => {
    closed = true;
  } };
}

/** @param {string} text @returns {Search} */
function begin(text) {
  return { text, token: "", isOver: false, found: 0, searched: 0, unreadable: 0, remaining: 0, queues: 0 };
}

/** Goes on for about a second. @param {Search} search @returns {Promise<any[]>} the new matches */
async function step(search) {
  const page = await get("search", { q: search.text, page_token: search.token });
  Object.assign(search, {
    token: page.next_page_token, isOver: !page.next_page_token, found: search.found + page.matches.length,
    searched: search.searched + page.searched, unreadable: search.unreadable + page.unreadable, remaining: page.remaining, queues: page.remaining_queues,
  });
  return page.matches;
}

/** @param {Search} search */
function howFar({ isOver, found, searched, unreadable, remaining, queues }) {
  const result = `${found === 0 ? "Nothing found" : `${count(found)} found`}${isOver ? "" : " so far"}.`;
  const rest = isOver ? ": the search is complete" : `; about ${count(remaining)} more in ${many(queues, "queue")} are left`;
  return `${result} Searched ${many(searched, "message")}${rest}.${unreadable > 0 ? ` The node could not read ${many(unreadable, "message")}.` : ""}`;
}

/** @param {any} match @param {string} text */
function matchItem(match, text) {
  const { namespace, queue, message_id: id } = match;
  return h("li", {}, h("a", { href: messageLink(namespace, queue, id, match.offset) }, `message ${id}`), " in ", queueLink(namespace, queue), inNamespace(namespace), " ",
    h("span", { class: match.dead_letter ? "tag dead" : "tag" }, stateWords(match)),
    h("small", {}, ` published ${clock(match.published_at)}; found ${match.part === "id" ? "by " : ""}${PARTS[match.part] ?? ""}`),
    match.failures && h("div", { class: "failed" }, failureWords(match.failures)),
    match.part === "id" ? null : h("code", {}, h("bdi", {}, marked(match.excerpt, text))));
}

/** A dead letter that is ready waits for an operator, so that word would mislead. @param {{dead_letter: boolean, state: string}} match */
function stateWords({ dead_letter: isLetter, state }) {
  return !isLetter ? state : state === "ready" ? "dead letter" : `dead letter, ${state}`;
}

/** The excerpt with the text marked. As in the cluster, only the case of A to Z does not matter. @param {string} excerpt @param {string} text */
function marked(excerpt, text) {
  const small = (/** @type {string} */ one) => one.replace(/[A-Z]/g, (letter) => letter.toLowerCase());
  const at = small(excerpt).indexOf(small(text));
  return at < 0 ? [excerpt] : [excerpt.slice(0, at), h("mark", {}, excerpt.slice(at, at + text.length)), excerpt.slice(at + text.length)];
}

/** @param {string} text */
function queueList(text) {
  const small = text.toLowerCase();
  const found = [...live.queues.values()].filter((queue) => !isPlayed(queue) && queue.name.toLowerCase().includes(small));
  found.sort((one, other) => one.name.length - other.name.length);
  const items = found.slice(0, NAMES_MAX).map((queue) => h("li", {}, queueLink(queue.namespace, queue.name), inNamespace(queue.namespace)));
  return found.length > 0 && [h("h2", {}, "Queues"), h("ul", { class: "names" }, items, found.length > NAMES_MAX && h("li", {}, `and ${count(found.length - NAMES_MAX)} more`))];
}

/** @param {{exchanges: any[], is_all: boolean}} told */
function exchangeList({ exchanges, is_all: isAll }) {
  const items = exchanges.map(({ namespace, name }) => h("li", {}, h("a", { href: path("exchanges", namespace, name) }, named(name)), inNamespace(namespace)));
  return (items.length > 0 || !isAll) && [h("h2", {}, "Exchanges"), h("ul", { class: "names" }, items, !isAll && h("li", {}, "not all exchanges were searched"))];
}

/** @param {string} id @param {{namespace: string, event: import("./message-past.js").MessageEvent}} found */
function pastLine(id, { namespace, event }) {
  return [h("h2", {}, `The message with the id ${id}`),
    h("p", {}, `Last known event, at ${clock(event.time)} in `, queueLink(namespace, event.queue), inNamespace(namespace), ": ", eventWords(namespace, event), ". ",
      h("a", { href: path("messages", namespace, id) }, "See its history"), ".")];
}

/** @param {string} namespace */
function inNamespace(namespace) {
  return namespace !== "default" && h("small", {}, " ", named(namespace));
}
