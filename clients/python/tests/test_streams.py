"""Streams: retention, groups, reading without a group, and workers through a seek."""

from __future__ import annotations

import asyncio
import itertools
import threading
from collections.abc import Callable
from datetime import datetime, timedelta
from typing import Any

import pytest
from conftest import PATIENCE_S
from worker_probes import lines, numbers, until

import ticketrail
from ticketrail import AsyncCluster, Cluster, ReceivedMessage
from ticketrail.engine import cuts


def texts(messages: Any) -> list[str]:
    return [message.text() for message in messages]


def test_retention_is_declared_at_each_start_and_changed_by_name(cluster: Cluster, new_name: Callable[[], str]) -> None:
    name, decade = new_name(), timedelta(days=3_650)
    with pytest.raises(TypeError, match="set the retention.*keep_forever=True"):
        cluster.create_stream(name)
    for _ in range(2):
        assert cluster.create_stream(name, max_age=decade).settings.max_age.ToTimedelta() == decade
    with pytest.raises(ticketrail.AlreadyExists, match="max_age"):
        cluster.create_stream(name, max_age=60)
    cluster.publish(name, *numbers(5))
    assert cluster.update_stream(name, max_messages=2).settings.HasField("max_age")
    assert texts(cluster.read_stream(name)) == ["3", "4"]
    settings = cluster.update_stream(name, keep_forever=True).settings
    assert settings.keep_forever and not settings.HasField("max_age") and not settings.HasField("max_messages")
    assert not cluster.update_stream(name, max_bytes=1 << 20).settings.keep_forever


def test_each_group_gets_every_message_under_its_own_key(cluster: Cluster, stream: str) -> None:
    cluster.publish(stream, "a", "b")
    for group in ("billing", "mails"):
        cluster.create_group(stream, group, start="earliest")
    cluster.create_group(stream, "late", start="latest")
    bills, mails = (cluster.receive(stream, group=group, max_messages=9) for group in ("billing", "mails"))
    assert [(one.group, one.offset, one.text()) for one in bills] == [("billing", 0, "a"), ("billing", 1, "b")]
    assert len({one.key for one in bills + mails}) == 4
    cluster.acknowledge(bills)
    cluster.create_group(stream, "billing", start="earliest")  # as at the next start
    assert [(one.name, one.lag) for one in cluster.list_groups(stream)] == [("billing", 0), ("late", 0), ("mails", 2)]
    assert (cluster.stats(stream).kept, cluster.stats(stream, group="billing").acknowledged) == (2, 2)

    assert cluster.seek_group(stream, "billing", 0, dry_run=True).replayed == 2
    assert cluster.get_group(stream, "billing").lag == 0
    assert cluster.seek_group(stream, "billing", bills[0].published_at).replayed == 2
    cluster.pause(stream, group="billing")
    assert cluster.receive(stream, group="billing") == []
    cluster.resume(stream, group="billing")
    again = cluster.receive(stream, group="billing", max_messages=9)
    assert [one.key for one in again] == [one.key for one in bills]

    assert cluster.update_group(stream, "late", max_deliveries=4).settings.max_deliveries == 4
    cluster.delete_group(stream, "late")
    cluster.delete_group(stream, "late", missing_ok=True)
    with pytest.raises(ticketrail.NotFound):
        cluster.delete_group(stream, "late")


def test_a_group_is_declared_again_when_its_start_is_long_cut(cluster: Cluster, new_name: Callable[[], str]) -> None:
    stream = cluster.create_stream(new_name(), max_messages=2).name
    cluster.create_group(stream, "billing", start=0)
    cluster.publish(stream, *numbers(5))
    group = cluster.create_group(stream, "billing", start=0)
    assert (group.lag, group.stats.cut) == (2, 3)
    with pytest.raises(ticketrail.OutOfRange):
        cluster.create_group(stream, "mails", start=0)


