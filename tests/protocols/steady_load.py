"""Under an hour of mixed load, with clients that come and go on all ports, memory, open files and disk use level off.

It runs only by its name, in `.ci/full steady-load`. TICKETRAIL_STEADY_MINUTES changes its length.
"""

import collections
import contextlib
import functools
import itertools
import os
import statistics
import time
from concurrent.futures import ThreadPoolExecutor

import pytest
from adapters import PROTOCOLS, Access
from support import wait_for
from support.relay import Relay
from support.threads import Threads

MIB = 1 << 20
SECONDS = 60 * float(os.environ.get("TICKETRAIL_STEADY_MINUTES", "60"))
QUARTERS, SAMPLES = 4, 60
# With the default of 1 GiB each, the log would turn over only a few times in an hour.
CONFIG = f"""
snapshots.every_bytes = {64 * MIB}
snapshots.log_bytes_kept = {64 * MIB}
storage.dead_bytes_max = {64 * MIB}
"""
BULK = [os.urandom(1024) for _ in range(200)]
AUDIT_ROWS_KEPT, EVENTS_KEPT = 100_000, 1_000_000
BULK_EVERY_S, JOB_EVERY_S, VISIT_EVERY_S = 0.2, 0.5, 2


def disk_bytes(node):
    total = 0
    for file in node.data.rglob("*"):
        with contextlib.suppress(FileNotFoundError):
            total += file.stat().st_blocks * 512
    return total


def open_files(node):
    return len(os.listdir(f"/proc/{node.process.pid}/fd"))


# Each with how far the last quarter's mean may exceed the second's. The first quarter fills the caches.
MEASURES = {
    "memory, MiB": (lambda node: node.resident_bytes() / MIB, 10),
    "open files": (open_files, 5),
    "threads": (lambda node: len(os.listdir(f"/proc/{node.process.pid}/task")), 2),
    "disk, MiB": (lambda node: disk_bytes(node) / MIB, 32),
}


def fill_histories(cluster, operator):
    """The audit log and the ring of events are bounded, but this load alone would take hours to fill them."""

    def add_two_audit_rows(number):
        operator.create_queue(f"old-{number}")
        operator.delete_queue(f"old-{number}")

    with ThreadPoolExecutor(32) as pool:
        list(pool.map(add_two_audit_rows, range(AUDIT_ROWS_KEPT // 2)))
    # A batch has one message for each queue, so no two messages share an event.
    for _ in range(10):
        cluster.cli("bench", "fanout", "--queues=50", "--batch=50", "--size=16", f"--count={EVENTS_KEPT // 10}")


def work(client):
    client.publish("job")
    assert client.take() == "job"
    client.finish()


def visit(protocol, nodes, operator):
    """In a new queue, one client does a job and says goodbye, and one vanishes while it holds a message."""
    node = next(nodes)
    # Without a port, Kafka's adapter would create topics until this node leads one.
    queue = protocol.create(Access(node, protocol.port_of(node)))
    with protocol(Access(node), queue) as client:
        work(client)
        client.publish("abandoned")
    with Relay(protocol.port_of(node)) as relay:
        with protocol.on_one_connection()(Access(node, relay.port), queue) as client:
            assert client.take() == "abandoned"
            relay.close()
    operator.delete_queue(queue)
    # Service Bus adds it.
    operator.delete_queue(f"{queue}/$deadletterqueue", missing_ok=True)


def move_bulk(operator):
    operator.publish("bulk", *BULK)
    while messages := operator.receive("bulk", max_messages=len(BULK)):
        operator.acknowledge(messages)


@pytest.mark.timeout(SECONDS + 900)
def test_memory_files_and_disk_use_level_off(new_cluster):
    cluster, done, samples = new_cluster(3, config=CONFIG), collections.Counter(), collections.defaultdict(list)

    def paced(name, every_s, step, *arguments):
        began = time.monotonic()
        step(*arguments)
        done[name] += 1
        time.sleep(max(0, began + every_s - time.monotonic()))

    with contextlib.ExitStack() as opened:
        operator = opened.enter_context(cluster.client())
        fill_histories(cluster, operator)
        operator.create_queue("bulk")
        loads = [("batches of gRPC", BULK_EVERY_S, move_bulk, operator)]
        for protocol, node in zip(PROTOCOLS, itertools.cycle(cluster.nodes)):
            resident = opened.enter_context(protocol(Access(node), protocol.create(Access(node))))
            if protocol.creates_streams:
                # With Kafka's default of a week, the topic would grow for the whole run.
                cluster.cli("queue", "update", resident.queue, "--keep-age=5m")
            loads.append((f"jobs of {protocol.name}", JOB_EVERY_S, work, resident))
            visits = visit, protocol, itertools.cycle(cluster.nodes), operator
            loads.append((f"visits of {protocol.name}", VISIT_EVERY_S, *visits))
        threads = opened.enter_context(Threads())
        for load in loads:
            threads.repeat(functools.partial(paced, *load))
        for _ in range(QUARTERS * SAMPLES):
            due = time.monotonic() + SECONDS / QUARTERS / SAMPLES
            threads.until(lambda due=due: time.monotonic() >= due)
            for (name, (measure, _)), node in itertools.product(MEASURES.items(), cluster.nodes):
                samples[name, node.id].append(measure(node))

    print(*(f"{count:>8,} {name}" for name, count in sorted(done.items())), sep="\n")
    grown = []
    for (name, node_id), values in samples.items():
        means = [statistics.mean(values[at : at + SAMPLES]) for at in range(0, len(values), SAMPLES)]
        print(f"node {node_id}, {name:<12}", *(f"{mean:8.1f}" for mean in means))
        if means[-1] > means[1] + MEASURES[name][1]:
            grown.append((name, node_id, means))
    assert not grown
    assert len(done) == len(loads)
    for node in cluster.nodes:
        wait_for(lambda node=node: node.metric('bound_used{bound="connections"}') == 0)
