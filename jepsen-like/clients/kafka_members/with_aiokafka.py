"""The producer and the member of `lines.py`, with aiokafka."""

import asyncio
import contextlib
import functools
import itertools
import ssl
import sys
from collections.abc import AsyncIterator, Iterable
from typing import Any

import lines
from aiokafka import AIOKafkaConsumer, AIOKafkaProducer, ConsumerRebalanceListener, TopicPartition
from aiokafka.errors import KafkaConnectionError, KafkaError
from lines import POLL_MS, say


class Listener(ConsumerRebalanceListener):
    def __init__(self) -> None:
        # aiokafka rejoins in the background, and would then commit old offsets in the new generation.
        self.working = asyncio.Lock()

    def on_partitions_assigned(self, assigned: Iterable[TopicPartition]) -> None:
        say("assigned", *(one.partition for one in assigned))

    async def on_partitions_revoked(self, revoked: Iterable[TopicPartition]) -> None:
        async with self.working:
            say("assigned")


@contextlib.asynccontextmanager
async def connected(client: Any) -> AsyncIterator[Any]:
    """The library tries each node only once at its start, and all of them may be down."""
    while True:
        try:
            await client.start()
            break
        except KafkaConnectionError:
            await asyncio.sleep(0.2)
    try:
        yield client
    finally:
        await client.stop()


def report(record: bytes, sent: asyncio.Future[Any]) -> None:
    if sent.exception():
        say("error", repr(sent.exception()))
    else:
        say("confirmed", sent.result().partition, sent.result().offset, record)


async def produce(topic: str, settings: dict[str, Any]) -> None:
    records = asyncio.StreamReader()
    await asyncio.get_running_loop().connect_read_pipe(lambda: asyncio.StreamReaderProtocol(records), sys.stdin)
    async with connected(AIOKafkaProducer(**settings)) as producer:
        async for line in records:
            key, value = line.split()
            sent = await producer.send(topic, value, key, int(key))
            sent.add_done_callback(functools.partial(report, line.strip()))


async def consume(topic: str, settings: dict[str, Any]) -> None:
    listener = Listener()
    async with connected(AIOKafkaConsumer(**settings, enable_auto_commit=False, auto_offset_reset="none")) as consumer:
        consumer.subscribe([topic], listener=listener)
        while True:
            try:
                for record in itertools.chain(*(await consumer.getmany(timeout_ms=POLL_MS)).values()):
                    say("read", record.partition, record.offset, record.key, record.value)
            except KafkaError as error:
                say("error", repr(error))
            async with listener.working:
                if (offsets := await asyncio.to_thread(lines.ask_for_commit)) is None:
                    return
                if offsets:
                    try:
                        await consumer.commit({TopicPartition(topic, partition): at for partition, at in offsets})
                        say("committed")
                    except KafkaError as error:
                        say("uncommitted", type(error).__name__)


if __name__ == "__main__":
    role, topic, settings = lines.start()
    settings["ssl.context"] = ssl.create_default_context(cafile=settings.pop("ssl.cafile"))
    asyncio.run({"produce": produce, "consume": consume}[role](topic, lines.with_underscores(settings)))
