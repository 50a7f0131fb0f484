"""Users, rights and TLS hold for AMQP as they do for gRPC."""

import contextlib
import http.client
import json

import pika
import pytest
from pika.credentials import ExternalCredentials
from pika.exceptions import AMQPConnectionError, AMQPError
from support import PASSWORD, PATIENCE_S, Site, get, ready, refused, wait_for

pytestmark = pytest.mark.differs


@pytest.fixture(scope="module")
def closed(tmp_path_factory):
    """A site that requires a login, but not TLS."""
    with Site(tmp_path_factory.mktemp("closed")) as site:
        site.require_login()
        yield site


def login_refused(words):
    return pytest.raises(AMQPConnectionError, match=f"403.*{words}")


def round_trip(connection, queue):
    with connection.channel() as channel:
        channel.queue_declare(queue, durable=True)
        channel.basic_publish("", queue, b"hello")
        assert get(channel, queue)[2] == b"hello"


def until_closed(connection):
    """Raises the error with which the connection, or one of its channels, ends."""
    wait_for(lambda: False, connection)


def test_a_password_logs_in_and_a_wrong_one_reveals_no_user(closed):
    closed.user("ada", "--password")
    round_trip(closed.connect("ada", PASSWORD), "ada")
    with login_refused("password") as wrong:
        closed.connect("ada", "wrong")
    with login_refused("password") as unknown:
        closed.connect("nobody", "wrong")
    assert str(wrong.value) == str(unknown.value)
    assert PASSWORD not in closed.node.log()


def test_a_token_is_a_password_under_any_name(closed):
    token = closed.user("billing")
    for name in ("billing", "guest"):
        round_trip(closed.connect(name, token), "billing")


def test_a_token_does_not_publish_in_the_name_that_came_with_it(closed):
    channel = closed.connect("ops", closed.user("forger")).channel()
    channel.queue_declare("forger")
    channel.confirm_delivery()
    with refused(406, "user_id"):
        channel.basic_publish("", "forger", b"", pika.BasicProperties(user_id="ops"))


def test_a_relay_that_may_impersonate_keeps_the_user_id(closed):
    token = closed.user("shovel")
    closed.cli("user", "allow", "shovel", "impersonate")
    channel = closed.connect("shovel", token).channel()
    channel.queue_declare("shovel")
    channel.confirm_delivery()
    channel.basic_publish("", "shovel", b"", pika.BasicProperties(user_id="ops"))
    assert get(channel, "shovel")[1].user_id == "ops"


def test_a_certificate_logs_in_on_both_ports(closed):
    closed.cli("certificate", "client", "shipping")
    with login_refused("belongs to no user"):
        closed.connect(certificate="shipping", credentials=ExternalCredentials())
    closed.user("shipping", "--certificate", "shipping")
    round_trip(closed.connect(certificate="shipping", credentials=ExternalCredentials()), "shipping")
    round_trip(closed.connect("guest", "guest", certificate="shipping"), "shipping")

    node, context = closed.node, closed.tls("shipping")
    api = http.client.HTTPSConnection(node.host, node.management_port, timeout=PATIENCE_S, context=context)
    with contextlib.closing(api):
        api.request("GET", "/api/whoami")
        assert json.load(api.getresponse())["name"] == "shipping"


def test_a_client_without_a_login_is_told_how_to_give_one(closed):
    with login_refused("requires authentication.*as the password"):
        closed.connect()
    with login_refused("requires authentication"):
        closed.connect(credentials=ExternalCredentials())
    assert closed.node.api("/api/queues")[0] == 401


def test_a_secret_needs_tls(closed):
    with login_refused("amqps://"):
        closed.node.connect("/", "careless", closed.user("careless"))


def test_a_virtual_host_needs_a_right_in_it(closed):
    token = closed.cli("user", "create", "stranger")
    with pytest.raises(AMQPConnectionError, match="530"):
        closed.connect("stranger", token)


@pytest.mark.slow
def test_a_user_has_no_more_connections_than_its_limit(closed):
    token = closed.user("single", "--max-connections", "1")
    with closed.connect("single", token), pytest.raises(AMQPConnectionError, match="`single`.*connection"):
        closed.connect("single", token)


