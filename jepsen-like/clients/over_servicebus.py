"""Microsoft's SDK for Service Bus, on a queue with sessions. A session's state is a counter that its holder raises."""

import collections
import functools
import random
import threading
import time

import history
import tester
from azure.servicebus import (
    NEXT_AVAILABLE_SESSION,
    ServiceBusClient,
    ServiceBusMessage,
    ServiceBusSession,
    TransportType,
)
from azure.servicebus.exceptions import ServiceBusError
from history import Delivery
from tester import TIMEOUT_S, Client, Node, now

EXCUSED = (ServiceBusError,)
SESSIONS = range(1, 7)
LOCK_S = 2
# The SDK opens a link slowly. Producers go on until they have sent so many messages.
SENT_MIN = 60


def connect(node: Node) -> ServiceBusClient:
    return ServiceBusClient.from_connection_string(
        f"Endpoint=sb://{node.host}/;SharedAccessKeyName=RootManageSharedAccessKey;SharedAccessKey=any",
        custom_endpoint_address=f"sb://{node.host}:{node.amqp_port}",
        transport_type=TransportType.Amqp,
        connection_verify=tester.CA,
        retry_total=0,
        try_timeout=2 * TIMEOUT_S,
        auth_timeout=2 * TIMEOUT_S,
        timeout=TIMEOUT_S,
    )


def send(queue: str) -> None:
    sent: list[int] = []

    def is_producing() -> bool:
        return tester.is_producing() or (tester.is_running() and sum(sent) < SENT_MIN)

    def send_to(client: Client, node: Node) -> None:
        with connect(node) as bus, bus.get_queue_sender(queue) as sender:
            while tester.pace(0.3) or is_producing():
                session = random.choice(SESSIONS)
                items = tester.new_items(queue, key=session, sender=client.number)
                messages = [ServiceBusMessage(history.body(it["value"]), session_id=str(session)) for it in items]
                with client.call(history.publish(items)):
                    sender.send_messages(messages, timeout=TIMEOUT_S)
                sent.append(len(items))

    tester.run([send_to] * 2, is_producing, EXCUSED)


class Counters:
    """What the holders of all sessions have been confirmed."""

    def __init__(self) -> None:
        self.confirmed: dict[str, set[int]] = collections.defaultdict(set)
        self.lock = threading.Lock()

    def read(self, client: Client, session: ServiceBusSession) -> int:
        with self.lock:
            least = max(self.confirmed[session.session_id], default=0)
        counter = int(session.get_state(timeout=TIMEOUT_S) or 0)
        if counter < least:
            client.unexpected(f"the state of session {session.session_id} has gone back from {least} to {counter}")
        return counter

    def write(self, client: Client, session: ServiceBusSession, counter: int) -> None:
        session.set_state(str(counter), timeout=TIMEOUT_S)
        with self.lock:
            if counter in self.confirmed[session.session_id]:
                client.unexpected(f"two holders of session {session.session_id} have raised its state to {counter}")
            self.confirmed[session.session_id].add(counter)


def work(queue: str) -> None:
    tester.run([functools.partial(hold_a_session, queue, Counters())] * 4, tester.is_running, EXCUSED)


def hold_a_session(queue: str, counters: Counters, client: Client, node: Node) -> None:
    """A worker may ask for a session that another has, outlast its lock, or leave with a message in hand."""
    wanted = str(random.choice(SESSIONS)) if tester.fails(0.3) else NEXT_AVAILABLE_SESSION
    # Without a prefetch, the SDK returns a message that arrives between two receives, and may keep the next one.
    # Its keep-alive thread reads beside a receive, and can swap two messages and give both the same lock token.
    options = {"session_id": wanted, "max_wait_time": 1, "prefetch_count": 10, "keep_alive": 0}
    with connect(node) as bus, bus.get_queue_receiver(queue, **options) as receiver:
        counter = counters.read(client, receiver.session)
        while True:
            start, messages = now(), receiver.receive_messages(10, max_wait_time=0.2)
            deliveries: list[Delivery] = [
                {
                    "value": history.value_of(str(message)),
                    "offset": message.sequence_number - 1,
                    "key": int(message.session_id),
                    "count": message.delivery_count + 1,
                    "lease": tester.unique(),
                }
                for message in messages
            ]
            if not messages:
                return
            client.record(start, history.receive(queue, deliveries))
            if tester.gives_up(0.05):
                return
            if tester.fails(0.03):
                # Without its own check of the time, the SDK leaves the refusal to the node.
                receiver.session._locked_until_utc = None
                time.sleep(1.5 * LOCK_S)
            counter += 1
            counters.write(client, receiver.session, counter)
            for message, delivery in zip(messages, deliveries, strict=True):
                with client.call(history.settle([history.settlement(queue, delivery)])):
                    receiver.complete_message(message)
            receiver.session.renew_lock(timeout=TIMEOUT_S)
