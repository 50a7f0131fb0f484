// The shell: which page an address means, the search field, who is logged in, and whether the cluster answers.

import { auditPage } from "./audit.js";
import { clusterPage } from "./cluster.js";
import { connectionsPage } from "./connections.js";
import { deadLettersPage, lettersPage } from "./dead-letters.js";
import { isolated } from "./direction.js";
import { fill, go, h, refill } from "./dom.js";
import { exchangePage } from "./exchange.js";
import { clock } from "./format.js";
import { groupPage } from "./group.js";
import { connect, live, outage, queueOf, watch } from "./live.js";
import { loginPage } from "./login.js";
import { messagePage, pastMessagePage } from "./message.js";
import { overviewPage, queuesPage } from "./overview.js";
import { playgroundPage } from "./playground.js";
import { queuePage } from "./queue.js";
import { isAdmin, lacks, me } from "./rights.js";
import { schedulePage } from "./schedule.js";
import { schedulesPage } from "./schedules.js";
import { searchPage } from "./search.js";
import { endReading } from "./server.js";
import { followSession, showWho } from "./session.js";
import { streamPage } from "./stream-page.js";
import { topologyPage } from "./topology.js";
import { refusedPage, usersPage } from "./users.js";

/** @typedef {{title: string, element: Element, close: () => void}} Page */

const byId = (/** @type {string} */ id) => /** @type {any} */ (document.getElementById(id));
const [main, connection, search] = ["main", "connection", "search"].map(byId);
/** @type {Page | null} */
let page = null;

/** The page of an address; null where there is none. @param {URL} address @returns {Page | null} */
function pageOf(address) {
  if (me.state === "needs_login" || address.pathname === "/login") return loginPage();
  let parts;
  try {
    parts = address.pathname.split("/").filter(Boolean).map(decodeURIComponent);
  } catch {
    return null;
  }
  const [[area, namespace, name, part, id], params] = [parts, address.searchParams];
  if (parts.length === 0) return overviewPage(params);
  if (area === "queues" && parts.length === 1) return queuesPage(params);
  if (area === "queues" && parts.length === 3) return queueOf(namespace, name)?.stream ? streamPage(namespace, name) : queuePage(namespace, name, params);
  if (area === "streams" && parts.length === 3) return streamPage(namespace, name);
  if (area === "streams" && parts.length === 5 && part === "groups") return groupPage(namespace, name, id, params);
  if (area === "queues" && parts.length === 5 && part === "messages") return messagePage(namespace, name, id, params);
  if (area === "messages" && parts.length === 3) return pastMessagePage(namespace, name, params);
  if (area === "schedules" && parts.length === 1) return schedulesPage(params);
  if (area === "schedules" && parts.length === 3) return schedulePage(namespace, name);
  if (area === "search" && parts.length === 1) return searchPage(params);
  if (area === "topology" && parts.length === 1) return topologyPage(params);
  if (area === "exchanges" && parts.length === 3) return exchangePage(namespace, name, params);
  if (area === "dead-letters" && parts.length === 1) return deadLettersPage(params);
  if (area === "dead-letters" && parts.length === 3) return lettersPage(namespace, name, params);
  if (area === "cluster" && parts.length === 1) return clusterPage();
  if (area === "cluster" && parts.length === 2 && parts[1] === "connections") return connectionsPage(params);
  if (area === "users" && parts.length === 1) return usersPage(params);
  if (area === "users" && parts.length === 2 && parts[1] === "audit") return auditPage(params);
  // A playground creates a namespace.
  if (area === "playground" && parts.length === 1 && lacks("admin")) return refusedPage("Playground");
  // The server marks a page to which another site led. It must not start anything.
  if (area === "playground" && parts.length === 1) return playgroundPage(byId("locked") === null, params);
  return null;
}

function close() {
  page?.close();
  page = null;
  endReading();
  for (const dialog of document.querySelectorAll("dialog")) dialog.close();
}

