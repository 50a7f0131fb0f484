"""`ticketrail topology import`. Debian's RabbitMQ 3.10.8 wrote `definitions.json`; only line breaks were added."""

import json
from pathlib import Path

import pika
import pytest
from support import get, ready, refused, wait_for

FILE = Path(__file__).with_name("definitions.json")
EXPORT = json.loads(FILE.read_text(encoding="utf-8"))

# For each queue: its length limit, its time to live in seconds, and its dead-letter exchange.
IN_EFFECT = {
    "orders": (500, 60, "failed"),  # a policy and an operator policy
    "orders.fast": (0, 5, ""),  # its own arguments win
    "orders.slow": (0, 60, "failed"),  # the lower limit wins
    "größe": (1000, 0, ""),  # the policy of the lowest priority
    "dead": (0, 0, ""),  # excluded by a lookahead
    "mirror.classic": (7, 0, ""),
    "mirror.quorum": (500, 0, ""),  # a policy with `ha-mode` passes over it
}


def of_shop(section):
    return [item for item in EXPORT[section] if item["vhost"] == "shop"]


def settings_of(client):
    found = {name: client.get_queue(name).settings for name in IN_EFFECT}
    return {name: (one.max_messages, one.message_ttl.seconds, one.dead_letter.exchange) for name, one in found.items()}


@pytest.fixture
def shop():
    """The export of the one virtual host, which names it only in its policies."""
    objects = {
        section: [{key: value for key, value in item.items() if key != "vhost"} for item in of_shop(section)]
        for section in ("queues", "exchanges", "bindings")
    }
    return json.dumps(
        {**objects, "policies": EXPORT["policies"], "parameters": EXPORT["parameters"]}, ensure_ascii=False
    )


def test_a_whole_export_is_previewed_imported_and_repeated(new_cluster):
    cluster = new_cluster()
    preview = json.loads(cluster.cli("topology", "import", FILE, "--dry-run", "--output=json").stdout)
    assert "shop" not in cluster.cli("namespace", "list").stdout
    done = json.loads(cluster.cli("topology", "import", FILE, "--output=json").stdout)
    assert done["applied"]
    assert preview == done | {"applied": False}
    changes = {one["namespace"]: len(one["changes"]) for one in done["namespaces"]}
    assert changes == {"default": 1, "empty": 1, "shop": 22}
    with cluster.client("shop") as client:
        assert settings_of(client) == IN_EFFECT

    again = cluster.cli("topology", "import", FILE).stdout
    assert again.endswith("nothing to create\n")
    assert "it exists" not in again
    for left_out in [
        "users `billing`, `guest` and their passwords",
        "permissions of `billing`",
        "queue `strict`: invalid arg 'x-overflow'",
        "binding of `events` to `strict`",
        "`x-team` of queue `größe`",
        "`ha-mode` of policy `mirrored`",
        "policy `cap` for later queues",
        "policy `unrouted` for later exchanges",
    ]:
        assert f"left out: {left_out}" in again
    assert EXPORT["users"][0]["password_hash"] not in again


def test_programs_declare_as_before_and_their_messages_are_routed(cli, shop, channel):
    cli("topology", "import", "-", input=shop)
    for queue in of_shop("queues"):
        if queue["name"] != "strict":
            channel.queue_declare(queue["name"], durable=True, arguments=queue["arguments"])
    for one in of_shop("exchanges"):
        channel.exchange_declare(
            one["name"], one["type"], durable=True, internal=one["internal"], arguments=one["arguments"]
        )
    bindings = cli("binding", "list").stdout
    channel.queue_bind("orders.slow", "by-kind", "", {"x-match": "any", "kind": "bulk", "size": 7, "urgent": None})
    assert cli("binding", "list").stdout == bindings

    channel.confirm_delivery()
    for exchange, key, queue in [
        ("amq.topic", "size.xl", "größe"),
        ("events", "kind.a", "orders.slow"),
        ("events", "other", "dead"),
    ]:
        channel.basic_publish(exchange, key, b"", pika.BasicProperties(headers={"size": 7}))
        assert get(channel, queue)[0].routing_key == key
    channel.basic_publish("events", "order.paid", b"")
    channel.basic_reject(get(channel, "orders", auto_ack=False)[0].delivery_tag, requeue=False)
    wait_for(lambda: ready(channel, "dead") == 1)
    with refused(406, "x-message-ttl"):
        channel.queue_declare("orders.fast", durable=True)


@pytest.mark.parametrize(("version", "max_deliveries"), [("3.13.7", 0), ("4.2.5", 21)])
def test_a_quorum_queue_keeps_the_default_limit_of_its_release(cli, client, channel, version, max_deliveries):
    quorum = {"x-queue-type": "quorum"}
    queues = [{"name": "jobs", "arguments": quorum}, {"name": "own", "arguments": quorum | {"x-delivery-limit": 2}}]
    cli("topology", "import", "-", input=json.dumps({"rabbit_version": version, "queues": queues}))
    channel.queue_declare("jobs", durable=True, arguments=quorum)
    assert [client.get_queue(name).settings.max_deliveries for name in ("jobs", "own")] == [max_deliveries, 3]


