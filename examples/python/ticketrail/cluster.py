"""One channel to all nodes of a cluster, and calls that are repeated until they are done."""

import copy
import json
import os
import re
import sys
import time
import traceback
import uuid
from collections.abc import Callable, Iterable, Iterator
from typing import Any

import grpc

from ticketrail.nodes import Nodes, log, parse
from ticketrail.v1 import consumer_service_pb2 as consuming
from ticketrail.v1 import publisher_service_pb2 as publishing
from ticketrail.v1 import topology_service_pb2 as topology
from ticketrail.v1.cluster_service_pb2_grpc import ClusterServiceStub
from ticketrail.v1.consumer_service_pb2_grpc import ConsumerServiceStub
from ticketrail.v1.dead_letter_service_pb2_grpc import DeadLetterServiceStub
from ticketrail.v1.message_pb2 import Message
from ticketrail.v1.message_service_pb2_grpc import MessageServiceStub
from ticketrail.v1.publisher_service_pb2_grpc import PublisherServiceStub
from ticketrail.v1.queue_admin_service_pb2_grpc import QueueAdminServiceStub
from ticketrail.v1.topology_service_pb2_grpc import TopologyServiceStub

# A second one of these would take messages that came after the first one.
ONCE = [
    {"service": "ticketrail.v1.QueueAdminService", "method": "PurgeQueue"},
    {"service": "ticketrail.v1.QueueAdminService", "method": "EndLeases"},
    {"service": "ticketrail.v1.DeadLetterService", "method": "DeleteDeadLetters"},
]
SERVICES = ("Publisher", "Consumer", "Topology", "QueueAdmin", "DeadLetter", "Message", "Cluster")
RETRIES = {"maxAttempts": 5, "initialBackoff": "0.05s", "maxBackoff": "2s", "backoffMultiplier": 4}
# As proto/retry-service-config.json has it, so that this folder can be copied alone.
SERVICE_CONFIG = {
    "loadBalancingConfig": [{"round_robin": {}}],
    "healthCheckConfig": {"serviceName": ""},
    "methodConfig": [
        {
            "name": [{"service": f"ticketrail.v1.{name}Service"} for name in SERVICES],
            "retryPolicy": {**RETRIES, "retryableStatusCodes": ["UNAVAILABLE"]},
        },
        {"name": ONCE},
    ],
}
# The file name of the running script, as one word. `ticketrail queue show` lists consumers by it.
PROGRAM = re.sub(r"[^A-Za-z0-9.+-]", "_", os.path.basename(sys.argv[0]))[:50].lstrip("-") or "python"
# The table in proto/README.md has the same ones.
OPTIONS = [
    ("grpc.service_config", json.dumps(SERVICE_CONFIG)),
    # Else it is made of all the addresses, which is none that HTTP/2 allows.
    ("grpc.default_authority", "ticketrail"),
    # A node that is silent is left after 3 to 5 s. Without any of these three that takes a minute.
    ("grpc.keepalive_time_ms", 2_000),
    ("grpc.http2.ping_timeout_ms", 3_000),
    ("grpc.http2.max_pings_without_data", 0),
    # So often it looks for nodes that were away; else up to two minutes later.
    ("grpc.max_reconnect_backoff_ms", 2_000),
    # For the largest message that there can be.
    ("grpc.max_receive_message_length", 17 << 20),
    # Else gRPC repeats no request over 256 KiB.
    ("grpc.per_rpc_retry_buffer_size", 17 << 20),
    # Else `http_proxy` gets the whole list of nodes as one host, which no `no_proxy` matches.
    ("grpc.enable_http_proxy", 0),
    # Else a new channel takes over the connections of the old one, and a balancer leads it to no other node.
    ("grpc.use_local_subchannel_pool", 1),
    ("grpc.primary_user_agent", PROGRAM),
]
ANSWERED_WITHIN_S = 10  # else another node is asked: one that has just lost the others may be silent
ONCE_WITHIN_S = 600
KNOWN_FOR_S = 240  # the cluster forgets a request id after 5 minutes, and would store the same again
NOTHING_DONE = ("NO_LEADER", "OVERLOADED", "QUEUE_FULL", "SHUTTING_DOWN")
BATCH_MESSAGES_MAX = 100
BATCH_BYTES_MAX = 4 << 20
SETTLED_AT_ONCE_MAX = 1_000
FAILURE_REASON_BYTES_MAX = 256  # the cluster keeps no more


