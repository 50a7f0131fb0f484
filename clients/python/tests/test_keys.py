"""Order by key, and unique jobs."""

import asyncio
from collections.abc import Callable

import pytest
from conftest import PATIENCE_S
from worker_probes import lines, numbers, until

import ticketrail
from ticketrail import AsyncCluster, Cluster, ConsumeSettled, Delivery, ReceivedMessage, SettleException
from ticketrail.engine.job import ACK, Settlement
from ticketrail.engine.key_order import KeyedLeases
from ticketrail.engine.prefetch import Prefetch

KEYS = ("ann", "ben", "eva")


@pytest.mark.parametrize("is_async", [False, True])
def test_a_key_keeps_its_order_in_many_handlers_through_failures(
    cluster: Cluster, new_queue: Callable[..., str], is_async: bool
) -> None:
    queue = new_queue(retry_backoff=0)
    done: dict[str, list[str]] = {key: [] for key in KEYS}
    for key in KEYS:
        cluster.publish(queue, *numbers(30), group_key=key)

    def handle(message: ReceivedMessage) -> None:
        if message.offset % 7 == 0 and message.delivery_count == 1:
            raise ValueError("once")
        done[message.group_key].append(message.text())

    async def handle_later(message: ReceivedMessage) -> None:
        await asyncio.sleep(0.001 * (-message.offset % 3))
        handle(message)

    async def work() -> None:
        async with AsyncCluster() as own, own.work(queue, handle_later, concurrency=4, key_prefetch=8) as worker:
            await worker.wait_until_idle(PATIENCE_S)

    if is_async:
        asyncio.run(work())
    else:
        with cluster.work(queue, handle, threads=4, key_prefetch=8) as worker:
            worker.wait_until_idle(PATIENCE_S)
    assert done == {key: numbers(30) for key in KEYS}


def test_what_was_on_its_way_behind_a_failure_is_not_begun() -> None:
    """The answer to the nack may come before the deliveries whose leases it has ended."""
    leases, extension = KeyedLeases("q", Prefetch(2, 8)), Settlement(ticketrail.SETTLE_KIND_EXTEND, seconds=30)
    message = ticketrail.Message(properties=ticketrail.Properties(group_key="ann"))

    def arrives(id: int, offset: int) -> None:
        leases.add([Delivery(delivery_id=id, offset=offset, receipt=bytes([id]), message=message)])

    leases.frames(extension)
    arrives(1, 0)
    assert (first := leases.take())
    leases.finish(first, Settlement(ticketrail.SETTLE_KIND_NACK))
    leases.frames(None)
    leases.confirm(ConsumeSettled(through_settlement=1))
    arrives(2, 1)
    assert leases.take() is None
    leases.frames(None)
    lost = SettleException(first_delivery_id=2, outcome=ticketrail.SETTLE_OUTCOME_LEASE_LOST)
    leases.confirm(ConsumeSettled(through_settlement=2, exceptions=[lost]))

    arrives(3, 0)
    arrives(4, 1)
    leases.frames(None)
    leases.confirm(ConsumeSettled(through_settlement=3))
    assert (again := leases.take()) and again.id == 3 and leases.take() is None
    leases.finish(again, ACK)
    assert (second := leases.take()) and second.id == 4


def test_the_recall_of_a_key_extends_one_lease_and_none_of_other_keys() -> None:
    leases = KeyedLeases("q", Prefetch(2, 200))
    leases.frames(Settlement(ticketrail.SETTLE_KIND_EXTEND, seconds=30))
    messages = [ticketrail.Message(properties=ticketrail.Properties(group_key=key)) for key in ("ann", "ben") * 100]
    leases.add([Delivery(delivery_id=id, offset=id, message=one) for id, one in enumerate(messages, 1)])
    extended = []
    for id in range(1, 200, 2):
        leases.lose([id])
        extended += [one for frame in leases.frames(None) for one in frame.settlement.ranges]
    assert [(one.first_delivery_id, one.last_delivery_id) for one in extended] == [(3, 3)]
    assert (job := leases.take()) and job.group_key == "ben"


def test_a_rejected_message_holds_its_key_until_it_is_sent_back(
    cluster: Cluster, stream: str, caplog: pytest.LogCaptureFixture
) -> None:
    cluster.create_group(stream, "billing", start="earliest", on_key_failure="hold")
    bad = cluster.publish(stream, "bad", "later", group_key="ann").message_id
    cluster.publish(stream, "good", group_key="ben")
    begun: list[str] = []

    def handle(message: ReceivedMessage) -> None:
        begun.append(message.text())
        if begun == ["bad"]:
            raise ticketrail.Reject("no such customer")

    with cluster.work(stream, handle, group="billing", key_prefetch=4) as worker:
        until(lambda: "good" in begun and cluster.stats(stream, group="billing").held_keys)
        (held,) = cluster.keys(stream, group="billing", held=True)
        assert (held.key, held.waiting, held.head.message_id) == ("ann", 1, bad)
        cluster.redrive(stream, group="billing")
        worker.wait_until_idle(PATIENCE_S)
    assert begun == ["bad", "good", "bad", "later"]
    assert lines(caplog, "is rejected and parked, so its ordering key is blocked")


def test_receive_gives_one_message_of_a_key_unless_it_asks_for_more(cluster: Cluster, queue: str) -> None:
    cluster.publish(queue, *numbers(5), group_key="ann")
    for key_prefetch, expected in ((None, ["0"]), (3, ["1", "2", "3"])):
        messages = cluster.receive(queue, max_messages=10, key_prefetch=key_prefetch)
        assert [message.text() for message in messages] == expected
        cluster.acknowledge(messages)


def test_a_job_is_unique_until_it_is_done(cluster: Cluster, new_queue: Callable[..., str]) -> None:
    queue = new_queue(deduplication="until_done")
    first, second = (cluster.publish(queue, body, deduplication_id="invoice-7") for body in ("one", "other"))
    assert (second.duplicate, second.message_id) == (True, first.message_id)
    (job,) = cluster.receive(queue, max_messages=10)
    assert (job.text(), job.deduplication_id) == ("one", "invoice-7")
    job.ack()
    assert cluster.publish(queue, "again", deduplication_id="invoice-7").message_id > first.message_id
    with pytest.raises(ValueError, match="only the first body would be stored"):
        cluster.publish(queue, "one", "other", deduplication_id="invoice-8")


def test_a_window_is_no_limit_of_a_stream(cluster: Cluster, stream: str) -> None:
    settings = cluster.update_stream(stream, deduplication_window=60).settings
    assert (settings.keep_forever, settings.deduplication_window.seconds) == (True, 60)
    with pytest.raises(TypeError, match="set the retention"):
        cluster.create_stream(stream, deduplication_window=60)
