"""Changes through RabbitMQ's HTTP API."""

import base64
import contextlib
import http.client
import json
from urllib.parse import quote

import pytest
from pika import BasicProperties
from support import PATIENCE_S, get, objects, ready, wait_for

MESSAGE = {"routing_key": "q", "properties": {}, "payload": "", "payload_encoding": "string"}
GET = {"count": 10, "ackmode": "ack_requeue_false", "encoding": "auto"}


@pytest.fixture
def api(node, vhost):
    """Makes a request. A `*` in the path stands for the test's virtual host."""

    def api(method, path, body=None, **options):
        return node.api(f"/api/{path.replace('*', vhost)}", method=method, body=body, **options)

    return api


def check(api, *steps):
    """Each step is a request and its status."""
    for *request, status in steps:
        answer = api(*request)
        assert answer[0] == status, (request, answer)


def fill(channel, *bodies, **arguments):
    channel.queue_declare("q", durable=True, arguments=arguments)
    channel.confirm_delivery()
    for body in bodies:
        channel.basic_publish("", "q", body)


def test_a_group_is_shown_and_consumed_by_its_queue_name_but_not_changed(api, vhost, client, cli, channel):
    client.create_stream("log", keep_forever=True)
    cli("group", "create", "log", "mail", "--from", "earliest")
    client.publish("log", b"one", b"two")
    name = "log--group--mail"
    check(
        api,
        ("PUT", f"queues/*/{name}", {"durable": True}, 204),
        ("DELETE", f"queues/*/{name}/contents", 400),
        ("DELETE", f"queues/*/{name}", 400),
        ("POST", f"bindings/*/e/amq.topic/q/{name}", {}, 400),
        ("POST", "exchanges/*/amq.default/publish", MESSAGE | {"routing_key": name}, 400),
        ("GET", "queues/*/log--group--nobody", 404),
        ("PUT", "queues/*/log--group--nobody", {"durable": True}, 404),
    )
    assert api("GET", "queues/*?columns=name") == (200, [{"name": "log"}])
    shown = f"queues/*/{name}?columns=name,vhost,messages"
    assert api("GET", shown) == (200, {"name": name, "vhost": vhost, "messages": 2})
    assert [one["payload"] for one in api("POST", f"queues/*/{name}/get", GET)[1]] == ["one", "two"]
    wait_for(lambda: api("GET", shown)[1]["messages"] == 0)
    channel.basic_consume(name, lambda *_: None)
    wait_for(lambda: [one["queue"]["name"] for one in api("GET", "consumers/*")[1]] == [name])


def test_declares_have_the_rules_of_amqp(api, channel):
    queue = {"durable": "true", "arguments": {"x-max-length": 5}}
    for method, body, status in [("PUT", queue, 405), ("GET", None, 404)]:
        answer = api(method, "queues///q", body)
        assert (answer[0], "`%2F`" in answer[1]["reason"]) == (status, True)
    check(
        api,
        ("PUT", "queues/*/a%2Fb", queue, 201),
        ("PUT", "queues/*/a%2Fb", queue, 204),
        ("PUT", "queues/*/a%2Fb", {"durable": True}, 400),
        ("PUT", "queues/*/other", {"durable": "maybe"}, 400),
        ("PUT", "queues/*/other", {"arguments": {"x-message-ttl": -1}}, 400),
        ("PUT", "queues/nowhere/other", {}, 404),
        ("GET", "queues/*/other", 404),
        ("PUT", "exchanges/*/events", {"type": "topic", "durable": True}, 201),
        ("PUT", "exchanges/*/events", {"type": "topic", "durable": True}, 204),
        ("PUT", "exchanges/*/events", {"type": "fanout", "durable": True}, 400),
        ("PUT", "exchanges/*/amq.mine", {"type": "topic"}, 401),
        ("DELETE", "exchanges/*/amq.topic", 401),
    )
    channel.queue_declare("a/b", durable=True, arguments={"x-max-length": 5})
    channel.exchange_declare("events", "topic", durable=True)


