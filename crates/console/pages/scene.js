// Messages as they move: dots on a canvas, between boxes that are ordinary elements. Each dot follows what the server said of its message,
// one leg after the other; one that lags behind the truth moves faster. Some carry their key or headers on a label, and take their time
// until they are in a queue.

import { inert } from "./direction.js";

/** How long a leg takes, at leisure. */
const LEG_MS = 420;
/** How long a leg takes with a label, and how long it is between two labels: few enough to be read. */
const [LABELLED_LEG_MS, LABEL_EVERY_MS] = [1_000, 1_500];
const LABEL_FONT = '12px ui-monospace, "DejaVu Sans Mono", monospace';
/** The maximum number of dots. The oldest waiting dots go first. */
const DOTS_MAX = 1_500;
const [RADIUS, SLOT_PX] = [4, 10];
/** At most this many waiting dots are side by side in a box; the rest lies behind the last one. */
const SLOTS_MAX = 60;

/** What the colors mean; the style sheet has them for light and dark. */
export const LEGEND = [
  ["sent", "sent"], ["waiting", "routed, waiting"], ["working", "in flight"], ["done", "acknowledged"],
  ["failed", "failed, refused or unroutable"], ["expired", "expired or dropped"], ["dead", "dead letter"], ["urgent", "priority"],
];

/** @typedef {{to: string, color: string, then?: "wait" | "vanish", routes?: boolean}} Leg `routes`: it is on the way to a queue */
/** @typedef {{x: number, y: number, fromX: number, fromY: number, part: number, color: string, urgent: boolean, label: string, own: boolean, legs: Leg[], at: string}} Dot */
/** @typedef {{label: string, is_urgent: boolean, is_own: boolean}} Marks */

/** The way from the producer into a queue. @param {number} queue @returns {Leg[]} */
function wayTo(queue) {
  return [
    { to: "exchange", color: "sent", routes: true },
    { to: `rule ${queue}`, color: "waiting", routes: true },
    { to: `queue ${queue}`, color: "waiting", then: "wait" },
  ];
}

export class Scene {
  /** @param {HTMLCanvasElement} canvas @param {(name: string) => Element | undefined} box @param {() => void} onmeasure the boxes may have moved */
  constructor(canvas, box, onmeasure) {
    this.canvas = canvas;
    this.box = box;
    this.onmeasure = onmeasure;
    /** The labels that were drawn, the one that is due first; and when the last one was. @type {Set<string>} */
    this.labels = new Set();
    this.labelledAt = 0;
    /** @type {Map<string, Dot>} */
    this.dots = new Map();
    /** @type {Map<string, {x: number, y: number, width: number, height: number}>} */
    this.places = new Map();
    /** Which dots wait where, in their order. @type {Map<string, string[]>} */
    this.waiting = new Map();
    /** Copies that were delivered and not published yet, as far as this page heard. @type {Set<string>} */
    this.early = new Set();
    /** @type {Record<string, string>} */
    this.colors = {};
    this.last = 0;
    this.stray = 0;
    /** The newest message, and the group that gets all up to a message again. */
    this.newest = 0;
    this.replayed = { queue: -1, id: 0 };
    this.still = false;
    /** Whether the next frame differs from the last one. A picture at rest is not drawn again. */
    this.changes = false;
    this.sizes = new ResizeObserver(() => this.measure());
    this.scheme = matchMedia("(prefers-color-scheme: dark)");
    this.scheme.onchange = () => this.paint();
    this.paint();
    this.frame = requestAnimationFrame((now) => this.animate(now));
  }

  close() {
    cancelAnimationFrame(this.frame);
    this.sizes.disconnect();
    this.scheme.onchange = null;
  }

  /** Reads the colors of the present scheme. */
  paint() {
    this.changes = true;
    const style = getComputedStyle(document.documentElement);
    const names = [...LEGEND.map(([name]) => name), "paper", "ink"];
    this.colors = Object.fromEntries(names.map((name) => [name, style.getPropertyValue(`--${name}`).trim()]));
  }

  /** Measures again whenever one of these boxes changes its size. @param {Iterable<Element>} boxes */
  follow(boxes) {
    this.sizes.disconnect();
    for (const element of [this.canvas, ...boxes]) this.sizes.observe(element);
    this.measure();
  }

  /** Other boxes, or other sizes: forgets where they were. */
  measure() {
    const scale = devicePixelRatio || 1;
    const { width, height } = this.canvas.getBoundingClientRect();
    [this.canvas.width, this.canvas.height] = [Math.round(width * scale), Math.round(height * scale)];
    this.places.clear();
    for (const at of this.waiting.keys()) this.line(at);
    this.onmeasure();
    this.draw(0);
  }

  clear() {
    this.labels.clear();
    this.early.clear();
    this.dots.clear();
    this.waiting.clear();
    this.measure();
  }