def test_mistakes_name_the_way_out(cluster: Cluster, stream: str, queue: str) -> None:
    cluster.create_group(stream, "billing", start="earliest")
    wrong: Any = cluster
    mistakes: list[tuple[Callable[[], object], type[Exception], str]] = [
        (lambda: cluster.work(stream, print).start(), ticketrail.Error, "`billing`.*`read_stream`.*`group=`"),
        (lambda: cluster.receive(stream), ticketrail.Error, "`billing`.*`group=`"),
        (lambda: cluster.work(stream, print, group="biling").start(), ticketrail.NotFound, "did you mean `billing`"),
        (lambda: cluster.receive(queue, group="billing"), ticketrail.Error, "stream"),
        (lambda: cluster.work(stream, print, group={queue: "billing"}), ValueError, "has no handler"),
        (lambda: cluster.pause(queue, group=""), ValueError, "`group` is empty"),
        (lambda: cluster.seek_group(stream, "billing", 1), ticketrail.OutOfRange, "offset 1"),
        (lambda: cluster.read_stream(stream, -1), ValueError, "`start` is -1"),
        (lambda: cluster.read_stream(stream, datetime(2026, 1, 1)), ValueError, "no time zone"),
        (lambda: wrong.read_stream(stream, "earlyest"), ValueError, "did you mean `earliest`"),
        (lambda: wrong.read_stream(stream, True), TypeError, "`start` is of type bool"),
        (lambda: wrong.create_group(stream, "mails", start=0, message_ttl=5), TypeError, "no keyword `message_ttl`"),
        (lambda: wrong.work(stream, print, group_id="billing"), TypeError, "did you mean `group`"),
    ]
    for mistake, kind, words in mistakes:
        with pytest.raises(kind, match=words):
            mistake()
    assert [group.name for group in cluster.list_groups(stream)] == ["billing"]


def test_reading_ends_where_the_stream_ended_or_follows_it(cluster: Cluster, stream: str) -> None:
    cluster.publish(stream, *numbers(1_500))
    reading, following = cluster.read_stream(stream, 100), cluster.read_stream(stream, 1_499, follow=True)
    assert (next(reading).offset, next(following).offset) == (100, 1_499)
    cluster.publish(stream, "new")
    assert texts(reading) == numbers(1_500)[101:]
    assert next(following).text() == "new"
    assert list(cluster.read_stream(stream, "latest")) == []

    cluster.delete_queue(stream)
    cluster.create_stream(stream, keep_forever=True)
    with pytest.raises(ticketrail.NotFound):
        next(following)


def test_a_stored_position_is_refused_by_a_new_stream_of_the_same_name(cluster: Cluster, stream: str) -> None:
    cluster.publish(stream, "a", "b")
    stored = next(cluster.read_stream(stream)).next_position
    assert texts(cluster.read_stream(stream, f"{stored}\n")) == ["b"]
    cluster.delete_queue(stream)
    cluster.create_stream(stream, keep_forever=True)
    cluster.publish(stream, "c", "d")
    with pytest.raises(ticketrail.OutOfRange, match="created again"):
        next(cluster.read_stream(stream, stored))
    with pytest.raises(ValueError, match="Only `read_stream` takes"):
        cluster.create_group(stream, "billing", start=stored)


def test_a_node_that_ignores_the_stream_id_has_not_checked_a_position(cluster: Cluster) -> None:
    plan = ticketrail.streams.Reader(cluster._line, "sales", "30@9f3a0c1d2e4b5a67", False, None).page()
    next(plan)
    with pytest.raises(ticketrail.Error, match="cannot check a position"):
        plan.send(ticketrail.ReadStreamResponse(next_offset=30, incarnation=1))


def test_a_reader_is_told_what_retention_took_from_it(cluster: Cluster, stream: str) -> None:
    cluster.publish(stream, "a")
    following = cluster.read_stream(stream, follow=True)
    assert next(following).text() == "a"
    cluster.publish(stream, "b", "c")
    cluster.update_stream(stream, max_messages=1)
    with pytest.raises(ticketrail.OutOfRange):
        next(following)


