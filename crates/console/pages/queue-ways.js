// Where the messages of a queue come from, and where those go that it gives up.

import { bindingsEditor } from "./bindings.js";
import { h, named, path, refill } from "./dom.js";
import { count } from "./format.js";
import { live, queueOf, sourcesOf } from "./live.js";
import { schedulesOfQueue } from "./schedules.js";
import { givenUp } from "./settings.js";

/** At most this many queues are named whose dead letters come here. */
const SOURCES_MAX = 20;

/** @param {{namespace: string, queue: string}} of @returns {{element: HTMLElement, show: (settings: Record<string, any>) => void, close: () => void}} */
export function queueWays(of) {
  const [sources, bindings, fate] = [h("p"), bindingsEditor(of), h("p")];
  return {
    element: h("div", {}, sources, schedulesOfQueue(of), bindings.element, fate),
    close: bindings.close,
    show(settings) {
      const here = queueOf(of.namespace, of.queue);
      const all = here ? sourcesOf(here) : [];
      const links = all.slice(0, SOURCES_MAX).map((queue, place) => [place > 0 && ", ", h("a", { href: path("queues", of.namespace, queue.name) }, named(queue.name))]);
      const more = all.length > links.length && ` and ${count(all.length - links.length)} more`;
      refill(sources, "It receives messages published to its name", all.length > 0 && [", the dead letters of ", links, more, ","], " and messages that match its bindings.");
      const target = settings.dead_letter;
      const isMissing = target?.routing_key && !target.exchange && !live.cluster.more_queues && here && !queueOf(of.namespace, target.routing_key);
      refill(fate, givenUp(of.namespace, settings),
        isMissing && h("b", { class: "bad" }, " That queue does not exist: until it does, dead letters stay here, parked."));
    },
  };
}
