"""The rules of the classic group protocol, call by call. The members of a group use different nodes."""

import itertools
import time

import pytest
from batches import batch, numbers
from members import Member, form
from raw import Error, ok
from support import wait_for


@pytest.fixture
def member(cluster, connect, group, topic):
    nodes = itertools.cycle(cluster.nodes)
    return lambda **options: Member(connect(next(nodes)), group, topic, **options)


def test_a_rebalance_step_by_step(raw, member, group, topic):
    (old,), new = form(member(assignors=["sticky", "range"])), member()
    new.begin_join()
    old.wait_for_rebalance()
    assert raw.describe_group(group).group_state == "PreparingRebalance"
    assert old.commit(1) == 0

    leaders, followers = ok(old.join()), ok(new.joined())
    for answer in (leaders, followers):
        assert (answer.generation_id, answer.leader, answer.protocol_name) == (2, old.id, "range")
    assert {one.member_id: one.metadata for one in leaders.members} == dict.fromkeys([old.id, new.id], old.subscription)
    assert followers.members == []
    assert raw.describe_group(group).group_state == "CompletingRebalance"
    assert old.commit(2) == Error.REBALANCE_IN_PROGRESS

    assert [ok(old.sync({new.id: b"all"})).assignment, ok(new.sync()).assignment] == [b"", b"all"]
    assert (old.heartbeat(), new.heartbeat(), raw.position(group, topic)) == (0, 0, 1)
    old.generation = 1
    assert old.commit(1) == old.commit(3) == old.heartbeat() == old.sync().error_code == Error.ILLEGAL_GENERATION
    assert raw.position(group, topic) == 1


def test_only_members_commit_while_there_are_any(raw, member, group, topic):
    leaves, stays = form(member(), member())
    ok(leaves.leave())
    assert leaves.commit(1) == leaves.heartbeat() == leaves.leave().error_code == Error.UNKNOWN_MEMBER_ID
    stays.wait_for_rebalance()
    assert ok(stays.join()).leader == stays.id
    ok(stays.sync())
    assert raw.commit(group, topic, 1).error_code == Error.UNKNOWN_MEMBER_ID
    assert raw.position(group, topic) == -1
    ok(stays.leave())
    assert stays.commit(1) == Error.UNKNOWN_MEMBER_ID
    ok(raw.commit(group, topic, 1))


def test_a_repeated_join_of_a_follower_causes_no_rebalance(member):
    leader, follower = form(member(), member())
    assert ok(follower.join()).generation_id == leader.generation
    assert (ok(follower.sync()).assignment, leader.heartbeat()) == (follower.id.encode(), 0)


def test_a_follower_stops_waiting_for_a_leader_that_leaves(member):
    leader, follower = form(member(), member())
    leader.send_join()
    follower.wait_for_rebalance()
    ok(follower.join())
    ok(leader.joined())
    follower.send_sync()
    ok(leader.leave())
    assert follower.raw.receive().error_code == Error.REBALANCE_IN_PROGRESS


def test_a_refused_join_disturbs_nobody(raw, member, topic):
    (first,) = form(member())
    for joiner, error in [
        (member(assignors=["other"]), Error.INCONSISTENT_GROUP_PROTOCOL),
        (member(assignors=[]), Error.INCONSISTENT_GROUP_PROTOCOL),
        (member(protocol_type="connect"), Error.INCONSISTENT_GROUP_PROTOCOL),
        (member(session_timeout_ms=0), Error.INVALID_SESSION_TIMEOUT),
        (member(session_timeout_ms=2**31 - 1), Error.INVALID_SESSION_TIMEOUT),
        (Member(raw, "", topic), Error.INVALID_GROUP_ID),
    ]:
        assert (joiner.join().error_code, first.heartbeat()) == (error, 0)


@pytest.mark.parametrize("restarted", [0, 1], ids=["leader", "follower"])
def test_a_static_member_returns_without_a_rebalance_and_fences_its_old_process(member, restarted):
    members = form(member(instance="a"), member(instance="b"))
    old, other = members[restarted], members[1 - restarted]
    new = member(instance=old.instance)
    answer = ok(new.join())
    assert answer.generation_id == old.generation and (answer.leader != new.id or answer.skip_assignment)
    assert ok(new.sync()).assignment == old.id.encode()
    assert old.commit(1) == old.heartbeat() == old.join().error_code == Error.FENCED_INSTANCE_ID
    assert new.commit(1) == other.heartbeat() == 0
    # A tool removes it by its instance id alone.
    ok(member(instance=old.instance).leave())
    other.wait_for_rebalance()


@pytest.mark.slow
@pytest.mark.parametrize("instance", [None, "static"])
def test_a_silent_member_is_removed_after_its_session_timeout(member, instance):
    began = time.monotonic()
    alive, silent = form(member(session_timeout_ms=6000), member(session_timeout_ms=8000, instance=instance))
    alive.wait_for_rebalance()
    assert time.monotonic() - began >= 8
    assert [one.member_id for one in ok(alive.join()).members] == [alive.id]
    assert silent.commit(1) == Error.UNKNOWN_MEMBER_ID


@pytest.mark.slow
def test_commits_keep_a_session_alive_without_heartbeats(member):
    busy, silent = form(member(session_timeout_ms=3000), member(session_timeout_ms=8000))

    def has_outlived_the_other():
        assert busy.commit(1) == 0
        return silent.id not in [one.member_id for one in busy.raw.describe_group(busy.group).members]

    wait_for(has_outlived_the_other)