def test_deletes_have_conditions(api, channel):
    fill(channel, b"one")
    channel.exchange_declare("events")
    channel.queue_bind("q", "events")
    channel.queue_declare("mine", exclusive=True)
    channel.queue_declare("used")
    channel.basic_consume("used", lambda *_: None)
    check(
        api,
        ("DELETE", "queues/*/mine", 400),
        ("DELETE", "queues/*/used?if-unused=true", 400),
        ("DELETE", "exchanges/*/events?if-unused=true", 400),
        ("DELETE", "exchanges/*/events", 204),
        ("DELETE", "exchanges/*/events", 404),
        ("DELETE", "queues/*/q?if-empty=true", 400),
        ("DELETE", "queues/*/q/contents", 204),
        ("DELETE", "queues/*/q?if-empty=true", 204),
        ("DELETE", "queues/*/q", 404),
        ("DELETE", "queues/*/q/contents", 404),
    )


def test_a_binding_is_removed_by_the_address_that_its_creation_returns(api, node, vhost, channel):
    channel.queue_declare("q")
    for source, binding in [
        ("amq.topic", {"routing_key": "a b~.#"}),
        ("amq.fanout", {}),
        ("amq.direct", {"routing_key": "k", "arguments": {"owner": "billing"}}),
        ("amq.headers", {"arguments": {"x-match": "all", "n": 1}}),
    ]:
        path = f"bindings/{vhost}/e/{source}/q/"
        with contextlib.closing(http.client.HTTPConnection(node.host, node.management_port, PATIENCE_S)) as curl:
            login = {"Authorization": f"Basic {base64.b64encode(b'guest:guest').decode()}"}
            curl.request("POST", f"/api/{path}q", json.dumps(binding), login)
            created = curl.getresponse()
        (listed,) = api("GET", f"{path}q")[1]
        assert (created.status, listed["arguments"]) == (201, binding.get("arguments", {}))
        assert created.getheader("Location") == f"q/{quote(listed['properties_key'])}"
        address = path + created.getheader("Location")
        check(api, ("DELETE", f"{path}q/other", 404), ("DELETE", address, 204), ("DELETE", address, 404))
    check(api, ("POST", "bindings/*/e/nothing/q/q", {}, 404), ("POST", "bindings/*/e/amq.default/q/q", {}, 401))


def test_the_hash_in_a_properties_key_is_the_same_in_every_release(api, vhost, channel):
    """Tools keep the key as the id of a binding."""
    channel.queue_declare("q")
    channel.queue_bind("q", "amq.headers", "", {"x-match": "any", "colour": "red", "n": 1})
    (listed,) = api("GET", f"bindings/{vhost}/e/amq.headers/q/q")[1]
    assert listed["properties_key"] == "~e263e5c725618184"


def test_a_message_keeps_its_properties_both_ways(api, channel):
    fill(channel)
    headers = {"n": 1, "list": ["a", {"b": True}]}
    properties = {"delivery_mode": 2, "type": "job", "user_id": "guest", "timestamp": 7, "headers": headers}
    message = MESSAGE | {"properties": properties, "payload": "/wA=", "payload_encoding": "base64"}
    assert api("POST", "exchanges/*/amq.default/publish", message) == (200, {"routed": True})
    _, received, body = get(channel, "q")
    assert (received, body) == (BasicProperties(**properties), b"\xff\0")

    channel.basic_publish("", "q", body, received)
    channel.basic_publish("", "q", "süß".encode())
    first, second = api("POST", "queues/*/q/get", GET)[1]
    assert first == message | {"exchange": "", "payload_bytes": 2, "redelivered": False, "message_count": 1}
    assert (second["payload"], second["payload_encoding"], second["properties"]) == ("süß", "string", [])
    assert api("POST", "queues/*/q/get", GET) == (200, [])


