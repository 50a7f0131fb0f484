"""How each client fills a queue, works it off, and shows that it is empty."""

import asyncio
import threading
import time
from dataclasses import dataclass, field
from typing import Any

import pika
import redis

import ticketrail

BODY = bytes(100)
BATCH = 1_000  # of the messages that fill a queue
STALLED_AFTER_S = 120


@dataclass
class Meter:
    """The handler of all workers. Time and CPU count from the first message until the last one is settled."""

    messages: int
    count: int = 0
    began: tuple[float, float] = (0, 0)
    done: threading.Event = field(default_factory=threading.Event)

    def handle(self, body: bytes) -> None:
        if not self.count:
            self.began = time.perf_counter(), time.process_time()
        self.count += 1
        if self.count == self.messages:
            self.done.set()
        if len(body) != len(BODY):
            raise ValueError("a message has another body than was published")

    def wait(self) -> None:
        if not self.done.wait(STALLED_AFTER_S):
            raise TimeoutError(f"only {self.count} of {self.messages} messages came")

    def result(self) -> tuple[float, float]:
        """Messages per second, and microseconds of this process's CPU per message."""
        elapsed_s, cpu_s = time.perf_counter() - self.began[0], time.process_time() - self.began[1]
        if self.count != self.messages:
            raise ValueError(f"{self.count} messages were handled, and {self.messages} published")
        return self.messages / elapsed_s, 1e6 * cpu_s / self.messages


@dataclass
class Ticketrail:
    """Knows all three nodes, as programs do. So two of three workers reach the leader through a follower."""

    ports: list[int]

    @property
    def nodes(self) -> str:
        return ",".join(f"127.0.0.1:{port}" for port in self.ports)

    def is_up(self) -> bool:
        with ticketrail.Cluster(self.nodes, timeout=60) as cluster:
            cluster.create_queue("up")
        return True

    def fill(self, queue: str, messages: int) -> None:
        with ticketrail.Cluster(self.nodes) as cluster:
            cluster.create_queue(queue)
            cluster.publish(queue, *[BODY] * messages)

    def work(self, queue: str, meter: Meter, **options: Any) -> tuple[float, float]:
        if "concurrency" in options:
            return asyncio.run(self.work_in_tasks(queue, meter, **options))
        with ticketrail.Cluster(self.nodes) as cluster:
            with cluster.work(queue, lambda message: meter.handle(message.body), **options):
                meter.wait()
            return meter.result()

    async def work_in_tasks(self, queue: str, meter: Meter, **options: Any) -> tuple[float, float]:
        async def handle(message: ticketrail.ReceivedMessage) -> None:
            meter.handle(message.body)

        async with ticketrail.AsyncCluster(self.nodes) as cluster:
            async with cluster.work(queue, handle, **options):
                await asyncio.to_thread(meter.wait)
            return meter.result()

    def left(self, queue: str) -> int:
        with ticketrail.Cluster(self.nodes) as cluster:
            stats = cluster.stats(queue)
        return stats.published - stats.acknowledged


@dataclass
class RabbitMQ:
    """Connects to the node that leads the quorum queue."""

    ports: list[int]

    def connect(self, node: int = 0) -> Any:
        return pika.BlockingConnection(pika.ConnectionParameters("127.0.0.1", self.ports[node]))

    def is_up(self) -> bool:
        """Also that the nodes are one cluster: else a quorum queue would have fewer members."""
        try:
            with self.connect() as first:
                first.channel().exchange_declare("up")
            for node in range(1, len(self.ports)):
                with self.connect(node) as other:
                    other.channel().exchange_declare("up", passive=True)
        except pika.exceptions.AMQPError:
            return False
        return True

    def fill(self, queue: str, messages: int) -> None:
        quorum = {"x-queue-type": "quorum", "x-quorum-initial-group-size": 3, "x-queue-leader-locator": "client-local"}
        with self.connect() as connection:
            channel = connection.channel()
            channel.queue_declare(queue, durable=True, arguments=quorum)
            persistent = pika.BasicProperties(delivery_mode=2)
            for _ in range(messages):
                channel.basic_publish("", queue, BODY, persistent)
            deadline = time.monotonic() + STALLED_AFTER_S
            while channel.queue_declare(queue, passive=True).method.message_count < messages:
                if time.monotonic() > deadline:
                    raise TimeoutError("RabbitMQ has not stored all messages")
                time.sleep(0.05)

    def work(self, queue: str, meter: Meter, prefetch: int, acked_together: int) -> tuple[float, float]:
        def handle(channel: Any, method: Any, _: object, body: bytes) -> None:
            meter.handle(body)
            is_last = meter.count == meter.messages
            if is_last or meter.count % acked_together == 0:
                channel.basic_ack(method.delivery_tag, multiple=acked_together > 1)
            if is_last:
                channel.stop_consuming()

        with self.connect() as connection:
            channel = connection.channel()
            channel.basic_qos(prefetch_count=prefetch)
            channel.basic_consume(queue, handle)
            channel.start_consuming()
            return meter.result()

    def left(self, queue: str) -> int:
        with self.connect() as connection:
            return int(connection.channel().queue_delete(queue).method.message_count)


@dataclass
class Redis:
    """A stream with a consumer group. Each batch of XREADGROUP is acknowledged by one XACK."""

    ports: list[int]

    def connect(self) -> Any:
        return redis.Redis("127.0.0.1", self.ports[0], protocol=2)

    def is_up(self) -> bool:
        try:
            with self.connect() as server:
                return bool(server.ping())
        except redis.ConnectionError:
            return False

    def fill(self, queue: str, messages: int) -> None:
        with self.connect() as server:
            server.xgroup_create(queue, "workers", mkstream=True)
            for first in range(0, messages, BATCH):
                pipeline = server.pipeline(transaction=False)
                for _ in range(min(BATCH, messages - first)):
                    pipeline.xadd(queue, {"b": BODY})
                pipeline.execute()

    def work(self, queue: str, meter: Meter, prefetch: int) -> tuple[float, float]:
        with self.connect() as server:
            while meter.count < meter.messages:
                ((_, entries),) = server.xreadgroup("workers", "worker", {queue: ">"}, count=prefetch, block=1_000)
                for _, fields in entries:
                    meter.handle(fields[b"b"])
                server.xack(queue, "workers", *(id for id, _ in entries))
            return meter.result()

    def left(self, queue: str) -> int:
        with self.connect() as server:
            pending = int(server.xpending(queue, "workers")["pending"])
            server.delete(queue)
        return pending
