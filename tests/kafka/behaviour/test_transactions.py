"""A transaction's records and offsets take effect together or not at all, as Kafka's protocol shows it."""

import pytest
from batches import TIME_MS, Record, batch, decode
from members import Member, form
from raw import LATEST, PATIENCE_MS, READ_COMMITTED, Error, ok
from sasl import authenticate
from support import wait_for
from transactional import TRANSACTIONAL, Transactional

HOUR_MS = 3_600_000
# Kafka answers some calls with the one, and some with the other.
FENCED = {Error.PRODUCER_FENCED, Error.INVALID_PRODUCER_EPOCH}


def stable_position(raw, group, topic):
    """The error and the offset of partition 0, for a consumer that asks with `require_stable`."""
    topics = [{"name": topic, "partition_indexes": [0]}]
    (part,) = ok(raw.call("OffsetFetch", 7, group_id=group, topics=topics, require_stable=True)).topics[0].partitions
    return part.error_code, part.committed_offset


@pytest.mark.parametrize("commits", [True, False])
def test_records_in_several_topics_and_offsets_take_effect_together(raw, transactional, topic, group, commits):
    other, producer = raw.create(f"{topic}-other"), transactional()
    places = [(topic, 0), (topic, 2), (other, 0)]
    ok(raw.produce(topic, batch([b"input"]), 1))
    ok(raw.commit(group, topic, 0))
    assert [producer.write(one, b"a", b"b", partition=partition) for one, partition in places] == [0] * 3
    producer.move(group, topic, 2)
    assert [raw.committed(*place) for place in places] == [[]] * 3
    assert (raw.position(group, topic), raw.committed(topic, 1)) == (0, [b"input"])
    assert producer.end(commits) == 0
    assert [raw.committed(*place) for place in places] == [[b"a", b"b"] if commits else []] * 3
    assert raw.position(group, topic) == (2 if commits else 0)
    # No marker has taken an offset, and no aborted offset is used again.
    assert producer.write(other, b"c") == 2


def test_read_committed_stops_at_the_first_open_record(raw, transactional, topic):
    first, second = transactional(), transactional(f"{topic}-second")
    ok(raw.produce(topic, batch([b"before"])))
    first.write(topic, Record(b"aborted", time_ms=TIME_MS + 1))
    second.write(topic, b"committed")
    ok(raw.produce(topic, batch([b"after"])))
    assert second.commit() == 0

    fetched = ok(raw.fetch(topic, isolation_level=READ_COMMITTED))
    assert (list(decode(fetched.records)), fetched.last_stable_offset, fetched.high_watermark) == ([0], 1, 4)
    assert not ok(raw.fetch(topic, 2, isolation_level=READ_COMMITTED)).records
    asked = [ok(raw.list_offset(topic, ms, isolation_level=READ_COMMITTED)).offset for ms in (LATEST, TIME_MS + 1)]
    assert asked == [1, -1]
    assert raw.values(topic) == [b"before", b"aborted", b"committed", b"after"]

    assert first.abort() == 0
    assert raw.committed(topic) == [b"before", b"committed", b"after"]
    assert list(raw.kept(topic)) == [0, 2, 3]


@pytest.mark.parametrize("commits", [True, False])
def test_the_end_of_a_transaction_wakes_a_waiting_fetch(connect, node, raw, transactional, topic, commits):
    producer, reader = transactional(), connect(node)
    producer.write(topic, b"in it")
    ok(raw.produce(topic, batch([b"behind it"])))
    reader.send_fetch(topic, {0: 0}, isolation_level=READ_COMMITTED, max_wait_ms=2 * PATIENCE_MS)
    wait_for(node.blocked_calls)
    assert producer.end(commits) == 0
    assert list(decode(reader.fetched()[0].records)) == ([0, 1] if commits else [1])


