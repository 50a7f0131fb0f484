"""No request that comes late or twice changes another transaction.

A client that gets no answer repeats its request on a new connection, and goes on there. Its first request may still
arrive. These tests send it on the old connection when it would do the most harm.
"""

import contextlib
import copy
import socket

import pytest
from batches import Record
from raw import Error, ok
from support import wait_for


def assert_turned_away(call):
    """The node may answer with an error or close the connection."""
    with contextlib.suppress(ConnectionError):
        assert call() != 0


@pytest.mark.parametrize("commits", [True, False])
def test_a_late_end_does_not_end_the_next_transaction(raw, transactional, topic, commits):
    producer = transactional()
    producer.write(topic, b"first")
    late = copy.copy(producer)
    assert producer.on_new_connection(lambda: producer.end(commits)) == 0
    producer.write(topic, b"second")
    assert_turned_away(lambda: late.end(commits))
    assert producer.end(not commits) == 0
    assert raw.committed(topic) == [b"first" if commits else b"second"]


@pytest.mark.parametrize("commits", [True, False])
def test_a_repeated_end_gets_the_last_result(raw, transactional, topic, commits):
    producer = transactional()
    producer.write(topic, b"a")
    assert producer.end(commits) == producer.end(commits) == 0
    assert producer.on_new_connection(lambda: producer.end(commits)) == 0
    assert producer.end(not commits) == Error.INVALID_TXN_STATE
    assert raw.committed(topic) == ([b"a"] if commits else [])


def test_a_late_start_does_not_fence_its_own_producer(connect, node, raw, transactional, topic):
    old = connect(node)
    producer = transactional()
    producer.write(topic, b"a")
    request = {"transactional_id": producer.name, "transaction_timeout_ms": producer.timeout_ms}
    assert_turned_away(lambda: old.call("InitProducerId", **request).error_code)
    assert (producer.commit(), raw.committed(topic)) == (0, [b"a"])


def test_a_repeated_request_for_the_next_epoch_gets_the_same_one(raw, transactional, topic):
    producer = transactional()
    late, again = copy.copy(producer), copy.copy(producer)
    assert producer.on_new_connection(producer.init) == again.on_new_connection(again.init) == 0
    assert (producer.epoch, again.epoch) == (1, 1)
    again.write(topic, b"a")
    assert_turned_away(late.init)
    assert (again.commit(), raw.committed(topic)) == (0, [b"a"])


@pytest.mark.parametrize("add", ["add", "add_group"])
def test_a_late_addition_begins_no_transaction(transactional, topic, add):
    producer = transactional()
    late = copy.copy(producer)
    assert producer.on_new_connection(lambda: getattr(producer, add)(topic)) == 0
    assert (getattr(producer, add)(topic), producer.commit()) == (0, 0)
    assert_turned_away(lambda: getattr(late, add)(topic))
    assert ok(producer.describe()).transaction_state == "CompleteCommit"


@pytest.mark.parametrize("is_repeated", [True, False], ids=["repeated", "given up"])
def test_a_late_offset_does_not_reach_the_next_transaction(
    connect, node, raw, transactional, topic, group, is_repeated
):
    ok(raw.commit(group, topic, 0))
    producer = transactional()
    # Clients send offsets to the group's coordinator, on a connection of their own.
    late, again = copy.copy(producer), copy.copy(producer)
    late.raw = connect(node)
    assert producer.add_group(group) == 0
    if is_repeated:
        assert again.on_new_connection(lambda: again.send_offset(group, topic, 7)) == 0
    assert (producer.abort(), producer.add_group(group)) == (0, 0)
    assert_turned_away(lambda: late.send_offset(group, topic, 7))
    assert (producer.commit(), raw.position(group, topic)) == (0, 0)


@pytest.mark.parametrize("commits", [True, False])
def test_a_repeated_batch_is_not_part_of_the_next_transaction(raw, transactional, topic, commits):
    producer = transactional()
    sent = producer.next_batch(topic, [b"first"])
    producer.write(topic, b"first")
    assert ok(raw.produce(topic, sent, transactional_id=producer.name)).base_offset == 0
    assert producer.end(commits) == 0
    producer.write(topic, b"second")
    raw.produce(topic, sent, transactional_id=producer.name)
    assert producer.commit() == 0
    assert producer.raw.committed(topic) == ([b"first", b"second"] if commits else [b"second"])


def test_a_late_batch_of_an_aborted_transaction_does_not_join_the_next(connect, node, raw, transactional, topic):
    producer = transactional()
    producer.write(topic, b"aborted")
    late = connect(node)
    assert (producer.abort(), producer.add(topic)) == (0, 0)
    wait_for(lambda: list(late.kept(topic)) == [])
    # The batch and the end of its connection arrive together, as after a network partition.
    late.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_CORK, 1)
    late.send_produce(topic, {0: producer.next_batch(topic, [b"late"])}, transactional_id=producer.name)
    late.socket.shutdown(socket.SHUT_WR)
    assert late.produced()[0].error_code == Error.NOT_LEADER_FOR_PARTITION
    ok(producer.produce(topic, b"next"))
    assert (producer.commit(), raw.committed(topic)) == (0, [b"next"])


def test_an_abort_costs_the_other_connections_of_its_producer_nothing(connect, raw, transactional, topic):
    producer = transactional()
    other = connect(producer.raw.node)
    producer.write(topic, b"aborted")
    assert (producer.abort(), producer.add(topic)) == (0, 0)
    wait_for(lambda: list(other.kept(topic)) == [])
    ok(other.produce(topic, producer.next_batch(topic, [b"next"]), transactional_id=producer.name))
    assert (producer.commit(), raw.committed(topic)) == (0, [b"next"])


@pytest.mark.parametrize("is_late", [False, True], ids=["stored before the abort", "stored after it"])
def test_a_sequence_that_an_abort_took_back_loses_no_record_unnoticed(raw, transactional, topic, is_late):
    """librdkafka gives the sequence of an unanswered batch to the first batch after the abort."""
    producer = transactional()
    unanswered = producer.next_batch(topic, [Record(b"given up", time_ms=1)])
    assert producer.add(topic) == 0
    if not is_late:
        ok(producer.raw.produce(topic, unanswered, transactional_id=producer.name))
    assert producer.abort() == 0
    wait_for(lambda: producer.add(topic) == 0)
    if is_late:
        ok(producer.raw.produce(topic, unanswered, transactional_id=producer.name))
    assert producer.produce(topic, b"next").error_code == Error.OUT_OF_ORDER_SEQUENCE_NUMBER
    assert (producer.abort(), producer.on_new_connection(producer.init)) == (0, 0)
    producer.write(topic, b"next")
    assert (producer.commit(), raw.committed(topic)) == (0, [b"next"])
