"""Takes steps on one broker, and notes all that its clients can see."""

import contextlib
import socket
from collections.abc import Iterable, Mapping, Sequence
from typing import Any

import pika.frame
from pika.spec import Basic, BasicProperties, Channel, Confirm, Connection, Exchange, Queue, Tx
from random_steps import CLIENTS, EXCHANGES, FULL, QUEUES, Step
from raw_client import RawClient, body, method
from support import RabbitMQ, Server

# A quorum queue. Its confirm comes after the writes that all queues began earlier.
BARRIER = "barrier"

# The queue, body, flags and headers of a delivery.
Message = dict[str, Any]


def content(text: str, properties: BasicProperties) -> bytes:
    return bytes(pika.frame.Header(1, len(text), properties).marshal()) + body(text.encode())


class Client(RawClient):
    """A connection with one channel, which it opens again when the broker closes it."""

    def __init__(self, server: Server, vhost: str, mode: str) -> None:
        super().__init__(server)
        self.mode = mode
        # When it refuses a commit, RabbitMQ may deliver a message of that commit after its `channel.close`.
        self.late_frames = (Basic.Deliver, pika.frame.Header, pika.frame.Body) if isinstance(server, RabbitMQ) else ()
        self.answers: list[str] = []
        self.messages: list[Message] = []
        self.open(vhost)
        self.begin()

    def begin(self) -> None:
        self.held: dict[int, Message] = {}
        self.end_transaction()
        # It has at most one consumer, since the deliveries of two queues come in any order.
        self.consumed: str | None = None
        self.is_acking = True
        self.published = 0
        self.unconfirmed: dict[int, str] = {}
        if self.mode == "confirming":
            self.call(Confirm.Select(), Confirm.SelectOk)
        if self.mode == "transacting":
            self.call(Tx.Select(), Tx.SelectOk)

    def end_transaction(self) -> None:
        self.settled: dict[int, Message] = {}
        self.requeued: list[Message] = []
        # `publish`, and the kinds of settles.
        self.uncommitted: set[str] = set()

    def chosen(self, place: int, multiple: bool) -> list[int]:
        """The tags that a settle covers."""
        tags = sorted(self.held)
        return covered(tags, tags[place % len(tags)], multiple) if tags else []

    def get(self, queue: str, no_ack: bool) -> bool:
        if is_there := isinstance(answer := self.ask(Basic.Get(queue=queue, no_ack=no_ack)), Basic.GetOk):
            self.receive(answer, queue, not no_ack)
        return is_there

    def reopen(self) -> None:
        self.send(method(Channel.Open()))
        while isinstance(answer := self.read(), self.late_frames):
            pass
        assert isinstance(answer, Channel.OpenOk), answer
        self.begin()

    def ask(self, request: Any) -> Any:
        """The answer, which is `channel.close` for a refusal."""
        self.send(method(request))
        while (answer := self.hear()) is None:
            pass
        return answer

    def catch_up(self) -> None:
        """Returns when the broker has read all that the client sent, and the client all that the broker sent."""
        self.ask(Queue.Declare(queue=BARRIER, passive=True))

    def publish(self, request: Basic.Publish, bodies: Sequence[str], properties: BasicProperties) -> None:
        self.send(b"".join(method(request) + content(text, properties) for text in bodies))
        if self.mode == "transacting":
            self.uncommitted.add("publish")
        if self.mode == "confirming":
            self.unconfirmed = dict(enumerate(bodies, self.published + 1))
            self.published += len(bodies)
        while self.unconfirmed:
            self.hear()

    def hear(self) -> Any:
        """Notes the next method, and returns it if it answers a request."""
        match heard := self.read():
            case Basic.Ack() | Basic.Nack():
                for tag in covered(self.unconfirmed, heard.delivery_tag, heard.multiple):
                    self.answers.append(f"{heard.NAME} {self.unconfirmed.pop(tag)}")
                return None
            case Basic.Return():
                self.answers.append(f"{heard.NAME} {heard.reply_code} {self.message(heard)['body']}")
                return None
            case Basic.Deliver():
                self.receive(heard, heard.consumer_tag, self.is_acking)
                return None
            case Channel.Close():
                self.answers.append(f"{heard.NAME} {heard.reply_code}")
                self.send(method(Channel.CloseOk()))
                self.reopen()
            case None | Connection.Close():
                raise AssertionError(f"the connection has ended: {heard}")
        return heard

    def receive(self, delivery: Any, queue: str, is_acking: bool) -> None:
        self.messages.append({"queue": queue, **self.message(delivery)})
        if is_acking:
            self.held[delivery.delivery_tag] = self.messages[-1]

    def message(self, delivery: Any) -> Message:
        properties = self.expect(pika.frame.Header).properties
        fields = {"body": self.expect(pika.frame.Body).fragment.decode()}
        fields |= {name: getattr(delivery, name, None) for name in ("exchange", "routing_key", "redelivered")}
        fields |= {"by get": isinstance(delivery, Basic.GetOk), "priority": properties.priority}
        fields |= properties.headers or {}
        for death in fields.get("x-death", []):
            del death["time"]
        return {name: value for name, value in fields.items() if value is not None and value is not False}