@pytest.mark.parametrize("commits", [True, False])
def test_require_stable_waits_for_an_offset_that_may_move(raw, transactional, topic, group, commits):
    ok(raw.produce(topic, batch([b"a", b"b"])))
    ok(raw.commit(group, topic, 1))
    producer = transactional()
    producer.move(group, topic, 2)
    assert stable_position(raw, group, topic) == (Error.UNSTABLE_OFFSET_COMMIT, -1)
    assert (raw.position(group, topic), producer.end(commits)) == (1, 0)
    assert stable_position(raw, group, topic) == (0, 2 if commits else 1)


def test_only_a_member_of_the_newest_generation_sends_offsets(connect, node, raw, transactional, topic, group):
    (member,) = form(Member(connect(node), group, topic))
    producer, stranger = transactional(), Member(raw, group, topic)
    assert (producer.add_group(group), producer.send_offset(group, topic, 1, member)) == (0, 0)
    stranger.id, stranger.generation = "stranger", member.generation
    assert producer.send_offset(group, topic, 2, stranger) == Error.UNKNOWN_MEMBER_ID
    member.generation += 1
    assert producer.send_offset(group, topic, 3, member) == Error.ILLEGAL_GENERATION
    assert (producer.commit(), raw.position(group, topic)) == (0, 1)
    # Older clients name no member.
    producer.move(group, topic, 4)
    assert (producer.commit(), raw.position(group, topic)) == (0, 4)


def test_a_commit_passes_over_a_topic_that_is_gone(raw, transactional, topic, group):
    gone, producer = raw.create(f"{topic}-gone"), transactional()
    for one in (topic, gone):
        producer.write(one, b"a")
        producer.move(group, one, 1)
    ok(raw.delete(gone))
    assert (producer.commit(), raw.committed(topic), raw.position(group, topic)) == (0, [b"a"], 1)


def test_a_new_producer_fences_the_old_one_and_aborts_its_transaction(raw, transactional, topic, group):
    old = transactional()
    old.write(topic, b"old")
    old.move(group, topic, 1)
    assert old.add(topic, 1) == 0
    new = transactional()
    assert (new.id, new.epoch > old.epoch) == (old.id, True)
    new.write(topic, b"new")
    assert [old.add(topic, 2), old.add_group(group), old.commit(), old.abort()] == [Error.PRODUCER_FENCED] * 4
    assert old.send_offset(group, topic, 2) in FENCED
    assert old.on_new_connection(old.init) in FENCED
    # Its successor has not written to this partition.
    assert old.produce(topic, b"old", partition=1).error_code == Error.INVALID_PRODUCER_EPOCH
    assert new.commit() == 0
    assert (raw.committed(topic), raw.bounds(topic, 1), raw.position(group, topic)) == ([b"new"], (0, 0), -1)


def test_a_forgotten_transaction_ends_at_its_timeout(raw, transactional, topic, group):
    ok(raw.commit(group, topic, 0))
    producer = transactional(timeout_ms=3000)
    producer.write(topic, b"forgotten")
    producer.move(group, topic, 1)
    ok(raw.produce(topic, batch([b"behind it"])))
    assert wait_for(lambda: raw.committed(topic)) == [b"behind it"]
    assert producer.commit() in FENCED and stable_position(raw, group, topic) == (0, 0)


def test_an_id_belongs_to_its_user(closed, secure, ops, name):
    def producer_of(user):
        token = closed.user(user, rights="publish")

        def connect():
            ok(authenticate(raw := secure(), user, token))
            return raw

        return Transactional(connect, name)

    ada = producer_of(adas := ops.create(f"ada-{name}"))
    ada.write(adas, b"of ada")
    bob = producer_of(bobs := ops.create(f"bob-{name}"))
    assert bob.epoch == 0 and bob.id != ada.id
    assert bob.add(adas) == Error.TOPIC_AUTHORIZATION_FAILED
    bob.write(bobs, b"of bob")
    assert [one.producer_id for one in ok(bob.raw.call("ListTransactions")).transaction_states] == [bob.id]
    assert (bob.abort(), ada.commit()) == (0, 0)
    assert (ops.committed(adas), ops.committed(bobs)) == ([b"of ada"], [])