def connect(nodes: str = "") -> grpc.Channel:
    """A channel to nodes such as `10.0.0.1:7400,name:7400,[fd00::3]:7400`, any of which serves any call.

    Without a name those of TICKETRAIL_NODES, else of TICKETRAIL_ENDPOINTS, else of `ticketrail dev`. A name
    stands for all of its addresses, and is looked up again while the channel is used.
    """
    nodes = nodes or os.environ.get("TICKETRAIL_NODES") or os.environ.get("TICKETRAIL_ENDPOINTS", "")
    return Nodes(parse(nodes or "127.0.0.1:7400,7401,7402"), OPTIONS)


def usual_name() -> str:
    """The name of a consumer that gives itself none."""
    return f"{PROGRAM} ({os.getpid()})"


def failure_reason(why: object) -> str:
    """What a nack or a reject tells operators. An exception is named by its type, too."""
    lines = traceback.format_exception_only(type(why), why) if isinstance(why, BaseException) else [str(why)]
    text = " ".join(line.strip() for line in lines)
    # Protobuf refuses the surrogates with which Python reads a file name that is no UTF-8.
    return text.encode(errors="replace")[:FAILURE_REASON_BYTES_MAX].decode(errors="ignore")


def said(error: grpc.RpcError, key: str) -> str:
    """What the metadata of an error says, such as `ticketrail-reason`; may be empty."""
    return {name: value for name, value in error.trailing_metadata() or ()}.get(key, "")


def reason(error: grpc.RpcError) -> str:
    """The reason of an error, such as `QUEUE_FULL`; empty where no node gave it."""
    return said(error, "ticketrail-reason")


def is_passing(error: grpc.RpcError) -> bool:
    """Whether the same call may succeed a little later."""
    if error.code() is grpc.StatusCode.RESOURCE_EXHAUSTED:
        return reason(error) in ("QUEUE_FULL", "OVERLOADED")
    return error.code() in (grpc.StatusCode.UNAVAILABLE, grpc.StatusCode.DEADLINE_EXCEEDED)


class Repeat(grpc.UnaryUnaryClientInterceptor):
    """Repeats the calls of a channel until each is done or its `timeout` is over; without one as long as it takes.

    A publish that may be stored, and is known by its request id alone, fails after 4 minutes. A call of `ONCE` is
    repeated only where a node says that nothing was done.
    """

    def intercept_unary_unary(self, continuation: Callable, details: Any, request: Any) -> Any:
        request, pause_s, began = known_again(request), 0.05, time.monotonic()
        end = began + (float("inf") if details.timeout is None else details.timeout)
        longest_s = ANSWERED_WITHIN_S
        if isinstance(request, consuming.ReceiveRequest):
            longest_s += request.wait.seconds + request.max_batch_wait.seconds
        is_once = details.method in (f"/{name['service']}/{name['method']}" for name in ONCE)
        if is_once:
            # No attempt is spent while no node is there, and the one that is made has time for a large queue.
            details, longest_s = details._replace(wait_for_ready=True), ONCE_WITHIN_S
        while True:
            timeout_s = min(end - time.monotonic(), longest_s)
            call = continuation(details._replace(timeout=timeout_s), request)
            if call.code() is grpc.StatusCode.OK or not is_passing(call):
                return call
            if is_once and reason(call) not in NOTHING_DONE:
                return call
            if isinstance(request, publishing.PublishRequest):
                if call.code() is grpc.StatusCode.DEADLINE_EXCEEDED:
                    longest_s *= 2  # it may be large, and the line slow
                if request.request_id and reason(call) not in NOTHING_DONE:
                    end = min(end, time.monotonic() + KNOWN_FOR_S)
            wait_s = max(int(said(call, "ticketrail-retry-after-ms") or 0) / 1_000, pause_s)
            if time.monotonic() + wait_s > end:
                return call
            if time.monotonic() > began + 5:
                log.warning("%s is tried again: %s", details.method, call.details())
            time.sleep(wait_s)
            pause_s = min(2 * pause_s, 2)


def known_again(request: Any) -> Any:
    """A copy with an id, so that it is done once, where neither that nor a producer's sequence is given. A Receive gets a name, too."""
    named = copy.deepcopy(request)
    if isinstance(request, consuming.ReceiveRequest):
        named.receive_attempt_id = request.receive_attempt_id or str(uuid.uuid4())
        named.consumer_name = request.consumer_name or usual_name()
    if isinstance(request, publishing.PublishRequest) and not request.HasField("producer"):
        named.request_id = request.request_id or str(uuid.uuid4())
    return named


