"""Which way a worker's results and tracebacks take: frames on its stream, or calls."""

import asyncio
import threading

import pytest
import ticketrail
from conftest import PATIENCE_S
from ticketrail import AsyncCluster, Cluster
from ticketrail.engine.consumer import Consumer
from ticketrail.engine.job import ACK, Settlement
from ticketrail.engine.key_order import KeyedLeases
from ticketrail.engine.leases import Leases
from ticketrail.engine.output_frames import SMALL_OUTPUT_BYTES_MAX, OutputFrames
from ticketrail.engine.outputs import Outputs
from ticketrail.engine.prefetch import Prefetch
from ticketrail.v1 import consumer_service_pb2 as consuming
from ticketrail.v1.status_service_pb2 import JobResult, SettleWithOutputRequest
from worker_probes import Relay, credit, lines, numbers, until


@pytest.fixture
def kept(new_queue):
    return new_queue(keep_results=600, retry_backoff=0, max_deliveries=2)


@pytest.fixture
def framed(monkeypatch):
    """The outputs that were sent in frames."""
    outputs, frames = [], OutputFrames.frames

    def watched(*given):
        sent = frames(*given)
        outputs.extend(one for frame in sent for one in frame.outputs.outputs)
        return sent

    monkeypatch.setattr(OutputFrames, "frames", watched)
    return outputs


@pytest.fixture
def called(monkeypatch):
    """The message id of each output that was sent in a call."""
    ids, settle = [], Outputs.settle

    def watched(outputs, job, request):
        ids.append(job.message.id)
        settle(outputs, job, request)

    monkeypatch.setattr(Outputs, "settle", watched)
    return ids


def finished(leases_type, count, result, key=None):
    """Leases whose jobs have all ended with this result, on a node that takes outputs."""
    leases = leases_type("reports", Prefetch(1, count))
    leases.output_frames.are_taken = True
    deliveries = [consuming.Delivery(delivery_id=id, offset=id) for id in range(1, count + 1)]
    leases.add(deliveries)
    while job := leases.take():
        job.group_key = key or ""
        leases.finish(job, ACK, SettleWithOutputRequest(result=JobResult(body=result)))
    return leases


def sizes(frames):
    return [len(frame.outputs.outputs) for frame in frames]


