"""The client libraries, and their settings. Timeouts are short, so that a client leaves a frozen node in seconds."""

import sys
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import NamedTuple

import tester
from java import java_client

PROGRAMS = Path(__file__).with_name("kafka_members")
TLS: dict[str, object] = {"security.protocol": "SSL"}
# With fresh metadata, clients return to a node as soon as it is back, while it may still lag.
TIMEOUTS = TLS | {"request.timeout.ms": 3000, "metadata.max.age.ms": 2000}
# After an outage, clients keep the nodes that they know. Those with which they began may all have been replaced.
NO_REBOOTSTRAP = {"metadata.recovery.strategy": "none"}
RDKAFKA = TLS | {
    **NO_REBOOTSTRAP,
    "ssl.ca.location": tester.CA,
    "socket.timeout.ms": 3000,
    "socket.connection.setup.timeout.ms": 3000,
    "topic.metadata.refresh.interval.ms": 2000,
    "metadata.max.age.ms": 900_000,  # the default, which would else follow the line above
}
PYTHON = TIMEOUTS | {"ssl.cafile": tester.CA}
JAVA = TIMEOUTS | {
    **NO_REBOOTSTRAP,
    "ssl.truststore.type": "PEM",
    "ssl.truststore.location": tester.CA,
    "socket.connection.setup.timeout.ms": 3000,
    # It asks no other node for metadata while it connects to a frozen one, so the pause between must outlast a retry's.
    "reconnect.backoff.ms": 1000,
    "retry.backoff.max.ms": 200,
}
# The poll interval is also how long a member waits for a frozen node to answer its JoinGroup.
SESSION = {"session.timeout.ms": 6000, "heartbeat.interval.ms": 1000, "max.poll.interval.ms": 20_000}
LARGE_POLLS = {"max.poll.records": 10_000}
READ_COMMITTED = {"isolation.level": "read_committed"}
# Long faults outlast it, so some transactions time out.
TRANSACTIONS = {"transaction.timeout.ms": 10_000}


class Library(NamedTuple):
    command: Sequence[str]
    producer: Mapping[str, object]
    member: Mapping[str, object]


def library(name: str) -> Library:
    """By its name for `--kafka-client`."""
    match name:
        case "confluent-kafka":
            return Library(python("confluent_kafka"), RDKAFKA | idempotent("zstd"), RDKAFKA | SESSION)
        case "not-idempotent":
            return Library(python("confluent_kafka"), RDKAFKA, RDKAFKA | SESSION)
        case "kafka-python":
            return Library(python("kafka_python"), PYTHON | idempotent("gzip"), PYTHON | SESSION | LARGE_POLLS)
        case "aiokafka":
            # Its `send` fails if a partition's batch stays full for the time of a request.
            producer = PYTHON | idempotent("snappy") | {"max.batch.size": 1 << 19}
            return Library(python("aiokafka"), producer, PYTHON | SESSION)
        case "java":
            return Library(java("WithJava"), JAVA | idempotent("lz4"), JAVA | SESSION | LARGE_POLLS)
    raise ValueError(f"there is no library `{name}`")


def worker_libraries(name: str) -> list[Library]:
    """Workers with transactions use librdkafka. With `--kafka-client java`, Kafka's own client works beside it."""
    program, member = [sys.executable, str(PROGRAMS / "worker_with_confluent_kafka.py")], SESSION | READ_COMMITTED
    libraries = [Library(program, RDKAFKA | idempotent("zstd") | TRANSACTIONS, RDKAFKA | member)]
    if name == "java":
        libraries.append(Library(java("WorkerWithJava"), JAVA | idempotent("lz4") | TRANSACTIONS, JAVA | member))
    return libraries


def bootstrap_servers() -> dict[str, object]:
    return {"bootstrap.servers": ",".join(f"{node.host}:{node.kafka_port}" for node in tester.nodes())}


def python(module: str) -> list[str]:
    return [sys.executable, str(PROGRAMS / f"with_{module}.py")]


def java(main_class: str) -> list[str]:
    return [*java_client.compiled(tester.FOLDER / f"java-{tester.unique()}", *PROGRAMS.glob("*.java")), main_class]


def idempotent(codec: str) -> dict[str, object]:
    return {"enable.idempotence": "true", "compression.type": codec, "linger.ms": 50}
