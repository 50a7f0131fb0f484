"""A worker whose stream breaks, whose lease ends, or whose cluster is away."""

import asyncio
import threading
from collections.abc import Callable

import pytest
from conftest import PATIENCE_S, Node
from worker_probes import Relay, lines, numbers, until

import ticketrail
from ticketrail import AsyncCluster, Cluster, ExclusiveQueue, ReceivedMessage, timed


def test_the_next_stream_takes_over_what_runs_and_settles_again_what_was_lost(
    cluster: Cluster, endpoints: str, queue: str
) -> None:
    cluster.publish(queue, *numbers(6))
    seen, may_go_on, may_end = [], threading.Event(), threading.Event()

    def handle(message: ReceivedMessage) -> None:
        (may_end if message.text() == "0" else may_go_on).wait(PATIENCE_S)
        seen.append(message.text())

    with Relay(endpoints) as relay, Cluster(relay.endpoint) as own, own.work(queue, handle, threads=6) as worker:
        until(lambda: len(worker._supervisor.consumers[0].leases.running) == 6)
        relay.lose_requests()
        may_go_on.set()
        until(lambda: len(seen) == 5)
        assert cluster.stats(queue).acknowledged == 0
        relay.cut()
        until(lambda: cluster.stats(queue).acknowledged == 5)
        may_end.set()
    assert (sorted(seen), cluster.stats(queue).acknowledged) == (numbers(6), 6)


def test_streams_that_break_at_full_speed_repeat_and_reorder_nothing(
    cluster: Cluster, endpoints: str, queue: str
) -> None:
    cluster.publish(queue, *numbers(4_000))
    seen = []

    def handle(message: ReceivedMessage) -> None:
        seen.append(message.text())
        if len(seen) % 1_500 == 0:
            relay.cut()

    with Relay(endpoints) as relay, Cluster(relay.endpoint) as own, own.work(queue, handle):
        until(lambda: cluster.stats(queue).acknowledged == 4_000)
    assert seen == numbers(4_000)


def test_a_message_that_comes_again_while_its_handler_runs_is_not_begun_twice(cluster: Cluster, queue: str) -> None:
    cluster.publish(queue, "long")
    begun, may_end = [], threading.Event()
    with cluster.work(queue, lambda message: (begun.append(message), may_end.wait(PATIENCE_S)), threads=2):
        until(lambda: begun)
        cluster.queues.PauseQueue(ticketrail.PauseQueueRequest(queue=queue))
        cluster.queues.EndLeases(ticketrail.EndLeasesRequest(queue=queue, everybody=True))
        until(lambda: begun[0].lease_lost)
        cluster.queues.ResumeQueue(ticketrail.ResumeQueueRequest(queue=queue))
        until(lambda: not begun[0].lease_lost)
        may_end.set()
    assert (len(begun), cluster.stats(queue).acknowledged) == (1, 1)


@pytest.mark.parametrize(("is_async", "group", "key_prefetch"), [(False, "", 1), (False, "mails", 4), (True, "", 4)])
def test_ending_a_lease_frees_the_message_from_a_handler_that_hangs(
    cluster: Cluster,
    queue: str,
    stream: str,
    monkeypatch: pytest.MonkeyPatch,
    is_async: bool,
    group: str,
    key_prefetch: int,
) -> None:
    monkeypatch.setattr(timed, "REVOKED_GRACE_S", 0.2)
    if group:
        queue = stream
        cluster.create_group(stream, group, start="earliest")
    cluster.publish(queue, "hangs once", "next", group_key="ann")
    begun, may_end, options = [], threading.Event(), {"group": group or None, "key_prefetch": key_prefetch}

    def hangs(message: ReceivedMessage) -> bool:
        begun.append((message.text(), message.delivery_count))
        return len(begun) == 1

    def end_lease() -> None:
        until(lambda: begun)
        cluster.queues.EndLeases(ticketrail.EndLeasesRequest(queue=queue, group=group, everybody=True))
        until(lambda: cluster.stats(queue, group=group or None).acknowledged == 2)

    async def work() -> None:
        async with AsyncCluster() as own:
            async with own.work(queue, lambda one: asyncio.sleep(2 * PATIENCE_S * hangs(one)), **options):
                await asyncio.to_thread(end_lease)

    if is_async:
        asyncio.run(work())
    else:
        with cluster.work(queue, lambda one: hangs(one) and may_end.wait(2 * PATIENCE_S), **options):
            end_lease()
    may_end.set()
    assert begun == [("hangs once", 1), ("hangs once", 1), ("next", 1)]


def test_a_worker_waits_for_its_cluster_and_logs_the_beginning_and_the_end(
    own_node: Node, caplog: pytest.LogCaptureFixture
) -> None:
    seen, replies = [], ExclusiveQueue("replies")
    with Cluster(own_node.endpoint, timeout=PATIENCE_S) as cluster:
        worker = cluster.work(replies, lambda message: seen.append(message.text())).start(wait=False)
        until(lambda: lines(caplog, f"`{replies.name}` waits for the cluster"))
        assert worker.is_running and not worker.is_connected
        own_node.start()
        until(lambda: worker.is_connected)
        cluster.publish(replies.name, "there")
        worker.wait_until_idle(PATIENCE_S)
        own_node.kill()
        until(lambda: len(lines(caplog, f"`{replies.name}` waits for the cluster")) == 2)
        worker.stop(timeout=0)
    assert seen == ["there"] and len(lines(caplog, f"`{replies.name}` is connected after")) == 1


def test_an_exclusive_queue_is_created_and_bound_again_after_a_long_outage(
    cluster: Cluster, endpoints: str, new_name: Callable[[], str], caplog: pytest.LogCaptureFixture
) -> None:
    exchange, seen = new_name(), []
    cluster.create_exchange(exchange, "fanout")
    copy = ExclusiveQueue(exchange=exchange)
    with Relay(endpoints) as relay, Cluster(relay.endpoint) as own, own.work(copy, seen.append) as worker:
        relay.refuses = True
        relay.cut()
        until(lambda: not cluster.publish_to_exchange(exchange, "lost", mandatory=False).queues)
        relay.refuses = False
        until(lambda: worker.is_connected)
        cluster.publish_to_exchange(exchange, "again")
        worker.wait_until_idle(PATIENCE_S)
    assert [message.text() for message in seen] == ["again"]
    assert lines(caplog, f"`{copy.name}` is created again")


def test_an_outage_ends_a_worker_only_if_it_is_told_so(nowhere: str) -> None:
    with Cluster(nowhere) as cluster, pytest.raises(ticketrail.Unavailable, match="`orders`.*`outage_timeout`"):
        cluster.work("orders", print, outage_timeout=0.3).start()
