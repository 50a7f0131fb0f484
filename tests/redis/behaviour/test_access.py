"""Users, rights and TLS hold for Redis's clients as they do for gRPC."""

import contextlib

import pytest
from resp import Client, Error, refused, request
from support import PASSWORD, Site, wait_for

pytestmark = pytest.mark.differs

# All that each right allows on the list `{l}`, the stream `{s}` and its group `g`. Every right includes `watch`.
COMMANDS = {
    "watch": "LLEN {l}, XLEN {s}, TYPE {l}, EXISTS {l}, TTL {l}, XPENDING {s} g, XINFO GROUPS {s}, "
    "XINFO CONSUMERS {s} g",
    "publish": "RPUSH {l} a, RPUSHX {l} a, XADD {s} * n 1",
    "peek": "LRANGE {l} 0 0, LINDEX {l} 0, XRANGE {s} - +, XREVRANGE {s} + -, XREAD STREAMS {s} 0, XINFO STREAM {s}",
    "consume": "LPOP {l}, BRPOP {l} 0, LMPOP 1 {l} LEFT, XREADGROUP GROUP g c STREAMS {s} >, XACK {s} g 1-1, "
    "XCLAIM {s} g c 0 1-1, XAUTOCLAIM {s} g c 0 0",
    "operate": "XGROUP SETID {s} g 0, XGROUP DELCONSUMER {s} g c, XDEL {s} 1-1, XTRIM {s} MAXLEN 0, LREM {l} 1 a, "
    "LTRIM {l} 1 -1, XGROUP CREATE {s} h 0, XGROUP DESTROY {s} g",
    "configure": "EXPIRE {l} 1000, DEL {l} {s}",
}


@pytest.fixture(scope="module")
def closed(tmp_path_factory):
    """A site that requires a login, but not TLS."""
    with Site(tmp_path_factory.mktemp("closed"), "redis.allow_flush = true", redis=True) as site:
        site.require_login()
        yield site


@pytest.fixture
def log_in(closed):
    """Opens a connection with TLS, and gives it these arguments of `AUTH`, if any."""
    with contextlib.ExitStack() as opened:

        def log_in(*secret, certificate=None):
            client = opened.enter_context(Client(closed.node, tls=closed.tls(certificate)))
            assert not secret or client("AUTH", *secret) == "OK"
            return client

        yield log_in


@pytest.fixture
def admin(closed, log_in):
    return log_in(closed.env["TICKETRAIL_TOKEN"])


def round_trip(r, key):
    assert r.pipeline(f"LPUSH {key} hello", f"RPOP {key}") == [1, "hello"]


def test_a_password_logs_in_and_a_wrong_one_reveals_no_user(closed, log_in):
    closed.user("ada", "--password")
    round_trip(log_in("ada", PASSWORD), "ada")
    wrong, unknown, after = log_in().pipeline("AUTH ada wrong", "AUTH nobody wrong", "LLEN ada")
    assert (wrong, wrong.text, after) == (Error("WRONGPASS"), unknown.text, Error("NOAUTH"))
    assert PASSWORD not in closed.node.log()


def test_a_token_logs_in_alone_under_any_name_and_in_hello(closed, log_in):
    token = closed.user("billing")
    for secret in ([token], ["billing", token], ["default", token]):
        round_trip(log_in(*secret), "billing")
    r = log_in()
    assert r("HELLO 3 AUTH default", token)["proto"] == 3
    round_trip(r, "billing")
    assert r.pipeline("RESET", "LLEN billing") == ["RESET", Error("NOAUTH")]


def test_a_certificate_logs_in(closed, log_in):
    closed.cli("certificate", "client", "shipping")
    closed.user("shipping", "--certificate", "shipping")
    round_trip(log_in(certificate="shipping"), "shipping")


def test_nothing_is_served_before_the_login(log_in):
    commands = ["PING", "HELLO 3", "INFO", "KEYS *", "LPUSH jobs a", "BLPOP jobs 0", "FLUSHALL"]
    assert log_in().pipeline(*commands) == [Error("NOAUTH")] * len(commands)


def test_a_secret_needs_tls(closed):
    with Client(closed.node) as r, pytest.raises(Error, match="rediss://"):
        r("AUTH", closed.user("careless"))


