"""The story of `kill -9`. `../gateways/planted/run` shows that it catches an early answer."""

import contextlib
import itertools
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor

from adapters import Access, Client
from support import Cluster, Node, wait_for
from support.threads import Threads

UNCOMMITTED = "sent without a majority"
CLUSTERS_MAX = 5


def test_all_that_was_answered_survives_kills(protocol: type[Client], new_cluster: Callable[..., Cluster]) -> None:
    # A leader refuses calls a second after it lost its majority, and a busy machine can hold up the test for that long.
    # Such a run is checked like any other, but could not have caught an early answer.
    for _ in range(CLUSTERS_MAX):
        with contextlib.closing(new_cluster(3)) as cluster:
            story = Story(cluster, protocol)
            was_in_time = story.lose_the_majority_and_then_the_leader()
            story.kill_the_leader_and_then_all_under_load()
            story.read_back()
        # A relay may have chosen a follower.
        if was_in_time or cluster.nodes[0].front not in cluster.nodes:
            return
    raise AssertionError("no publish reached the log of a leader without a majority")


class Story:
    def __init__(self, cluster: Cluster, client: type[Client]) -> None:
        self.cluster, self.client = cluster, client
        self.queue = client.create(Access(cluster.leader()))
        self.bodies = map(str, itertools.count())
        self.confirmed: set[str] = set()
        self.finished: set[str] = set()

    def lose_the_majority_and_then_the_leader(self) -> bool:
        """What the leader answers alone is lost for certain. Returns whether it wrote the publish to its log."""
        leader = self.cluster.leader()
        followers = [node for node in self.cluster.nodes if node is not leader]
        with self._at(leader) as publisher, self._at(leader) as worker, ThreadPoolExecutor() as pool:
            for body in itertools.islice(self.bodies, 5):
                self._publish(publisher, body)
            self._finish(worker, worker.take())
            held = worker.take()
            kill(followers)
            # Both wait until the leader gives up, so a timeout that is answered as a success is caught, too.
            for call in pool.submit(self._publish, publisher, UNCOMMITTED), pool.submit(self._finish, worker, held):
                with contextlib.suppress(*self.client.errors):
                    call.result()
            leader.kill()
        is_logged = any(UNCOMMITTED.encode() in file.read_bytes() for file in (leader.data / "log").iterdir())
        for node in followers:
            node.launch()
        for node in followers:
            wait_for(node.serves)
        leader.start()
        return is_logged

    def kill_the_leader_and_then_all_under_load(self) -> None:
        leader, follower = self.cluster.leader(), self.cluster.follower()
        with self._at(follower) as publisher, Threads() as threads:

            def publish() -> None:
                with contextlib.suppress(*self.client.errors):
                    self._publish(publisher, next(self.bodies))

            def wait_for_confirms() -> None:
                wanted = len(self.confirmed) + 10
                threads.until(lambda: len(self.confirmed) >= wanted)

            threads.repeat(publish)
            wait_for_confirms()
            leader.kill()
            wait_for(lambda: follower.view().leader_node_id not in (0, leader.id) and follower.serves())
            wait_for_confirms()
            with self._at(follower) as worker:
                self._finish(worker, worker.take())
                kill(self.cluster.nodes)
        self.cluster.start()

    def read_back(self) -> None:
        # A message whose ack was lost could hide behind its lease.
        with self.cluster.client() as observer:
            wait_for(lambda: observer.stats(self.queue).in_flight == 0)
        with self._at(self.cluster.follower()) as reader:
            remaining = reader.remaining()
        lost, back = self.confirmed - self.finished - set(remaining), self.finished & set(remaining)
        assert not lost, f"confirmed, but lost: {sorted(lost)}"
        assert not back, f"finished, but back: {sorted(back)}"
        assert len(remaining) == len(set(remaining)), f"sent once, but stored twice: {remaining}"

    def _at(self, node: Node) -> Client:
        return self.client(Access(node), self.queue)

    def _publish(self, client: Client, body: str) -> None:
        client.publish(body)
        self.confirmed.add(body)

    def _finish(self, client: Client, body: str) -> None:
        assert body not in self.finished, f"finished, but back: {body}"
        client.finish()
        self.finished.add(body)


def kill(nodes: list[Node]) -> None:
    """All at once, so that none outlives another for long."""
    for node in nodes:
        node.process.kill()
    for node in nodes:
        node.process.wait()
