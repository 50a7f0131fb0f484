"""boto3 with its standard retries calls HAProxy, while single nodes are killed and stopped.

No error may reach the program, and no message may be lost. On this standard queue a retry may store a message twice.
"""

import collections
import contextlib
import csv
import http.client
import itertools
import os
import shutil
import time
from pathlib import Path

import aws
import pytest
from botocore.config import Config
from queues import Queue, bodies, entries, outcomes
from support import PATIENCE_S, Process, wait_for
from support.threads import Threads

ROUNDS = int(os.environ.get("TICKETRAIL_SQS_ROUNDS", 2))
PRODUCERS = 4
WORKERS = 8
BACKLOG_MAX = 500
# So many messages are sent and deleted during each fault, and again after it.
STEP = 300

SHIPPED_CONFIG = Path(__file__).parents[3] / "deploy/haproxy.cfg"


class Balancer(Process):
    """HAProxy with the shipped configuration, and a page that shows the states of the nodes."""

    def __init__(self, folder, nodes):
        super().__init__(folder)
        assert shutil.which("haproxy"), "install the Debian package haproxy"
        port, self.states_port = self.reserve_port(), self.reserve_port()
        self.url = f"http://{self.host}:{port}"
        states = folder / "states.cfg"
        states.write_text(f"listen states\n  mode http\n  bind {self.host}:{self.states_port}\n  stats uri /\n")
        addresses = {f"NODE_{node.id}": f"{node.host}:{node.sqs_port}" for node in nodes}
        command = ["haproxy", "-db", "-f", str(SHIPPED_CONFIG), "-f", str(states)]
        self.process = self._spawn(command, os.environ | addresses | {"LISTEN": f"{self.host}:{port}"})

    def is_listening(self):
        return self._listens(self.states_port)

    def state(self, node):
        """`UP` or `DOWN`, followed by a count while the checks are about to change it."""
        with contextlib.closing(http.client.HTTPConnection(self.host, self.states_port, PATIENCE_S)) as connection:
            connection.request("GET", "/;csv")
            rows = csv.DictReader(connection.getresponse().read().decode().splitlines())
        return next(row["status"] for row in rows if row["svname"] == f"node-{node.id}")


class Program:
    """It handles no error. Half of its calls are batches."""

    def __init__(self, url):
        config = Config(retries={"mode": "standard"}, max_pool_connections=PRODUCERS + WORKERS)
        sqs = aws.client("sqs", url, config=config)
        sqs.meta.events.register("after-call.sqs", self.count_retries)
        self.numbers = itertools.count()
        self.sent, self.deleted, self.deliveries, self.retries = set(), set(), [], collections.Counter()
        self.queue = Queue.create(sqs, "work", VisibilityTimeout=3)

    def count_retries(self, parsed, **_):
        self.retries[parsed["ResponseMetadata"]["RetryAttempts"]] += 1

    def produce(self):
        if len(self.sent) - len(self.deleted) > BACKLOG_MAX:
            time.sleep(0.02)
            return
        single, *batch = (str(next(self.numbers)) for _ in range(11))
        self.queue.send(single)
        self.queue.send_all(*batch)
        self.sent.update([single, *batch])

    def work(self):
        received = self.queue.receive(WaitTimeSeconds=2)
        self.deliveries.extend(bodies(received))
        self.queue.delete(*received[:1])
        if batch := entries(*({"ReceiptHandle": message["ReceiptHandle"]} for message in received[1:])):
            assert set(outcomes(self.queue.delete_message_batch(Entries=batch))) == {"ok"}
        self.deleted.update(bodies(received))


@pytest.fixture
def nodes_behind_balancer(new_cluster, tmp_path):
    cluster = new_cluster(3)
    with contextlib.closing(Balancer(tmp_path, cluster.nodes)) as balancer:
        wait_for(balancer.is_listening)
        yield cluster, balancer


@pytest.mark.slow
@pytest.mark.timeout(0)
def test_no_error_reaches_the_program_and_nothing_is_lost(nodes_behind_balancer):
    cluster, balancer = nodes_behind_balancer
    program = Program(balancer.url)
    assert program.queue.url.startswith(balancer.url)
    with Threads() as workers:
        for _ in range(WORKERS):
            workers.repeat(program.work)
        with Threads(beside=workers) as producers:

            def progress(node, state):
                producers.until(lambda: balancer.state(node) == state)
                sent, deleted = len(program.sent) + STEP, len(program.deleted) + STEP
                producers.until(lambda: len(program.sent) >= sent and len(program.deleted) >= deleted)

            for _ in range(PRODUCERS):
                producers.repeat(program.produce)
            progress(cluster.leader(), "UP")
            for _, fault, role in itertools.product(range(ROUNDS), ["kill", "stop"], ["leader", "follower"]):
                node = getattr(cluster, role)()
                print(f"{len(program.deleted):7} deleted: {fault} the {role}, node {node.id}")
                assert not getattr(node, fault)(), f"the node failed to stop:\n{node.log()}"
                progress(node, "DOWN")
                node.start()
                progress(node, "UP")
        workers.until(lambda: program.queue.counts() == (0, 0, 0))

    repeated = len(program.deliveries) - len(program.deleted)
    print(f"{len(program.sent)} sent, {repeated} came twice; calls by their number of retries: {dict(program.retries)}")
    assert program.deleted == program.sent
    assert program.retries.keys() > {0}, "void: no fault interrupted a call"