def test_each_method_needs_its_right(closed):
    connection = closed.connect("clerk", closed.user("clerk", rights="watch"))
    closed.cli("queue", "create", "clerk")
    methods = [
        ("configure", lambda channel: channel.queue_declare("clerk.new")),
        ("publish", lambda channel: channel.basic_publish("", "clerk", b"")),
        ("consume", lambda channel: channel.basic_get("clerk", auto_ack=True)),
        ("consume", lambda channel: channel.basic_cancel(channel.basic_consume("clerk", print))),
        ("operate", lambda channel: channel.queue_purge("clerk")),
        ("configure", lambda channel: channel.queue_delete("clerk")),
    ]
    for right, method in methods:
        first, second = connection.channel(), connection.channel()
        first.confirm_delivery()
        second.confirm_delivery()
        with refused(403, right, "clerk"):
            method(first)
        closed.cli("user", "allow", "clerk", right, "clerk*")
        method(second)
        closed.cli("user", "disallow", "clerk", right)


def test_a_user_without_any_right_on_a_name_is_told_the_one_that_it_needs(closed):
    connection = closed.connect("novice", closed.user("novice", rights="watch"))
    for right, method in [
        ("watch", lambda channel: channel.queue_declare("theirs")),
        ("watch", lambda channel: channel.exchange_declare("theirs")),
        ("publish", lambda channel: channel.basic_publish("theirs", "", b"")),
        ("watch", lambda channel: channel.queue_bind("novice", "theirs")),
        ("consume", lambda channel: channel.basic_get("theirs")),
        ("operate", lambda channel: channel.queue_purge("theirs")),
        ("configure", lambda channel: channel.queue_delete("theirs")),
    ]:
        channel = connection.channel()
        channel.confirm_delivery()
        with refused(403, f"may not {right} "):
            method(channel)


def test_a_consumer_may_reply_but_not_publish(closed):
    asker = closed.connect("asker", closed.user("asker")).channel()
    replies = asker.queue_declare("", exclusive=True).method.queue
    server = closed.connect("server", closed.user("server", rights="consume")).channel()
    server.confirm_delivery()
    server.basic_publish("", replies, b"answer")
    assert get(asker, replies)[2] == b"answer"
    closed.cli("queue", "create", "server")
    with refused(403, "publish"):
        server.basic_publish("", "server", b"")


def test_a_refused_publish_creates_no_delay_queue(closed):
    admin = closed.connect("ops", closed.env["TICKETRAIL_TOKEN"]).channel()
    admin.exchange_declare("hasty.later", "x-delayed-message", arguments={"x-delayed-type": "fanout"})
    channel = closed.connect("hasty", closed.user("hasty", rights="consume")).channel()
    channel.confirm_delivery()
    with refused(403, "publish"):
        channel.basic_publish("hasty.later", "", b"", pika.BasicProperties(headers={"x-delay": 60_000}))
    assert "amq.delayed" not in closed.cli("queue", "list")


def test_the_counts_of_a_shared_server_named_queue_need_watch(closed):
    admin = closed.connect("ops", closed.env["TICKETRAIL_TOKEN"]).channel()
    queue = admin.queue_declare("").method.queue
    assert ready(admin, queue) == 0
    with refused(403, "watch"):
        ready(closed.connect("nosy", closed.user("nosy")).channel(), queue)


def test_watching_a_queue_does_not_postpone_its_expiry(closed):
    watcher = closed.connect("monitor", closed.user("monitor", rights="watch")).channel()
    admin = closed.connect("ops", closed.env["TICKETRAIL_TOKEN"]).channel()
    admin.queue_declare("monitor", arguments={"x-expires": 1000})
    with refused(404, "monitor"):
        wait_for(lambda: ready(watcher, "monitor") > 0)


def test_a_lost_right_ends_publishers_and_consumers(closed):
    token, held = closed.user("temp"), []
    publisher, consumer, watcher = (closed.connect("temp", token).channel() for _ in range(3))
    publisher.confirm_delivery()
    publisher.queue_declare("temp")
    publisher.basic_publish("", "temp", b"held")
    consumer.basic_consume("temp", lambda *delivery: held.append(delivery))
    wait_for(lambda: held, consumer.connection)

    closed.cli("user", "disallow", "temp", "publish,consume")
    with refused(403, "publish"):
        publisher.basic_publish("", "temp", b"late")
    with refused(403, "consume"):
        until_closed(consumer.connection)
    wait_for(lambda: ready(watcher, "temp") == 1)


