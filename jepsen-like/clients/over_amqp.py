"""py-amqp, the library under Celery. Every client ends by closing its socket, as one that is killed does."""

import contextlib
import functools
import itertools
import ssl
from collections.abc import Iterator
from typing import Any

import amqp
import history
import tester
from amqp.exceptions import ConnectionForced, RecoverableConnectionError
from history import Action, Delivery
from tester import TIMEOUT_S, Client, Node, now

EXCUSED = (OSError, ConnectionForced, RecoverableConnectionError)
PREFETCH = 20


def create(*queues: str) -> None:
    def declare(_: Client, node: Node) -> None:
        with open_channel(node) as channel:
            for queue in queues:
                channel.queue_declare(queue, durable=True, auto_delete=False)

    tester.once(declare, EXCUSED)


def publish(queue: str) -> None:
    tester.run([functools.partial(publish_with_confirms, queue)] * 2, tester.is_producing, EXCUSED)


def work(queue: str, results: str = "") -> None:
    tester.run([functools.partial(consume, queue, results)] * 3, tester.is_running, EXCUSED)


@contextlib.contextmanager
def open_channel(node: Node) -> Iterator[Any]:
    tls = {"ca_certs": tester.CA, "cert_reqs": ssl.CERT_REQUIRED, "server_hostname": node.host}
    address = f"{node.host}:{node.amqp_port}"
    connection = amqp.Connection(address, virtual_host=tester.VIRTUAL_HOST, ssl=tls, connect_timeout=TIMEOUT_S)
    try:
        connection.connect()
        connection.sock.settimeout(TIMEOUT_S)
        yield connection.channel()
    finally:
        with contextlib.suppress(OSError):
            connection.collect()


def send(channel: Any, item: history.Item) -> None:
    channel.basic_publish(amqp.Message(history.body(item["value"]), delivery_mode=2), routing_key=item["queue"])


def publish_with_confirms(queue: str, client: Client, node: Node) -> None:
    """Sends several messages before it waits. None is sent twice, since the broker could not recognise that."""
    unconfirmed: dict[int, tuple[int, Action]] = {}

    def answered(outcome: str, last: int, multiple: bool) -> None:
        for tag in [tag for tag in unconfirmed if tag == last or (multiple and tag < last)]:
            client.record(*unconfirmed.pop(tag), outcome)

    with open_channel(node) as channel:
        channel.confirm_select()
        channel.events["basic_ack"].add(functools.partial(answered, "ok"))
        channel.events["basic_nack"].add(functools.partial(answered, "info"))
        tags = itertools.count(1)
        try:
            while tester.pace(0.3):
                for item in tester.new_items(queue, sender=client.number):
                    unconfirmed[next(tags)] = now(), history.publish([item])
                    send(channel, item)
                while unconfirmed:
                    channel.connection.drain_events(TIMEOUT_S)
        finally:
            for start, action in unconfirmed.values():
                client.record(start, action, "info", "no confirm")


def consume(queue: str, results: str, client: Client, node: Node) -> None:
    """Publishes each result without a confirm, and acknowledges at once, as RabbitMQ's tutorials do."""
    subscribed, arrived = now(), []

    def on_message(message: Any) -> None:
        is_first = not message.delivery_info["redelivered"]
        text = message.body if isinstance(message.body, str) else message.body.decode(errors="replace")
        delivery = {"value": history.value_of(text), "first": is_first, "count": 1 if is_first else 2}
        delivery["lease"] = tester.unique()
        client.record(subscribed, history.receive(queue, [delivery]))
        arrived.append((message.delivery_tag, delivery))

    def decide(delivery: Delivery) -> Action:
        if tester.gives_up(0.05):
            return history.settle([history.settlement(queue, delivery, "nack")])
        ack = [history.settlement(queue, delivery)]
        if not results:
            return history.settle(ack)
        return history.publish([tester.new_item(results, sender=client.number)], ack)

    with open_channel(node) as channel:
        channel.basic_qos(0, PREFETCH, False)
        channel.basic_consume(queue, callback=on_message)
        while tester.is_running():
            tester.pace(0.1)
            steps, arrived[:] = [(tag, decide(delivery)) for tag, delivery in arrived], []
            with client.call(*(action for _, action in steps)):
                for tag, action in steps:
                    for result in action.get("publish", {}).get("items", []):
                        send(channel, result)
                    if "settle" in action and action["settle"][0]["kind"] == "nack":
                        channel.basic_reject(tag, requeue=True)
                    else:
                        channel.basic_ack(tag)
                if tester.fails(0.01):
                    raise ConnectionAbortedError("the worker dies")
                # An ack has no answer. It is final once a later call has returned, which also reads new deliveries.
                channel.queue_declare(queue, passive=True)
