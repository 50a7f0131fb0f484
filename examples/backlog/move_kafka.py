"""Copies a topic with its groups' committed offsets: from Kafka to Ticketrail, or back. It needs confluent-kafka.

A record keeps its partition, key, value, headers and timestamp. The group `move_kafka` at the source notes what the
target has confirmed, so you can kill this program and start it again. Up to 1,000 records then arrive twice.
Run one for each topic.
"""

import argparse
import sys
from pathlib import Path
from typing import Any

from confluent_kafka import Consumer, KafkaError, KafkaException, Producer, TopicPartition

CURSOR = "move_kafka"
BATCH = 1_000
BATCH_BYTES = 16 << 20
TIMEOUT_S = 60
CONSUMER = {
    "enable.auto.commit": False,
    "enable.partition.eof": True,
    "auto.offset.reset": "earliest",
    "isolation.level": "read_committed",
    # The next partition is fetched only after this wait at the end of the previous one.
    "fetch.wait.max.ms": 20,
}
# No record is stored behind one that was refused. The target's topic decides how large one may be.
PRODUCER = {"enable.idempotence": True, "enable.gapless.guarantee": True, "message.max.bytes": 10**9}


def settings(file: str) -> dict[str, Any]:
    lines = (line.partition("=") for line in Path(file).read_text().splitlines() if not line.lstrip().startswith("#"))
    return {name.strip(): value.strip() for name, _, value in lines if name.strip()}


class Group:
    """A group's view of the topic on one cluster. It joins no group."""

    def __init__(self, cluster: dict[str, Any], topic: str, name: str) -> None:
        self.topic, self.name = topic, name
        self.consumer = Consumer({**cluster, **CONSUMER, "group.id": name})

    def partitions(self) -> range:
        return range(len(self.consumer.list_topics(self.topic, TIMEOUT_S).topics[self.topic].partitions))

    def bounds(self, partition: int) -> tuple[int, int]:
        return self.consumer.get_watermark_offsets(TopicPartition(self.topic, partition), TIMEOUT_S)

    def committed(self, partition: int) -> int | None:
        offset = checked(self.consumer.committed([TopicPartition(self.topic, partition)], TIMEOUT_S)).offset
        return offset if offset >= 0 else None

    def commit(self, partition: int, offset: int) -> None:
        checked(self.consumer.commit(offsets=[TopicPartition(self.topic, partition, offset)], asynchronous=False))


def checked(answers: list[TopicPartition]) -> TopicPartition:
    if answers[0].error:
        raise KafkaException(answers[0].error)
    return answers[0]


def copy(source: Group, producer: Producer, partition: int, end: int) -> None:
    """Copies the records from the cursor on that are before the offset `end`."""
    offset = source.committed(partition) or 0
    if offset >= end:
        return
    source.consumer.assign([TopicPartition(source.topic, partition, offset)])
    reports: list[KafkaError | None] = []
    while offset < end:
        count = size = 0
        while offset < end and count < BATCH and size < BATCH_BYTES:
            if (record := source.consumer.poll(1)) is None:
                continue
            if (error := record.error()) and error.code() != KafkaError._PARTITION_EOF:
                raise KafkaException(error)
            # Compaction and transactions leave gaps, so there may be no record just before the end.
            if error or (found := record.offset() or 0) >= end:
                offset = end
                break
            producer.produce(
                source.topic,
                record.value(),
                record.key(),
                partition=partition,
                headers=record.headers() or [],
                timestamp=max(record.timestamp()[1], 0),
                on_delivery=lambda error, _: reports.append(error),
            )
            offset, count, size = found + 1, count + 1, size + len(record)
        producer.flush()
        if len(reports) != count or any(reports):
            sys.exit(f"\nthe target refused records of partition {partition}: {next(filter(None, reports), None)}")
        reports.clear()
        source.commit(partition, offset)
        print(f"\rpartition {partition}: copied up to offset {offset}  ", end="", flush=True)


def prepare(source: Group, target: Group) -> range:
    """Checks the target, and returns the partitions. If the target is new, the copy begins anew."""
    partitions = source.partitions()
    if not partitions:
        sys.exit(f"the source has no topic `{source.topic}`, or this user may not see it")
    if target.partitions() != partitions:
        sys.exit(f"create `{target.topic}` at the target first, with {len(partitions)} partitions")
    if not any(target.bounds(partition)[1] for partition in partitions):
        for partition in partitions:
            source.commit(partition, source.bounds(partition)[0])
    elif any(source.committed(partition) is None for partition in partitions):
        sys.exit(f"`{target.topic}` has other records at the target, which groups would skip: copy into a new topic")
    return partitions


def copy_topic(source_cluster: dict[str, Any], target_cluster: dict[str, Any], topic: str, names: list[str]) -> None:
    """Records get new offsets. So a group's offset is committed when the copy has reached it."""
    source, target = Group(source_cluster, topic, CURSOR), Group(target_cluster, topic, CURSOR)
    partitions = prepare(source, target)
    stops: dict[int, list[tuple[int, Group]]] = {partition: [] for partition in partitions}
    for name in names:
        old, new = Group(source_cluster, topic, name), Group(target_cluster, topic, name)
        offsets = {partition: offset for partition in partitions if (offset := old.committed(partition)) is not None}
        old.consumer.close()
        if not offsets:
            sys.exit(f"the group `{name}` has no committed offset in `{topic}` at the source")
        for partition, offset in offsets.items():
            if new.committed(partition) is None:
                if offset < (source.committed(partition) or 0) and target.bounds(partition)[1]:
                    sys.exit(f"an earlier run has copied records that `{name}` needs: set its offsets yourself")
                stops[partition].append((offset, new))

    producer = Producer({**target_cluster, **PRODUCER})
    for partition in partitions:
        _, end = source.bounds(partition)
        for offset, group in sorted(stops[partition], key=lambda stop: stop[0]):
            copy(source, producer, partition, min(offset, end))
            group.commit(partition, target.bounds(partition)[1])
        copy(source, producer, partition, end)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("source", help="a file of librdkafka's settings, with lines such as bootstrap.servers=old:9092")
    parser.add_argument("target", help="such a file for the other cluster")
    parser.add_argument("topic")
    parser.add_argument("groups", nargs="*", help="the groups that shall continue at the target")
    given = parser.parse_args()
    clusters = settings(given.source), settings(given.target)
    if not all("bootstrap.servers" in cluster for cluster in clusters):
        parser.error("both files must set bootstrap.servers")
    copy_topic(*clusters, given.topic, given.groups)
    print("\nthe target has all records")


if __name__ == "__main__":
    main()