def test_flink_commits_with_a_saved_id_after_its_restart(cluster, connect, raw, transactional, topic):
    producer = transactional(timeout_ms=HOUR_MS)
    producer.write(topic, b"checkpointed")
    # From the second node on, the transaction is committed already.
    for node in cluster.nodes:
        producer.raw.socket.close()
        producer.connect = lambda node=node: connect(node)
        assert producer.on_new_connection(producer.commit) == 0
    wait_for(lambda: raw.committed(topic) == [b"checkpointed"])


def test_flink_finds_its_leftovers(cluster, connect, raw, transactional, topic):
    done, left = transactional(f"{topic}-0"), transactional(f"{topic}-1", HOUR_MS)
    done.write(topic, b"done")
    left.write(topic, b"left", b"over")
    assert done.commit() == 0

    def listed(**filters):
        # Clients ask every broker, and join the answers.
        answers = [ok(connect(node).call("ListTransactions", **filters)) for node in cluster.nodes]
        states = [one for answer in answers for one in answer.transaction_states]
        assert len(states) == len({one.transactional_id for one in states})
        return {one.transactional_id: one.transaction_state for one in states if one.producer_id in (done.id, left.id)}

    assert listed() == {done.name: "CompleteCommit", left.name: "Ongoing"}
    assert listed(state_filters=["Ongoing"]) == listed(producer_id_filters=[left.id]) == {left.name: "Ongoing"}
    described = ok(left.describe())
    assert (described.producer_id, described.transaction_timeout_ms) == (left.id, HOUR_MS)
    assert [(one.topic, one.partitions) for one in described.topics] == [(topic, [0])]
    (part,) = raw.call("DescribeProducers", topics=[{"name": topic, "partition_indexes": [0]}]).topics[0].partitions
    starts = {one.producer_id: one.current_txn_start_offset for one in ok(part).active_producers}
    assert (starts[left.id], starts.get(done.id, -1)) == (1, -1)

    # It starts a producer for one id after another, until one gets epoch 0.
    assert [transactional(f"{topic}-{n}").epoch > 0 for n in range(3)] == [True, True, False]
    assert list(raw.kept(topic)) == [0] and listed(state_filters=["Ongoing"]) == {}


@pytest.mark.parametrize("timeout_ms", [0, -1, 12 * HOUR_MS + 1])
def test_a_wrong_timeout_is_refused_and_fences_nobody(transactional, topic, timeout_ms):
    producer = transactional()
    producer.write(topic, b"a")
    answer = producer.raw.call("InitProducerId", transactional_id=producer.name, transaction_timeout_ms=timeout_ms)
    assert (answer.error_code, producer.commit()) == (Error.INVALID_TRANSACTION_TIMEOUT, 0)


def test_what_was_not_added_is_refused(raw, transactional, topic, group):
    producer, wrong = transactional(), Error.INVALID_TXN_STATE
    assert producer.commit() == wrong
    producer.write(topic, b"a")
    assert producer.add(topic, 3) == producer.add(f"{topic}-missing") == Error.UNKNOWN_TOPIC_OR_PARTITION
    assert producer.send_offset(group, topic, 1) == wrong
    assert producer.produce(topic, b"b", partition=1).error_code == wrong
    assert producer.on_new_connection(producer.commit) == 0
    assert producer.produce(topic, b"c").error_code == wrong
    assert (raw.values(topic), raw.bounds(topic, 1), raw.position(group, topic)) == ([b"a"], (0, 0), -1)


def test_another_producer_cannot_use_a_transaction(raw, transactional, topic):
    producer = transactional()
    producer.write(topic, b"a")
    own, producer.id = producer.id, raw.new_producer()
    assert producer.add(topic, 1) == producer.abort() == Error.INVALID_PRODUCER_ID_MAPPING
    assert producer.produce(topic, b"b").error_code
    # The request names no transactional id.
    assert raw.produce(topic, batch([b"c"], producer=own, sequence=1, attributes=TRANSACTIONAL), 0).error_code
    producer.id = own
    assert producer.on_new_connection(producer.commit) == 0
    assert producer.raw.values(topic) == [b"a"]