  /** @param {string} name */
  place(name) {
    let place = this.places.get(name);
    if (!place) {
      const own = this.canvas.getBoundingClientRect();
      const box = this.box(name)?.getBoundingClientRect() ?? own;
      place = { x: box.left - own.left, y: box.top - own.top, width: box.width, height: box.height };
      this.places.set(name, place);
    }
    return place;
  }

  /** Takes what the server says of a message. @param {any[]} event */
  take(event) {
    if (this.still) return;
    const [what, id, ...rest] = event;
    if (what === "published") {
      this.publish(id, rest[0], rest[1]);
    } else if (what === "refused") {
      this.go(`stray ${this.stray++}`, { to: "exchange", color: "sent" }, { to: "producer", color: "failed", then: "vanish" });
    } else if (what === "received") {
      const [queue, worker, attempt] = rest;
      const key = `${id} ${queue}`;
      const isUnseen = attempt === 1 && !this.dots.has(key);
      const isReplayed = isUnseen && queue === this.replayed.queue && id <= this.replayed.id;
      const isEarly = isUnseen && !isReplayed;
      if (isReplayed) this.go(key, ...wayTo(queue).slice(1));
      if (isEarly) this.early.add(key);
      if (this.early.size > DOTS_MAX) this.early.delete(this.early.values().next().value ?? key);
      this.go(key, ...(isEarly ? wayTo(queue) : []), { to: `worker ${worker}`, color: "working", then: "wait" });
    } else if (what === "done" || what === "failed") {
      const key = this.keyAt(id, rest[0]);
      if (!key) return;
      const back = { to: `queue ${key.split(" ")[1]}`, color: "failed", then: /** @type {const} */ ("wait") };
      this.go(key, what === "done" ? { to: "done", color: "done", then: "vanish" } : back);
    } else if (what === "died") {
      const [queue, reason] = rest;
      const color = reason === "expired" || reason === "max_length" ? "expired" : "dead";
      this.go(`${id} ${queue}`, { to: "dead", color, then: "vanish" });
    } else if (what === "dropped") {
      for (const key of [...this.waiting.values()].flat().slice(0, id)) this.go(key, { to: "dead", color: "expired", then: "vanish" });
    }
  }

  /** @param {number} id @param {number[]} queues @param {Marks} marks */
  publish(id, queues, marks) {
    this.newest = Math.max(this.newest, id);
    const label = marks.is_own || this.isDue(marks.label) ? marks.label : "";
    const keys = queues.length > 0 ? queues.map((queue) => `${id} ${queue}`) : [`stray ${this.stray++}`];
    keys.forEach((key, place) => {
      if (queues.length === 0) this.go(key, { to: "exchange", color: "sent", routes: true }, { to: "lost", color: "failed", then: "vanish", routes: true });
      // One that was delivered before its producer heard of the confirm is on its way already.
      else if (!this.early.delete(key)) this.go(key, ...wayTo(queues[place]));
      Object.assign(this.dots.get(key) ?? {}, { urgent: marks.is_urgent, own: marks.is_own, label });
    });
  }

  /** A group gets all messages so far again. @param {number} queue */
  replay(queue) {
    this.replayed = { queue, id: this.newest };
  }

  /** Whether a message gets its label. The kinds take turns, and one that does not come is not waited for. @param {string} label */
  isDue(label) {
    const passed = performance.now() - this.labelledAt;
    const isTurn = !this.labels.has(label) || this.labels.values().next().value === label;
    if (passed < (isTurn ? 1 : 2) * LABEL_EVERY_MS) return false;
    this.labels.delete(label);
    this.labels.add(label);
    this.labelledAt = performance.now();
    return true;
  }

  /** The copy of a message that a worker has, or will have. @param {number} id @param {number} worker */
  keyAt(id, worker) {
    for (const queue of [0, 1, 2]) {
      const dot = this.dots.get(`${id} ${queue}`);
      if (dot && (dot.legs.at(-1)?.to ?? dot.at) === `worker ${worker}`) return `${id} ${queue}`;
    }
    return null;
  }

  /** Sends a dot on, which begins at the producer. @param {string} key @param {...Leg} legs */
  go(key, ...legs) {
    let dot = this.dots.get(key);
    if (!dot) {
      // The message was sent before this page drew anything.
      const begin = this.center(legs[0].to === "exchange" ? "producer" : legs[0].to);
      dot = { ...begin, fromX: begin.x, fromY: begin.y, part: 0, color: legs[0].color, urgent: false, label: "", own: false, legs: [], at: "" };
      this.dots.set(key, dot);
      if (this.dots.size > DOTS_MAX) this.forget(this.dots.keys().next().value ?? key);
    }
    if (dot.legs.length === 0) this.leave(key, dot);
    dot.legs.push(...legs);
    this.changes = true;
  }