def test_a_publish_says_what_became_of_its_message(api, channel):
    fill(channel, b"one", **{"x-max-length": 1, "x-overflow": "reject-publish"})
    for exchange in ["amq.default", "amq.topic"]:
        answer = api("POST", f"exchanges/*/{exchange}/publish", MESSAGE | {"routing_key": "nothing"})
        assert answer == (200, {"routed": False})
    check(
        api,
        ("POST", "exchanges/*/amq.default/publish", MESSAGE, 400),
        ("POST", "exchanges/*/nothing/publish", MESSAGE, 404),
        ("POST", "exchanges/*/amq.topic/publish", MESSAGE | {"properties": {"user_id": "other"}}, 400),
        ("POST", "exchanges/*/amq.topic/publish", MESSAGE | {"payload_encoding": "hex"}, 400),
        ("POST", "exchanges/*/amq.topic/publish", {"routing_key": "q"}, 400),
    )


@pytest.mark.parametrize(
    ("ackmode", "left", "dead"),
    [
        ("ack_requeue_true", [b"one", b"two", b"three"], 0),
        ("reject_requeue_true", [b"one", b"two", b"three"], 0),
        ("ack_requeue_false", [b"three"], 0),
        ("reject_requeue_false", [b"three"], 2),
    ],
)
def test_a_get_settles_as_it_is_told(api, channel, ackmode, left, dead):
    channel.queue_declare("dead")
    fill(channel, b"one", b"two", b"three", **{"x-dead-letter-exchange": "", "x-dead-letter-routing-key": "dead"})
    status, got = api("POST", "queues/*/q/get", GET | {"count": "2", "ackmode": ackmode, "truncate": 2})
    assert (status, [(one["payload"], one["payload_bytes"]) for one in got]) == (200, [("on", 3), ("tw", 3)])
    wait_for(lambda: (ready(channel, "q"), ready(channel, "dead")) == (len(left), dead))
    assert [get(channel, "q")[2] for _ in left] == left


@pytest.mark.differs
def test_a_get_whose_answer_cannot_be_built_removes_nothing(api, channel):
    # JSON needs six bytes for each zero. One delivery that counted would park a message.
    fill(channel, *[bytes(1 << 20)] * 6, **{"x-queue-type": "quorum", "x-delivery-limit": 0})
    status, answer = api("POST", "queues/*/q/get", GET)
    assert (status, "holds 5 of these messages" in answer["reason"]) == (400, True)
    assert len(api("POST", "queues/*/q/get", GET | {"truncate": 1})[1]) == 6


@pytest.mark.differs
def test_bad_requests_change_nothing(api, channel):
    fill(channel, b"one")
    deep = json.loads("[" * 70 + "]" * 70)
    check(
        api,
        ("PUT", "queues/*/new", "text", 400),
        ("PUT", "queues/*/new", {"exclusive": True}, 400),
        ("PUT", "queues/*/new", {"arguments": {"deep": deep}}, 400),
        ("PUT", "queues/*/new", {"many": [0] * 20_000}, 400),
        ("PUT", "queues/*/new", {"long": "x" * 300_000}, 400),
        ("PUT", f"queues/*/{'n' * 256}", {}, 400),
        ("POST", "exchanges/*//publish", MESSAGE | {"payload": "x" * (2 << 20)}, 400),
        ("POST", "exchanges/*//publish", MESSAGE | {"routing_key": "q" * 256}, 400),
        ("POST", "queues/*/q/get", GET | {"ackmode": "maybe"}, 400),
        ("POST", "queues/*/q/get", GET | {"count": -1}, 400),
        ("PUT", "vhosts/*-new", {"default_queue_type": "other"}, 400),
        ("GET", "vhosts/*-new", 404),
        ("DELETE", "vhosts/%2F", 400),
        ("PUT", "users/mallory", {}, 405),
    )
    assert api("GET", "queues/*?columns=name,messages")[1] == [{"name": "q", "messages": 1}]
    status, answer = api("PUT", "parameters/federation-upstream/*/eu", {"value": {}})
    assert (status, "no federation" in answer["reason"]) == (405, True)


