"""The prefetch follows the work, and changes nothing about the order."""

import threading
from collections.abc import Callable

import pytest
from conftest import PATIENCE_S
from worker_probes import credit, numbers, until

from ticketrail import SETTLE_KIND_EXTEND, Cluster, ConsumeSettled, Delivery, ReceivedMessage
from ticketrail.engine.job import ACK, RELEASE, Job, Settlement, settling_frames
from ticketrail.engine.leases import Leases
from ticketrail.engine.prefetch import Prefetch


def after_steady_work(concurrency: int, each_s: float, prefetch: Prefetch | None = None) -> Prefetch:
    prefetch = prefetch or Prefetch(concurrency, None)
    prefetch.may_grow = True
    for _ in range(30):
        prefetch.note_unsettled(prefetch.messages)
        prefetch.note_handled(prefetch.messages, prefetch.messages * each_s)
    return prefetch


@pytest.mark.parametrize(
    ("concurrency", "each_s", "least", "most"),
    [(1, 0, 400, 501), (1, 0.001, 32, 41), (8, 0.01, 32, 40), (8, 0.05, 8, 8), (1_000, 1, 1_000, 1_000)],
)
def test_it_covers_some_tens_of_milliseconds(concurrency: int, each_s: float, least: int, most: int) -> None:
    prefetch = after_steady_work(concurrency, each_s)
    assert least <= prefetch.messages <= most
    assert (prefetch.bytes is None) == (prefetch.messages == concurrency)
    assert after_steady_work(concurrency, 0.5, prefetch).messages == concurrency
    assert after_steady_work(concurrency, each_s, Prefetch(concurrency, 2_000)).messages == 2_000


def test_neighbours_are_settled_as_one_range() -> None:
    jobs = [Job("q", Delivery(receipt=b"r"), id, 0) for id in (3, 1, 2, 4, 5, 7, 0)]
    for job in jobs:
        job.settlement = RELEASE if job.id == 4 else ACK
    (frame,) = settling_frames(jobs)
    ranges = [(one.first_delivery_id, one.last_delivery_id, one.kind) for one in frame.settlement.ranges]
    assert ranges == [(1, 3, ACK.kind), (4, 4, RELEASE.kind), (5, 5, ACK.kind), (7, 7, ACK.kind)]
    assert [item.receipt for item in frame.settlement.items] == [b"r"]


def test_messages_are_given_back_only_while_the_credit_is_one() -> None:
    """With more credit the cluster would deliver later messages before those on their way are released."""
    leases = Leases("q", after_steady_work(1, 0))
    deliveries = [Delivery(delivery_id=id, offset=id) for id in range(1, 13)]
    leases.add(deliveries[:10])
    for settlement in [ACK] * 9 + [RELEASE]:
        job = leases.take()
        assert job and leases.finish(job, settlement)
    leases.add(deliveries[10:])  # these were on their way
    (barrier,) = leases.frames(Settlement(SETTLE_KIND_EXTEND, seconds=30))
    assert [one.kind for one in barrier.settlement.ranges] == [SETTLE_KIND_EXTEND] and not leases.frames(None)
    leases.confirm(ConsumeSettled(through_settlement=1))
    (frame,) = leases.frames(None)
    assert [(one.last_delivery_id, one.kind) for one in frame.settlement.ranges] == [(9, ACK.kind), (12, RELEASE.kind)]
    assert (leases.take(), leases.prefetch.messages) == (None, 1)
    leases.add([Delivery(delivery_id=13, offset=10)])
    assert leases.take()


def test_what_waits_behind_a_slow_handler_is_released_and_keeps_its_order(cluster: Cluster, queue: str) -> None:
    seen, may_end = [], threading.Event()
    cluster.publish(queue, *numbers(3_000))
    slow_at: list[int] = []

    def handle(message: ReceivedMessage) -> None:
        seen.append((message.text(), message.delivery_count))
        if not slow_at and len(seen) % 250 == 0 and cluster.stats(queue).in_flight > 4:
            slow_at.append(len(seen))
            may_end.wait(PATIENCE_S)

    with cluster.work(queue, handle) as worker:
        until(lambda: slow_at)
        until(lambda: (cluster.stats(queue).in_flight, credit(cluster, queue)) == (1, 1))
        assert cluster.stats(queue).ready == 3_000 - slow_at[0]
        may_end.set()
        worker.wait_until_idle(PATIENCE_S)
    assert seen == [(body, 1) for body in numbers(3_000)]


def test_with_one_thread_nothing_overtakes_a_message_that_fails(cluster: Cluster, queue: str) -> None:
    seen, failing = [], range(100, 3_000, 157)
    cluster.publish(queue, *numbers(3_000))

    def handle(message: ReceivedMessage) -> None:
        seen.append(message.json())
        if seen[-1] in failing and message.delivery_count == 1:
            raise ConnectionError

    with cluster.work(queue, handle) as worker:
        worker.wait_until_idle(PATIENCE_S)
    assert seen == sorted([*range(3_000), *failing])
    assert cluster.stats(queue).granted > len(seen), "messages were fetched ahead, and released"


def test_nothing_is_fetched_ahead_where_a_crash_would_use_up_its_only_delivery(
    cluster: Cluster, new_queue: Callable[..., str]
) -> None:
    queue, in_flight = new_queue(max_deliveries=1), []
    cluster.publish(queue, *numbers(80))

    def handle(message: ReceivedMessage) -> None:
        if message.json() == 60:
            in_flight.append(cluster.stats(queue).in_flight)

    with cluster.work(queue, handle) as worker:
        worker.wait_until_idle(PATIENCE_S)
    assert in_flight == [1]
