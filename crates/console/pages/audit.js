// For administrators: who changed what, and who was refused.

import { action, field, fill, form, h, named, refill, remember } from "./dom.js";
import { clock, count } from "./format.js";
import { given, trouble } from "./forms.js";
import { nodeName } from "./live.js";
import { get, poll } from "./server.js";
import { adminPage, origin, permissionWords, plainTable, remembered } from "./users.js";

const REFUSALS_EVERY_MS = 5_000;

/** The filters as the address and `/api/audit` name them, each with its label and its control. @type {[string, string, Record<string, string>][]} */
const FILTERS = [
  ["user", "By the user", {}],
  ["name", "On the name", { placeholder: "orders*" }],
  ["namespace", "In the namespace", {}],
  ["action", "Action", { placeholder: "PurgeQueue" }],
  ["since", "Since", { type: "datetime-local" }],
  ["until", "Until", { type: "datetime-local" }],
];

/** @param {URLSearchParams} params */
export function auditPage(params) {
  return adminPage("Audit log", () => {
    const [list, refused] = [h("div"), h("div")];
    const controls = FILTERS.map(([name, label, attributes]) => {
      const value = params.get(name) ?? "";
      return { name, label, input: h("input", { ...attributes, spellcheck: "false", value: attributes.type ? localTime(value) : value }) };
    });
    const read = () => Object.fromEntries(controls.map(({ name, input }) => {
      const value = given(input);
      return [name, value && input.type === "datetime-local" ? new Date(value).toISOString() : value];
    }));
    /** The filter whose entries are shown. Answers for an earlier one are dropped. */
    let shown = read();

    /** @param {object} filter @param {string} token @param {any[]} before @param {string[]} silentBefore */
    async function add(filter, token, before, silentBefore = []) {
      const page = await get("audit", { ...filter, page_token: token });
      if (filter !== shown) return;
      const [entries, next] = [[...before, ...page.entries], page.next_page_token];
      const silent = [...silentBefore, ...page.silent_shards ?? []];
      fill(list, silent.map((shard) => h("p", { class: "bad" }, "Shard ", named(shard), " did not answer, so its entries are missing.")),
        entries.length === 0 ? h("p", {}, next ? "None so far." : "No entry matches.") : plainTable("entries", ["Time", "User", "Action", "On", "Detail"], entries.map(entryCells)),
        next ? h("p", {}, action("Older entries", () => add(filter, next, entries, silent)))
          : page.kept_since && h("p", { class: "note" }, `Entries before ${clock(page.kept_since)} are no longer kept.`));
    }

    async function lookAtRefusals() {
      const filter = shown;
      const found = await get("refusals", { user: filter.user }).then(refusalsOf, trouble);
      if (filter === shown) refill(refused, found);
    }

    async function look() {
      shown = read();
      remember(shown);
      await Promise.all([add(shown, "", []), lookAtRefusals()]);
    }

    add(shown, "", []).catch((error) => fill(list, trouble(error)));
    const element = h("div", {},
      h("p", {}, "Changes made by users, newest first. ", h("a", { href: "#refused" }, "See who was refused")),
      form(null, h("div", { class: "bar" }, controls.map(({ label, input }) => field(label, input)), action("Show the entries", look, { class: "primary" }))),
      h("div", { class: "entries" }, list),
      h("h2", { id: "refused", tabindex: -1 }, "Who was refused"), refused);
    return { element, close: poll(REFUSALS_EVERY_MS, lookAtRefusals) };
  }, "audit");
}

/** A time of the address, as a control of this browser has it. @param {string} text */
function localTime(text) {
  const time = new Date(text);
  return Number.isNaN(time.getTime()) ? "" : new Date(time.getTime() - time.getTimezoneOffset() * 60_000).toISOString().slice(0, 16);
}

/** @param {any} entry */
function entryCells({ time, user, address, node_id: node, shard, action: call, namespace, name, group, detail }) {
  return [
    clock(time), [named(user), h("small", {}, `from ${address}, at ${nodeName(node, shard)}`)], call,
    [name && named(name), group && [", group ", named(group)], namespace && h("small", {}, "namespace ", named(namespace))], named(detail),
  ];
}

/** @param {any} found */
function refusalsOf(found) {
  const rows = found.refusals.map((/** @type {import("./users.js").Counted} */ one) => [
    clock(one.last_at), one.user === null ? "no known user" : named(one.user), origin(one),
    one.wanted ? permissionWords(one.wanted) : `authentication: ${one.login_failure}`, count(one.count),
  ]);
  return [rows.length === 0 ? h("p", {}, "Nobody was refused.") : plainTable("refusals", ["Last", "User", "From", "Attempted", "Times"], rows), remembered(found)];
}
