"""A worker in threads: what becomes of a message, what the log says, and how the worker starts and stops."""

import gc
import logging
import re
import threading
from collections.abc import Callable
from typing import Any

import pytest
from conftest import PATIENCE_S
from worker_probes import lines, numbers, until

import ticketrail
from ticketrail import Cluster, ExclusiveQueue, ReceivedMessage

NewQueue = Callable[..., str]


def ignore(_: ReceivedMessage) -> None:
    pass


def test_a_busy_queue_does_not_starve_another(cluster: Cluster, new_queue: NewQueue) -> None:
    slow, quick = new_queue(), new_queue()
    cluster.publish(slow, *numbers(5))
    three_run, may_end, seen = threading.Barrier(4), threading.Event(), []

    def hold(_: ReceivedMessage) -> None:
        if not may_end.is_set():
            three_run.wait(PATIENCE_S)
            may_end.wait(PATIENCE_S)

    with cluster.work({slow: hold, quick: lambda message: seen.append(message.json())}, threads={slow: 3}) as worker:
        three_run.wait(PATIENCE_S)
        cluster.publish(quick, {"cups": 2})
        until(lambda: cluster.stats(quick).acknowledged == 1)
        assert (cluster.stats(slow).in_flight, cluster.stats(slow).acknowledged) == (3, 0)
        with pytest.raises(TimeoutError, match=slow):
            worker.wait_until_idle(timeout=0)
        may_end.set()
        worker.wait_until_idle(PATIENCE_S)
    assert (seen, cluster.stats(slow).acknowledged, worker.is_running) == ([{"cups": 2}], 5, False)


def test_a_failure_logs_one_line_with_its_try_and_its_fate(
    cluster: Cluster, new_queue: NewQueue, caplog: pytest.LogCaptureFixture
) -> None:
    dead = new_queue()
    queue = new_queue(max_deliveries=4, dead_letter=dead, retry_backoff=0.02, retry_backoff_jitter=0)
    id = cluster.publish(queue, "secret").message_id
    with cluster.work(queue, lambda message: message.json()):
        until(lambda: cluster.stats(dead).ready == 1)
    fates = ["again at once", "again in 0.02 s", "again in 0.04 s", f"now a dead letter in `{dead}`"]
    assert len(lines(caplog)) == len(fates)
    for count, (line, fate) in enumerate(zip(lines(caplog), fates), 1):
        assert line.startswith(f"message {id} of `{queue}` failed (try {count} of 4, {fate}): json.decoder.JSONDecode")
        assert re.search(r" \(at \w+\.py:\d+\)$", line) and "secret" not in line
    assert not any(record.exc_info for record in caplog.records)
    (letter,) = cluster.receive(dead)
    assert "the body is not JSON" in letter.delivery.failures.reason


def test_the_line_names_the_handlers_file_and_debug_has_the_traceback(
    cluster: Cluster, new_queue: NewQueue, caplog: pytest.LogCaptureFixture
) -> None:
    caplog.set_level(logging.DEBUG, "ticketrail")
    queue = new_queue(max_deliveries=1)
    cluster.publish(queue, "(")
    handler = lambda message: re.compile(message.text())
    with cluster.work(queue, handler) as worker:
        worker.wait_until_idle(PATIENCE_S)
    (line,) = lines(caplog, "failed")
    assert "(try 1 of 1, parked)" in line and line.endswith(f"(at test_worker.py:{handler.__code__.co_firstlineno})")
    assert [record.levelname for record in caplog.records if record.exc_info] == ["DEBUG"]


def test_a_handler_may_settle_as_pika_does_but_nothing_is_acknowledged_early(
    cluster: Cluster, new_queue: NewQueue, caplog: pytest.LogCaptureFixture
) -> None:
    queue = new_queue(retry_backoff=600, retry_backoff_first_at_once=False, retry_backoff_jitter=0)
    cluster.publish(queue, "ack", "ack and fail", "nack", "release", "reject", "Reject", "NotNow")
    actions: dict[str, Callable[[ReceivedMessage], object]] = {
        "ack": lambda message: message.ack(),
        "ack and fail": lambda message: (message.ack(), 1 / 0),
        "nack": lambda message: message.nack("busy", delay=300),
        "release": lambda message: message.release(600),
        "reject": lambda message: message.reject("no such customer"),
        "Reject": lambda _: throw(ticketrail.Reject()),
        "NotNow": lambda _: throw(ticketrail.NotNow(600)),
    }
    with cluster.work(queue, lambda message: actions[message.text()](message), threads=2) as worker:
        worker.wait_until_idle(PATIENCE_S)
    stats = cluster.stats(queue)
    assert (stats.acknowledged, stats.delayed, stats.dropped) == (1, 4, 2)
    assert len(lines(caplog)) == 4 and len(lines(caplog, "is rejected and dropped, since")) == 2
    assert lines(caplog, "(try 1, again in 5 min): busy") and lines(caplog, "again in 10 min): ZeroDivisionError")


def throw(error: Exception) -> None:
    raise error


def test_a_stop_releases_what_was_not_begun_and_finishes_what_runs(cluster: Cluster, queue: str) -> None:
    cluster.publish(queue, *numbers(10))

    def stop_at_first(_: ReceivedMessage) -> None:
        until(lambda: cluster.stats(queue).in_flight == 10)
        worker.stop()
        until(lambda: cluster.stats(queue).ready == 9)

    worker = cluster.work(queue, stop_at_first, prefetch=10)
    assert worker.start().wait(PATIENCE_S)
    assert cluster.stats(queue).acknowledged == 1
    assert [message.delivery_count for message in cluster.receive(queue, max_messages=10)] == [1] * 9
    with pytest.raises(RuntimeError, match="runs once"):
        worker.start()


