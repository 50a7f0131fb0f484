"""`Cluster`: the entry point of the package."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import TYPE_CHECKING

import grpc

from ticketrail import (
    arguments,
    dead_letters,
    groups,
    publishing,
    queues,
    receiving,
    schedules,
    settings,
    statuses,
    topology,
    transactions,
)
from ticketrail.arguments import Seconds
from ticketrail.bodies import checked_encoder
from ticketrail.channel import OPTIONS, SERVICE_CONFIG, Ca, connect
from ticketrail.client import Client, Line, Plan
from ticketrail.drivers import blocking, checked, run
from ticketrail.encoding import Encoder
from ticketrail.engine.options import WorkOptions
from ticketrail.engine.supervisor import stop_workers_of
from ticketrail.errors import is_passing, reason, said
from ticketrail.handlers import ByQueue, Handler, Queues
from ticketrail.keys import keys
from ticketrail.login import LoginOptions
from ticketrail.producers import Expected, Producer
from ticketrail.received import ReceivedMessage
from ticketrail.receiving import ReceiveOptions
from ticketrail.retry import Repeat
from ticketrail.streams import Position, Reader, StreamMessage
from ticketrail.transactions import Transformer
from ticketrail.v1.cluster_service_pb2_grpc import ClusterServiceStub
from ticketrail.v1.consumer_service_pb2_grpc import ConsumerServiceStub
from ticketrail.v1.dead_letter_service_pb2_grpc import DeadLetterServiceStub
from ticketrail.v1.message_service_pb2_grpc import MessageServiceStub
from ticketrail.v1.publisher_service_pb2_grpc import PublisherServiceStub
from ticketrail.v1.queue_admin_service_pb2_grpc import QueueAdminServiceStub
from ticketrail.v1.schedule_service_pb2_grpc import ScheduleServiceStub
from ticketrail.v1.status_service_pb2_grpc import StatusServiceStub
from ticketrail.v1.stream_service_pb2_grpc import StreamServiceStub
from ticketrail.v1.topology_service_pb2_grpc import TopologyServiceStub
from ticketrail.v1.transaction_service_pb2_grpc import TransactionServiceStub
from ticketrail.v1.user_service_pb2_grpc import UserServiceStub
from ticketrail.worker import Worker

if TYPE_CHECKING:
    from typing_extensions import Self, Unpack

# Programs of release 0.2.0 import the others from here.
__all__ = ["OPTIONS", "SERVICE_CONFIG", "Cluster", "Repeat", "connect", "is_passing", "reason", "said"]


class Cluster(Client):
    """A client of a cluster. Create one, and share it between all threads of the program.

    Example:
        cluster = ticketrail.Cluster()
        cluster.create_queue("orders")
        cluster.publish("orders", {"cups": 2})
        cluster.work("orders", lambda message: print(message.json())).run()

    Creating one never waits: the first call connects. Each call is retried, at any node, until it is done, refused, or
    its `timeout` expires. A call that waits for longer than a few seconds is logged to the logger `ticketrail`.

    It can be created and used before a server such as gunicorn forks: each process opens its own connections. But gRPC
    may crash in a fork while another thread is in a call. So start workers after the fork. gevent works after
    `monkey.patch_all()`. Handlers are then greenlets, so one that computes without yielding delays lease extensions and
    needs a longer `lease`. A worker refuses to start under eventlet.

    Args:
        endpoints: The nodes, as "a:7400,b:7400" or as a list. By default those of TICKETRAIL_NODES, else of
            TICKETRAIL_ENDPOINTS, else those of `ticketrail dev` on this machine.
        namespace: The namespace of all calls. By default TICKETRAIL_NAMESPACE, else `default`.
        timeout: The default for each call, in seconds. By default there is no limit, so set one where a person
            waits, as in a web page. A call can lift it with `timeout=math.inf`.
        channel: A gRPC channel in place of `endpoints`, such as that of `connect`. `close` leaves it open.
        ca: The certificate authority of a cluster with TLS: the path of a file such as `ticketrail-ca.pem`, or PEM
            text. By default TICKETRAIL_CA. It enables TLS. Without it, nodes with `https://` are verified with the
            CAs of the system.
        server_name: The name that each node's certificate must have. By default TICKETRAIL_SERVER_NAME; without one,
            the node's host or `ticketrail`. It enables TLS, too.
        encoder: A function for the values in bodies and results whose types `publish` does not know. Like `default` of
            `json.dumps`, it returns a value of a known type, or raises a `TypeError`.
        token: Authenticates with this token. Without credential keywords, variables of the same names are used, such
            as TICKETRAIL_TOKEN. Without those the user is `anonymous`. A token or a password needs TLS, except on
            loopback.
        token_file: A file with the token. If the token stops working, the client rereads it for up to 5 s.
        user, password: Authenticates with a password. There is also TICKETRAIL_PASSWORD_FILE.
        certificate, key: Authenticates with the client certificate in these PEM files. They enable TLS.

    Raises:
        InvalidCa: The CA cannot be read, is incomplete, or is not a certificate.
        InvalidLogin: The credentials cannot be read, conflict, or would be sent without encryption.

    Attributes:
        publisher, consumer, topology, queues, streams, dead_letters, messages, statuses, schedules, transactions,
            nodes, users: The stubs of the services, for the calls of the protos that have no method here. They are
            repeated, too, and raise the errors of gRPC.
    """

    @checked
    def __init__(
        self,
        endpoints: str | Sequence[str] | grpc.Channel | None = None,
        *,
        namespace: str = "",
        timeout: Seconds | None = None,
        channel: grpc.Channel | None = None,
        ca: Ca | None = None,
        server_name: str | None = None,
        encoder: Encoder | None = None,
        **login: Unpack[LoginOptions],
    ) -> None:
        if endpoints is not None and channel is not None:
            raise TypeError("`endpoints` and `channel` both say where the cluster is: give one of them")
        if isinstance(endpoints, grpc.Channel):
            endpoints, channel = None, endpoints
        if channel is not None and (ca is not None or server_name is not None):
            raise TypeError("a `channel` has its own TLS: give `ca` and `server_name` to `connect`, which creates one")
        if channel is not None and any(value is not None for value in login.values()):
            raise TypeError("a `channel` has its own credentials: give them to `connect`, which creates one")
        encoder = checked_encoder(encoder)
        self._owns_channel = channel is None
        if channel is None:
            channel = connect("" if endpoints is None else endpoints, ca=ca, server_name=server_name, **login)
        self._line = line = Line(channel, arguments.text("namespace", namespace), timeout, encoder)
        repeating = grpc.intercept_channel(line.channel, Repeat(line.timeout_s, line.waits, line.tuning))
        self.publisher = PublisherServiceStub(repeating)
        self.consumer = ConsumerServiceStub(repeating)
        self.topology = TopologyServiceStub(repeating)
        self.queues = QueueAdminServiceStub(repeating)
        self.streams = StreamServiceStub(repeating)
        self.dead_letters = DeadLetterServiceStub(repeating)
        self.messages = MessageServiceStub(repeating)
        self.statuses = StatusServiceStub(repeating)
        self.schedules = ScheduleServiceStub(repeating)
        self.transactions = TransactionServiceStub(repeating)
        self.nodes = ClusterServiceStub(repeating)
        self.users = UserServiceStub(repeating)

    publish = blocking(publishing.publish)
    publish_to_exchange = blocking(publishing.publish_to_exchange)
    cancel_delayed = blocking(publishing.cancel_delayed)

    status = blocking(statuses.status)
    wait_for = blocking(statuses.wait_for)
    cancel = blocking(statuses.cancel)

    create_schedule = blocking(schedules.create_schedule)
    update_schedule = blocking(schedules.update_schedule)
    get_schedule = blocking(schedules.get_schedule)
    list_schedules = blocking(schedules.list_schedules)
    pause_schedule = blocking(schedules.pause_schedule)
    resume_schedule = blocking(schedules.resume_schedule)
    run_schedule = blocking(schedules.run_schedule)
    delete_schedule = blocking(schedules.delete_schedule)

    @checked
    def producer(self, name: str, *, expected: Expected = None, timeout: Seconds | None = None) -> Producer:
        """Opens a named producer, whose messages are stored once, however much later they are sent again.

        Example:
            with cluster.producer("orders.txt") as producer:
                done = producer.last_sequence  # where the last run has ended
                producer.publish("orders", *lines[done:])

        Only one program can use a name at a time: opening it fences the previous user.

        Args:
            name: The name under which the cluster remembers the last sequence.
            expected: "new" fails with `AlreadyExists` if messages were stored under the name. "known" fails with
                `NotFound` if none were, so that a misspelt name cannot publish everything again.
        """
        return Producer(self._line, name, expected, timeout)

    @checked
    def work(
        self,
        queues: Queues,
        handler: Handler | None = None,
        *,
        threads: int | ByQueue[int] = 1,
        **options: Unpack[WorkOptions],
    ) -> Worker:
        """A worker that calls a handler with each message of one queue, or of several. `Worker` has all keywords.

        Example:
            cluster.work("orders", pay, threads=8).run()  # until Ctrl-C or SIGTERM

            cluster.work("events", bill, group="billing").run()  # on a stream

            with cluster.work({"orders": pay, "mails": send}):  # in the background, until the block ends
                serve_pages()

        It does nothing until `run()`, `start()` or `with` starts it. A message is acknowledged when its handler
        returns, and is redelivered when the handler raises.
        """
        return Worker(self, queues, handler, threads=threads, **options)

    @checked
    def transform(
        self,
        queues: str | ByQueue[Transformer],
        handler: Transformer | None = None,
        *,
        threads: int | ByQueue[int] = 1,
        **options: Unpack[WorkOptions],
    ) -> Worker:
        """A worker whose handler returns the messages to publish. Otherwise it is like `work`.

        Example:
            cluster.transform("orders", lambda order: ticketrail.to_queue("invoices", invoice_of(order))).run()

        The handler returns a result of `to_queue` or `to_exchange`, a list of them, or None. These are published and
        the message is acknowledged in one transaction. So the results of a message are stored once, although its
        handler may run again after a crash. The worker waits while a target is full. That does not count for
        `job_timeout`, and a stop releases the message. Any other refusal of a result fails the message. A result that
        is dropped for its `deduplication_id` is logged. A `publish` inside a handler does count for `job_timeout`: give
        it a `timeout`, and raise `NotNow` after `QueueFull`.
        """
        handlers = transactions.transforming(self, queues, handler, is_async=False)
        return Worker(self, handlers, threads=threads, **options)

    transact = blocking(transactions.transact)

    @blocking
    def receive(self, queue: str, **options: Unpack[ReceiveOptions]) -> Plan[list[ReceivedMessage]]:
        """Leases some messages of a queue, and returns them. The list is empty if none was ready within `wait`.

        Example:
            for message in cluster.receive("orders", max_messages=10, wait=20):
                pay(message.json())
                message.ack()

        Nothing extends their leases: a message that is not settled in time counts as failed, and is redelivered. `work`
        does all that for you, and is faster. `receive` is for scripts, and for work on whole batches.

        Args:
            group: The consumer group, if `queue` is a stream.
            max_messages: The maximum, from 1 (the default) to 1,000. There may be fewer although more are ready.
            key_prefetch: The maximum for each ordering key; by default 1. Process a key's messages in order.
                When one fails, the leases of those behind it end.
            wait: The longest wait for the first message, in seconds, or `math.inf`. By default it does not wait.
            max_batch_wait: The longest further wait for `max_messages` to be ready: up to 20 s.
            lease: The time to settle the messages in; by default the queue's `lease`.
            name: The name that operators see; by default the script and its process id.
            timeout: Seconds, on top of the waits, for a cluster that does not answer.

        Raises:
            NotFound: There is no such queue or group.
        """
        deliveries = yield from receiving.receive(self._line, queue, options)
        return [ReceivedMessage(queue, delivery, self, options.get("group") or "") for delivery in deliveries]

    acknowledge = blocking(receiving.acknowledge)
    settle = blocking(receiving.settle)
    set_aside = blocking(receiving.set_aside)
    keeps_rejected = blocking(receiving.keeps_rejected)

    create_queue = blocking(settings.create_queue)
    update_queue = blocking(settings.update_queue)
    get_queue = blocking(queues.get_queue)
    delete_queue = blocking(queues.delete_queue)
    stats = blocking(queues.stats)
    keys = blocking(keys)
    purge = blocking(queues.purge)
    pause = blocking(queues.pause)
    resume = blocking(queues.resume)

    create_stream = blocking(settings.create_stream)
    update_stream = blocking(settings.update_stream)
    create_group = blocking(groups.create_group)
    update_group = blocking(groups.update_group)
    get_group = blocking(groups.get_group)
    list_groups = blocking(groups.list_groups)
    seek_group = blocking(groups.seek_group)
    delete_group = blocking(groups.delete_group)

    @checked
    def read_stream(
        self, stream: str, start: Position | str = "earliest", *, follow: bool = False, timeout: Seconds | None = None
    ) -> Iterator[StreamMessage]:
        """The messages of a stream in the order of their offsets, without a group. The cluster remembers nothing.

        Example:
            for event in cluster.read_stream("events", follow=True):
                totals[event.json()["city"]] += 1

        It begins to read at the first iteration. It continues at another node when one dies, and yields each message
        once. To continue later, store `message.next_position`, and give it as `start`.

        Args:
            start: "earliest", "latest", a `next_position`, an offset, or a `datetime` with a time zone.
            follow: Waits for new messages forever. By default it ends where the stream ended when it began.
            timeout: Seconds for a cluster that does not answer, for each call. It does not limit `follow`.

        Raises:
            OutOfRange: The stream has not reached `start`, or has trimmed the next message. Or it was restored or
                created again since that position was read; a bare offset is not checked for this.
            NotFound: There is no such stream, or it was deleted meanwhile.
        """
        reader = Reader(self._line, stream, start, follow, timeout)

        def messages() -> Iterator[StreamMessage]:
            while not reader.has_ended:
                yield from run(reader.page())

        return messages()

    create_exchange = blocking(topology.create_exchange)
    delete_exchange = blocking(topology.delete_exchange)
    bind = blocking(topology.bind)
    unbind = blocking(topology.unbind)
    create_namespace = blocking(topology.create_namespace)
    delete_namespace = blocking(topology.delete_namespace)

    peek = blocking(dead_letters.peek)
    read_dead_letters = blocking(dead_letters.read_dead_letters)
    redrive = blocking(dead_letters.redrive)

    def close(self) -> None:
        """Stops the workers of this cluster, lets their handlers finish, and closes the connections.

        A program that simply exits need not call it: nothing waits in a buffer.
        """
        stop_workers_of(self)
        self._line.is_closed = True
        if self._owns_channel:
            self._line.channel.close()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()
