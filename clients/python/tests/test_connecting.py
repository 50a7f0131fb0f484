"""A cluster that is away, answers that are lost, and forks."""

from __future__ import annotations

import math
import re
import socket
import subprocess
import sys
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from typing import Any

import grpc
import pytest
from conftest import PATIENCE_S, Node
from worker_probes import until

import ticketrail
from ticketrail import Cluster, retry
from ticketrail.retry import Attempts, Waits


def unavailable(reason: str = "") -> ticketrail.Error:
    return ticketrail.Error("lost", grpc.StatusCode.UNAVAILABLE, [("ticketrail-reason", reason)])


class LosesAnswers(grpc.UnaryUnaryClientInterceptor):
    """Lets the first call of one method take effect, and fails it."""

    def __init__(self, method: str) -> None:
        self.method, self.calls = method, 0

    def intercept_unary_unary(self, continuation: Any, client_call_details: Any, request: Any) -> Any:
        call = continuation(client_call_details, request)
        if client_call_details.method.endswith(f"/{self.method}"):
            call.result()
            self.calls += 1
            if self.calls == 1:
                raise unavailable("OUTCOME_UNKNOWN")
        return call


def losing(method: str) -> Cluster:
    return Cluster(grpc.intercept_channel(ticketrail.connect(), LosesAnswers(method)), timeout=PATIENCE_S)


def test_a_lost_answer_does_nothing_twice(cluster: Cluster, queue: str) -> None:
    assert losing("Publish").publish(queue, "a", "b").duplicate
    assert [(one.text(), one.delivery_count) for one in losing("Receive").receive(queue)] == [("a", 1)]
    assert (cluster.stats(queue).published, cluster.stats(queue).granted) == (2, 1)
    with pytest.raises(ticketrail.Unavailable):
        losing("PurgeQueue").purge(queue)
    losing("DeleteQueue").delete_queue(queue)


def test_a_lost_answer_moves_no_group_twice_and_skips_no_message(cluster: Cluster, stream: str) -> None:
    cluster.publish(stream, "a")
    losing("CreateGroup").create_group(stream, "billing", start="latest")
    with pytest.raises(ticketrail.Unavailable):
        losing("SeekGroup").seek_group(stream, "billing", "earliest")
    assert cluster.get_group(stream, "billing").lag == 1
    assert [one.text() for one in losing("ReadStream").read_stream(stream)] == ["a"]
    losing("DeleteGroup").delete_group(stream, "billing")


def test_a_publish_is_given_up_before_its_request_id_is_forgotten() -> None:
    attempts = Attempts("/Publish", ticketrail.PublishRequest(request_id="7"), math.inf, Waits())
    assert attempts.pause_after(unavailable("NO_LEADER")) and attempts.end == math.inf
    assert attempts.pause_after(unavailable()) and attempts.end < time.monotonic() + 300


def test_a_timeout_names_the_nodes(nowhere: str) -> None:
    with Cluster(nowhere, timeout=0.3) as cluster:
        with pytest.raises(ticketrail.Unavailable, match=f"no answer from the cluster at {nowhere}: is it running"):
            cluster.publish("orders", "7")
        with pytest.raises(grpc.RpcError):
            cluster.topology.ListQueues(ticketrail.ListQueuesRequest())


def test_a_node_without_a_majority_says_so_itself(
    own_node: Node, tmp_path_factory: pytest.TempPathFactory, monkeypatch: pytest.MonkeyPatch
) -> None:
    def says_why(call: Callable[[], object]) -> bool:
        with pytest.raises(ticketrail.Unavailable) as caught:
            call()
        assert "is it running" not in str(caught.value)
        return bool(re.search("a node says: .*(leader|majority)", str(caught.value)))

    other = Node(own_node.program, tmp_path_factory.mktemp("other"))
    own_node.members = other.members = [own_node, other]
    try:
        other.launch()
        own_node.start()
    finally:
        other.kill()
        other.free_ports()
    monkeypatch.setattr(ticketrail.diagnosis, "ANSWERED_WITHIN_S", PATIENCE_S)
    with Cluster(own_node.endpoint, timeout=0.3) as cluster:
        until(lambda: says_why(lambda: cluster.create_queue("orders")))
        until(lambda: says_why(cluster.work("orders", print, outage_timeout=0.3).start))


