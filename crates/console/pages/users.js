// For administrators: the users with their rights and secrets, and who still comes without a login. Users are changed at a terminal.

import { field, h, named, refill, remember, scroll } from "./dom.js";
import { clock, count, many } from "./format.js";
import { trouble } from "./forms.js";
import { live } from "./live.js";
import { lacks } from "./rights.js";
import { get, poll } from "./server.js";

const LOOK_EVERY_MS = 5_000;

/** @typedef {import("./rights.js").Permission} Permission */
/** @typedef {{user: string | null, host: string, program: string, wanted: Permission | null, login_failure: string | null, count: number, last_at: string}} Counted */

/**
 * A page for administrators. Others read why it is empty.
 * @param {string} title
 * @param {() => {element: Element, close: () => void}} make
 * @param {"admin" | "audit"} [right]
 * @returns {import("./app.js").Page}
 */
export function adminPage(title, make, right = "admin") {
  if (lacks(right)) return refusedPage(title, right);
  const { element, close } = make();
  return { title, element: h("section", {}, h("h1", {}, title), element), close };
}

/** What a user without the right gets in the place of such a page. @param {string} title @param {"admin" | "audit"} [right] @returns {import("./app.js").Page} */
export function refusedPage(title, right = "admin") {
  return { title, element: h("section", {}, h("h1", {}, title), h("p", {}, `This page ${lacks(right)}.`)), close: () => {} };
}

/** @param {URLSearchParams} params */
export function usersPage(params) {
  return adminPage("Users", () => {
    const list = h("div");
    const filter = h("input", { type: "search", value: params.get("user") ?? "", onchange: () => {
      remember({ user: filter.value });
      look();
    } });
    async function look() {
      const user = filter.value;
      const shown = await get("users", { user }).then(usersOf, trouble);
      if (user === filter.value) refill(list, shown);
    }
    const element = h("div", {},
      h("p", {}, h("a", { href: "/users/audit" }, "See the audit log, and who was refused"), ". ", h("code", {}, "ticketrail user"), " creates and changes users."),
      h("p", { class: "bar" }, field("Part of a name", filter)), list);
    return { element, close: poll(LOOK_EVERY_MS, look) };
  });
}

/** @param {any} found */
function usersOf(found) {
  const { users, user_count: total, anonymous_uses: uses } = found;
  return [
    users.length === 0 ? h("p", {}, "No user has such a name.") : plainTable("users", ["User", "Permissions", "Credentials"], users.map(userCells)),
    total > users.length && h("p", { class: "note" }, `${count(total - users.length)} more are not shown: type a part of the name.`),
    remembered(found),
    uses.length > 0 && [h("h2", {}, "Clients that still connect anonymously"), plainTable("anonymous access", ["Last", "From", "Used", "Times"],
      uses.map((/** @type {Counted} */ one) => [clock(one.last_at), origin(one), one.wanted && permissionWords(one.wanted), count(one.count)]))],
  ];
}

/** @param {any} user */
function userCells({ name, description, disabled, max_connections: connections, home, permissions, secrets }) {
  const items = (/** @type {any[]} */ all, /** @type {string} */ none) => (all.length > 0 ? h("ul", {}, all.map((one) => h("li", {}, one))) : none);
  return [
    [h("a", { href: `/users/audit?${new URLSearchParams({ user: name })}` }, named(name)), disabled && h("b", { class: "bad" }, " disabled"),
      description !== "" && h("small", {}, named(description)), home !== "" && h("small", {}, "home namespace ", named(home)),
      connections > 0 && h("small", {}, `at most ${many(connections, "connection")} on a node`)],
    items([...permissions.map(permissionWords), ...(secrets.some(({ kind }) => kind === "single sign-on") ? ["those of the rules of single sign-on"] : [])], "none"),
    items(secrets.map(secretWords), name === "anonymous" ? "none needed: it stands for unauthenticated clients" : "none, so it cannot authenticate"),
  ];
}

/** @param {any} secret */
function secretWords({ id, kind, imported_hash: imported, certificate_name: certificate, access_key_id: key, namespace, ends_at: end, last_used_at: used, last_host: host }) {
  const ends = end && `; ${Date.parse(end) <= live.at ? "expired" : "expires"} at ${clock(end)}`;
  return [kind, imported ? " (imported) " : " ", certificate && [named(certificate), " "], h("code", {}, key ?? id), namespace && [" in ", h("code", {}, named(namespace))],
    h("small", {}, used ? `last used at ${clock(used)} from ${host}` : "no recorded use", ends)];
}

/** `publish orders* in shop`. @param {Permission} permission */
export function permissionWords({ right, namespace, name, group }) {
  const code = (/** @type {string} */ text) => h("code", {}, named(text));
  return [h("b", {}, right), !["admin", "audit", "backup", "impersonate"].includes(right) && [name !== "" && [" ", code(name)], " in ", code(namespace), group && [", group ", code(group)]]];
}

/** @param {Counted} one */
export function origin({ host, program }) {
  return [host, program !== "" && h("small", {}, named(program))];
}

/** @typedef {{silent_node_ids: number[], silent_nodes?: {shard: string, node_id: number}[]}} Silent */

/** The nodes that did not answer: `2`, or `2 of shard events`. @param {Silent} found */
export function silentNodes(found) {
  return found.silent_nodes?.map((one) => `${one.node_id} of shard ${one.shard}`) ?? found.silent_node_ids;
}

/** How far the memory of the nodes goes. @param {{known_since: string | null} & Silent} found */
export function remembered(found) {
  const [since, silent] = [found.known_since, silentNodes(found)];
  return h("p", { class: "note" }, "Each node remembers uses and refusals until it stops.", since && ` All nodes have run since ${clock(since)}.`,
    silent.length > 0 && ` Data from these nodes is missing, because they do not answer: ${silent.join(", ")}.`);
}

/** @param {string} label @param {string[]} heads @param {any[][]} rows */
export function plainTable(label, heads, rows) {
  return scroll(label, h("table", { class: "of-users" },
    h("thead", {}, h("tr", {}, heads.map((title) => h("th", { scope: "col" }, title)))),
    h("tbody", {}, rows.map((cells) => h("tr", {}, cells.map((cell) => h("td", {}, cell)))))));
}
