"""The status of a message, its result and its progress, and cancelling it."""

import asyncio
import json
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from decimal import Decimal

import grpc
import pytest
import ticketrail
from conftest import PATIENCE_S
from ticketrail import AsyncCluster, Cluster, ReceivedMessage
from ticketrail.client import Line
from ticketrail.engine.leases import Leases
from ticketrail.engine.outputs import Outputs
from ticketrail.v1.consumer_service_pb2 import SETTLE_KIND_EXTEND
from ticketrail.v1.status_service_pb2 import SettleWithOutputRequest
from worker_probes import Relay, lines, numbers, until


@pytest.fixture
def kept(new_queue):
    return new_queue(keep_results=600, retry_backoff=0, max_deliveries=2)


def test_a_message_is_followed_and_settled_by_hand(cluster, new_queue):
    dead = new_queue()
    queue = new_queue(keep_results=600, dead_letter=dead)
    id = cluster.publish(queue, "7", deduplication_id="seven").message_id
    assert cluster.status(queue, id, wait=0.05).kind == "ready"
    assert cluster.status(queue, deduplication_id="eight").kind == "never_published"
    with pytest.raises(TimeoutError, match=f"message {id} of `{queue}` is still ready"):
        cluster.wait_for(queue, id, timeout=0.05)

    (message,) = cluster.receive(queue)
    message.report_progress(0.5, "half")
    running = cluster.status(queue, deduplication_id="seven")
    assert (running.kind, running.fraction, running.note, running.is_final) == ("in_flight", 0.5, "half", False)
    assert json.loads(json.dumps(running.to_dict()))["until"] == running.until.isoformat()
    message.nack("no gas", delay=0, traceback="line 7")
    assert cluster.status(queue, id).traceback == "line 7"

    (message,) = cluster.receive(queue, wait=PATIENCE_S)
    assert (message.progress.fraction, message.progress.note) == (0.5, "half")
    with pytest.raises(ValueError, match="at most 1 MiB"):
        message.ack(bytes((1 << 20) + 1))
    message.ack(b"\xff")
    done = cluster.wait_for(queue, id)
    assert (done.kind, done.result, done.to_dict()["result_base64"]) == ("done", b"\xff", "/w==")
    assert cluster.cancel(queue, id).kind == "done"

    id = cluster.publish(queue, "8").message_id
    try:
        raise KeyError("cups")
    except KeyError as error:
        cluster.receive(queue)[0].reject(error)
    failed = cluster.wait_for(queue, id)
    assert (failed.kind, failed.death_reason, failed.queue) == ("dead", "rejected", dead)
    assert 'raise KeyError("cups")' in failed.traceback and "traceback" not in failed.to_dict()

    id = cluster.publish(queue, "9").message_id
    (message,) = cluster.receive(queue)
    assert not message.wait_cancelled(0)
    assert cluster.cancel(queue, id).cancel_requested and message.wait_cancelled()
    message.nack()
    assert cluster.status(queue, id).kind == "cancelled"


def test_bad_input_is_named(cluster, queue):
    for key in ({}, {"message_id": 1, "deduplication_id": "a"}):
        with pytest.raises(TypeError, match="give one of them"):
            cluster.status(queue, **key)
    with pytest.raises(TypeError, match="`message_id` is of type str"):
        cluster.cancel(queue, "1")
    with pytest.raises(ticketrail.NotFound):
        cluster.wait_for("nothing-like-it", 1)
    with pytest.raises(ValueError, match="`fraction` is 50"):
        ReceivedMessage.for_test().report_progress(50)
    with pytest.raises(ValueError, match="`note` has 4,098 bytes"):
        ReceivedMessage.for_test().report_progress(note="ü" * 2_049)
    with pytest.raises(ticketrail.Cancelled):
        ReceivedMessage.for_test(cancelled=True).raise_if_cancelled()


def test_a_worker_stores_what_it_can_and_acknowledges_all(cluster, kept, queue, caplog):
    values = [{"francs": Decimal("4.10")}, "text", b"raw", 0, False, None, object(), bytes(2 << 20)]
    ids = cluster.publish(kept, *numbers(len(values))).message_ids
    plain = cluster.publish(queue, "6").message_id
    with cluster.work(dict.fromkeys([kept, queue], lambda message: values[message.json()])):
        found = [cluster.wait_for(kept, id) for id in ids]
        assert cluster.wait_for(queue, plain).kind == "gone"
    assert {status.kind for status in found} == {"done"}
    assert [status.result for status in found] == [{"francs": "4.10"}, "text", b"raw", 0, False, None, None, None]
    assert [bool(status.result_dropped) for status in found] == [False] * 6 + [True] * 2
    assert "type object" in found[6].result_dropped and "at most 1 MiB" in found[7].result_dropped
    unknown, large = lines(caplog)
    assert f"the result of message {ids[6]} of `{kept}` is not stored" in unknown and "type object" in unknown
    assert "at most 1 MiB" in large


