"""The client libraries, and their settings. Timeouts are short, so that a client leaves a frozen node in seconds."""

import sys
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import NamedTuple

from java import java_client

PROGRAMS = Path(__file__).with_name("programs")
# With fresh metadata, clients return to a node as soon as it is back, while it may still lag.
TIMEOUTS = {"request.timeout.ms": 3000, "metadata.max.age.ms": 2000}
RDKAFKA_TIMEOUTS = {
    "socket.timeout.ms": 3000,
    "socket.connection.setup.timeout.ms": 3000,
    "topic.metadata.refresh.interval.ms": 2000,
    "metadata.max.age.ms": 900_000,  # the default, which would else follow the line above
}
JAVA_TIMEOUTS = TIMEOUTS | {
    "socket.connection.setup.timeout.ms": 3000,
    # It asks no other node for metadata while it connects to a frozen one, so the pause between must outlast a retry's.
    "reconnect.backoff.ms": 1000,
    "retry.backoff.max.ms": 200,
}
# The poll interval is also how long a member waits for a frozen node to answer its JoinGroup.
SESSION = {"session.timeout.ms": 6000, "heartbeat.interval.ms": 1000, "max.poll.interval.ms": 20_000}
LARGE_POLLS = {"max.poll.records": 10_000}


class Library(NamedTuple):
    name: str  # also of its topic and its group
    command: Sequence[str]
    producer: Mapping[str, object]
    member: Mapping[str, object]


def libraries(folder: Path) -> list[Library]:
    """Compiles the Java program into `folder`."""
    java = [*java_client.compiled(folder, PROGRAMS / "WithJava.java"), "WithJava"]
    rdkafka, kafka_python, aiokafka = (
        [sys.executable, str(PROGRAMS / f"with_{name}.py")] for name in ("confluent_kafka", "kafka_python", "aiokafka")
    )
    return [
        Library("java", java, JAVA_TIMEOUTS | idempotent("lz4"), JAVA_TIMEOUTS | SESSION | LARGE_POLLS),
        Library("confluent-kafka", rdkafka, RDKAFKA_TIMEOUTS | idempotent("zstd"), RDKAFKA_TIMEOUTS | SESSION),
        Library("kafka-python", kafka_python, TIMEOUTS | idempotent("gzip"), TIMEOUTS | SESSION | LARGE_POLLS),
        # Its `send` fails if a partition's batch stays full for the time of a request.
        Library(
            "aiokafka", aiokafka, TIMEOUTS | idempotent("snappy") | {"max.batch.size": 1 << 19}, TIMEOUTS | SESSION
        ),
        # librdkafka's default. Its duplicates prove that the faults make producers repeat what is already stored.
        Library("not-idempotent", rdkafka, RDKAFKA_TIMEOUTS, RDKAFKA_TIMEOUTS | SESSION),
    ]


def idempotent(codec: str) -> dict[str, object]:
    return {"enable.idempotence": "true", "compression.type": codec, "linger.ms": 50}
