"""Counts the records of each key with Quix Streams, exactly once: quix_counter.py BROKERS STATE_FOLDER."""

import sys
from typing import Any

from quixstreams import Application, State

# librdkafka would send its metrics to a broker that asks for them.
NO_TELEMETRY = {"enable.metrics.push": False}


def count(_: Any, state: State) -> int:
    total: int = state.get("count", 0) + 1
    state.set("count", total)
    return total


# With an address, it never calls Quix Cloud.
app = Application(
    broker_address=sys.argv[1],
    state_dir=sys.argv[2],
    consumer_group="counter",
    auto_offset_reset="earliest",
    processing_guarantee="exactly-once",
    commit_interval=0.2,
    consumer_extra_config={"session.timeout.ms": 6000, **NO_TELEMETRY},
    producer_extra_config={"transactional.id": "counter", **NO_TELEMETRY},
)
app.dataframe(app.topic("words")).apply(count, stateful=True).to_topic(app.topic("counts"))
app.run()
