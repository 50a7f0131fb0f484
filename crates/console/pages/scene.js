// Messages as they move: dots on a canvas, between boxes that are ordinary elements. Each dot follows what the server said of its message,
// one leg after the other; one that lags behind the truth moves faster.

/** How long a leg takes, at leisure. */
const LEG_MS = 420;
/** So many dots are there at most; the oldest of those that wait go first. */
const DOTS_MAX = 1_500;
const [RADIUS, SLOT_PX] = [4, 10];
/** So many waiting dots are side by side in a box; the rest lies behind the last one. */
const SLOTS_MAX = 60;

/** What the colors mean; the style sheet has them for light and dark. */
export const LEGEND = [
  ["sent", "sent"], ["waiting", "routed, waiting"], ["working", "being worked on"], ["done", "acknowledged"],
  ["failed", "failed or refused"], ["expired", "expired or dropped"], ["dead", "dead letter"], ["urgent", "priority"],
];

/** @typedef {{to: string, color: string, then?: "wait" | "vanish"}} Leg */
/** @typedef {{x: number, y: number, fromX: number, fromY: number, part: number, color: string, urgent: boolean, legs: Leg[], at: string}} Dot */

export class Scene {
  /** @param {HTMLCanvasElement} canvas @param {(name: string) => Element | undefined} box */
  constructor(canvas, box) {
    this.canvas = canvas;
    this.box = box;
    /** @type {Map<string, Dot>} */
    this.dots = new Map();
    /** @type {Map<string, {x: number, y: number, width: number, height: number}>} */
    this.places = new Map();
    /** Which dots wait where, in their order. @type {Map<string, string[]>} */
    this.waiting = new Map();
    /** Copies that were delivered and not published yet, as far as this page heard. @type {Set<string>} */
    this.early = new Set();
    this.colors = {};
    this.frames = 0;
    this.last = 0;
    this.stray = 0;
    this.still = false;
    this.sizes = new ResizeObserver(() => this.measure());
    this.sizes.observe(canvas);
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
    const style = getComputedStyle(document.documentElement);
    this.colors = Object.fromEntries(LEGEND.map(([name]) => [name, style.getPropertyValue(`--${name}`).trim()]));
  }

  /** Other boxes, or other sizes: forgets where they were. */
  measure() {
    const scale = devicePixelRatio || 1;
    const { width, height } = this.canvas.getBoundingClientRect();
    [this.canvas.width, this.canvas.height] = [Math.round(width * scale), Math.round(height * scale)];
    this.places.clear();
    for (const at of this.waiting.keys()) this.line(at);
  }

  clear() {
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
      const [queues, urgent] = rest;
      for (const queue of queues) {
        const key = `${id} ${queue}`;
        const dot = this.dots.get(key);
        if (dot) dot.urgent = urgent;
        // It was delivered before its producer heard of the confirm, and is on its way.
        if (this.early.delete(key)) continue;
        this.go(key, urgent, { to: "exchange", color: "sent" }, { to: `queue ${queue}`, color: "waiting", then: "wait" });
      }
    } else if (what === "refused") {
      this.go(`stray ${this.stray++}`, false, { to: "exchange", color: "sent" }, { to: "producer", color: "failed", then: "vanish" });
    } else if (what === "received") {
      const [queue, worker, attempt] = rest;
      const key = `${id} ${queue}`;
      /** @type {Leg[]} */
      const way = [{ to: "exchange", color: "sent" }, { to: `queue ${queue}`, color: "waiting" }];
      const isEarly = attempt === 1 && !this.dots.has(key);
      if (isEarly) this.early.add(key);
      this.go(key, false, ...(isEarly ? way : []), { to: `worker ${worker}`, color: "working", then: "wait" });
    } else if (what === "done" || what === "failed") {
      const key = this.keyAt(id, rest[0]);
      if (!key) return;
      const back = { to: `queue ${key.split(" ")[1]}`, color: "failed", then: /** @type {const} */ ("wait") };
      this.go(key, false, what === "done" ? { to: "done", color: "done", then: "vanish" } : back);
    } else if (what === "died") {
      const [queue, reason] = rest;
      const color = reason === "expired" || reason === "max_length" ? "expired" : "dead";
      this.go(`${id} ${queue}`, false, { to: "dead", color, then: "vanish" });
    } else if (what === "dropped") {
      for (const key of [...this.waiting.values()].flat().slice(0, id)) this.go(key, false, { to: "dead", color: "expired", then: "vanish" });
    }
  }

  /** The copy of a message that a worker has, or will have. @param {number} id @param {number} worker */
  keyAt(id, worker) {
    for (const queue of [0, 1, 2]) {
      const dot = this.dots.get(`${id} ${queue}`);
      if (dot && (dot.legs.at(-1)?.to ?? dot.at) === `worker ${worker}`) return `${id} ${queue}`;
    }
    return null;
  }

  /** Sends a dot on, which begins at the producer. @param {string} key @param {boolean} urgent @param {...Leg} legs */
  go(key, urgent, ...legs) {
    let dot = this.dots.get(key);
    if (!dot) {
      // It was sent before this page drew anything.
      const begin = this.center(legs[0].to === "exchange" ? "producer" : legs[0].to);
      dot = { ...begin, fromX: begin.x, fromY: begin.y, part: 0, color: legs[0].color, urgent, legs: [], at: "" };
      this.dots.set(key, dot);
      if (this.dots.size > DOTS_MAX) this.forget(this.dots.keys().next().value ?? key);
    }
    if (dot.legs.length === 0) this.leave(key, dot);
    dot.legs.push(...legs);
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

  /** It waits no more where it was. @param {string} key @param {Dot} dot */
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
    const passed = Math.min(now - this.last, 100);
    this.last = now;
    this.frames += 1;
    const pen = /** @type {CanvasRenderingContext2D} */ (this.canvas.getContext("2d"));
    const scale = devicePixelRatio || 1;
    pen.setTransform(scale, 0, 0, scale, 0, 0);
    pen.clearRect(0, 0, this.canvas.width, this.canvas.height);
    for (const [key, dot] of this.dots) {
      const [leg] = dot.legs;
      if (leg) {
        const to = this.center(leg.to);
        dot.part += (passed / LEG_MS) * dot.legs.length;
        const part = Math.min(dot.part, 1);
        const eased = part * part * (3 - 2 * part);
        [dot.x, dot.y, dot.color] = [dot.fromX + (to.x - dot.fromX) * eased, dot.fromY + (to.y - dot.fromY) * eased, leg.color];
        if (part === 1) this.arrive(key, dot, leg);
      }
      pen.beginPath();
      pen.arc(dot.x, dot.y, dot.urgent ? RADIUS + 2 : RADIUS, 0, 7);
      pen.fillStyle = dot.urgent ? this.colors.urgent : this.colors[dot.color];
      pen.fill();
    }
    this.frame = requestAnimationFrame((next) => this.animate(next));
  }
}
