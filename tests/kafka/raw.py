"""A client that sends any request at any version, and repeats nothing.

kafka-python encodes and decodes the messages, from Kafka's own schemas. So this side shares no code with the node.
"""

import collections
import enum
import itertools
import socket
import ssl
import struct
from collections.abc import Iterable, Mapping
from typing import Any

from batches import Record, decode
from kafka import errors
from kafka.protocol import admin, consumer, metadata, producer, sasl
from kafka.record import MemoryRecords
from support import PATIENCE_S, Node

MESSAGES = {name: kind for part in (admin, consumer, metadata, producer, sasl) for name, kind in vars(part).items()}
# The protocol's error codes by their names.
Error = enum.IntEnum("Error", {kind.message: code for code, kind in errors.kafka_errors.items() if kind.message})
EARLIEST, LATEST, MAX_TIME = -2, -1, -3
TOPIC_RESOURCE = 2
READ_COMMITTED = 1
# The settings of a topic that is compacted within about a second.
COMPACTED = {"cleanup.policy": "compact", "max.compaction.lag.ms": 100}
PATIENCE_MS = PATIENCE_S * 1000


def ok(answer: Any) -> Any:
    """The answer, or the part of one, which must have no error."""
    __tracebackhide__ = True
    assert answer.error_code == 0, f"{Error(answer.error_code).name}: {answer}"
    return answer


def build(kind: Any, fields: Mapping[str, Any]) -> Any:
    """A message from nested dictionaries."""
    built = dict(fields)
    for name, value in fields.items():
        if value and kind.fields[name].is_struct_array():
            built[name] = [build(kind.fields[name].data_class, item) for item in value]
    return kind(**built)


def frame(call: str, version: int, correlation_id: int = 0, client_id: str = "raw", /, **fields: Any) -> bytes:
    """A request with its length. Fields that the version lacks are left out."""
    request = build(MESSAGES[f"{call}Request"][version], fields)
    request.with_header(correlation_id, client_id)
    return bytes(request.encode(header=True, framed=True))


class Connection:
    """Calls have the names of the protocol, and fields have kafka-python's: `call("Metadata", 4, topics=None)`.

    A call without a version has that in `versions`, or else the newest that the node lists.
    """

    def __init__(
        self,
        node: Node,
        client_id: str = "raw",
        tls: ssl.SSLContext | None = None,
        versions: Mapping[str, int] | None = None,
    ) -> None:
        self.node, self.client_id, self.versions = node, client_id, dict(versions or {})
        self.socket = socket.create_connection((node.host, node.kafka_port), PATIENCE_S)
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        if tls:
            self.socket = tls.wrap_socket(self.socket, server_hostname=node.host)
        self._ids = itertools.count(1)
        self._unanswered: collections.deque[tuple[Any, int, int]] = collections.deque()
        listed = ok(self.call("ApiVersions", 0)).api_keys
        self.listed = {row.api_key: (row.min_version, row.max_version) for row in listed}

    def __enter__(self) -> Any:
        return self

    def __exit__(self, *_: object) -> None:
        self.socket.close()

    def call(self, call: str, version: int | None = None, /, **fields: Any) -> Any:
        self.send(call, version, **fields)
        return self.receive()

    def send(self, call: str, version: int | None = None, /, **fields: Any) -> None:
        response, correlation_id = MESSAGES[f"{call}Response"], next(self._ids)
        if version is None:
            version = self.versions.get(call, self.listed[response.API_KEY][1])
        self.socket.sendall(frame(call, version, correlation_id, self.client_id, **fields))
        if fields.get("acks") != 0:
            self._unanswered.append((response, version, correlation_id))

    def receive(self) -> Any:
        """The answer to the oldest request. Raises ConnectionError if the node closes the connection."""
        response, version, correlation_id = self._unanswered.popleft()
        data = self.read_frame()
        answer = response.decode(data, version=version, header=True)
        assert answer.header.correlation_id == correlation_id
        assert len(answer.encode(header=True)) == len(data), f"{answer} is not all of {data!r}"
        return answer

    def read_frame(self) -> bytes:
        return self._read(*struct.unpack(">i", self._read(4)))

    def is_closed(self) -> bool:
        """Waits for the node's next byte, and tells whether the connection ends instead."""
        try:
            return not self.socket.recv(1)
        except ConnectionError:
            return True

    def _read(self, count: int) -> bytes:
        data = bytearray()
        while len(data) < count:
            if not (part := self.socket.recv(count - len(data))):
                raise ConnectionResetError("the node closed the connection")
            data += part
        return bytes(data)


