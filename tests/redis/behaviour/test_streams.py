"""Streams and their groups. `differential` has the many forms of each command."""

import time

import pytest
from resp import Client, Error, as_map, refused
from support import wait_for


@pytest.fixture
def ids(r):
    """The stream `orders` has five entries, and the group `billing` has read none."""
    r("XGROUP CREATE orders billing 0 MKSTREAM")
    return r.pipeline(*(f"XADD orders * n {number}" for number in range(5)))


def ids_of(entries):
    return [entry[0] for entry in entries]


def read(r, consumer, count=9, after=">", group="billing"):
    streams = r(f"XREADGROUP GROUP {group} {consumer} COUNT {count} STREAMS orders {after}")
    return ids_of(dict(streams)["orders"]) if streams else []


def pending(r):
    """The id, the consumer and the deliveries of each pending entry."""
    return [(entry, consumer, count) for entry, consumer, _, count in r("XPENDING orders billing - + 99")]


def test_an_entry_keeps_its_fields_in_their_order(r):
    for fields in (["item", ""], ["z", "1", "body", "2", "a", "3"], ["größe", "7", "colour", "red"]):
        entry = r("XADD orders *", *fields)
        assert r("XRANGE orders", entry, entry) == [[entry, fields]]


def test_a_value_is_any_bytes(r):
    values = [bytes(range(256)), b"\xff" * 100_000]
    r("XADD orders * first", values[0], "second", values[1])
    ((_, fields),) = r("XRANGE orders - +")
    assert [value.encode(errors="surrogateescape") for value in fields[1::2]] == values


@pytest.mark.differs
def test_an_id_is_the_time_and_the_offset_also_after_deletions(r, ids):
    r.pipeline(f"XDEL orders {ids[4]}", "XTRIM orders MAXLEN 0")
    times, offsets = zip(*(map(int, entry.split("-")) for entry in [*ids, r("XADD orders * n 5")]), strict=True)
    assert offsets == (0, 1, 2, 3, 4, 5)
    assert list(times) == sorted(times) and abs(times[0] / 1000 - time.time()) < 60


def test_readers_pass_over_deleted_entries(r, ids):
    assert r.pipeline(f"XDEL orders {ids[0]} {ids[2]} {ids[2]} 1-1", "XLEN orders") == [2, 3]
    kept = [ids[1], ids[3], ids[4]]
    assert ids_of(r("XRANGE orders - +")) == read(r, "ada") == kept
    assert ids_of(r(f"XREVRANGE orders ({ids[4]} - COUNT 2")) == [ids[3], ids[1]]
    assert ids_of(dict(r(f"XREAD COUNT 1 STREAMS orders {ids[1]}"))["orders"]) == [ids[3]]


def test_a_trim_takes_the_oldest_entries_and_leaves_the_stream(r, ids):
    assert r.pipeline("XTRIM orders MAXLEN 4", f"XTRIM orders MINID {ids[3]}") == [1, 2]
    newest = r("XADD orders MAXLEN 2 * n 5")
    assert ids_of(r("XRANGE orders - +")) == [ids[4], newest]
    assert r.pipeline("XTRIM orders MAXLEN 0", "XLEN orders", "TYPE orders") == [2, 0, "stream"]
    assert as_map(r("XINFO STREAM orders"))["last-generated-id"] == newest


@pytest.mark.differs
def test_an_approximate_trim_is_exact(r, ids):
    assert r("XTRIM orders MAXLEN ~ 2") == 3


def test_each_group_gets_every_entry_and_shares_them_among_its_consumers(r, ids):
    r(f"XGROUP CREATE orders shipping {ids[2]}")
    assert [read(r, "ada", 2), read(r, "bob"), read(r, "ada")] == [ids[:2], ids[2:], []]
    assert read(r, "ada", group="shipping") == ids[3:]


def test_an_entry_is_pending_until_anybody_acknowledges_it(r, connect, ids):
    worker = connect()
    read(worker, "ada", 2)
    worker.leave()
    assert r("XPENDING orders billing") == [2, ids[0], ids[1], [["ada", "2"]]]
    assert read(r, "bob", 1) == [ids[2]]
    assert r(f"XACK orders billing {ids[0]} {ids[0]} {ids[4]}") == 1
    assert read(r, "ada", after="0") == [ids[1]]
    assert pending(r) == [(ids[1], "ada", 2), (ids[2], "bob", 1)]
    (group,) = map(as_map, r("XINFO GROUPS orders"))
    assert [group[name] for name in ("consumers", "pending", "last-delivered-id", "lag")] == [2, 2, ids[2], 2]


def test_noack_leaves_nothing_pending(r, ids):
    r("XREADGROUP GROUP billing ada COUNT 2 NOACK STREAMS orders >")
    assert pending(r) == []
    assert read(r, "ada") == ids[2:]


def test_a_claim_takes_only_what_is_idle_long_enough(r, ids):
    read(r, "ada", 2)
    assert r(f"XCLAIM orders billing bob 3600000 {ids[0]}") == []
    assert wait_for(lambda: r(f"XCLAIM orders billing bob 50 {ids[0]}")) == [[ids[0], ["n", "0"]]]
    assert pending(r) == [(ids[0], "bob", 2), (ids[1], "ada", 1)]


def test_autoclaim_goes_through_the_pending_entries_and_names_the_deleted(r, ids):
    read(r, "ada", 3)
    r(f"XDEL orders {ids[1]}")
    assert r("XAUTOCLAIM orders billing bob 0 0 COUNT 2 JUSTID") == [ids[2], [ids[0]], [ids[1]]]
    assert r(f"XAUTOCLAIM orders billing bob 0 {ids[2]}") == ["0-0", [[ids[2], ["n", "2"]]], []]
    assert pending(r) == [(ids[0], "bob", 1), (ids[2], "bob", 2)]