def test_what_a_stop_interrupts_is_released_and_never_acknowledged(cluster: Cluster, new_queue: NewQueue) -> None:
    queue, begun, may_end = new_queue(max_deliveries=1), [], threading.Event()
    cluster.publish(queue, "long")
    worker = cluster.work(queue, lambda message: (begun.append(message), may_end.wait(PATIENCE_S))).start()
    until(lambda: begun)
    assert not worker.wait(0)
    worker.stop(timeout=0)
    may_end.set()
    assert begun[0].lease_lost
    assert [message.delivery_count for message in cluster.receive(queue, wait=20)] == [1]


def test_a_handler_that_hangs_fails_and_another_thread_takes_its_place(
    cluster: Cluster, queue: str, caplog: pytest.LogCaptureFixture
) -> None:
    may_end = threading.Event()
    cluster.publish(queue, "hangs once")
    with cluster.work(queue, lambda message: message.delivery_count > 1 or may_end.wait(), job_timeout=0.3):
        until(lambda: cluster.stats(queue).acknowledged == 1)
    may_end.set()
    assert "TimeoutError: the handler still runs after its `job_timeout` of 0.3 s" in lines(caplog, "try 1")[0]


def test_a_misspelt_queue_fails_the_start_with_the_near_name(cluster: Cluster, queue: str) -> None:
    cluster.create_queue("worker.invoices")
    worker = cluster.work({queue: ignore, "worker.invoces": ignore})
    with pytest.raises(ticketrail.NotFound, match=r"worker\.invoces.*worker\.invoices"):
        worker.start()
    assert not worker.is_running and cluster.stats(queue).consumers == 0


def test_a_deleted_queue_ends_the_worker_and_the_program_gets_to_know(
    cluster: Cluster, new_queue: NewQueue, caplog: pytest.LogCaptureFixture
) -> None:
    kept, deleted = new_queue(), new_queue()
    with pytest.raises(ticketrail.NotFound, match=deleted), cluster.work({kept: ignore, deleted: ignore}) as worker:
        cluster.topology.DeleteQueue(ticketrail.DeleteQueueRequest(name=deleted))
        until(lambda: not worker.is_running)
    assert isinstance(worker.error, ticketrail.NotFound) and len(lines(caplog, f"`{deleted}` ends")) == 1
    with pytest.raises(ticketrail.NotFound):
        worker.wait()


def test_closing_the_cluster_stops_its_workers_first(cluster: Cluster, endpoints: str, queue: str) -> None:
    cluster.publish(queue, "last")
    has_begun = threading.Event()
    with Cluster(endpoints) as own:
        worker = own.work(queue, lambda _: (has_begun.set(), until(lambda: not worker.is_running)))
        worker.start()
        assert has_begun.wait(PATIENCE_S)
    assert (worker.error, cluster.stats(queue).acknowledged) == (None, 1)


def test_an_exclusive_queue_gets_replies_and_copies_and_goes_with_its_worker(
    cluster: Cluster, new_name: Callable[[], str]
) -> None:
    exchange, seen = new_name(), []
    cluster.create_exchange(exchange, "topic")
    own = ExclusiveQueue(exchange=exchange, key=["order.*", "refund.*"])
    with cluster.work(own, lambda message: seen.append(message.text())) as worker:
        cluster.publish(own.name, "reply")
        for key in ("order.paid", "mail.sent", "refund.made"):
            cluster.publish_to_exchange(exchange, key, key=key, mandatory=False)
        worker.wait_until_idle(PATIENCE_S)
    assert seen == ["reply", "order.paid", "refund.made"]
    with pytest.raises(ticketrail.NotFound):
        cluster.stats(own.name)
    with pytest.raises(ticketrail.NotFound, match="no-exchange"):
        cluster.work(ExclusiveQueue(exchange="no-exchange"), ignore).start()


async def awaits(_: ReceivedMessage) -> None:
    pass


@pytest.mark.parametrize(
    ("arguments", "keywords", "text"),
    [
        (["q"], {}, "give a queue and its handler"),
        ([["q", "r"], ignore], {}, "give a queue and its handler"),
        ([{}], {}, "`queues` is empty"),
        ([{"q": None}], {}, "do not call it"),
        ([{"q": ignore}, ignore], {}, "leave `handler` out"),
        (["q", awaits], {}, "AsyncCluster.work"),
        (["q", ignore], {"threads": 0}, "`threads` is 0"),
        (["q", ignore], {"thread": 2}, "did you mean `threads`"),
        (["orders", ignore], {"threads": {"order": 2}}, "did you mean `orders`"),
        (["q", ignore], {"threads": 8, "prefetch": 2}, "`prefetch` is 2 and `threads` is 8"),
        (["q", ignore], {"job_timeout": 0}, "`job_timeout` is 0"),
        (["q", ignore], {"stop_timeout": "5"}, "`stop_timeout` is of type str"),
    ],
)
def test_a_wrong_argument_is_named(cluster: Cluster, arguments: list[Any], keywords: dict[str, Any], text: str) -> None:
    with pytest.raises((TypeError, ValueError), match=text):
        cluster.work(*arguments, **keywords)


def test_a_worker_that_is_never_started_warns(cluster: Cluster) -> None:
    with pytest.warns(RuntimeWarning, match="`orders` was never started"):
        with pytest.raises(RuntimeError, match="not started"):
            cluster.work("orders", ignore).wait()
        gc.collect()