def test_a_virtual_host_goes_with_all_that_it_holds(api, vhost, channel, client):
    described = {"description": "for a test", "tags": ["a", "b"]}
    check(api, ("PUT", "vhosts/*-new", 201), ("PUT", "vhosts/*-new", described | {"tags": "a, b"}, 204))
    assert api("GET", "vhosts/*-new?columns=description,tags")[1] == described

    fill(channel, b"one")
    channel.exchange_declare("a-rest", "fanout")
    channel.exchange_declare("events", arguments={"alternate-exchange": "a-rest"})
    channel.queue_bind("q", "events")
    channel.queue_declare("mine", exclusive=True)
    client.create_stream("log", keep_forever=True)
    client.create_schedule("nightly", queue="q", cron="0 3 * * *")
    for host in [vhost, f"{vhost}-new"]:
        check(api, ("DELETE", f"vhosts/{host}", 204), ("DELETE", f"vhosts/{host}", 404))


@pytest.mark.differs
def test_a_web_page_changes_nothing(api, channel):
    fill(channel, b"one")
    for headers in [
        {"Origin": "https://other.example", "Content-Type": "text/plain"},
        {"Origin": "null"},
        {"Sec-Fetch-Site": "cross-site"},
        # The page's site has pointed its own name at this machine.
        {"Origin": "http://other.example:15672", "Host": "other.example:15672"},
    ]:
        for request in [
            ("POST", "queues/*/q/get", GET),
            ("POST", "exchanges/*/amq.default/publish", MESSAGE),
            ("PUT", "policies/*/p", {}),
            ("DELETE", "queues/*/q"),
            ("OPTIONS", "queues/*/q"),
        ]:
            assert api(*request, headers=headers)[0] == 403, (request, headers)
    assert ready(channel, "q") == 1
    curl = {"Content-Type": "application/x-www-form-urlencoded"}
    assert len(api("POST", "queues/*/q/get", GET, headers=curl)[1]) == 1


def test_permissions_and_the_audit_log_apply(new_cluster):
    cluster = new_cluster(config="amqp.management_writes = true")
    node = cluster.leader()
    tokens = {name: cluster.cli("user", "create", name).stdout.strip() for name in ["ops", "app"]}
    cluster.cli("user", "allow", "ops", "admin")
    cluster.cli("user", "allow", "app", "configure,publish,consume", "app*")
    cluster.cli("user", "allow", "app", "watch", "q")

    def ops(*arguments):
        return cluster.cli(*arguments, env={"TICKETRAIL_TOKEN": tokens["ops"]})

    def api(user, method, path, body=None):
        return node.api(f"/api/{path}", user, tokens.get(user, user), method, body)

    ops("user", "delete", "anonymous", "--yes")
    check(
        api,
        ("guest", "PUT", "queues/%2F/q", {}, 401),
        ("ops", "PUT", "queues/%2F/q", {"durable": True}, 201),
        ("app", "PUT", "queues/%2F/other", {}, 401),
        ("app", "PUT", "exchanges/%2F/other", {}, 401),
        ("app", "POST", "bindings/%2F/e/amq.topic/q/q", {}, 401),
        ("app", "POST", "exchanges/%2F/amq.default/publish", MESSAGE, 401),
        ("app", "POST", "queues/%2F/q/get", GET, 401),
        ("app", "DELETE", "queues/%2F/q/contents", 401),
        ("app", "DELETE", "queues/%2F/q", 401),
        ("app", "PUT", "vhosts/app", 401),
        ("app", "DELETE", "vhosts/%2F", 401),
        ("app", "PUT", "queues/%2F/app-jobs", {"durable": True}, 201),
        ("app", "POST", "exchanges/%2F/amq.default/publish", MESSAGE | {"routing_key": "app-jobs"}, 200),
        ("app", "POST", "queues/%2F/app-jobs/get", GET, 200),
        ("app", "DELETE", "queues/%2F/app-jobs", 204),
    )
    entries = [entry for entry in objects(ops, "audit") if entry["user"] == "app" and entry["name"] == "app-jobs"]
    assert sorted(entry["action"] for entry in entries) == ["CreateQueue", "DeleteQueue"]
