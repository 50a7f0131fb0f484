// The playground's picture: a box for each actor, wires between them, and the rule of each binding on its wire. `Scene` moves the messages.

import { fill, h, svg } from "./dom.js";
import { count, death, rate } from "./format.js";
import { Scene } from "./scene.js";

/** @typedef {{id: number, exchange: string | null, type: string, queues: string[], rules: string[], stream: {name: string, groups: string[]} | null, labels: string[]}} Plan */

export class Stage {
  /** @type {Map<string, HTMLElement>} */
  #boxes = new Map();
  /** @type {Plan | null} */
  #plan = null;
  /** The boxes that a wire joins. @type {[string, string][]} */
  #wired = [];
  #wires = svg("svg", { class: "wires", "aria-hidden": "true" });
  #canvas = h("canvas", { "aria-hidden": "true" });
  #workers = h("div", { class: "workers" });
  /** What the boxes say next about why: it is written with the figures, not for each message. @type {Map<string, string>} */
  #reasons = new Map();

  constructor() {
    this.element = h("div", { class: "stage" });
    this.scene = new Scene(this.#canvas, (name) => this.#boxes.get(name), () => this.#drawWires());
  }

  /** Draws other queues. @param {Plan} plan @param {import("./knobs.js").Worker[]} workers */
  begin(plan, workers) {
    this.#plan = plan;
    this.#boxes.clear();
    this.#reasons.clear();
    const labels = plan.labels.filter(Boolean).map((label) => h("li", {}, h("code", {}, label)));
    const bound = plan.queues.map((queue, place) => {
      const rule = h("code", { class: "rule", title: `the binding of ${queue}` }, plan.rules[place] || "all");
      this.#boxes.set(`rule ${place}`, rule);
      return h("div", { class: "bound" }, rule, this.#box(`queue ${place}`, queue, "queue"));
    });
    if (plan.stream) bound.push(this.#streamBoxes(plan.stream, plan.queues.length));
    fill(this.element, this.#wires,
      h("div", { class: "producers" }, this.#box("producer", "Producer", "producer", labels.length > 0 && h("ul", {}, labels))),
      h("div", { class: "exchanges" }, this.#box("exchange", plan.exchange ?? "default", "exchange"),
        plan.exchange !== null && this.#box("lost", "no queue", "lost")),
      h("div", { class: "queues" }, bound),
      this.#workers,
      h("div", { class: "ends" }, this.#box("done", "done", "done"), this.#box("dead", "dead letters", "dead")),
      this.#canvas);
    this.#say("exchange", ".held", plan.exchange === null ? "exchange" : `${plan.type} exchange`);
    this.employ(workers);
    this.scene.clear();
  }

  /**
   * The stream stands where a queue has its rule, so a message passes it on the way to each group.
   * @param {{name: string, groups: string[]}} stream
   * @param {number} first the place of its first group, after the queues
   */
  #streamBoxes({ name, groups }, first) {
    const box = this.#box("stream", name, "stream");
    groups.forEach((_, place) => this.#boxes.set(`rule ${first + place}`, box));
    return h("div", { class: "bound" }, box, h("div", { class: "readers" }, groups.map((group, place) => this.#box(`queue ${first + place}`, `group ${group}`, "queue"))));
  }

  /** The first group is moved back: what it gets again comes from the stream, and not from the producer. */
  replay() {
    this.scene.replay(this.#plan?.queues.length ?? 0);
  }

  /** Draws other workers. They take the queues by turns, and stand beside theirs. @param {import("./knobs.js").Worker[]} workers */
  employ(workers) {
    if (!this.#plan) return;
    const { exchange, stream } = this.#plan;
    const queues = [...this.#plan.queues, ...(stream?.groups ?? [])];
    const places = workers.map((_, place) => place).sort((one, other) => (one % queues.length) - (other % queues.length));
    fill(this.#workers, places.map((place) => this.#box(`worker ${place}`, `worker ${place + 1}`, "worker")), workers.length === 0 && h("p", {}, "no workers"));
    for (const place of places) this.#say(`worker ${place}`, ".held", `${workers[place].ms} ms`);
    this.#wired = /** @type {[string, string][]} */ ([
      ["producer", "exchange"],
      ...(exchange === null ? [] : [["exchange", "lost"]]),
      ...queues.flatMap((_, place) => [["exchange", `rule ${place}`], [`rule ${place}`, `queue ${place}`]]),
      ...places.flatMap((place) => [[`queue ${place % queues.length}`, `worker ${place}`], [`worker ${place}`, "done"]]),
    ]);
    this.scene.follow(this.element.querySelectorAll(".actor"));
  }

  /** Takes what the server says of a message. @param {any[]} event */
  take(event) {
    const [what, , ...rest] = event;
    if (what === "failed") this.#reasons.set(`worker ${rest[0]}`, rest[1]);
    if (what === "died") this.#reasons.set("dead", (rest[1] === "max_deliveries" && rest[2]) || death(rest[1]));
    if (what === "published" && rest[0].length === 0) this.#reasons.set("lost", rest[1].label);
    this.scene.take(event);
  }

  /** Writes the figures into the boxes. @param {any} told @param {number} perSecond */
  show(told, perSecond) {
    told.queues.forEach((/** @type {any} */ queue, /** @type {number} */ place) =>
      this.#say(`queue ${place}`, ".held", `${count(queue.ready)} waiting${queue.delayed > 0 ? `, ${count(queue.delayed)} to be retried` : ""}`));
    this.#say("stream", ".held", `stream, keeps ${count(told.kept)}`);
    this.#say("producer", ".held", rate(perSecond));
    this.#say("lost", ".held", `${count(told.counts.unroutable)} dropped`);
    this.#say("dead", ".held", count(told.dead));
    this.#say("done", ".held", count(told.counts.done));
    for (const [name, reason] of this.#reasons) this.#say(name, ".why", reason);
    this.#reasons.clear();
  }

  /** @param {string} name @param {string} title @param {string} kind @param {any} [more] */
  #box(name, title, kind, more) {
    const element = h("div", { class: `actor ${kind}` }, h("b", {}, title), h("span", { class: "held" }), h("span", { class: "why" }), more);
    this.#boxes.set(name, element);
    return element;
  }

  /** @param {string} name @param {string} part @param {string} words */
  #say(name, part, words) {
    const element = this.#boxes.get(name)?.querySelector(part);
    if (element) fill(element, words);
  }

  #drawWires() {
    fill(this.#wires, this.#wired.map(([from, to]) => {
      const [one, other] = [this.scene.center(from), this.scene.center(to)];
      return svg("line", { x1: one.x, y1: one.y, x2: other.x, y2: other.y, class: to === "lost" ? "lost" : null });
    }));
  }
}
