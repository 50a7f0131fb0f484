#!/usr/bin/env python3
"""Measures what Kafka's transactions cost their producer, and what a large abort costs others. See README.md."""

import argparse
import json
import statistics
import sys
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack

from confluent_kafka import Producer
from pairs import Cluster, Figures, add_data_option, cpu_ns, executable, median_with_interval, print_row, run

BODY = bytes(100)
BATCH_RECORDS = 1_000
ROUND_BATCHES = 100
PATIENCE_S = 120
# How long other publishes are timed, at least.
PROBE_S = 3


class Writer:
    """An idempotent producer with a topic of its own."""

    def __init__(self, cluster: Cluster, topic: str, has_transactions: bool = False) -> None:
        cluster.ask(1, f"queue create {topic} --kind stream --keep-age 1h")
        settings: dict[str, str | int | bool] = {
            "bootstrap.servers": ",".join(cluster.gateways.values()),
            "enable.idempotence": True,
            "delivery.report.only.error": True,
        }
        if has_transactions:
            settings |= {"transactional.id": topic, "transaction.timeout.ms": 600_000}
        self.topic, self.has_transactions = topic, has_transactions
        self.producer = Producer(settings)
        self.errors: list[object] = []
        if has_transactions:
            self.producer.init_transactions(PATIENCE_S)

    def write(self, records: int) -> None:
        """Returns when all are confirmed."""
        failed = self.note_failure
        for _ in range(records):
            self.producer.produce(self.topic, BODY, on_delivery=failed)
        if self.producer.flush(PATIENCE_S) or self.errors:
            sys.exit(f"records for `{self.topic}` were not confirmed: {self.errors[:1] or 'no answer'}")

    def note_failure(self, error: object, _message: object) -> None:
        if error is not None:
            self.errors.append(error)

    def write_batch(self) -> None:
        if self.has_transactions:
            self.producer.begin_transaction()
        self.write(BATCH_RECORDS)
        if self.has_transactions:
            self.producer.commit_transaction(PATIENCE_S)


def throughput(cluster: Cluster, writer: Writer) -> Figures:
    before, began = cpu_ns(cluster.pids), time.perf_counter()
    for _ in range(ROUND_BATCHES):
        writer.write_batch()
    took_s, records = time.perf_counter() - began, ROUND_BATCHES * BATCH_RECORDS
    used_ns = sum(after - before.get(thread, 0) for thread, after in cpu_ns(cluster.pids).items())
    return {"records/s": records / took_s, "CPU of all nodes, µs per record": used_ns / 1000 / records}


def publish_beside(other: Writer, work: Callable[[], object]) -> Figures:
    """Publishes single records until `work` is done, and for at least PROBE_S."""
    times_ms: list[float] = []
    with ThreadPoolExecutor(1) as pool:
        working, end = pool.submit(work), time.perf_counter() + PROBE_S
        while (began := time.perf_counter()) < end or not working.done():
            other.write(1)
            times_ms.append(1000 * (time.perf_counter() - began))
        working.result()
    return {"longest publish, ms": max(times_ms), "median publish, ms": statistics.median(times_ms)}


def abort_round(cluster: Cluster, large: Writer, other: Writer, records: int) -> tuple[Figures, Figures]:
    def held_back() -> int:
        return int(json.loads(cluster.ask(1, f"queue show {large.topic}"))["stats"]["held_back"])

    def abort() -> None:
        large.producer.abort_transaction(PATIENCE_S)
        # The nodes may go on removing records after their answer.
        end = time.monotonic() + PATIENCE_S
        while held_back():
            if time.monotonic() > end:
                sys.exit(f"the aborted records were not removed within {PATIENCE_S} s")

    large.producer.begin_transaction()
    for done in range(0, records, 10 * BATCH_RECORDS):
        large.write(min(10 * BATCH_RECORDS, records - done))
    if (held := held_back()) != records:
        sys.exit(f"the open transaction holds {held} records back instead of {records}")
    return publish_beside(other, held_back), publish_beside(other, abort)


def print_table(first: str, second: str, rounds: list[tuple[Figures, Figures]]) -> None:
    print_row(["median of the rounds (maximum)", first, second, "ratio"])
    print_row(["---"] * 4)
    for figure in rounds[0][0]:
        columns = [[pair[side][figure] for pair in rounds] for side in (0, 1)]
        cells = [f"{statistics.median(column):,.2f} ({max(column):,.2f})" for column in columns]
        print_row([figure, *cells, median_with_interval([b[figure] / a[figure] for a, b in rounds])])
    print()


def measure(cluster: Cluster, rounds: int, aborted: int) -> None:
    plain, atomic = Writer(cluster, "plain"), Writer(cluster, "atomic", has_transactions=True)
    # The first round is a warm-up.
    pairs = [(throughput(cluster, plain), throughput(cluster, atomic)) for _ in range(rounds + 1)]
    print_table("idempotent", "transactions", pairs[1:])
    large = Writer(cluster, "aborted", has_transactions=True)
    pairs = [abort_round(cluster, large, plain, aborted) for _ in range(rounds)]
    print_table("no abort", f"abort of {aborted:,} records", pairs)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.ArgumentDefaultsHelpFormatter)
    parser.add_argument("program", type=executable, metavar="PROGRAM", help="a release build")
    parser.add_argument("--rounds", type=int, default=6, help="at least 6")
    parser.add_argument("--aborted", type=int, default=1_000_000, help="the records of each aborted transaction")
    parser.add_argument("--port", type=int, default=27900, help="the nodes use the next 13 ports")
    add_data_option(parser, "kafka")
    options = parser.parse_args()
    if options.rounds < 6 or options.aborted < 1:
        parser.error("--rounds must be at least 6, and --aborted at least 1")
    with ExitStack() as cleanup:
        cluster = Cluster(options.program, options.port, options.data, cleanup, gateway="kafka")
        measure(cluster, options.rounds, options.aborted)


if __name__ == "__main__":
    run(main)