def batches(items: Iterable[publishing.PublishItem]) -> Iterator[list[publishing.PublishItem]]:
    """The items in their order, in lists that one Publish takes: up to 100 messages and 4 MiB."""
    batch: list[publishing.PublishItem] = []
    size = 0
    for item in items:
        if batch and (len(batch) == BATCH_MESSAGES_MAX or size + item.ByteSize() > BATCH_BYTES_MAX):
            yield batch
            batch, size = [], 0
        batch.append(item)
        size += item.ByteSize()
    if batch:
        yield batch


def key(queue: str, delivery: consuming.Delivery) -> str:
    """A text that is the same each time this message is delivered from this queue, and names no other message.

    The id alone is not enough: copies of a message share it, also as dead letters in one queue. Ids and offsets begin
    again in a new cluster, so the time of the publish is a part of it.
    """
    return f"{queue}/{delivery.offset}/{delivery.message_id}/{delivery.published_at.ToMilliseconds()}"


class Cluster:
    """The calls of all services, each repeated until it is done."""

    def __init__(self, channel: grpc.Channel | None = None) -> None:
        channel = grpc.intercept_channel(channel or connect(), Repeat())
        self.publisher = PublisherServiceStub(channel)
        self.consumer = ConsumerServiceStub(channel)
        self.topology = TopologyServiceStub(channel)
        self.queues = QueueAdminServiceStub(channel)
        self.dead_letters = DeadLetterServiceStub(channel)
        self.messages = MessageServiceStub(channel)
        self.nodes = ClusterServiceStub(channel)

    def publish(self, queue: str, *messages: bytes | Message, timeout: float | None = None) -> None:
        """Puts messages into a queue, up to 100 and 4 MiB a call. Each call stores all of its messages or none.

        `timeout` is in seconds, for all calls together; without it a full queue or a cluster that is away is waited
        for. A `grpc.RpcError` has `stored`: so many of the first messages are confirmed. After UNAVAILABLE or
        DEADLINE_EXCEEDED those of the last call may be stored, too.
        """
        bodies = (one if isinstance(one, Message) else Message(body=one) for one in messages)
        items = [publishing.PublishItem(routing_key=queue, message=message) for message in bodies]
        began, stored = time.monotonic(), 0
        for batch in batches(items):
            left_s = None if timeout is None else began + timeout - time.monotonic()
            try:
                self.publisher.Publish(publishing.PublishRequest(items=batch), timeout=left_s)
            except grpc.RpcError as error:
                error.stored = stored
                if stored:
                    log.warning("the first %d of %d messages are stored in `%s`", stored, len(items), queue)
                raise
            stored += len(batch)

    def acknowledge(self, deliveries: Iterable[consuming.Delivery]) -> None:
        """Removes messages that Receive gave, if there are any."""
        self.settle(deliveries, consuming.SETTLE_KIND_ACK)

    def set_aside(self, queue: str, delivery: consuming.Delivery, why: object) -> None:
        """Gives up a message that Receive gave, tells the log and the cluster why, and never loses it.

        It becomes a dead letter. Where the queue would drop it instead, it counts as failed and is delivered again.
        """
        is_kept = self.keeps_rejected(queue)
        fate = "is a dead letter" if is_kept else "is delivered again, since the queue has no dead-letter queue"
        log.warning("message %d of `%s` %s: %s", delivery.message_id, queue, fate, why)
        self.settle([delivery], consuming.SETTLE_KIND_REJECT if is_kept else consuming.SETTLE_KIND_NACK, why)

    def keeps_rejected(self, queue: str, timeout: float | None = None) -> bool:
        """Whether a message that is rejected there becomes a dead letter. Otherwise it is dropped."""
        settings = self.topology.GetQueue(topology.GetQueueRequest(name=queue), timeout=timeout).queue.settings
        return settings.HasField("dead_letter") or settings.on_reject == topology.REJECT_POLICY_PARK

    def settle(self, deliveries: Iterable[consuming.Delivery], kind: "consuming.SettleKind", why: object = "") -> None:
        """Ends the leases of any number of messages in one way. `why` is for a nack or a reject: a text or an exception."""
        text = failure_reason(why)
        items = [consuming.SettleItem(receipt=one.receipt, kind=kind, failure_reason=text) for one in deliveries]
        for first in range(0, len(items), SETTLED_AT_ONCE_MAX):
            self.consumer.Settle(consuming.SettleRequest(items=items[first : first + SETTLED_AT_ONCE_MAX]))