@pytest.mark.slow
def test_a_join_outwaits_its_own_session_for_a_member_that_does_not_join_again(member):
    (busy,) = form(member(rebalance_timeout_ms=9000))
    new, began = member(rebalance_timeout_ms=1000, session_timeout_ms=6000), time.monotonic()
    assert [one.member_id for one in ok(new.join()).members] == [new.id]
    assert time.monotonic() - began >= 8.5
    assert busy.commit(1) == Error.UNKNOWN_MEMBER_ID


@pytest.mark.slow
def test_a_new_group_waits_for_more_members(new_cluster, connect):
    (node,) = new_cluster(kafka={"initial_rebalance_delay_ms": None}).nodes
    members = [Member(connect(node), "billing", "events") for _ in range(3)]
    for one in members:
        one.begin_join()
    assert [ok(one.joined()).generation_id for one in members] == [1, 1, 1]


def test_a_position_may_be_anywhere_and_has_a_text(raw, group, topic):
    for offset, text in [(0, ""), (2**62, "ahead"), (3, "ä" * 2048), (3, "only the text is new")]:
        ok(raw.commit(group, topic, offset, text=text))
        found = [(one.committed_offset, one.metadata) for one in raw.positions(group, topic, [0, 1])]
        assert found == [(offset, text), (-1, "")]
    assert raw.commit(group, topic, 1, text="a" * 4097).error_code == Error.OFFSET_METADATA_TOO_LARGE
    for where, partition in [(topic, 3), (topic, -1), ("missing", 0)]:
        assert raw.commit(group, where, 1, partition).error_code == Error.UNKNOWN_TOPIC_OR_PARTITION
    ok(raw.delete(topic))
    assert raw.position(group, topic) == raw.position(group, raw.create(topic)) == -1


def test_an_idle_member_hardly_writes_to_the_log(member):
    (idle,) = form(member())
    before = idle.raw.node.metric("raft_last_log_index")
    for _ in range(50):
        assert idle.commit(1) == idle.heartbeat() == 0
    assert idle.raw.node.metric("raft_last_log_index") - before < 25


def test_tools_delete_only_what_no_member_uses(raw, client, member, group, topic):
    other = raw.create(f"{topic}-other")
    for where in (topic, other):
        ok(raw.commit(group, where, 1))
    (reader,) = form(member())
    assert raw.delete_group(group).error_code == Error.NON_EMPTY_GROUP
    assert raw.delete_position(group, topic).error_code == Error.GROUP_SUBSCRIBED_TO_TOPIC
    ok(raw.delete_position(group, other))
    assert (raw.position(group, topic), raw.position(group, other)) == (1, -1)
    ok(reader.leave())
    assert raw.describe_group(group).group_state == "Empty"
    ok(raw.delete_group(group))
    assert (raw.position(group, topic), client.list_groups(topic)) == (-1, [])
    assert raw.describe_group(group).group_state == "Dead"
    assert raw.delete_group(group).error_code == Error.GROUP_ID_NOT_FOUND


def test_our_tools_move_and_delete_a_group_without_members(cluster, raw, client, member, group, topic):
    for partition in (0, 1, 0):
        ok(raw.produce(topic, batch(numbers(10)), partition))
    (reader,) = form(member())
    assert (reader.commit(5), client.get_group(topic, group).lag) == (0, 15)
    assert "QUEUE_IN_USE" in cluster.cli("group", "seek", topic, group, "--to=13", "--yes", check=False).stderr
    ok(reader.leave())
    client.seek_group(topic, group, 13)
    assert [raw.position(group, topic, p) for p in range(3)] == [10, 3, 0]
    assert client.get_group(topic, group).lag == 17
    client.delete_group(topic, group)
    assert raw.position(group, topic) == -1


@pytest.mark.slow
def test_positions_expire_by_a_setting_unless_their_group_has_members(new_cluster, connect):
    raw = connect(*new_cluster(kafka={"position_retention_ms": 1000}).nodes)
    (reader,) = form(Member(raw, "used", topic := raw.create("events")))
    assert reader.commit(1) == raw.commit("unused", topic, 1).error_code == 0
    wait_for(lambda: raw.position("unused", topic) == -1)
    assert raw.position("used", topic) == 1


@pytest.mark.slow
def test_a_repeated_commit_keeps_a_position_from_expiring(new_cluster, connect):
    raw = connect(*new_cluster(kafka={"position_retention_ms": 5000}).nodes)
    # No member subscribes to the topic, so only the commits keep its position.
    (member,) = form(Member(raw, "used", raw.create("other")))
    member.topic = topic = raw.create("events")
    assert member.commit(1) == raw.commit("unused", topic, 1).error_code == 0

    def unused_has_expired():
        has_expired = raw.position("unused", topic) == -1
        assert (raw.position("used", topic), member.commit(1)) == (1, 0)
        return has_expired

    wait_for(unused_has_expired)


@pytest.mark.parametrize("offset", [-2, -1])
def test_a_negative_offset_resets_a_group(cluster, raw, topic, group, offset):
    ok(raw.produce(topic, batch(numbers(3))))
    for one in (2, offset):
        ok(raw.commit(group, topic, one))
    assert raw.position(group, topic) == offset
    assert cluster.cli("group", "show", topic, group).stdout.count("no commit") == 3


def test_a_position_keeps_its_leader_epoch_unless_that_is_of_another_cluster(raw, topic, group):
    for epoch, kept in [(0, 0), (7, -1), (0, 0), (-1, -1)]:
        part = {"partition_index": 0, "committed_offset": 1, "committed_leader_epoch": epoch}
        raw.call("OffsetCommit", group_id=group, topics=[{"name": topic, "partitions": [part]}])
        assert raw.positions(group, topic, [0])[0].committed_leader_epoch == kept