@pytest.mark.parametrize("name", ["", "reader.own"])
def test_a_subscriber_ends_with_its_right_to_the_exchange(closed, name):
    user = "reader" if name else "listener"
    exchange, got = f"news-of-{user}", []
    channel = closed.connect(user, closed.user(user)).channel()
    closed.cli("exchange", "create", exchange, "--type=fanout")
    closed.cli("user", "allow", user, "consume", exchange)
    queue = channel.queue_declare(name, exclusive=True).method.queue
    channel.queue_bind(queue, exchange)
    channel.basic_consume(queue, lambda *delivery: got.append(delivery[3]), auto_ack=True)
    closed.cli("publish", "--exchange", exchange, "key", "allowed")
    wait_for(lambda: got, channel.connection)

    closed.cli("user", "disallow", user, "consume", exchange)
    closed.cli("publish", "--exchange", exchange, "key", "secret", check=False)
    with pytest.raises(AMQPError, match=exchange):
        until_closed(channel.connection)
    assert got == [b"allowed"]


@pytest.mark.parametrize(
    "command", [["disable"], ["delete", "--yes"], ["rotate", "--end-old=0s"]], ids=lambda it: it[0]
)
def test_an_idle_connection_ends_with_its_login(closed, command):
    name = f"to-{command[0]}"
    token = closed.user(name)
    connection = closed.connect(name, token)
    closed.cli("user", *command, name)
    with refused(320, name):
        until_closed(connection)
    with login_refused("token"):
        closed.connect(name, token)


def test_anonymous_names_hold_until_a_user_has_them_and_not_for_grpc(tmp_path):
    with Site(tmp_path, "[users]\nanonymous_names = ['app']") as site:
        round_trip(site.node.connect("/", "anybody", "anything"), "jobs")
        site.become_admin()
        for password in ("anything", ""):
            round_trip(site.node.connect("/", "app", password), "jobs")
        assert site.node.api("/api/queues", "app", "anything")[0] == 200
        with login_refused("password"):
            site.connect("guest", "guest")
        login = {"TICKETRAIL_CA": str(site.ca), "TICKETRAIL_USER": "app", "TICKETRAIL_PASSWORD": "anything"}
        assert "NOT_LOGGED_IN" in site.cluster.cli("--output=json", "queue", "list", env=login, check=False).stderr

        site.user("app", "--password")
        with login_refused("password"):
            site.connect("app", "anything")
        round_trip(site.connect("app", PASSWORD), "app")


class Program:
    """Keeps one channel open, on which it publishes and consumes."""

    def __init__(self, connection, queue):
        self.connection, self.queue, self.channel = connection, queue, connection.channel()
        self.channel.queue_declare(queue, durable=True)
        self.channel.confirm_delivery()
        self.deliveries = self.channel.consume(queue, inactivity_timeout=PATIENCE_S)
        self.works()

    def works(self):
        self.channel.basic_publish("", self.queue, b"job")
        method, _, body = next(self.deliveries)
        assert body == b"job"
        self.channel.basic_ack(method.delivery_tag)


def test_an_open_cluster_is_closed_while_its_clients_work(tmp_path):
    """The steps of docs/tls.md, and then those of docs/users.md."""
    with Site(tmp_path) as site:
        plain = Program(site.node.connect(client_properties={"connection_name": "old-mailer"}), "mail")
        guest = Program(site.connect(client_properties={"connection_name": "old-billing"}), "billing.old")
        assert "old-mailer" in site.cli("cluster", "tls")
        site.cli("cluster", "tls", "require", "--force")
        with pytest.raises(AMQPError):
            until_closed(plain.connection)
        with login_refused("requires TLS.*amqps://"):
            site.node.connect()
        guest.works()

        site.become_admin()
        site.cli("user", "disallow", "anonymous", "admin")
        guest.works()
        round_trip(site.connect(), "reconnected")

        billing = Program(site.connect("billing", site.user("billing")), "billing")
        assert "old-billing" in site.cli("user", "show", "anonymous")

        site.cli("user", "disallow", "anonymous", "configure,operate,peek")
        guest.works()
        round_trip(site.connect(), "reconnected")
        site.cli("user", "delete", "anonymous", "--yes")
        with pytest.raises(AMQPError, match="as the password"):
            until_closed(guest.connection)
        billing.works()