def test_a_worker_logs_what_its_group_has_lost_before_it_and_while_it_runs(
    cluster: Cluster, stream: str, caplog: pytest.LogCaptureFixture, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(cuts, "CUTS_TOLD_EVERY_S", 0.05)
    cluster.create_group(stream, "billing", start="earliest")
    cluster.pause(stream, group="billing")
    cluster.publish(stream, *numbers(5))
    cluster.update_stream(stream, max_messages=2)
    with cluster.work(stream, print, group="billing"):
        until(lambda: lines(caplog, "has lost"))
        cluster.purge(stream)
        until(lambda: len(lines(caplog, "has lost")) > 1)
    cause = "which retention or a purge deleted before they were processed"
    lost = f"group `billing` of `{stream}` has lost messages, {cause}"
    assert lines(caplog) == [f"{lost}: 3 since it was created", f"{lost}: 2 more"]


def test_steady_losses_are_few_lines_that_miss_nothing(caplog: pytest.LogCaptureFixture) -> None:
    log = cuts.CutLog("a group")
    for second in range(200):
        log.note(min(second, 70), second)
    counts = [line.rpartition(": ")[2] for line in lines(caplog)]
    assert counts == ["1 since it was created", "30 more", "30 more", "9 more"]


def test_a_group_fails_by_its_own_settings_and_alone_gets_its_dead_letter_back(
    cluster: Cluster, stream: str, queue: str, caplog: pytest.LogCaptureFixture
) -> None:
    def bill(message: ReceivedMessage) -> None:
        raise ConnectionError("no bank")

    cluster.create_group(stream, "billing", start="earliest", max_deliveries=2, dead_letter=queue)
    cluster.create_group(stream, "mails", start="earliest", on_reject="park")
    number = cluster.publish(stream, "a", delay=0.2).message_id
    with cluster.work(stream, bill, group="billing") as worker:
        worker.wait_until_idle(PATIENCE_S, delayed=True)
    assert [line.partition(": ")[0] for line in lines(caplog, " failed ")] == [
        f"message {number} of group `billing` of `{stream}` failed (try 1 of 2, again at once)",
        f"message {number} of group `billing` of `{stream}` failed (try 2 of 2, now a dead letter in `{queue}`)",
    ]
    cluster.set_aside(cluster.receive(stream, group="mails")[0], "no address")
    assert [one.failure_reason for one in cluster.read_dead_letters(stream, group="mails")] == ["no address"]
    assert cluster.read_dead_letters(stream, group="billing") == []
    assert lines(caplog, f"group `billing` of `{stream}` sends its dead letters to `{queue}`")
    assert cluster.read_dead_letters(queue, source_queue=stream, source_group="mails") == []
    assert cluster.redrive(queue, source_queue=stream, source_group="billing").moved == 1
    assert [group.lag for group in cluster.list_groups(stream)] == [1, 0]
    assert cluster.redrive(stream, group="mails").moved == 1
    assert texts(cluster.peek(stream, group="mails")) == ["a"]


def test_a_replay_includes_the_message_whose_handler_was_running(cluster: Cluster, stream: str) -> None:
    seen: list[ReceivedMessage] = []
    may_end = threading.Event()

    def handle(message: ReceivedMessage) -> None:
        seen.append(message)
        if len(seen) == 3:
            may_end.wait(PATIENCE_S)

    cluster.publish(stream, *numbers(5))
    cluster.create_group(stream, "totals", start="earliest")
    with cluster.work(stream, handle, group="totals", prefetch=10) as worker:
        until(lambda: len(seen) == 3)
        cluster.seek_group(stream, "totals", "earliest")
        until(lambda: seen[2].lease_lost and len(worker._supervisor.consumers[0].leases.held) == 5)
        may_end.set()
        worker.wait_until_idle(PATIENCE_S)
    assert [message.offset for message in seen] == [0, 1, 2, 0, 1, 2, 3, 4]


def test_a_worker_has_streams_beside_queues_and_ends_with_its_group(cluster: Cluster, stream: str, queue: str) -> None:
    seen: list[ReceivedMessage] = []
    cluster.create_group(stream, "billing", start="latest")
    worker = cluster.work({stream: seen.append, queue: seen.append}, group={stream: "billing"}).start()
    cluster.publish(stream, "a")
    cluster.publish(queue, "b")
    worker.wait_until_idle(PATIENCE_S)
    assert sorted((one.text(), one.group) for one in seen) == [("a", "billing"), ("b", "")]
    cluster.delete_group(stream, "billing")
    with pytest.raises(ticketrail.NotFound, match="`billing`"):
        worker.wait(PATIENCE_S)


def test_asyncio_works_and_follows(stream: str) -> None:
    async def main() -> None:
        async with AsyncCluster(timeout=PATIENCE_S) as cluster:
            count = itertools.count()

            async def echo(message: ReceivedMessage) -> None:
                if message.offset < 2:
                    await cluster.publish(stream, str(next(count)))

            await cluster.publish(stream, "first")
            await cluster.create_group(stream, "echo", start="earliest")
            following = cluster.read_stream(stream, follow=True)
            assert (await anext(following)).text() == "first"
            waiting = asyncio.ensure_future(anext(following))
            async with cluster.work(stream, echo, group="echo") as worker:
                assert [(await waiting).text(), (await anext(following)).text()] == ["0", "1"]
                await worker.wait_until_idle(PATIENCE_S)
            assert [one.offset async for one in cluster.read_stream(stream)] == [0, 1, 2]
            assert (await cluster.seek_group(stream, "echo", 2)).replayed == 1
            (again,) = await cluster.receive(stream, group="echo")
            await again.ack()
            assert (again.group, (await cluster.get_group(stream, "echo")).lag) == ("echo", 0)

    asyncio.run(main())