@pytest.mark.parametrize("is_async", [False, True])
def test_small_results_and_tracebacks_go_in_frames(cluster, kept, framed, called, caplog, is_async):
    good, bad = cluster.publish(kept, "7", "0").message_ids

    def handle(message):
        return {"share": 14 // message.json()}

    async def handle_async(message):
        return handle(message)

    async def work():
        async with AsyncCluster() as own, own.work(kept, handle_async):
            await own.wait_for(kept, bad, timeout=PATIENCE_S)

    if is_async:
        asyncio.run(work())
    else:
        with cluster.work(kept, handle):
            cluster.wait_for(kept, bad, timeout=PATIENCE_S)
    assert (len(framed), called, cluster.status(kept, good).result) == (3, [], {"share": 2})
    assert "14 // message.json()" in cluster.status(kept, bad).traceback
    first, second = lines(caplog)
    assert "failed (try 1 of 2, again at once)" in first and "failed (try 2 of 2, parked)" in second


def test_the_prefetch_grows_with_results_in_frames(cluster, kept, called):
    cluster.publish(kept, *numbers(1_000))
    credits = []

    def handle(message):
        if message.json() % 100 == 0:
            credits.append(credit(cluster, kept))
        return 7

    with cluster.work(kept, handle):
        until(lambda: cluster.stats(kept).acknowledged == 1_000)
    assert max(credits) > 1 and not called


def test_a_large_result_takes_a_call(cluster, kept, framed, called):
    lengths = [SMALL_OUTPUT_BYTES_MAX, SMALL_OUTPUT_BYTES_MAX + 1, 0]
    ids = cluster.publish(kept, *map(str, lengths)).message_ids
    with cluster.work(kept, lambda message: bytes(message.json())):
        assert [cluster.wait_for(kept, id).result for id in ids] == [bytes(length) for length in lengths]
    assert (len(framed), called) == (2, [ids[1]])


def test_an_older_node_gets_calls(cluster, kept, framed, called, monkeypatch):
    read = Consumer.read_opened

    def read_older(consumer, opened, stream):
        opened.ClearField("takes_outputs")
        read(consumer, opened, stream)

    monkeypatch.setattr(Consumer, "read_opened", read_older)
    id = cluster.publish(kept, "7").message_id
    with cluster.work(kept, lambda _: "tea"):
        assert cluster.wait_for(kept, id).result == "tea"
    assert (framed, called) == ([], [id])


def test_a_refused_result_takes_a_call_and_a_stop_waits_for_it(cluster, endpoints, new_name, framed, called, caplog):
    cluster.create_namespace(namespace := new_name())
    cluster.topology.SetQuota(ticketrail.SetQuotaRequest(namespace=namespace, max_bytes=5_000))
    with Cluster(endpoints, namespace=namespace, timeout=PATIENCE_S) as own:
        own.create_queue("reports", keep_results=600)
        id, begun = own.publish("reports", "7").message_id, threading.Event()

        def handle(_):
            begun.set()
            until(lambda: worker._supervisor.consumers[0].leases.is_stopping)
            return bytes(10_000)

        with (worker := own.work("reports", handle)):
            assert begun.wait(PATIENCE_S)
        assert "quota" in own.status("reports", id).result_dropped
    assert (len(framed), called) == (1, [id, id])
    assert len(lines(caplog)) == len(lines(caplog, "is not stored")) == 1


@pytest.mark.parametrize("is_stored", [False, True])
def test_unanswered_results_go_again_after_a_reconnect(
    cluster, endpoints, kept, framed, called, caplog, monkeypatch, is_stored
):
    ids, seen, may_end = cluster.publish(kept, *numbers(5)).message_ids, [], threading.Event()

    def handle(message):
        seen.append(message.id)
        may_end.wait(PATIENCE_S)
        return message.id

    with Relay(endpoints) as relay, Cluster(relay.endpoint) as own, own.work(kept, handle, threads=5):
        until(lambda: len(seen) == 5)
        with monkeypatch.context() as patch:
            if is_stored:
                patch.setattr(Consumer, "read_settled", lambda *_: None)
            else:
                relay.lose_requests()
            may_end.set()
            until(lambda: len(framed) == 5 and cluster.stats(kept).acknowledged == 5 * is_stored)
            relay.cut()
            until(lambda: len(called) == 5)
    assert sorted(seen) == sorted(called) == [cluster.status(kept, id).result for id in ids] == list(ids)
    assert not lines(caplog, "message")


def test_results_wait_and_keep_their_leases_while_many_bytes_are_in_flight():
    leases = finished(Leases, 20, bytes(SMALL_OUTPUT_BYTES_MAX))
    assert sizes(leases.frames(None)) == [16]
    (extension,) = leases.frames(Settlement(consuming.SETTLE_KIND_EXTEND, seconds=30))
    assert [(one.first_delivery_id, one.last_delivery_id) for one in extension.settlement.ranges] == [(1, 20)]
    leases.confirm_outputs(leases.output_frames.take_stored(1))
    assert sizes(leases.frames(None)) == [4] and not leases.is_idle
    leases.confirm_outputs(leases.output_frames.take_stored(3))
    assert leases.is_idle


def test_a_frame_has_at_most_1000_outputs():
    assert sizes(finished(Leases, 1_001, b"7").frames(None)) == [1_000, 1]


def test_the_results_of_a_key_take_turns():
    leases = finished(KeyedLeases, 2, b"7", key="ann")
    assert sizes(leases.frames(None)) == [1] and not leases.frames(None)
    leases.confirm_outputs(leases.output_frames.take_stored(1))
    assert sizes(leases.frames(None)) == [1]


def test_a_delivery_that_was_taken_over_during_a_frame_is_released():
    leases = finished(Leases, 1, b"7")
    leases.frames(None)
    leases.lose([1])
    leases.add([consuming.Delivery(delivery_id=2, offset=1)])
    leases.confirm_outputs(leases.output_frames.take_stored(1))
    ((release,),) = [frame.settlement.ranges for frame in leases.frames(None)]
    assert (release.first_delivery_id, release.kind, leases.is_idle) == (2, consuming.SETTLE_KIND_RELEASE, True)
