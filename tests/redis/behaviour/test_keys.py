"""What programs and their tests do besides queueing: databases, expiry, deletions, scans and flushes."""

import time
from concurrent.futures import ThreadPoolExecutor

import pytest
from resp import Client, Error, as_map, refused
from support import objects, wait_for

FILLS = pytest.mark.parametrize("fill", ["RPUSH key a", "XADD key * n 1"], ids=["list", "stream"])


def test_hello_switches_the_protocol_and_reset_goes_back(r, protocol):
    hello = as_map(r("HELLO"))
    assert (hello["proto"], hello["mode"], hello["role"]) == (protocol, "standalone", "master")
    with refused("NOPROTO"):
        r("HELLO 4")
    assert isinstance(r("HELLO 3 SETNAME mailer"), dict)
    assert r.pipeline("CLIENT GETNAME", "RPUSH jobs a", "MULTI", "RESET") == ["mailer", 1, "OK", "RESET"]
    assert r.pipeline("CLIENT GETNAME", "EXISTS jobs", "ECHO hi") == [None, 0, "hi"]
    assert isinstance(r("HELLO"), list)
    assert (r("QUIT"), r.input.read()) == ("OK", b"")


def test_each_database_has_its_own_keys(r):
    r("RPUSH jobs a")
    answers = r.pipeline("SELECT -1", "SELECT 16", "LLEN jobs", "SELECT 0", "LLEN jobs")
    assert answers == [Error("ERR"), Error("ERR"), 1, "OK", 0]


def test_the_first_write_creates_the_namespace_of_a_database(r, cluster, database):
    def exists():
        return f"db{database}" in cluster.cli("namespace", "list").stdout.split()

    assert r.pipeline("LLEN jobs", "LPOP jobs", "KEYS *", "DEL jobs") == [0, None, [], 0]
    assert not exists()
    r("RPUSH jobs a")
    assert exists()


def test_database_0_is_the_namespace_of_the_settings(new_cluster):
    cluster = new_cluster(config="redis.namespace = 'shop'")
    wait_for(lambda: "the namespace of this setting does not exist" in cluster.log())
    with Client(cluster.leader()) as r, refused("UNSUPPORTED", "`shop`", "`ticketrail namespace create`"):
        r("RPUSH jobs a")
    cluster.create_vhost("shop")
    with Client(cluster.leader()) as r, cluster.client("shop") as client:
        r("RPUSH jobs a")
        assert client.stats("jobs").ready == 1


def test_del_counts_what_existed_and_takes_the_groups_along(r):
    r.pipeline("RPUSH jobs a", "XGROUP CREATE orders billing 0 MKSTREAM")
    assert r.pipeline("EXISTS jobs jobs orders none", "DEL jobs jobs none", "UNLINK orders") == [3, 1, 1]
    assert r.pipeline("KEYS *", "XGROUP CREATE orders billing 0 MKSTREAM") == [[], "OK"]


def test_a_scan_finds_each_key_that_fits(r):
    def scan(options):
        cursor, found = r(f"SCAN 0 COUNT 7 {options}")
        while cursor != "0":
            cursor, more = r(f"SCAN {cursor} COUNT 7 {options}")
            found += more
        return set(found)

    lists = {f"jobs:{number}" for number in range(30)}
    r.multi(*(f"RPUSH {key} a" for key in lists), "XADD {größe}/7 * n 1", "RPUSH emptied a", "LPOP emptied")
    assert scan("") == set(r("KEYS *")) == lists | {"{größe}/7"}
    assert scan("MATCH j?bs:*[^1-9]") == {"jobs:0", "jobs:10", "jobs:20"}
    assert scan("TYPE stream") == {"{größe}/7"}


@FILLS
def test_an_expiry_is_set_shown_and_taken_back(r, fill):
    assert r.pipeline("EXPIRE key 1000", "TTL key") == [0, -2]
    r(fill)
    for expire in ["EXPIRE key 1000", "PEXPIRE key 1000000", f"EXPIREAT key {int(time.time()) + 1000}"]:
        assert r.pipeline("TTL key", expire) == [-1, 1]
        assert 900 < r("TTL key") <= 1000 and 900_000 < r("PTTL key") <= 1_000_000
        assert r("PERSIST key") == 1
    assert r.pipeline("PEXPIREAT key 1", "EXISTS key") == [1, 0]


@FILLS
def test_a_time_in_the_past_takes_nothing_that_is_added_later(r, fill):
    *_, exists = r.pipeline(fill, "EXPIRE key -1 NX", fill, "EXISTS key")
    assert (exists, r("TTL key")) == (1, -1)


@FILLS
def test_a_key_expires_although_it_is_used(r, fill):
    def is_new_after_a_use():
        return r.multi(fill, "TTL key")[1] == -1

    r.multi(fill, "PEXPIRE key 200")
    wait_for(is_new_after_a_use)
    assert r("LLEN key" if "PUSH" in fill else "XLEN key") == 1


@pytest.mark.differs
def test_a_flush_needs_its_setting(r):
    r("RPUSH jobs a")
    for flush in ("FLUSHDB", "FLUSHALL"):
        with refused("UNSUPPORTED", "redis.allow_flush"):
            r(flush)
    assert r("LLEN jobs") == 1


def test_a_flush_deletes_only_what_redis_clients_created(new_cluster):
    cluster = new_cluster(config="redis.allow_flush = true")
    cluster.cli("queue", "create", "theirs")
    with Client(cluster.leader()) as r, Client(cluster.leader(), database=1) as other:
        r.pipeline("RPUSH theirs a", "RPUSH jobs a", "XGROUP CREATE orders billing 0 MKSTREAM")
        other("RPUSH jobs a")
        assert r.pipeline("FLUSHDB", "KEYS *") == ["OK", ["theirs"]]
        assert other("KEYS *") == ["jobs"]
        assert r.pipeline("FLUSHALL ASYNC", "LLEN theirs") == ["OK", 1]
        assert other("KEYS *") == []


@pytest.mark.slow
@pytest.mark.timeout(1800)
def test_lists_that_are_filled_and_emptied_leave_no_queue_and_no_audit_entry(new_cluster):
    cluster = new_cluster(3)
    node, audit = cluster.follower(), objects(cluster.cli, "audit")

    def ask_and_answer(first):
        with Client(node) as r:
            for number in range(first, 100_000, 50):
                assert r.pipeline(f"LPUSH reply:{number} a", f"RPOP reply:{number}") == [1, "a"]

    with ThreadPoolExecutor(50) as threads:
        list(threads.map(ask_and_answer, range(50)))
    wait_for(lambda: node.metric("queues") == 0, within=180)
    assert objects(cluster.cli, "audit") == audit