  /** @param {string} name */
  center(name) {
    const { x, y, width, height } = this.place(name);
    return { x: x + width / 2, y: y + height / 2 };
  }

  /** @param {string} key */
  forget(key) {
    const dot = this.dots.get(key);
    if (dot) this.leave(key, dot);
    this.dots.delete(key);
  }

  /** Takes a dot out of the box in which it waited. @param {string} key @param {Dot} dot */
  leave(key, dot) {
    const line = this.waiting.get(dot.at);
    const place = line?.indexOf(key) ?? -1;
    if (line && place >= 0) {
      line.splice(place, 1);
      this.line(dot.at);
    }
    [dot.fromX, dot.fromY, dot.part, dot.at] = [dot.x, dot.y, 0, ""];
  }

  /** Puts those that wait in a box side by side. @param {string} at */
  line(at) {
    const { x, y, width, height } = this.place(at);
    const across = Math.max(1, Math.floor((width - SLOT_PX) / SLOT_PX));
    const down = Math.max(1, Math.floor(height / 2 / SLOT_PX));
    (this.waiting.get(at) ?? []).forEach((key, place) => {
      const dot = this.dots.get(key);
      const slot = Math.min(place, SLOTS_MAX - 1, across * down - 1);
      if (!dot || dot.legs.length > 0) return;
      [dot.x, dot.y] = [x + SLOT_PX * (1 + (slot % across)), y + height - SLOT_PX * (0.8 + Math.floor(slot / across))];
    });
  }

  /** @param {string} key @param {Dot} dot @param {Leg} leg */
  arrive(key, dot, leg) {
    dot.legs.shift();
    [dot.fromX, dot.fromY, dot.part] = [dot.x, dot.y, 0];
    if (dot.legs.length > 0) return;
    if (leg.then === "wait") {
      dot.at = leg.to;
      const line = this.waiting.get(leg.to) ?? [];
      line.push(key);
      this.waiting.set(leg.to, line);
      this.line(leg.to);
    } else {
      this.dots.delete(key);
    }
  }

  /** @param {number} now */
  animate(now) {
    if (this.changes) this.draw(Math.min(now - this.last, 100));
    this.last = now;
    this.frame = requestAnimationFrame((next) => this.animate(next));
  }

  /** Moves the dots on by `passed` milliseconds, and draws them. @param {number} passed */
  draw(passed) {
    /** @type {Dot[]} */
    const labelled = [];
    this.changes = false;
    const pen = /** @type {CanvasRenderingContext2D} */ (this.canvas.getContext("2d"));
    const scale = devicePixelRatio || 1;
    pen.setTransform(scale, 0, 0, scale, 0, 0);
    pen.clearRect(0, 0, this.canvas.width, this.canvas.height);
    for (const [key, dot] of this.dots) {
      const [leg] = dot.legs;
      if (leg) {
        this.changes = true;
        const to = this.center(leg.to);
        const isRead = leg.routes && dot.label !== "";
        if (isRead) labelled.push(dot);
        dot.part += isRead ? passed / LABELLED_LEG_MS : (passed / LEG_MS) * dot.legs.length;
        const part = Math.min(dot.part, 1);
        const eased = isRead ? part : part * part * (3 - 2 * part);
        [dot.x, dot.y, dot.color] = [dot.fromX + (to.x - dot.fromX) * eased, dot.fromY + (to.y - dot.fromY) * eased, leg.color];
        if (part === 1) this.arrive(key, dot, leg);
      }
      pen.beginPath();
      pen.arc(dot.x, dot.y, dot.urgent || dot.own ? RADIUS + 2 : RADIUS, 0, 7);
      pen.fillStyle = dot.urgent ? this.colors.urgent : this.colors[dot.color];
      pen.fill();
    }
    for (const dot of labelled) this.drawLabel(pen, dot, this.canvas.width / scale);
  }

  /** @param {CanvasRenderingContext2D} pen @param {Dot} dot @param {number} room the width of the picture */
  drawLabel(pen, dot, room) {
    const text = inert(dot.label);
    pen.font = LABEL_FONT;
    const width = Math.min(pen.measureText(text).width + 10, room);
    const [x, y] = [Math.max(0, Math.min(dot.x - width / 2, room - width)), dot.y - 27];
    pen.beginPath();
    pen.roundRect(x, y, width, 19, 5);
    [pen.fillStyle, pen.strokeStyle, pen.lineWidth] = [this.colors[dot.own ? "ink" : "paper"], this.colors[dot.color], 1.5];
    pen.fill();
    pen.stroke();
    pen.fillStyle = this.colors[dot.own ? "paper" : "ink"];
    pen.fillText(text, x + 5, y + 14, width - 10);
  }
}