@pytest.mark.parametrize("timeout", [0, 0.2])
def test_a_timeout_holds_at_a_node_that_says_nothing(timeout: float) -> None:
    with socket.create_server(("127.0.0.1", 0)) as silent:
        cluster = Cluster(f"127.0.0.1:{silent.getsockname()[1]}")
        with cluster, pytest.raises(ticketrail.Unavailable) as caught:
            cluster.publish("orders", "7", timeout=timeout)
    assert caught.value.code() is grpc.StatusCode.DEADLINE_EXCEEDED


def test_a_call_says_that_it_waits_and_goes_on_when_the_cluster_comes(
    own_node: Node, caplog: pytest.LogCaptureFixture, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(retry, "TOLD_AFTER_S", 0)
    monkeypatch.setattr(retry, "TOLD_EVERY_S", 3_600)
    monkeypatch.setattr(retry, "ANSWERED_WITHIN_S", 0.5)
    told = f"is tried again, after .* no answer from the cluster at {own_node.endpoint}"
    with Cluster(own_node.endpoint, timeout=PATIENCE_S) as cluster, ThreadPoolExecutor() as pool:
        calls = [pool.submit(cluster.create_queue, "orders") for _ in range(3)]
        while "is tried again" not in caplog.text and not calls[0].done():
            time.sleep(0.01)
        monkeypatch.setattr(retry, "TOLD_AFTER_S", math.inf)
        own_node.start()
        assert [call.result().name for call in calls] == ["orders"] * 3
    assert len(re.findall(told, caplog.text)) == 1


def test_a_name_that_is_not_found_is_waited_for(endpoints: str, queue: str, monkeypatch: pytest.MonkeyPatch) -> None:
    """No name server is asked: the test answers for it."""
    host, port = endpoints.split(":")
    asked: list[str] = []

    def look_up(name: str, *_: object, **__: object) -> list[tuple[Any, ...]]:
        asked.append(name)
        if len(asked) == 1:
            raise socket.gaierror(socket.EAI_NONAME, "no such name")
        return [(0, 0, 0, "", (host, int(port)))]

    monkeypatch.setattr(socket, "getaddrinfo", look_up)
    monkeypatch.setattr(ticketrail.nodes, "RENEWED_AFTER_S", 0.2)
    with Cluster([f"broker.invalid:{port}"], timeout=PATIENCE_S) as cluster:
        assert asked == []
        assert cluster.publish(queue, "7").queues == 1


@pytest.mark.parametrize("make", [Cluster, lambda channel: Cluster(channel=channel)])
def test_closing_leaves_a_given_channel_open(make: Callable[[grpc.Channel], Cluster], queue: str) -> None:
    with ticketrail.connect() as channel:
        with make(channel) as first:
            first.publish(queue, "7")
        with pytest.raises(ValueError, match="closed"):
            first.stats(queue)
        assert make(channel).stats(queue).ready == 1


FORKS = """
import asyncio, os, signal, sys, ticketrail

queue, is_used_before = sys.argv[1], sys.argv[2] == "used"
cluster = ticketrail.AsyncCluster(timeout=30)

def publish(who):
    cluster.blocking.publish(queue, who)
    asyncio.run(cluster.publish(queue, who))

if is_used_before:
    publish("parent")
for _ in range(3):
    if (child := os.fork()) == 0:
        signal.alarm(50)
        publish("child")
        cluster.blocking.close()
        sys.exit()
    assert os.waitpid(child, 0)[1] == 0
publish("parent")
"""


@pytest.mark.parametrize(("before", "published"), [("unused", 8), ("used", 10)])
def test_parent_and_children_of_a_fork_publish(cluster: Cluster, queue: str, before: str, published: int) -> None:
    subprocess.run([sys.executable, "-c", FORKS, queue, before], check=True, timeout=3 * PATIENCE_S)
    assert cluster.stats(queue).published == published