/** @param {boolean} byClick */
function open(byClick) {
  close();
  const address = new URL(location.href);
  const none = { title: "No such page", element: h("section", {}, h("h1", {}, "No such page"), h("p", {}, h("a", { href: "/" }, "Go to the overview"))), close: () => {} };
  search.value = address.pathname === "/search" ? (address.searchParams.get("q") ?? "") : "";
  page = pageOf(address) ?? none;
  document.title = `${isolated(page.title)} · Ticketrail`;
  // Nothing that the reader did to the old page is carried over.
  main.replaceChildren(page.element);
  const here = address.pathname.replace(/^\/exchanges\//, "/topology/").replace(/^\/streams\//, "/queues/");
  for (const link of document.querySelectorAll("header nav a")) {
    const at = /** @type {HTMLAnchorElement} */ (link).pathname;
    if (at === "/" ? here === "/" : here.startsWith(at)) link.setAttribute("aria-current", "page");
    else link.removeAttribute("aria-current");
  }
  if (byClick) {
    main.focus({ preventScroll: true });
    scrollTo(0, 0);
  }
}

document.addEventListener("click", (event) => {
  const link = /** @type {Element} */ (event.target).closest?.("a[href]");
  const href = link?.getAttribute("href") ?? "";
  if (!link || event.defaultPrevented || event.button !== 0 || event.ctrlKey || event.metaKey || event.shiftKey || event.altKey) return;
  if (href.startsWith("#")) {
    // The browser would report this as another page.
    event.preventDefault();
    byId(href.slice(1))?.scrollIntoView();
    byId(href.slice(1))?.focus({ preventScroll: true });
  } else if (/^\/(?!\/|assets\/|api\/)/.test(href) && !link.hasAttribute("target") && !link.hasAttribute("download")) {
    event.preventDefault();
    go(href);
  }
});
addEventListener("popstate", () => open(true));
addEventListener("pagehide", close);
addEventListener("pageshow", (event) => {
  if (event.persisted) open(false);
});

byId("find").addEventListener("submit", (/** @type {Event} */ event) => {
  event.preventDefault();
  const q = search.value.trim();
  go(q ? `/search?${new URLSearchParams({ q })}` : "/search");
});
document.addEventListener("keydown", (event) => {
  const isTyping = /** @type {Element} */ (event.target).closest?.("input:not([type=checkbox], [type=radio], [type=range]), textarea, select, dialog");
  if (event.key !== "/" || isTyping || event.ctrlKey || event.metaKey) return;
  event.preventDefault();
  search.focus();
  search.select();
});

function showHeader() {
  const isIn = me.state !== "needs_login";
  for (const part of document.querySelectorAll("header nav, #find")) part.toggleAttribute("hidden", !isIn);
  document.querySelector("header nav a[href='/users']")?.toggleAttribute("hidden", !isAdmin());
  document.querySelector("header nav a[href='/users/audit']")?.toggleAttribute("hidden", !lacks("admin") || lacks("audit") !== null);
  document.querySelector("header nav a[href='/playground']")?.toggleAttribute("hidden", lacks("admin") !== null);
  showWho(byId("who"));
  document.querySelector("header")?.removeAttribute("hidden");
}

/** When the figures were last those of the moment, by the cluster's clock. */
let trueAt = 0;
function showConnection() {
  const why = outage();
  if (!why && live.connected) trueAt = live.at;
  connection.className = why ? "lost" : "";
  document.body.classList.toggle("stale", why !== null);
  if (!why) fill(connection, live.connected ? "live" : "");
  else refill(connection, why, trueAt ? ` The figures are from ${clock(trueAt)}.` : "", live.connected && [" ", h("a", { href: "/cluster" }, "See the nodes")]);
}

const askWho = await followSession((hadRights) => {
  showHeader();
  // Until its rights were known, the page offered everything, which is right for an administrator.
  if (hadRights || !isAdmin()) open(false);
});
showHeader();
if (me.state === "needs_login") {
  connection.className = "waits";
  fill(connection, "not logged in");
} else {
  watch(showConnection);
  // The stream ends with the session.
  watch(() => live.lost && askWho());
  connect();
}
open(false);
