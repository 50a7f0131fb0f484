// The schedules of a namespace. Only the page of them that is in sight is polled, since there may be a million.

import { field, form, go, h, named, path, refill, scroll } from "./dom.js";
import { clock } from "./format.js";
import { folded, listed, trouble } from "./forms.js";
import { scheduleForm } from "./schedule-form.js";
import { outcome, scheduleLink, stateMark, target } from "./schedule.js";
import { get, poll } from "./server.js";

const LOOK_EVERY_MS = 2_000;
const HEADS = [["Schedule"], ["When"], ["Target", "wide"], ["Next", "wide"], ["Last outcome", "wide"], ["State"]];

/** @param {URLSearchParams} params `namespace`, `failing` and `page` @returns {import("./app.js").Page} */
export function schedulesPage(params) {
  const element = h("section", {}, h("h1", {}, "Schedules"));
  let [closed, close] = [false, () => {}];
  get("topology/namespaces", { namespace: params.get("namespace") }).then((found) => {
    if (closed) return;
    const part = namespacePart(found, params.has("failing"), params.get("page") ?? "");
    close = part.close;
    element.append(part.element);
  }, (error) => element.append(trouble(error), h("p", {}, h("a", { href: "/schedules" }, "Try again"))));
  return { title: "Schedules", element, close: () => {
    closed = true;
    close();
  } };
}

/** The schedules that publish straight to a queue. They are fetched once, because the cluster has no index by target. @param {{namespace: string, queue: string}} of */
export function schedulesOfQueue(of) {
  const element = h("div");
  get("queue/schedules", of).then(({ names, is_all: isAll }) => {
    if (names.length === 0) return;
    const links = listed(names, (name) => scheduleLink(of.namespace, name));
    refill(element, h("p", {}, names.length === 1 ? ["The schedule ", links, " publishes to it."] : ["The schedules ", links, " publish to it."],
      !isAll && " There may be more: the namespace has too many schedules to search."));
  // The rest of the page reports a cluster that does not answer, and an older cluster has no schedules.
  }, () => {});
  return element;
}

/** @param {string} namespace @param {boolean} failing @param {string} [page] */
function address(namespace, failing, page) {
  return `/schedules?${new URLSearchParams({ namespace, ...(failing && { failing: "1" }), ...(page && { page }) })}`;
}

/** @param {{namespace: string, namespaces: string[]}} found @param {boolean} failing @param {string} page */
function namespacePart({ namespace, namespaces }, failing, page) {
  const [refusal, list, pages] = [h("div"), h("div", {}, "Loading…"), h("p", { class: "bar" })];
  const none = page ? "There are no more schedules." : failing ? "No schedule is failing."
    : "There is no schedule. A schedule publishes a message at recurring times, by a cron expression or an interval.";

  async function look() {
    try {
      const { schedules, next_page_token: next } = await get("schedules", { namespace, failing: failing ? "true" : null, page_token: page });
      refill(refusal);
      refill(list, schedules.length > 0 ? schedulesTable(schedules) : h("p", {}, next ? "None on this page." : none));
      refill(pages, page !== "" && h("a", { href: address(namespace, failing) }, "First page"), next !== "" && h("a", { href: address(namespace, failing, next) }, "Next page"));
    } catch (error) {
      refill(refusal, trouble(error));
      if (!list.firstElementChild) refill(list);
    }
  }

  const reopen = () => go(address(chosen.value, onlyFailing.checked));
  const chosen = h("select", { value: namespace, onchange: reopen }, namespaces.map((name) => h("option", { value: name }, name)));
  const onlyFailing = h("input", { type: "checkbox", checked: failing, onchange: reopen });
  const name = h("input", { type: "search", placeholder: "its whole name", spellcheck: "false" });
  const open = () => name.value !== "" && go(path("schedules", namespace, name.value));
  const element = h("div", { class: "schedules" },
    form(open, h("div", { class: "bar" }, namespaces.length > 1 && field("Namespace", chosen), field("Go to a schedule", name), h("button", { type: "submit" }, "Open"),
      h("label", { class: "tick" }, onlyFailing, h("span", {}, "only those that cannot publish")))),
    folded("Create a schedule", () => scheduleForm(namespace, null, (made) => go(path("schedules", namespace, made.name)))),
    refusal, list, pages);
  return { element, close: poll(LOOK_EVERY_MS, look) };
}

/** @param {import("./schedule.js").Schedule[]} schedules */
function schedulesTable(schedules) {
  const rows = schedules.map((one) => {
    const last = one.history[0];
    const cells = [
      scheduleLink(one.namespace, one.name), named(one.when), target(one), one.paused ? "–" : clock(one.next_times[0]),
      last ? [outcome(one, last), h("small", {}, clock(last.last_time))] : "none yet", stateMark(one),
    ];
    return h("tr", {}, cells.map((cell, place) => h("td", { class: HEADS[place][1] }, cell)));
  });
  return scroll("schedules", h("table", {}, h("thead", {}, h("tr", {}, HEADS.map(([title, kind]) => h("th", { scope: "col", class: kind }, title)))), h("tbody", {}, rows)));
}