@pytest.mark.parametrize("right", COMMANDS)
def test_each_command_needs_its_right(closed, log_in, admin, right):
    name = f"may-{right}"
    r, keys = log_in(closed.user(name, rights=right)), {"l": f"{name}.list", "s": f"{name}.stream"}
    admin.pipeline("RPUSH {l} a a a a a".format(**keys), "XGROUP CREATE {s} g 0 MKSTREAM".format(**keys))
    for needed in sorted(COMMANDS, key=right.__eq__):
        for command in COMMANDS[needed].format(**keys).split(", "):
            (answer,) = r.pipeline(command)
            assert not isinstance(answer, Error) if needed in (right, "watch") else answer == Error("NOPERM"), command
    if right == "watch":
        for needed, command in [("operate", "LREM {l} 1 a"), ("peek", "LPOS {l} a")]:
            with refused("NOPERM", needed):
                r(command.format(**keys))


def test_a_transaction_that_may_not_create_its_target_removes_nothing(closed, log_in, admin):
    r = log_in(closed.user("mover", rights="publish,consume,operate"))
    admin("RPUSH mover.working a b")
    for command in ["RPUSH mover.new a", "RPOPLPUSH mover.working mover.new"]:
        answer = r.multi("LPOP mover.working", command)
        assert answer == Error("EXECABORT") and "NOPERM" in answer.text
    assert r("LLEN mover.working") == 2


def test_a_command_that_does_two_things_needs_both_rights(closed, log_in, admin):
    r = log_in(closed.user("clerk", rights="publish,consume"))
    admin.pipeline("RPUSH clerk.list a", "XADD clerk.stream * n 1", "RPUSH foreign a")
    for right, command in [
        ("configure", "RPUSH clerk.new a"),
        ("configure", "XADD clerk.new * n 1"),
        ("operate", "XADD clerk.stream MAXLEN 0 * n 2"),
        ("publish", "LMOVE clerk.list foreign LEFT RIGHT"),
        ("consume", "LMOVE foreign clerk.list LEFT RIGHT"),
    ]:
        with refused("NOPERM", right):
            r(command)
    assert admin.pipeline("EXISTS clerk.new", "XLEN clerk.stream", "LLEN clerk.list", "LLEN foreign") == [0, 1, 1, 1]


def test_a_user_reaches_no_other_key_and_no_other_database(closed, log_in, admin):
    r = log_in(closed.user("nosy"))
    admin("RPUSH secret a")
    r("RPUSH nosy a")
    assert r.pipeline("KEYS *", "SCAN 0 COUNT 1000", "LLEN secret") == [["nosy"], ["0", ["nosy"]], Error("NOPERM")]
    assert r.multi("RPUSH nosy b", "LPOP secret") in (Error("EXECABORT"), [2, Error("NOPERM")])
    assert r.pipeline("FLUSHALL", "SELECT 5", "RPUSH nosy a")[2] == Error("NOPERM")
    assert admin("LLEN secret") == 1
    assert "db5" not in closed.cli("namespace", "list")


def waiting(client, key):
    """The metrics need a login here, so this takes an answer as the sign that the call behind it was read."""
    client.send(request("LLEN", key) + request("BLPOP", key, 0))
    assert client.answer() == 0
    return client


def test_a_disabled_user_loses_its_blocked_and_idle_connections(closed, log_in):
    token = closed.user("gone")
    idle, waiter = log_in(token), waiting(log_in(token), "gone")
    closed.cli("user", "disable", "gone")
    # The blocked call may get its error first.
    with contextlib.suppress(ConnectionError), refused("NOAUTH"):
        waiter.answer()
    for client in (waiter, idle):
        with pytest.raises(ConnectionError):
            client.answer()
    with refused("WRONGPASS"):
        log_in(token)


def test_an_open_cluster_takes_any_password_until_it_requires_tls(tmp_path):
    def has_ended(client):
        with contextlib.suppress(Error, ConnectionError):
            return not client("PING")
        return True

    with Site(tmp_path, redis=True) as site, Client(site.node) as plain, Client(site.node, tls=site.tls()) as safe:
        site.become_admin()
        assert plain.pipeline("AUTH default anything", "CLIENT SETNAME old-mailer") == ["OK", "OK"]
        round_trip(plain, "mail")
        assert "old-mailer" in site.cli("cluster", "tls")
        site.cli("cluster", "tls", "require", "--force")
        wait_for(lambda: has_ended(plain))
        with Client(site.node) as late, pytest.raises(Error, match="requires TLS"):
            late("PING")
        round_trip(safe, "mail")