def test_a_result_over_the_quota_is_logged(cluster, endpoints, new_name, caplog):
    cluster.create_namespace(namespace := new_name())
    cluster.topology.SetQuota(ticketrail.SetQuotaRequest(namespace=namespace, max_bytes=5_000))
    with Cluster(endpoints, namespace=namespace, timeout=PATIENCE_S) as own:
        own.create_queue("reports", keep_results=600)
        id = own.publish("reports", "7").message_id
        with own.work("reports", lambda _: bytes(10_000)):
            assert (own.wait_for("reports", id).kind, own.status("reports", id).result) == ("done", None)
        assert "quota" in own.status("reports", id).result_dropped
    assert len(lines(caplog)) == len(lines(caplog, "is not stored")) == 1


def test_handlers_go_on_while_results_are_stored(cluster, kept, monkeypatch):
    ids = cluster.publish(kept, *numbers(5)).message_ids
    seen, may_store, settle, large = [], threading.Event(), Outputs.settle, bytes(20_000)
    monkeypatch.setattr(Outputs, "settle", lambda *given: may_store.wait(PATIENCE_S) and settle(*given))
    with cluster.work(kept, lambda message: seen.append(message.id) or message.ack(large), prefetch=5):
        until(lambda: len(seen) == 5)
        assert cluster.stats(kept).acknowledged == 0
        may_store.set()
    assert [cluster.status(kept, id).result for id in ids] == [large] * 5


@pytest.mark.parametrize("keeps", [None, 600])
def test_the_next_attempt_resumes_from_the_last_note(cluster, new_queue, keeps, caplog):
    queue = new_queue(keep_results=keeps, retry_backoff=0, max_deliveries=2)
    id, starts = cluster.publish(queue, "7").message_id, []

    def handle(message):
        starts.append(start := int(message.progress.note or 0))
        for row in range(start + 1, start + 10_001):
            message.report_progress(row / 30_000, str(row))
        raise ticketrail.NotNow if start == 10_000 else OSError("no paper")

    with cluster.work(queue, handle):
        status = cluster.wait_for(queue, id)
    assert (starts, status.kind, status.failure_reason) == ([0, 10_000, 20_000], "dead", "OSError: no paper")
    assert ("in handle" in status.traceback) == bool(keeps)
    first, second = lines(caplog)
    assert "failed (try 1 of 2, again at once)" in first and "failed (try 2 of 2, parked)" in second


@pytest.mark.parametrize("options", [{}, {"threads": 4, "key_prefetch": 10}])
def test_results_and_tracebacks_keep_the_order(cluster, kept, options):
    ids = cluster.publish(kept, *numbers(60), group_key="ann" if options else None).message_ids
    done = []

    def handle(message):
        if message.json() % 20 == 15 and message.delivery_count == 1:
            raise OSError("no paper")
        done.append(message.text())
        return message.json() % 3 or None

    with cluster.work(kept, handle, **options) as worker:
        worker.wait_until_idle(PATIENCE_S, delayed=True)
    assert done == numbers(60)
    assert [cluster.status(kept, id).result for id in ids] == [number % 3 or None for number in range(60)]


def test_a_cancel_stops_a_handler_and_keeps_another_from_starting(cluster, kept, caplog):
    running, fetched, waiting = cluster.publish(kept, *numbers(3)).message_ids
    seen = []

    def handle(message):
        seen.append(message.id)
        message.report_progress(note="begun")
        message.wait_cancelled(PATIENCE_S)
        message.raise_if_cancelled()

    with cluster.work(kept, handle, prefetch=2):
        until(lambda: cluster.status(kept, running).note == "begun")
        assert cluster.cancel(kept, waiting).kind == "cancelled"
        for id in (fetched, running):
            assert cluster.cancel(kept, id).cancel_requested
            assert cluster.wait_for(kept, id).kind == "cancelled"
    assert (seen, lines(caplog)) == ([running], [])