def test_a_policy_gives_a_consumer_timeout(cli, channel):
    policy = {"name": "quick", "pattern": "jobs", "definition": {"consumer-timeout": 50}}
    cli("topology", "import", "-", input=json.dumps({"queues": [{"name": "jobs"}], "policies": [policy]}))
    channel.basic_publish("", "jobs", b"")
    get(channel, "jobs", auto_ack=False)
    with refused(406, "timed out"):
        wait_for(lambda: ready(channel, "jobs") < 0)


def test_what_exists_is_named_and_not_changed(cli, shop, client):
    client.create_exchange("failed", "direct")
    cli("topology", "import", "-", input=shop)
    client.update_queue("orders", max_messages=9)
    again = cli("topology", "import", "-", input=shop).stdout
    assert "queue `orders`: it exists with another `x-max-length`" in again
    assert "exchange `failed`: it exists with another `type`" in again
    assert client.get_queue("orders").settings.max_messages == 9


def test_strict_fails_if_a_queue_is_left_out(cli, client):
    def code(*names, flags=("--strict",)):
        file = json.dumps({"queues": [{"name": name} for name in names], "users": [{"name": "ada"}]})
        return cli("topology", "import", "-", *flags, input=file, check=False).returncode

    assert code("jobs") == 0
    assert code("mail", "tr.reserved", flags=["--strict", "--dry-run"]) == 1
    assert code("mail", "tr.reserved") == 1
    assert client.stats("mail").ready == 0
    assert code("mail", "tr.reserved", flags=[]) == 0


def test_a_topology_file_carries_all_that_rabbitmq_allows(cli, shop, channel, cluster, vhost):
    cli("topology", "import", "-", input=shop)
    odd = {"x-dead-letter-exchange": "", "x-max-length": 0, "x-message-ttl": 2**27 * 1000}
    channel.queue_declare("odd", auto_delete=True, arguments=odd)
    channel.exchange_declare("odd", "headers", auto_delete=True)
    channel.queue_bind("odd", "odd", arguments={"x-match": "any"})
    file, copy = cli("topology", "export").stdout, f"{vhost}-copy"
    cluster.create_vhost(copy)
    cli("topology", "apply", "-", input=file, namespace=copy)
    assert cli("topology", "export", namespace=copy).stdout == file
    assert "nothing to change" in cli("topology", "apply", "-", input=file).stdout


def test_an_operator_is_warned_before_a_queue_gets_auto_delete(cli, client):
    client.create_queue("jobs")
    client.publish("jobs", b"")
    preview = cli("queue", "update", "jobs", "--auto-delete", "--dry-run").stdout
    assert "with its 1 message once its last consumer leaves" in preview


@pytest.mark.parametrize("encoding", ["utf-8-sig", "utf-16"])
def test_a_file_may_come_from_windows(cli, shop, tmp_path, encoding):
    file = tmp_path / "definitions.json"
    file.write_bytes(f"{shop}\r\n".encode(encoding))
    assert "+ queue größe" in cli("topology", "import", file, "--dry-run").stdout


def test_apply_points_to_import(cli):
    assert "topology import" in cli("topology", "apply", FILE, check=False).stderr


def test_a_wrong_file_changes_nothing(cli, shop):
    for text, why in [
        (shop[:-20], "line 1"),
        ("{}", "no definitions"),
        ('{"queues": [{}]}', "`name`"),
        (shop.replace("^mirror", "(mirror"), "policy `mirrored`"),
        ('{"vhosts": [{"name": "/"}, {"name": "default"}]}', "rename one"),
    ]:
        done = cli("topology", "import", "-", input=text, check=False)
        assert done.returncode != 0
        assert why in done.stderr
    assert cli("topology", "export").stdout == ""


@pytest.mark.slow
def test_rabbitmq_applies_the_same_policies_and_its_export_is_read(rabbitmq, cli, client):
    definitions = {
        part: EXPORT[part] for part in ("vhosts", "queues", "exchanges", "bindings", "policies", "parameters")
    }
    # RabbitMQ 4 has no mirrors. This key, too, is only for classic queues.
    definitions = json.loads(json.dumps(definitions).replace('"ha-mode": "all"', '"queue-mode": "lazy"'))
    status, answer = rabbitmq.api("/api/definitions", method="POST", body=definitions)
    assert status == 204, answer
    assert (
        rabbitmq.api(
            "/api/permissions/shop/guest", method="PUT", body=dict.fromkeys(["configure", "write", "read"], ".*")
        )[0]
        < 300
    )
    cli("topology", "import", "-", input=json.dumps(rabbitmq.api("/api/definitions/shop")[1]))
    assert settings_of(client) == IN_EFFECT

    def limits():
        queues = [queue for queue in rabbitmq.api("/api/queues/shop")[1] if queue["name"] in IN_EFFECT]
        return {one["name"]: (one.get("effective_policy_definition") or {}).get("max-length", 0) for one in queues}

    wait_for(lambda: limits() == {name: limit for name, (limit, _, _) in IN_EFFECT.items()})