class Client(Connection):
    """Short forms of the usual calls, at any version. Most return the part of the answer that has the error code."""

    def try_create(self, topic: str, partitions: int = 1, configs: Mapping[str, object] = {}, **fields: Any) -> Any:
        settings = [{"name": name, "value": str(value)} for name, value in configs.items()]
        new = {"name": topic, "num_partitions": partitions, "replication_factor": 1, "configs": settings}
        return self.call("CreateTopics", topics=[new], timeout_ms=PATIENCE_MS, **fields).topics[0]

    def create(self, topic: str, partitions: int = 1, configs: Mapping[str, object] = {}) -> str:
        return str(ok(self.try_create(topic, partitions, configs)).name)

    def describe(self, topic: str, create: bool = False) -> Any:
        return self.call("Metadata", topics=[{"name": topic}], allow_auto_topic_creation=create).topics[0]

    def enlarge(self, topic: str, count: int, **fields: Any) -> Any:
        topics = [{"name": topic, "count": count, "assignments": None}]
        return self.call("CreatePartitions", topics=topics, timeout_ms=PATIENCE_MS, **fields).results[0]

    def delete(self, topic: str) -> Any:
        answer = self.call("DeleteTopics", topics=[{"name": topic}], topic_names=[topic], timeout_ms=PATIENCE_MS)
        return answer.responses[0]

    def configs(self, topic: str) -> dict[str, str]:
        resource = {"resource_type": TOPIC_RESOURCE, "resource_name": topic, "configuration_keys": None}
        answer = self.call("DescribeConfigs", resources=[resource], include_synonyms=True)
        return {config.name: config.value for config in ok(answer.results[0]).configs}

    def alter(self, topic: str, configs: Mapping[str, object], **fields: Any) -> Any:
        """Sets these settings, and deletes those that are None."""
        changes = [
            {"name": name, "config_operation": int(value is None), "value": None if value is None else str(value)}
            for name, value in configs.items()
        ]
        resource = {"resource_type": TOPIC_RESOURCE, "resource_name": topic, "configs": changes}
        return self.call("IncrementalAlterConfigs", resources=[resource], **fields).responses[0]

    def new_producer(self) -> int:
        return int(ok(self.call("InitProducerId", transactional_id=None)).producer_id)

    def send_produce(self, topic: str, batches: Mapping[int, bytes | None], acks: int = -1, **fields: Any) -> None:
        parts = [{"index": partition, "records": batch} for partition, batch in batches.items()]
        topics = [{"name": topic, "partition_data": parts}]
        self.send("Produce", acks=acks, timeout_ms=PATIENCE_MS, topic_data=topics, **fields)

    def produced(self) -> list[Any]:
        return list(self.receive().responses[0].partition_responses)

    def produce(self, topic: str, batch: bytes | None, partition: int = 0, **fields: Any) -> Any:
        self.send_produce(topic, {partition: batch}, **fields)
        return self.produced()[0]

    def send_fetch(self, topic: str, offsets: Mapping[int, int], each_max: int = 1 << 20, **fields: Any) -> None:
        parts = [{"partition": p, "fetch_offset": at, "partition_max_bytes": each_max} for p, at in offsets.items()]
        self.send("Fetch", topics=[{"topic": topic, "partitions": parts}], **{"min_bytes": 1} | fields)

    def fetched(self) -> list[Any]:
        return list(ok(self.receive()).responses[0].partitions)

    def fetch(self, topic: str, offset: int = 0, partition: int = 0, **fields: Any) -> Any:
        self.send_fetch(topic, {partition: offset}, **fields)
        return self.fetched()[0]

    def list_offset(self, topic: str, time_ms: int, partition: int = 0, **fields: Any) -> Any:
        topics = [{"name": topic, "partitions": [{"partition_index": partition, "timestamp": time_ms}]}]
        return self.call("ListOffsets", replica_id=-1, topics=topics, **fields).topics[0].partitions[0]

    def end_of_epoch(self, topic: str, epoch: int) -> Any:
        topics = [{"topic": topic, "partitions": [{"partition": 0, "leader_epoch": epoch}]}]
        return self.call("OffsetForLeaderEpoch", topics=topics).topics[0].partitions[0]

    def bounds(self, topic: str, partition: int = 0) -> tuple[int, ...]:
        return tuple(ok(self.list_offset(topic, which, partition)).offset for which in (EARLIEST, LATEST))

    def records(self, topic: str, partition: int = 0) -> list[Record]:
        """All that the partition keeps. Its offsets must have no gap."""
        offsets = range(*self.bounds(topic, partition))
        found: dict[int, Record] = {}
        for offset in offsets:
            if offset not in found:
                found |= decode(ok(self.fetch(topic, offset, partition, max_wait_ms=PATIENCE_MS)).records)
        return [found[offset] for offset in offsets]

    def values(self, topic: str, partition: int = 0) -> list[bytes | None]:
        return [record.value for record in self.records(topic, partition)]

    def kept(self, topic: str, partition: int = 0, **fields: Any) -> dict[int, Record]:
        """All that the partition keeps, by offset. It passes gaps as a consumer does, so each fetch must advance."""
        offset, end = (ok(self.list_offset(topic, which, partition, **fields)).offset for which in (EARLIEST, LATEST))
        found: dict[int, Record] = {}
        while offset < end:
            answer = ok(self.fetch(topic, offset, partition, max_wait_ms=PATIENCE_MS, **fields))
            ends = [one.base_offset + one.last_offset_delta + 1 for one in MemoryRecords(bytes(answer.records))]
            assert ends and ends[-1] > offset and not answer.aborted_transactions, f"at {offset}: {answer}"
            found |= decode(answer.records)
            offset = ends[-1]
        return found

    def committed(self, topic: str, partition: int = 0) -> list[bytes | None]:
        """The values that a consumer with `read_committed` gets."""
        return [record.value for record in self.kept(topic, partition, isolation_level=READ_COMMITTED).values()]

    def delete_records(self, topic: str, before: int, partition: int = 0) -> Any:
        topics = [{"name": topic, "partitions": [{"partition_index": partition, "offset": before}]}]
        return self.call("DeleteRecords", topics=topics, timeout_ms=PATIENCE_MS).topics[0].partitions[0]

    def commit(self, group: str, topic: str, offset: int, partition: int = 0, text: str = "", **fields: Any) -> Any:
        """Without more fields it commits as a tool does, from outside of the group."""
        part = {"partition_index": partition, "committed_offset": offset, "committed_metadata": text}
        answer = self.call("OffsetCommit", group_id=group, topics=[{"name": topic, "partitions": [part]}], **fields)
        return answer.topics[0].partitions[0]

    def positions(self, group: str, topic: str, partitions: Iterable[int]) -> list[Any]:
        asked = {"group_id": group, "topics": [{"name": topic, "partition_indexes": list(partitions)}]}
        answer = self.call("OffsetFetch", groups=[asked], **asked)
        return [ok(part) for part in ok(answer.groups[0] if answer.groups else answer).topics[0].partitions]

    def position(self, group: str, topic: str, partition: int = 0) -> int:
        return int(self.positions(group, topic, [partition])[0].committed_offset)

    def describe_group(self, group: str) -> Any:
        return self.call("DescribeGroups", groups=[group]).groups[0]

    def delete_group(self, group: str) -> Any:
        return self.call("DeleteGroups", groups_names=[group]).results[0]

    def delete_position(self, group: str, topic: str, partition: int = 0) -> Any:
        topics = [{"name": topic, "partitions": [{"partition_index": partition}]}]
        answer = self.call("OffsetDelete", group_id=group, topics=topics)
        return answer if answer.error_code else answer.topics[0].partitions[0]
