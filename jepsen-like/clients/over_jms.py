"""ActiveMQ's Java client with `failover:` and all nodes. It reconnects by itself, and restores its sessions."""

import contextlib
import functools
import random
import threading
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import history
import jms
import tester
from history import Delivery, Settlement
from jms import AUTO, CLIENT_ACK, DUPS_OK, INDIVIDUAL, TRANSACTED
from tester import TIMEOUT_S, Client, Node, now

EXCUSED = (jms.JMSException,)
MODES = {"auto": AUTO, "client": CLIENT_ACK, "dups-ok": DUPS_OK, "individual": INDIVIDUAL, "transacted": TRANSACTED}
# A JVM starts slowly on a busy machine. Producers go on until each queue has had so many messages.
SENT_MIN = 40
WAIT_MS = TIMEOUT_S * 1000
CONNECTS_MAX = 30
OPTIONS = {
    "closeTimeout": WAIT_MS,
    "connectResponseTimeout": WAIT_MS,
    "prefetchPolicy.all": 20,
    "redeliveryPolicy.initialRedeliveryDelay": 0,
    "redeliveryPolicy.redeliveryDelay": 0,
    "redeliveryPolicy.maximumRedeliveries": -1,
    "sendAcksAsync": False,
}


@contextlib.contextmanager
def connect(mode: int) -> Iterator[Any]:
    # A frozen node must be left soon.
    each = f"connectionTimeout={WAIT_MS}&wireFormat.maxInactivityDuration={WAIT_MS}"
    each += f"&wireFormat.maxInactivityDurationInitalDelay={WAIT_MS}&soTimeout={2 * WAIT_MS}"
    nodes = ",".join(f"ssl://{node.host}:{node.openwire_port}?{each}" for node in tester.nodes())
    # All nodes of its list may have been replaced. Each attempt then waits for each, and must end before the drain.
    count = CONNECTS_MAX // len(tester.nodes())
    attempts = f"maxReconnectAttempts={count}&useExponentialBackOff=false&initialReconnectDelay=500"
    address = f"failover:({nodes})?{attempts}&timeout={2 * WAIT_MS}"
    # The library rejects a message whose ack was lost, even if another worker had it since. No history shows that.
    # Transactions need the same check to recognise what is delivered again after a failover.
    with jms.Program(address, mode, Path(tester.CA), checkForDuplicates=mode == TRANSACTED, **OPTIONS) as program:
        yield program


def send(*queues: str) -> None:
    sent = dict.fromkeys(queues, 0)
    works = [functools.partial(send_to, sent, mode) for mode in (AUTO, AUTO, TRANSACTED)]
    tester.run(works, lambda: is_producing(sent), EXCUSED)


def is_producing(sent: dict[str, int]) -> bool:
    return tester.is_producing() or (tester.is_running() and min(sent.values()) < SENT_MIN)


def work(*words: str) -> None:
    """Each word is `MODE:QUEUE`, or `MODE:QUEUE:RESULTS` for a transaction that also sends a result."""
    works = [functools.partial(consume, word.split(":")) for word in words]
    tester.run(works * 2, tester.is_running, EXCUSED)


def send_to(sent: dict[str, int], mode: int, _: Client, __: Node) -> None:
    """The library repeats an unanswered send at another node, which must recognise it."""
    client = Client()
    with connect(mode) as program:
        while tester.pace(0.1) or is_producing(sent):
            items = tester.new_items(queue := random.choice([*sent]), sender=client.number)
            for batch in [items] if mode == TRANSACTED else [[item] for item in items]:
                with client.call(history.publish(batch)):
                    for item in batch:
                        program.send(jms.to_queue(queue), history.body(item["value"]))
                    if mode == TRANSACTED:
                        program.commit()
                sent[queue] += len(batch)


def consume(words: list[str], _: Client, __: Node) -> None:
    mode_name, queue, *results = words
    client, mode = Client(), MODES[mode_name]
    if mode in (AUTO, DUPS_OK):
        return listen(client, mode, queue)
    with connect(mode) as program:
        subscribed, consumer = now(), program.consumer(jms.to_queue(queue))
        while tester.is_running():
            if (message := consumer.receive(200)) is None:
                continue
            ack = record_delivery(client, subscribed, queue, message)
            if tester.gives_up(0.02):
                return
            if mode == TRANSACTED:
                items = [tester.new_item(name) for name in results]
                with client.call(history.publish(items, ack) if items else history.settle(ack)):
                    for item in items:
                        program.send(jms.to_queue(item["queue"]), history.body(item["value"]))
                    program.commit()
            else:
                # After a failover, the library drops the acks of what the earlier connection delivered.
                client.record(now(), history.settle(ack), "info", "unconfirmed")
                message.acknowledge()


def listen(client: Client, mode: int, queue: str) -> None:
    """`receive` acknowledges first, and loses its message if it then fails. A listener runs before the ack."""
    has_given_up, subscribed = threading.Event(), now()

    def on_message(message: Any) -> None:
        # The library acknowledges by itself, and does not say whether that has arrived.
        ack = record_delivery(client, subscribed, queue, message)
        client.record(subscribed, history.settle(ack), "info", "automatic")
        if tester.gives_up(0.02):
            has_given_up.set()

    with connect(mode) as program:
        program.consumer(jms.to_queue(queue)).setMessageListener(on_message)
        while tester.is_running() and not program.connection.isTransportFailed() and not has_given_up.wait(0.2):
            pass


def record_delivery(client: Client, subscribed: int, queue: str, message: Any) -> list[Settlement]:
    """Returns its ack."""
    delivery: Delivery = {"value": history.value_of(message.getText()), "count": 1, "lease": tester.unique()}
    client.record(subscribed, history.receive(queue, [delivery]))
    return [history.settlement(queue, delivery)]
