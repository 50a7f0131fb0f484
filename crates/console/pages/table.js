// A table that stays quick with 10,000 rows: only those in sight are there. It is a real table, for keyboards and screen readers.
// The table's order is `sort` in the address: a column's title, with `-` before it if the largest come first.

import { h, refill, remember } from "./dom.js";
import { noneOrUnknown } from "./live.js";

/** As high as the style sheet makes a row. */
const ROW_PX = 37;
/** Rows that are there beyond both ends of what is in sight. */
const SPARE = 10;

/**
 * @template T
 * @typedef {object} Column
 * @property {string} title
 * @property {(row: T) => any} cell what stands in it
 * @property {(row: T) => string | number} [key] what it is sorted by
 * @property {boolean} [number] right-aligned, and sorted from the largest
 * @property {boolean} [wide] left out on narrow screens
 */

/**
 * @template T
 * @param {string} label
 * @param {Column<T>[]} columns
 * @param {{sort?: number, empty?: string, height?: string}} [options]
 * @returns {{element: HTMLElement, show: (rows: T[]) => void}}
 */
export function table(label, columns, options = {}) {
  /** @type {T[]} */
  let rows = [];
  const asked = new URLSearchParams(location.search).get("sort") ?? "";
  const chosen = columns.findIndex((column) => column.key && column.title === asked.replace(/^-/, ""));
  let sort = chosen >= 0 ? chosen : (options.sort ?? 0);
  let falling = chosen >= 0 ? asked.startsWith("-") : Boolean(columns[sort].number);
  const body = h("tbody");
  const heads = columns.map((column, place) => {
    const button = h("button", { type: "button", onclick: () => {
      falling = sort === place ? !falling : Boolean(column.number);
      sort = place;
      remember({ sort: `${falling ? "-" : ""}${column.title}` });
      order();
    } }, column.title);
    return h("th", { scope: "col", class: classes(column) }, column.key ? button : column.title);
  });
  const whole = h("table", { "aria-label": label }, h("thead", {}, h("tr", {}, heads)), body);
  const element = h("div", { class: "table", tabindex: 0, role: "region", "aria-label": label, onscroll: draw }, whole);
  if (options.height) element.style.setProperty("max-height", options.height);

  function order() {
    const key = columns[sort].key;
    if (key) {
      const sign = falling ? -1 : 1;
      const keyed = rows.map((row) => ({ row, by: key(row) }));
      rows = keyed.sort((one, other) => (one.by === other.by ? 0 : one.by < other.by ? -sign : sign)).map(({ row }) => row);
    }
    heads.forEach((head, place) => {
      if (place === sort && key) head.setAttribute("aria-sort", falling ? "descending" : "ascending");
      else head.removeAttribute("aria-sort");
    });
    draw();
  }

  function draw() {
    const first = Math.max(0, Math.floor(element.scrollTop / ROW_PX) - SPARE);
    const last = Math.min(rows.length, first + Math.ceil((element.clientHeight || 800) / ROW_PX) + 2 * SPARE);
    whole.setAttribute("aria-rowcount", String(rows.length + 1));
    const shown = rows.slice(first, last).map((row, place) => {
      const cells = columns.map((column) => h("td", { class: classes(column) }, column.cell(row)));
      return h("tr", { "aria-rowindex": first + place + 2 }, cells);
    });
    if (rows.length === 0) {
      shown.push(h("tr", { class: "empty" }, h("td", { colspan: columns.length }, noneOrUnknown(options.empty ?? "Nothing here."))));
    }
    refill(body, space(first, columns.length), shown, space(rows.length - last, columns.length));
  }

  return {
    element,
    show(wanted) {
      rows = [...wanted];
      order();
    },
  };
}

/** The height of rows that are not in sight. @param {number} rows @param {number} columns */
function space(rows, columns) {
  if (rows <= 0) return null;
  return h("tr", { class: "space", "aria-hidden": "true" }, h("td", { colspan: columns, style: { height: `${rows * ROW_PX}px` } }));
}

/** @param {Column<any>} column */
function classes(column) {
  return [column.number ? "number" : "", column.wide ? "wide" : ""].join(" ").trim() || null;
}
