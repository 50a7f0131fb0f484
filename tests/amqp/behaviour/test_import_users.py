"""`ticketrail topology import --users`: programs keep their passwords, and are refused what RabbitMQ refuses them."""

import base64
import contextlib
import hashlib
import json

import pika
import pytest
from pika.exceptions import AMQPConnectionError, ChannelClosedByBroker
from support import Site

pytestmark = pytest.mark.differs

VHOST = "moved"
DEAD_LETTERS = {"x-dead-letter-exchange": "", "x-dead-letter-routing-key": "jobs.XQ"}
# RabbitMQ 3.10.8 has written this hash of the password `guest`.
REAL_HASH = "BScgMsbei6giHVw7U1Cj4p1IrifiTSGbPjJTZ8yirCuHUz0+"
# The algorithm of each user's password, and its permissions: configure, write and read.
USERS = {
    "owner": ("sha256", ".*", ".*", ".*"),
    "shop": ("sha512", "^orders.*", "^orders.*", "^orders.*"),
    "sensor": ("md5", "", "^(orders|events)$", ""),
    "reader": ("sha256", "", "", "^orders"),
    "dramatiq": ("sha256", "^jobs", r"^(jobs.*|amq\.default)$", "^jobs"),
    "regional": ("sha256", "", "^(orders|events)$", ""),
}
# What a user tries, and whether both brokers allow it.
ATTEMPTS = [
    ("owner", True, "queue_purge", "secret"),
    ("shop", True, "queue_declare", "orders.late", False, True),
    ("shop", True, "queue_bind", "orders.late", "orders"),
    ("shop", True, "basic_publish", "orders", "", b""),
    ("shop", True, "basic_get", "orders.late"),
    ("shop", False, "queue_declare", "other", False, True),
    ("shop", False, "queue_bind", "orders.late", "events"),
    ("shop", False, "basic_publish", "", "secret", b""),
    ("shop", False, "basic_get", "secret"),
    ("sensor", True, "basic_publish", "events", "us.1", b""),
    ("sensor", False, "basic_publish", "", "orders.new", b""),
    ("sensor", False, "exchange_delete", "events"),
    ("reader", True, "basic_get", "orders.new"),
    ("reader", False, "queue_bind", "orders.new", "orders"),
    ("reader", False, "basic_publish", "orders", "", b""),
    ("reader", False, "queue_delete", "orders.new"),
    ("dramatiq", True, "queue_declare", "jobs", False, True, False, False, DEAD_LETTERS),
    ("dramatiq", True, "basic_publish", "", "jobs", b""),
    ("dramatiq", True, "basic_publish", "", "secret", b""),
    ("dramatiq", True, "queue_purge", "jobs"),
    ("dramatiq", False, "basic_publish", "events", "", b""),
    ("dramatiq", False, "queue_purge", "secret"),
    ("regional", True, "basic_publish", "orders", "", b""),
    ("regional", False, "basic_publish", "events", "us.1", b""),
]


def user(name, algorithm="sha256", **more):
    digest = hashlib.new(algorithm, f"salt{name}-pw".encode()).digest()
    hashed = base64.b64encode(b"salt" + digest).decode()
    algorithm = f"rabbit_password_hashing_{algorithm}"
    return {"name": name, "password_hash": hashed, "hashing_algorithm": algorithm, "tags": [], **more}


def export(*more_users):
    common = {"vhost": VHOST, "durable": True, "auto_delete": False, "arguments": {}}
    return {
        "vhosts": [{"name": VHOST}],
        "users": [*(user(name, algorithm) for name, (algorithm, *_) in USERS.items()), *more_users],
        "permissions": [
            {"user": name, "vhost": VHOST, "configure": configure, "write": write, "read": read}
            for name, (_, configure, write, read) in USERS.items()
        ],
        "topic_permissions": [{"user": "regional", "vhost": VHOST, "exchange": "events", "write": "^eu", "read": ""}],
        "queues": [{"name": name, **common} for name in ("orders.new", "secret")],
        "exchanges": [{"name": "orders", "type": "fanout", **common}, {"name": "events", "type": "topic", **common}],
    }


