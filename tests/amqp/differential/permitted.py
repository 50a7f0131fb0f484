"""Where we differ from RabbitMQ on purpose, and why. Everything else must be the same."""

import itertools
from collections.abc import Mapping, Sequence
from typing import Any, NamedTuple

from random_steps import JOBS, Step
from sides import Message, Side

CLOSES = ("close_channel", "close_connection", "break_connection", "mistake")
EXCHANGE, KEY = "x-dead-letter-exchange", "x-dead-letter-routing-key"
# The lowest priority that a quorum queue prefers.
URGENT_PRIORITY = 5
# Without a low delivery limit.
CRASHES_UNTIL_ISOLATED = 4


def queues_differ(steps: Sequence[Step]) -> bool:
    """Whether a round is left out for the arguments of its queues."""
    queues = {step.arguments["queue"]: step.arguments["arguments"] for step in steps if step.verb == "declare"}
    dead_letter_keys = {arguments.get(KEY) for arguments in queues.values()}
    for name, arguments in queues.items():
        overflow = arguments.get("x-overflow")
        # We refuse this mode at the declare.
        if overflow == "reject-publish-dlx":
            return True
        # A letter whose only queue is full waits here. RabbitMQ drops it.
        if overflow == "reject-publish" and (name.endswith(".dead") or name in dead_letter_keys):
            return True
        # RabbitMQ's quorum queue refuses only some time after it has passed its limit. We keep the limit.
        if overflow == "reject-publish" and is_quorum(arguments):
            return True
        # Letters that overflow together move in the order of their publishes here, and in RabbitMQ by priority.
        if "x-max-priority" in arguments and drops_head(arguments) and EXCHANGE in arguments:
            return True
        # A letter of a delivery limit may go round a cycle of queues here, as a rejected one may. RabbitMQ drops it.
        if arguments.get("x-delivery-limit", -1) >= 0 and name.removesuffix(".dead") in dead_letter_keys:
            return True
    return False


def comparable(seen: Mapping[str, Any]) -> dict[str, Any]:
    """What a side shows, without what may differ."""

    def fields(message: Message) -> Message:
        # A dead letter is new to its queue here. In RabbitMQ, it brings along the count of a quorum queue.
        hidden = ["redelivered", "x-delivery-count"] if "x-death" in message else []
        # We keep one exchange for each queue and reason: the first, as in `x-death`.
        if any(death["count"] > 1 for death in message.get("x-death", [])):
            hidden.append("x-last-death-exchange")
        shown = {name: value for name, value in message.items() if name not in hidden}
        # We name the keys of `CC` only in that header. RabbitMQ repeats them in the history.
        if "CC" in message and "x-death" in message:
            shown["x-death"] = [death | {"routing-keys": death["routing-keys"][:1]} for death in message["x-death"]]
        return shown

    return {name: list(map(fields, value)) if name.startswith("messages") else value for name, value in seen.items()}


def ends_round(step: Step, ours: Side, theirs: Side) -> bool:
    """Whether nothing can be compared after this step."""
    we_refuse, they_refuse = ("Channel.Close 406" in side.clients[step.client].answers for side in (ours, theirs))
    # A commit must fit its queues as a whole here, even if their consumers wait. If it does not, it changes nothing.
    # RabbitMQ keeps a part of it.
    consumed = (theirs.queues[client.consumed] for client in theirs.clients.values() if client.consumed)
    may_refuse = they_refuse or any(arguments.get("x-overflow") == "reject-publish" for arguments in consumed)
    return step.verb == "commit" and we_refuse and may_refuse


class Stay(NamedTuple):
    """A message in a queue. As a dead letter, it may come to the same queue again."""

    queue: str
    body: str
    deaths: int

    @classmethod
    def of(cls, message: Message) -> "Stay":
        return cls(message["queue"], message["body"], sum(death["count"] for death in message.get("x-death", [])))


