"""A commit that its member has given up arrives after later ones of the same generation, and must not undo them.

The workload `kafka` of `jepsen-like` meets this only by chance.
"""

import contextlib
import signal

import pytest
from members import Member, form
from peer_links import PeerLinks
from raw import Client
from support import Cluster, wait_for


@contextlib.contextmanager
def in_a_frozen_node(links, node):
    node.process.send_signal(signal.SIGSTOP)
    try:
        yield
    finally:
        node.process.send_signal(signal.SIGCONT)


@contextlib.contextmanager
def on_its_way_to_the_leader(links, node):
    links.cut_from(node)
    yield
    links.heal()


@pytest.mark.slow
@pytest.mark.parametrize("delayed", [in_a_frozen_node, on_its_way_to_the_leader])
def test_a_late_commit_takes_no_position_back(tmp_path, delayed):
    cluster = Cluster(tmp_path, kafka=True)
    with contextlib.closing(PeerLinks(cluster)) as links, cluster, Client(cluster.follower()) as first:
        leader = cluster.leader()
        (member,) = form(Member(first, "billing", first.create("events")))
        assert member.commit(1) == 0
        with delayed(links, first.node), Client(leader) as member.raw:
            topics = [{"name": "events", "partitions": [{"partition_index": 0, "committed_offset": 2}]}]
            sender = {"member_id": member.id, "generation_id_or_member_epoch": member.generation}
            first.send("OffsetCommit", group_id="billing", topics=topics, **sender)
            assert member.commit(3) == 0
        first.receive()
        wait_for(first.node.serves)
        with Client(first.node) as again:
            assert again.position("billing", "events") == 3