def test_results_and_waits_outlast_broken_connections(cluster, endpoints, kept):
    ids = cluster.publish(kept, *numbers(200)).message_ids
    seen = []

    def handle(message):
        seen.append(message.text())
        message.report_progress(0.5)
        if len(seen) % 80 == 0:
            relay.cut()
        return message.text()

    with Relay(endpoints) as relay, Cluster(relay.endpoint) as own, own.work(kept, handle):
        assert own.wait_for(kept, ids[-1], timeout=PATIENCE_S).result == "199"
    assert seen == [cluster.status(kept, id).result for id in ids] == numbers(200)


def test_a_result_that_waits_keeps_its_lease_on_the_next_stream(cluster, endpoints, new_queue, monkeypatch):
    queue, go_on, waiting = new_queue(keep_results=600), threading.Event(), threading.Event()
    id, settle, large = cluster.publish(queue, "7").message_id, Outputs.settle, bytes(20_000)
    monkeypatch.setattr(Outputs, "settle", lambda *all: (waiting.set(), go_on.wait(PATIENCE_S), settle(*all)))
    extended, frames = threading.Event(), Leases.frames

    def watched(leases, extension):
        sent = frames(leases, extension)
        if any(item.kind == SETTLE_KIND_EXTEND for frame in sent for item in frame.settlement.items):
            extended.set()
        return sent

    monkeypatch.setattr(Leases, "frames", watched)
    with Relay(endpoints) as relay, Cluster(relay.endpoint) as own, own.work(queue, lambda message: large):
        assert waiting.wait(PATIENCE_S)
        relay.cut()
        is_extended = extended.wait(PATIENCE_S / 3)
        go_on.set()
        assert (is_extended, cluster.wait_for(queue, id).result) == (True, large)


@pytest.mark.parametrize("code", [grpc.StatusCode.RESOURCE_EXHAUSTED, grpc.StatusCode.DEADLINE_EXCEEDED])
def test_a_large_result_waits_for_a_slow_line_but_not_for_a_shortage(cluster, kept, code, monkeypatch):
    call, is_slow = Line.call, code is grpc.StatusCode.DEADLINE_EXCEEDED

    def refusing(line, request, response, end, *more):
        is_result = isinstance(request, SettleWithOutputRequest) and request.HasField("result")
        if is_result and not (is_slow and end > time.monotonic() + 60):
            raise ticketrail.Unavailable("no", code, () if is_slow else [("ticketrail-reason", "OVERLOADED")])
        return call(line, request, response, end, *more)

    monkeypatch.setattr(Line, "call", refusing)
    id, large = cluster.publish(kept, "7").message_id, bytes(20_000)
    with cluster.work(kept, lambda message: large):
        status = cluster.wait_for(kept, id)
    assert (status.kind, status.result) == ("done", large if is_slow else None)
    assert bool(status.result_dropped) != is_slow


def test_asyncio_has_the_same(endpoints, kept):
    async def handle(message):
        if message.text() == "slow":
            message.report_progress(0.25)
            await message.wait_cancelled_async(PATIENCE_S)
            message.raise_if_cancelled()
        return [message.text()]

    async def main():
        async with AsyncCluster(endpoints, timeout=PATIENCE_S) as cluster:
            own, slow, quick = (await cluster.publish(kept, "own", "slow", "quick")).message_ids
            (message,) = await cluster.receive(kept)
            await message.report_progress(0.5)
            await message.ack(7)
            assert (await cluster.status(kept, own)).result == 7
            async with cluster.work(kept, handle, concurrency=2):
                assert (await cluster.wait_for(kept, quick)).result == ["quick"]
                while (await cluster.status(kept, slow, wait=0.02)).fraction != 0.25:
                    pass
                await cluster.cancel(kept, slow)
                assert (await cluster.wait_for(kept, slow)).kind == "cancelled"

    asyncio.run(asyncio.wait_for(main(), PATIENCE_S))


def test_an_older_node_is_named_as_the_cause():
    view = ticketrail.GetClusterResponse(state_machine_version=3).SerializeToString()
    calls = {"GetCluster": grpc.unary_unary_rpc_method_handler(lambda *_: view)}
    node = grpc.server(
        ThreadPoolExecutor(1), [grpc.method_handlers_generic_handler("ticketrail.v1.ClusterService", calls)]
    )
    port = node.add_insecure_port("127.0.0.1:0")
    node.start()
    try:
        with grpc.insecure_channel(f"127.0.0.1:{port}", [("grpc.enable_http_proxy", 0)]) as channel:
            old = Cluster(channel, timeout=PATIENCE_S)
            for call in (lambda: old.status("a", 1), old.list_schedules, lambda: old.create_queue("a", keep_results=5)):
                with pytest.raises(ticketrail.Error, match="upgrade.* to release 0.4.0"):
                    call()
    finally:
        node.stop(None)
