"""Nodes that stop or die."""

import contextlib

import pytest
from resp import Client, Error, request
from support import PATIENCE_S, wait_for


def fill(node):
    """Leaves state of each kind, and returns the ids of the entries."""
    with Client(node) as r:
        r.pipeline("LPUSH jobs a b c", "RPOP jobs", "RPUSH jobs y z", "EXPIRE jobs 1000")
        r("XGROUP CREATE orders billing 0 MKSTREAM")
        ids = r.pipeline(*(f"XADD orders * n {number}" for number in range(4)))
        r("XREADGROUP GROUP billing ada COUNT 2 STREAMS orders >")
        r.pipeline(f"XACK orders billing {ids[0]}", f"XDEL orders {ids[2]}")
    return ids


def assert_filled(node, ids):
    with Client(node) as r:
        assert r("LRANGE jobs 0 -1") == ["c", "b", "y", "z"]
        assert 0 < r("TTL jobs") <= 1000
        assert r("XPENDING orders billing") == [1, ids[1], ids[1], [["ada", "1"]]]
        assert r("XREADGROUP GROUP billing bob STREAMS orders >") == [["orders", [[ids[3], ["n", "3"]]]]]


def test_all_that_was_answered_survives_a_kill(new_cluster):
    (node,) = new_cluster().nodes
    ids = fill(node)
    node.kill()
    node.start()
    assert_filled(node, ids)


def test_a_stopping_node_ends_blocked_calls_empty_and_answers_all_that_it_stores(new_cluster, protocol):
    (node,) = new_cluster().nodes
    with contextlib.ExitStack() as opened:
        r, *waiters = (opened.enter_context(Client(node, protocol)) for _ in range(4))
        r("XGROUP CREATE orders billing 0 MKSTREAM")
        calls = [
            "BLPOP other 0",
            "XREAD BLOCK 0 STREAMS orders $",
            "XREADGROUP GROUP billing a BLOCK 0 STREAMS orders >",
        ]
        for waiter, call in zip(waiters, calls, strict=True):
            waiter.block(call)
        r.send(request("RPUSH jobs a") * 100)
        confirmed = r.answer()
        node.process.terminate()
        with pytest.raises(ConnectionError):
            while True:
                confirmed = r.answer()
                with contextlib.suppress(ConnectionError):
                    r.send(request("RPUSH jobs a"))
        assert [(waiter.answer(), waiter.input.read()) for waiter in waiters] == [(None, b"")] * 3
    assert node.process.wait(PATIENCE_S) == 0
    node.start()
    with Client(node) as r:
        assert r("LLEN jobs") == confirmed


@pytest.mark.parametrize("end", [pytest.param("stop", marks=pytest.mark.slow), "kill"])
@pytest.mark.parametrize("role", ["leader", pytest.param("follower", marks=pytest.mark.slow)])
def test_a_client_goes_on_at_another_node(new_cluster, role, end):
    cluster = new_cluster(3)
    node = getattr(cluster, role)()
    ids = fill(node)
    getattr(node, end)()
    cluster.leader()
    assert_filled(cluster.follower(), ids)


@pytest.mark.slow
def test_a_blocked_call_at_a_follower_outlasts_the_leader(new_cluster):
    cluster = new_cluster(3)
    leader, node = cluster.leader(), cluster.follower()
    with Client(node) as r, Client(node) as waiter:
        waiter.block("BLPOP jobs 0")
        leader.kill()
        wait_for(lambda: node.view().leader_node_id not in (0, leader.id))
        r("RPUSH jobs a")
        assert waiter.answer() == ["jobs", "a"]


@pytest.mark.slow
def test_a_node_without_a_majority_answers_loading(new_cluster):
    cluster = new_cluster(3)
    node = cluster.follower()
    with Client(node) as r:
        r("RPUSH jobs a")
        for other in set(cluster.nodes) - {node}:
            other.kill()
        wait_for(lambda: node.metric("serving") == 0)
        assert [r.pipeline(command) for command in ("RPUSH jobs b", "LLEN jobs")] == [[Error("LOADING")]] * 2