def check_attempts(node, **parameters):
    with contextlib.ExitStack() as stack:
        connections = {
            name: stack.enter_context(node.connect(VHOST, name, f"{name}-pw", **parameters)) for name in USERS
        }
        for name, is_allowed, method, *arguments in ATTEMPTS:
            channel, code = connections[name].channel(), None
            channel.confirm_delivery()
            try:
                getattr(channel, method)(*arguments)
            except ChannelClosedByBroker as closed:
                code = closed.reply_code
            assert code == (None if is_allowed else 403), (name, method, arguments)


def test_users_keep_their_passwords_and_gain_no_rights(tmp_path):
    definitions = export(
        user("boss", password_hash=REAL_HASH, tags=["administrator"]),
        *map(user, ["guest", "app", "ops", "a:b"]),
        user("device", password_hash=""),
    )
    with Site(tmp_path, "[users]\nanonymous_names = ['app']") as site:
        site.require_login()

        def run(*flags):
            return site.cli("topology", "import", "-", "--users", *flags, input=json.dumps(definitions))

        preview = json.loads(run("--dry-run", "--output=json"))
        assert "owner" not in site.cli("user", "list")
        done = json.loads(run("--output=json"))
        assert done == preview | {"applied": True}
        assert {one["name"] for one in done["users"]["created"]} == {*USERS, "boss"}
        assert json.loads(site.cli("user", "show", "boss", "--output=json"))["permissions"] == []

        tls = {"ssl_options": pika.SSLOptions(site.tls(), site.node.host)}
        check_attempts(site.node, **tls)
        site.cli("user", "allow", "boss", "watch", "*")
        site.connect("boss", "guest").close()
        for name, password in [("shop", "wrong"), ("ops", "ops-pw")]:
            with pytest.raises(AMQPConnectionError, match="403.*password"):
                site.node.connect(VHOST, name, password, **tls)
        with pytest.raises(AMQPConnectionError, match="403.*amqps://"):
            site.node.connect(VHOST, "shop", "shop-pw")

        again = run()
        assert again.endswith("nothing to create")
        for words in [
            "user `guest`: this name stands for",
            "user `app`: this name stands for",
            "user `ops`: it exists",
            "user `a:b`: a name must",
            "user `device`: it has no password hash",
            "user `boss`: its tag `administrator`",
            "user `regional`: write `^eu` on the topic exchange `events`",
            "ticketrail user allow shop operate 'orders*' --namespace moved",
        ]:
            assert words in again
        audit = site.cli("audit", "--action", "CreateUser", "--output=json")
        assert "password (imported as rabbitmq_md5)" in audit
        assert "password (imported)" in site.cli("user", "show", "sensor")
        shown = again + json.dumps(done) + audit + site.node.log()
        assert not any(one["password_hash"] in shown for one in definitions["users"] if one["password_hash"])


def test_strict_counts_users_and_their_permissions(new_cluster):
    cluster = new_cluster()

    def run(*users, read=".*"):
        allowed = {"user": "owner", "vhost": "/", "configure": ".*", "write": ".*", "read": read}
        file = json.dumps({"vhosts": [{"name": "/"}], "users": users, "permissions": [allowed]})
        return cluster.cli("topology", "import", "-", "--users", "--strict", input=file, check=False)

    owner = user("owner", tags=["administrator"])
    assert "it has no users" in run().stderr
    assert [run(owner, user("guest")).returncode for _ in range(2)] == [0, 0]
    assert run(owner, read="jobs$").returncode == 1
    assert run(owner, user("device", password_hash="")).returncode == 1


@pytest.mark.slow
def test_rabbitmq_allows_and_refuses_the_same(rabbitmq):
    status, answer = rabbitmq.api("/api/definitions", method="POST", body=export())
    assert status == 204, answer
    check_attempts(rabbitmq)
