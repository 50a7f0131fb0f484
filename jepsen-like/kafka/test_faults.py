"""Four libraries publish and read in groups, while members come and go, and each node is killed, frozen and cut off.

TICKETRAIL_KAFKA_RECORDS is the least number of records of each. It sets their rate: a smaller run has the same faults.
TICKETRAIL_KAFKA_FAULTS chooses among the faults of nodes, and TICKETRAIL_KAFKA_LIBRARY one name of `libraries.py`.
"""

import contextlib
import functools
import itertools
import math
import os
import time
from concurrent.futures import ThreadPoolExecutor, as_completed

import pytest
from client_processes import frozen
from libraries import libraries
from peer_links import PeerLinks
from raw import Client
from support import Cluster, wait_for
from support.threads import Threads
from workload import FATES, Workload

RECORDS = int(os.environ.get("TICKETRAIL_KAFKA_RECORDS", 100_000))
FAULTS = os.environ.get("TICKETRAIL_KAFKA_FAULTS", "kill,freeze,cut").split(",")
LIBRARY = os.environ.get("TICKETRAIL_KAFKA_LIBRARY")
NODES = 3
ROUNDS = NODES * len(FAULTS)
ROUND_S = 16  # about what a fault and the recovery take
SEND_EVERY_S = 0.25
PROBE_EVERY_S = 0.1
ONE_WAY_S = 3 * SEND_EVERY_S


class Run:
    def __init__(self, cluster, links, workloads):
        self.cluster, self.links, self.workloads = cluster, links, workloads

    def run(self):
        with Threads() as threads:
            for workload in self.workloads:
                threads.repeat(functools.partial(self.send, workload))
                workload.flow()
            for node in self.cluster.nodes:
                threads.repeat(functools.partial(next, self.probe(node)))
            for number, (fault, node) in enumerate(self.targets()):
                self.round(number, fault, node)
            threads.until(lambda: all(len(workload.history.sent) >= RECORDS for workload in self.workloads))
        self.each(Workload.finish)

    def targets(self):
        """Each fault hits the leader first, and then the other nodes: as followers, unless both lead in turn."""
        for fault in FAULTS:
            left = list(self.cluster.nodes)
            while left:
                leader = self.cluster.leader()
                node = leader if len(left) == NODES else min(left, key=lambda node: node is leader)
                left.remove(node)
                yield fault, node

    def round(self, number, fault, node):
        """Records flow before the fault. It lasts until they flow without the node, and then they must flow with it."""
        role = "leader" if node is self.cluster.leader() else "follower"
        print(f"{time.strftime('%T')} {fault} node {node.id}, a {role}: ", end="", flush=True)
        healthy = next(other for other in self.cluster.nodes if other is not node)
        fates = itertools.islice(itertools.cycle(FATES), number, None)
        began, before = time.monotonic(), self.confirmed()
        with getattr(self, fault)(node):
            self.each(Workload.disturb, fates, itertools.repeat(healthy))
            print(f"{self.confirmed() - before} records confirmed in its {time.monotonic() - began:.0f} s")
        self.each(self.watch_return, itertools.repeat(healthy))
        wait_for(node.serves)
        self.each(Workload.flow)

    @contextlib.contextmanager
    def kill(self, node):
        node.kill()
        yield
        node.launch()

    def freeze(self, node):
        return frozen(node.process)

    @contextlib.contextmanager
    def cut(self, node):
        # At first the node still passes records on, so that some are stored whose confirms it never learns.
        self.links.cut_to(node)
        time.sleep(ONE_WAY_S)
        self.links.cut_from(node)
        yield
        wait_for(lambda: not node.serves())
        self.links.heal()

    def watch_return(self, workload, healthy):
        """A node that returns may pass on old commits. The members' next commits would soon hide that."""
        with contextlib.suppress(OSError), Client(healthy) as raw:
            for _ in range(10):
                workload.ask_for_positions(raw)
                time.sleep(PROBE_EVERY_S)

    def send(self, workload):
        workload.send(math.ceil(RECORDS * SEND_EVERY_S / (ROUNDS * ROUND_S)))
        time.sleep(SEND_EVERY_S)

    def probe(self, node):
        """Yields after each step."""
        while True:
            with contextlib.suppress(OSError), Client(node) as raw:
                for workload in itertools.cycle(self.workloads):
                    workload.probe(raw)
                    yield time.sleep(PROBE_EVERY_S)
            yield time.sleep(PROBE_EVERY_S)

    def each(self, step, *arguments):
        """All workloads take the step at the same time. The first failure ends the waits of the others."""
        with ThreadPoolExecutor(len(self.workloads)) as pool:
            try:
                for done in as_completed(map(functools.partial(pool.submit, step), self.workloads, *arguments)):
                    done.result()
            except BaseException:
                for workload in self.workloads:
                    workload.is_cancelled = True
                raise

    def confirmed(self):
        return sum(len(workload.history.confirmed) for workload in self.workloads)


def missing_evidence(workload):
    history, evidence = workload.history, workload.evidence
    evidence["a record was read again"] = sum(map(len, history.reads)) - len(history.stored)
    evidence["a record was stored again"] = len(history.stored) - len(history.sent)
    evidence["a commit was confirmed"] = sum(commit.confirmed_at < math.inf for commit in history.commits)
    evidence["a position was told"], evidence["an end was told"] = len(history.positions), len(history.ends)
    print(f"{workload.name}: {len(history.confirmed)} records confirmed")
    print(*(f"{count:7} times {what}" for what, count in sorted(evidence.items())), sep="\n")
    needed = {f"a member {fate}" for fate in FATES}
    needed |= {"a fenced member's commit failed", "a record was read again", "an end was told"}
    if not history.is_idempotent:
        needed.add("a record was stored again")
    return needed - set(+evidence)


@pytest.mark.timeout(0)
def test_records_and_positions_survive_the_faults_of_nodes_and_members(tmp_path):
    print(f"the logs of nodes and clients are in {tmp_path}")
    cluster = Cluster(tmp_path, NODES, kafka=True)
    with contextlib.closing(PeerLinks(cluster)) as links, cluster, contextlib.ExitStack() as programs:
        workloads = [Workload(cluster, one, programs) for one in libraries(tmp_path) if LIBRARY in (None, one.name)]
        Run(cluster, links, workloads).run()
        programs.close()
        for workload in workloads:
            workload.read_back()
    missing = {one.name: found for one in workloads if (found := missing_evidence(one))}
    violations = {one.name: found for one in workloads if (found := one.history.violations())}
    assert not violations, str(violations)
    assert not missing, f"void: too little happened: {missing}"
