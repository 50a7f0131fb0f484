"""Random steps of three clients on two queues and their dead-letter queues."""

import random
from collections.abc import Iterator
from typing import Any, NamedTuple

# Each has a connection with one channel, whose mode its name tells.
CLIENTS = ("confirming", "plain", "transacting")
# Only its own queue sends to a dead-letter queue, since RabbitMQ promises no order among several senders.
JOBS = ("a", "b")
QUEUES = ("a", "a.dead", "b", "b.dead")
# It refuses every message, and is bound beside other queues.
FULL = "full"
# Both queues are bound by their names and by `both`. Only the dead-letter exchanges lack a route for `both`.
KEYS = ("a", "a", "a", "a", "b", "both", "nowhere")
EXCHANGES = {"fanout": "fanout", "direct": "direct"}
EXCHANGES |= {f"{queue}.{kind}": kind for queue in JOBS for kind in ("fanout", "direct")}

# The number says how often a step comes.
VERBS = {
    "publish": 24,
    "get": 22,
    "settle": 28,
    "consume": 6,
    "cancel": 3,
    "commit": 8,
    "rollback": 2,
    "recover": 1,
    "close_channel": 3,
    "close_connection": 1,
    "break_connection": 1,
    "mistake": 1,
    "purge": 1,
    "recreate": 1,
}


class Step(NamedTuple):
    """A method of `Side`, with its arguments."""

    client: str
    verb: str
    arguments: dict[str, Any]


class Dice:
    """No step depends on an answer, so any part of a round can be played alone."""

    def __init__(self, seed: str) -> None:
        self.random = random.Random(seed)
        self.clients = self.random.sample(CLIENTS, self.random.choice([1, 2, 2, 3]))
        self.published = 0
        self.declarations: dict[str, dict[str, Any]] = {}
        for queue in JOBS:
            self.draw_queues(queue)

    def round(self, steps: int) -> Iterator[Step]:
        for declaration in self.declarations.values():
            yield Step("plain", "declare", declaration)
        for _ in range(steps):
            yield self.step()
        for client in self.clients:
            yield Step(client, "close_channel", {})
        for queue in QUEUES:
            yield Step("plain", "drain", {"queue": queue})

    def draw_queues(self, queue: str) -> None:
        choice, dead = self.random.choice, f"{queue}.dead"
        arguments, dead_arguments = self.queue_arguments(), self.queue_arguments()
        if self.chance(0.8):
            exchange = choice(["", f"{queue}.fanout", f"{queue}.direct"])
            arguments["x-dead-letter-exchange"] = exchange
            if not exchange or self.chance(0.3):
                arguments["x-dead-letter-routing-key"] = dead
        if self.chance(0.4):
            dead_arguments |= {"x-dead-letter-exchange": "", "x-dead-letter-routing-key": queue}
        bindings = [("fanout", ""), ("direct", queue), ("direct", "both")]
        self.declarations[queue] = {"queue": queue, "arguments": arguments, "bindings": bindings}
        bindings = [(f"{queue}.fanout", ""), (f"{queue}.direct", queue), (f"{queue}.direct", dead)]
        self.declarations[dead] = {"queue": dead, "arguments": dead_arguments, "bindings": bindings}
        if self.chance(0.3):
            exchange = choice(["fanout", f"{queue}.fanout"])
            arguments = {"x-max-length": 0, "x-overflow": "reject-publish"}
            self.declarations[FULL] = {"queue": FULL, "arguments": arguments, "bindings": [(exchange, "")]}

    def queue_arguments(self) -> dict[str, Any]:
        choice = self.random.choice
        if self.chance(0.5):
            arguments = {"x-queue-type": "quorum", "x-delivery-limit": choice([None, -1, 0, 1, 1, 2])}
        else:
            arguments = {"x-max-priority": choice([None, None, None, 2, 9])}
        if self.chance(0.7):
            arguments |= {"x-max-length-bytes": 12} if self.chance(0.1) else {"x-max-length": choice([0, 1, 2, 2, 4])}
            arguments["x-overflow"] = choice([None, "drop-head", *["reject-publish"] * 3, "reject-publish-dlx"])
        return {name: value for name, value in arguments.items() if value is not None}

    def step(self) -> Step:
        choice = self.random.choice
        (verb,) = self.random.choices(list(VERBS), list(VERBS.values()))
        # Most steps concern one queue, so that they meet.
        client, queue = choice(self.clients), choice(("a",) * 5 + ("a.dead",) + QUEUES)
        match verb:
            case "publish":
                return Step(client, verb, self.publish())
            case "get":
                return Step(client, verb, {"queue": queue, "no_ack": self.chance(0.1)})
            case "consume":
                return Step(
                    client, verb, {"queue": queue, "prefetch": choice([0, 1, 1, 2]), "no_ack": self.chance(0.1)}
                )
            case "settle":
                how = choice(["ack", "requeue", "requeue", "reject", "reject"])
                return Step(client, verb, {"how": how, "place": choice([0, 0, 1, 2]), "multiple": self.chance(0.3)})
            case "commit" | "rollback":
                return Step("transacting", verb, {}) if "transacting" in self.clients else self.step()
            case "mistake":
                return Step(client, verb, {"kind": choice(["tag", "exchange", "queue"])})
            case "purge":
                return Step(client, verb, {"queue": queue})
            case "recreate":
                return Step(client, verb, self.declarations[queue])
        return Step(client, verb, {})

    def publish(self) -> dict[str, Any]:
        choice = self.random.choice
        first, self.published = self.published, self.published + choice([1, 1, 2, 3])
        key = choice(KEYS)
        others = sorted(set(KEYS) - {key})
        headers = {name: self.random.sample(others, choice([0, 1, 2])) for name in ("CC", "BCC") if self.chance(0.12)}
        return {
            "exchange": choice(["", "", "direct", "fanout"]),
            "key": key,
            "bodies": [f"m{number}" + choice(["", "", "....."]) for number in range(first, self.published)],
            "priority": choice([None, None, None, 1, 3, 9]),
            "headers": headers,
            "mandatory": self.chance(0.3),
        }

    def chance(self, probability: float) -> bool:
        return self.random.random() < probability