def test_an_entry_that_is_claimed_often_is_never_given_up(r, ids):
    read(r, "ada", 1)
    r.pipeline(*[f"XCLAIM orders billing ada 0 {ids[0]}"] * 30)
    assert pending(r) == [(ids[0], "ada", 31)]


def test_a_read_or_claim_that_gets_nothing_creates_no_consumer(r, ids):
    read(r, "ada")
    assert read(r, "polls") == []
    assert r("XREADGROUP GROUP billing waits BLOCK 1 STREAMS orders >") is None
    assert r(f"XCLAIM orders billing claims 3600000 {ids[0]}") == []
    assert read(r, "rereads", after="0") == []
    assert [as_map(one)["name"] for one in r("XINFO CONSUMERS orders billing")] == ["ada", "rereads"]


@pytest.mark.slow
@pytest.mark.differs
@pytest.mark.timeout(1800)
def test_idle_names_make_room_and_shut_out_no_consumer(new_cluster):
    cluster, names_max = new_cluster(), 100_000
    with Client(cluster.nodes[0]) as r:
        r.pipeline("XGROUP CREATE orders billing 0 MKSTREAM", "XADD orders * n 1", "XADD orders * item pen")
        read(r, "ada", 1)
        for first in range(0, names_max + 1000, 1000):
            assert set(r.pipeline(*(f"XGROUP CREATECONSUMER orders billing c{first + n}" for n in range(1000)))) == {1}
        (group,) = map(as_map, r("XINFO GROUPS orders"))
        assert (group["consumers"], [consumer for _, consumer, _ in pending(r)]) == (names_max, ["ada"])
    assert "pen" in cluster.cli("consume", "orders", "--group", "billing", "--count", "1", "--ack").stdout


def test_a_deleted_consumer_takes_its_pending_entries_along(r, ids):
    read(r, "ada", 2)
    assert r("XGROUP DELCONSUMER orders billing ada") == 2
    assert (pending(r), r("XINFO CONSUMERS orders billing"), read(r, "bob")) == ([], [], ids[2:])


def test_setid_backwards_replays_and_keeps_the_earlier_pending_entries(r, ids):
    read(r, "ada")
    r(f"XGROUP SETID orders billing {ids[2]}")
    assert read(r, "bob") == ids[3:]
    assert read(r, "ada", after="0") == ids[:3]
    assert r(f"XACK orders billing {ids[0]}") == 1


def test_setid_to_the_end_skips_the_backlog_and_keeps_the_pending_entries(r, ids):
    r("XREADGROUP GROUP billing ada COUNT 2 STREAMS orders >")
    r("XGROUP SETID orders billing $")
    assert r("XREADGROUP GROUP billing bob STREAMS orders >") is None
    assert r("XAUTOCLAIM orders billing bob 0 0 JUSTID")[1] == ids[:2]
    assert r(f"XACK orders billing {ids[0]} {ids[1]}") == 2


def test_errors_begin_with_the_words_that_programs_look_for(r, ids):
    with refused("BUSYGROUP", "BUSYGROUP Consumer Group name already exists"):
        r("XGROUP CREATE orders billing $")
    with refused("ERR", "MKSTREAM"):
        r("XGROUP CREATE missing billing $")
    with refused("ERR", "no such key"):
        r("XINFO GROUPS missing")
    for names in ("orders missing", "missing billing"):
        stream, group = names.split()
        commands = [f"XREADGROUP GROUP {group} ada STREAMS {stream} >", f"XAUTOCLAIM {names} ada 0 0"]
        assert r.pipeline(*commands, f"XPENDING {names}", f"XACK {names} 1-1") == [Error("NOGROUP")] * 3 + [0]


@pytest.mark.differs
def test_what_a_stream_cannot_do_is_refused_and_changes_nothing(r, ids):
    commands = [
        "XADD orders 9999999999999-0 n 5",
        "XADD orders 9999999999999-* n 5",
        "XADD new 1-1 n 5",
        "XADD orders * n 5 n 6",
        "XSETID orders 9999999999999-0",
        f"XCLAIM orders billing ada 0 {ids[0]} FORCE",
        f"XCLAIM orders billing ada 0 {ids[0]} LASTID {ids[4]}",
        "XGROUP CREATE orders shipping 0 ENTRIESREAD 3",
        "XINFO STREAM orders FULL",
    ]
    assert dict(zip(commands, r.pipeline(*commands), strict=True)) == dict.fromkeys(commands, Error("UNSUPPORTED"))
    assert (r("KEYS *"), len(r("XINFO GROUPS orders")), read(r, "ada")) == (["orders"], 1, ids)


def test_walrus_creates_a_stream_by_an_empty_entry_that_it_deletes(r):
    r("XDEL new", r("XADD new 0-1", "", ""))
    assert r.pipeline("XLEN new", "XGROUP CREATE new g 0") == [0, "OK"]
    r("XADD new * n 1")
    with refused("ERR", "equal or smaller"):
        r("XADD new 0-1", "", "")


@pytest.mark.slow
@pytest.mark.parametrize("protocol", [2])
def test_the_deletion_of_a_large_stream_spares_what_is_added_after_it(r):
    # Unlike commands are stored one by one, and many of those are freed in steps.
    r.pipeline(*["XADD large * n 1", "XADD large NOMKSTREAM * n 22"] * 6000)
    r("EXPIRE large 1000")
    deleted, entry = r.multi("DEL large", "XADD large * n new")
    assert (deleted, r("XRANGE large - +"), r("TTL large")) == (1, [[entry, ["n", "new"]]], -1)