class Referee:
    """Follows RabbitMQ's side of a round, and leaves out the steps that would differ there."""

    def __init__(self, side: Side) -> None:
        self.side = side
        # The order of the first deliveries.
        self.ranks: dict[Stay, int] = {}
        # The messages that have returned to a quorum queue, and may still wait there.
        self.returned: set[Stay] = set()
        self.urgent = self.breaks = 0

    def admits(self, step: Step) -> bool:
        if not self.keeps_transaction_alike(step) or self.overfills(step) or self.isolates(step):
            return False
        if self.sorts_letters(step) or self.mistakes_deliveries(step) or self.limits_unacknowledged(step):
            return False
        if self.reorders_letters(step):
            return False
        return self.notes_publish(**step.arguments) if step.verb == "publish" else self.notes_returns(step)

    def notes_publish(
        self, bodies: Sequence[str], headers: Mapping[str, Any] = {}, priority: int | None = None, **_: object
    ) -> bool:
        """False if the messages could take another way here."""
        queues = self.side.queues
        # We store no key of `BCC`, so none routes a dead letter. Without another route, the letter is parked.
        keeps_keys = any(KEY not in one and one.get(EXCHANGE, "").endswith("direct") for one in queues.values())
        if headers.get("BCC") and keeps_keys:
            return False
        # Urgent messages always come first in a quorum queue here. RabbitMQ gives every third delivery to the oldest
        # message, whatever the two before it were. It also prefers returned ones, and drops the urgent ones first.
        quorum_queues = list(filter(is_quorum, queues.values()))
        if quorum_queues and (priority or 0) >= URGENT_PRIORITY:
            has_cycle = any(one.get(KEY) in JOBS for one in queues.values())
            if self.urgent + len(bodies) > 2 or has_cycle or self.returned or any(map(drops_head, quorum_queues)):
                return False
            # So they must be the first two deliveries of their queue, which is not sure in a dead-letter queue.
            used = {stay.queue for stay in self.ranks}
            used |= {f"{name}.dead" for name, arguments in queues.items() if EXCHANGE in arguments}
            if any(is_quorum(queues.get(name, {})) for name in used):
                return False
            self.urgent += len(bodies)
        return True

    def keeps_transaction_alike(self, step: Step) -> bool:
        client = self.side.clients["transacting"]
        # We route at the commit. RabbitMQ routes at the publish, and fails the commit if that queue has gone.
        if step.verb == "recreate":
            return "publish" not in client.uncommitted
        if step.client != "transacting" or step.verb not in ("publish", "settle"):
            return True
        # A commit's messages reach a waiting consumer by priority here, and in RabbitMQ one by one.
        if step.arguments.get("priority") and "publish" in client.uncommitted:
            return False
        # Our commit is one step, so a message finds the room that an ack frees, and overtakes none that is requeued.
        # RabbitMQ takes the publishes first, and then the settles in an order of its own.
        kinds = client.uncommitted | {step.arguments.get("how", "publish")}
        if kinds == {"publish", "ack"}:
            deliveries = (client.held | client.settled).values()
            return not any(has_limit(self.side.queues[message["queue"]]) for message in deliveries)
        return not client.uncommitted or kinds in ({"publish"}, {"ack"})

    def overfills(self, step: Step) -> bool:
        """A waiting consumer gets a message that returns to a full queue. RabbitMQ's classic queue drops it first."""
        clients = self.side.clients.values()
        consumed = {client.consumed for client in clients if client.mode != step.client or step.verb not in CLOSES}
        queues = (self.side.queues[message["queue"]] for message in self.returns(step) if message["queue"] in consumed)
        return any(drops_head(arguments) and not is_quorum(arguments) for arguments in queues)

    def reorders_letters(self, step: Step) -> bool:
        """Messages that were delivered out of their queue's order may become dead letters in another order here.

        Those of one reject leave in the order of their publishes, and in RabbitMQ in that of their deliveries. A close
        returns the oldest delivery first, to count it, and a full queue evicts it at once. RabbitMQ evicts when all
        are back. Deliveries with different priorities do not show the order of their publishes. RabbitMQ rejects
        those of `basic.get` apart from a consumer's, in no promised order, and in a quorum queue each by itself.
        """
        client, queues = self.side.clients[step.client], self.side.queues
        if step.arguments.get("how") == "reject" and client.held:
            tags = client.chosen(step.arguments["place"], step.arguments["multiple"])
            messages = [client.held[tag] for tag in tags]
        else:
            returned = self.returns(step) if step.verb in CLOSES else []
            messages = [message for message in returned if drops_head(queues[message["queue"]])]
        return any(
            self.ranks[Stay.of(first)] > self.ranks[Stay.of(second)]
            or ("x-max-priority" in queues[first["queue"]] and first.get("priority") != second.get("priority"))
            or ("by get" in first) != ("by get" in second)
            or (is_quorum(queues[first["queue"]]) and "by get" in first)
            for first, second in itertools.combinations(messages, 2)
            if first["queue"] == second["queue"] and EXCHANGE in queues[first["queue"]]
        )

    def sorts_letters(self, step: Step) -> bool:
        """Letters that move together reach a waiting consumer by priority here. RabbitMQ hands on each as it comes."""
        queues = self.side.queues
        name = step.arguments["queue"] if step.verb == "consume" else ""
        gets_letters = name.endswith(".dead") or any(one.get(KEY) == name for one in queues.values())
        return gets_letters and "x-max-priority" in queues.get(name, {})

    def mistakes_deliveries(self, step: Step) -> bool:
        """RabbitMQ counts a delivery of a deleted queue, or of a cancelled consumer, for the next one of that name."""
        if step.verb not in ("recreate", "consume"):
            return False
        clients = self.side.clients.values() if step.verb == "recreate" else [self.side.clients[step.client]]
        held = (message for client in clients for message in (client.held | client.settled).values())
        held = (message for message in held if step.verb == "recreate" or not message.get("by get"))
        return any(message["queue"] == step.arguments["queue"] for message in held)

    def limits_unacknowledged(self, step: Step) -> bool:
        """A prefetch does not limit a consumer without acks. In RabbitMQ's quorum queue it does, so more overflows."""
        if step.verb != "consume" or not (step.arguments["no_ack"] and step.arguments["prefetch"]):
            return False
        arguments = self.side.queues.get(step.arguments["queue"], {})
        return is_quorum(arguments) and has_limit(arguments)

    def isolates(self, step: Step) -> bool:
        """A message that may have crashed its consumers is delivered alone here, and so after others."""
        if step.verb != "break_connection":
            return False
        self.breaks += 1
        limits = (self.side.queues[message["queue"]].get("x-delivery-limit", -1) for message in self.returns(step))
        return self.breaks >= CRASHES_UNTIL_ISOLATED or any(limit >= 0 for limit in limits)

    def notes_returns(self, step: Step) -> bool:
        """False if the step would return messages to a quorum queue in another order than here."""
        returned = set(self.returned)
        messages = [message for message in self.returns(step) if is_quorum(self.side.queues[message["queue"]])]
        for stay in map(Stay.of, messages):
            # A returned message keeps its place here. RabbitMQ puts it behind those that returned earlier,
            if any(other.queue == stay.queue and self.ranks[other] > self.ranks[stay] for other in returned):
                return False
            # and behind all others if it is requeued and the queue has no delivery limit.
            if self.side.queues[stay.queue].get("x-delivery-limit") == -1 and step.verb not in CLOSES:
                return False
            returned.add(stay)
        # RabbitMQ returns those of each `basic.get` by themselves, in no promised order.
        if len(messages) > 1 and any("by get" in message for message in messages):
            return False
        # `notes_publish` says why urgent and returned messages must not meet.
        if messages and self.urgent:
            return False
        self.returned = returned
        return True

    def returns(self, step: Step) -> list[Message]:
        """The deliveries that the step gives back to their queues."""
        client = self.side.clients[step.client]
        if step.verb in (*CLOSES, "recover"):
            return [message for _, message in sorted((client.held | client.settled).items())]
        if step.verb == "commit":
            return client.requeued
        if step.arguments.get("how") == "requeue" and client.mode != "transacting":
            return [client.held[tag] for tag in client.chosen(step.arguments["place"], step.arguments["multiple"])]
        return []

    def note_deliveries(self) -> None:
        for client in self.side.clients.values():
            for stay in map(Stay.of, client.messages):
                self.returned.discard(stay)
                self.ranks.setdefault(stay, len(self.ranks))


def has_limit(arguments: Mapping[str, Any]) -> bool:
    return "x-max-length" in arguments or "x-max-length-bytes" in arguments


def drops_head(arguments: Mapping[str, Any]) -> bool:
    return has_limit(arguments) and arguments.get("x-overflow", "drop-head") == "drop-head"


def is_quorum(arguments: Mapping[str, Any]) -> bool:
    return arguments.get("x-queue-type") == "quorum"