def covered(tags: Iterable[int], tag: int, multiple: bool) -> list[int]:
    return [other for other in tags if other == tag or (multiple and other < tag)]


class Side(contextlib.AbstractContextManager["Side"]):
    """One round on one broker. A step returns its words for the story, or None if it does not apply now."""

    def __init__(self, server: Server, vhost: str) -> None:
        self.server, self.vhost = server, vhost
        self.watcher = Client(server, vhost, "confirming")
        self.watcher.ask(Queue.Declare(queue=BARRIER, durable=True, arguments={"x-queue-type": "quorum"}))
        for name, kind in EXCHANGES.items():
            self.watcher.ask(Exchange.Declare(exchange=name, type=kind))
        self.clients = {mode: Client(server, vhost, mode) for mode in CLIENTS}
        self.queues: dict[str, Mapping[str, Any]] = {}

    def __exit__(self, error: object, *_: object) -> None:
        for client in self.clients.values():
            client.__exit__()
        with self.watcher:
            for queue in () if error else (*QUEUES, FULL):
                self.watcher.ask(Queue.Delete(queue=queue))

    def take(self, step: Step) -> str | None:
        for client in self.clients.values():
            client.answers, client.messages = [], []
        words = getattr(self, step.verb)(self.clients[step.client], **step.arguments)
        if words:
            self.clients[step.client].catch_up()
        return words and f"{step.client}: {words}"

    def look(self) -> dict[str, Any]:
        """What the last step has caused so far. It takes one write, after which a dead letter is a queue further."""
        self.watcher.publish(Basic.Publish(routing_key=BARRIER), ["."], BasicProperties())
        self.watcher.send(b"".join(method(Queue.Declare(queue=queue, passive=True)) for queue in self.queues))
        seen = {f"ready in {queue}": self.watcher.expect(Queue.DeclareOk).message_count for queue in self.queues}
        for name, client in self.clients.items():
            if client.consumed:
                client.catch_up()
            seen |= {f"answers to {name}": sorted(client.answers), f"messages to {name}": list(client.messages)}
        return seen

    def declare(self, client: Client, queue: str, arguments: Mapping[str, Any], bindings: Sequence[Any]) -> str:
        if isinstance(client.ask(Queue.Declare(queue=queue, durable=True, arguments=arguments)), Queue.DeclareOk):
            self.queues[queue] = arguments
            for exchange, key in bindings:
                client.ask(Queue.Bind(queue=queue, exchange=exchange, routing_key=key))
        return f"declare {queue} {arguments}, bound to {bindings}"

    def recreate(self, client: Client, queue: str, **declaration: Any) -> str | None:
        if queue not in self.queues:
            return None
        client.ask(Queue.Delete(queue=queue))
        for other in self.clients.values():
            if other.consumed == queue:
                other.consumed = None
        self.declare(client, queue, **declaration)
        return f"delete {queue}, and declare it again"

    def purge(self, client: Client, queue: str) -> str | None:
        if queue not in self.queues:
            return None
        client.answers.append(f"purged {client.ask(Queue.Purge(queue=queue)).message_count}")
        return f"purge {queue}"

    def publish(
        self, client: Client, exchange: str, key: str, bodies: Sequence[str], mandatory: bool = False, **properties: Any
    ) -> str:
        request = Basic.Publish(exchange=exchange, routing_key=key, mandatory=mandatory)
        client.publish(request, bodies, BasicProperties(delivery_mode=2, **properties))
        options = {name: value for name, value in {"mandatory": mandatory, **properties}.items() if value}
        return f"publish {' '.join(bodies)} to {exchange!r} with the key {key} {options or ''}".strip()

    def get(self, client: Client, queue: str, no_ack: bool = False) -> str | None:
        if queue not in self.queues or client.consumed:
            return None
        client.get(queue, no_ack)
        return f"get from {queue}{' without an ack' * no_ack}"

    def drain(self, client: Client, queue: str) -> str | None:
        if queue not in self.queues:
            return None
        while client.get(queue, no_ack=True):
            pass
        return f"get all from {queue}"

    def consume(self, client: Client, queue: str, prefetch: int = 0, no_ack: bool = False) -> str | None:
        # No broker promises whose turn it is, so a queue has at most one consumer.
        if queue not in self.queues or client.consumed or any(one.consumed == queue for one in self.clients.values()):
            return None
        client.consumed, client.is_acking = queue, not no_ack
        client.ask(Basic.Qos(prefetch_count=prefetch))
        client.ask(Basic.Consume(queue=queue, consumer_tag=queue, no_ack=no_ack))
        return f"consume {queue} with the prefetch {prefetch}{' without acks' * no_ack}"

    def cancel(self, client: Client) -> str | None:
        if not (queue := client.consumed):
            return None
        client.consumed = None
        client.ask(Basic.Cancel(consumer_tag=queue))
        return f"cancel the consumer of {queue}"

    def settle(self, client: Client, how: str, place: int, multiple: bool) -> str | None:
        if not (tags := client.chosen(place, multiple)):
            return None
        settled = {tag: client.held.pop(tag) for tag in tags}
        if client.mode == "transacting":
            client.uncommitted.add(how)
            client.settled |= settled
            client.requeued += settled.values() if how == "requeue" else []
        request = Basic.Ack(tags[-1], multiple) if how == "ack" else Basic.Nack(tags[-1], multiple, how == "requeue")
        client.send(method(request))
        return f"{how} {' '.join(message['body'] for message in settled.values())}"

    def recover(self, client: Client) -> str:
        client.held.clear()
        client.ask(Basic.Recover(requeue=True))
        return "recover"

    def commit(self, client: Client) -> str:
        client.end_transaction()
        client.ask(Tx.Commit())
        return "commit"

    def rollback(self, client: Client) -> str:
        client.held |= client.settled
        client.end_transaction()
        client.ask(Tx.Rollback())
        return "roll back"

    def mistake(self, client: Client, kind: str) -> str:
        mistakes = {
            "tag": method(Basic.Ack(9999)),
            "queue": method(Basic.Get(queue="unknown")),
            "exchange": method(Basic.Publish(exchange="unknown")) + content("lost", BasicProperties()),
        }
        client.send(mistakes[kind])
        # A transaction may keep the mistake until its commit.
        if client.mode == "transacting":
            self.commit(client)
        return f"name an unknown {kind}"

    def close_channel(self, client: Client) -> str:
        client.ask(Channel.Close(200, "", 0, 0))
        client.reopen()
        return "close the channel"

    def close_connection(self, client: Client) -> str:
        client.send(method(Connection.Close(200, "", 0, 0), 0))
        while not isinstance(client.read(), Connection.CloseOk | None):
            pass
        self.reconnect(client)
        return "close the connection"

    def break_connection(self, client: Client) -> str:
        client.socket.shutdown(socket.SHUT_WR)
        with contextlib.suppress(ConnectionResetError):
            client.input.read()
        self.reconnect(client)
        return "break the connection"

    def reconnect(self, client: Client) -> None:
        client.__exit__()
        self.clients[client.mode] = Client(self.server, self.vhost, client.mode)
