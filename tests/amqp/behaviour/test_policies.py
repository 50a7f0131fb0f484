"""RabbitMQ's policies and default queue type, from an import and through the HTTP API."""

import json

import pytest
from support import get, ready, wait_for

pytestmark = pytest.mark.differs

QUORUM = {"x-queue-type": "quorum"}
STREAM = {"x-queue-type": "stream"}


def policy(name, pattern, definition, priority=0, to="queues"):
    return {"name": name, "pattern": pattern, "apply-to": to, "definition": definition, "priority": priority}


@pytest.fixture
def imported(cli):
    """Imports these parts of an export, and returns the output."""
    return lambda **parts: cli("topology", "import", "-", input=json.dumps(parts)).stdout


@pytest.fixture
def api(node, vhost):
    """Makes a request. A `*` in the path stands for the test's virtual host."""
    return lambda path, method="GET", body=None: node.api(f"/api/{path.replace('*', vhost)}", method=method, body=body)


def test_an_import_holds_for_queues_that_are_declared_later(imported, api, vhost, channel):
    jobs = policy("jobs", "^jobs", {"dead-letter-exchange": "failed"}) | {"vhost": vhost}
    export = {
        "vhosts": [{"name": vhost, "default_queue_type": "quorum"}],
        "exchanges": [{"vhost": vhost, "name": "failed", "type": "fanout"}],
        "queues": [{"vhost": vhost, "name": name} for name in ("dead", "jobs.old")],
        "bindings": [{"vhost": vhost, "source": "failed", "destination": "dead", "destination_type": "queue"}],
        "policies": [jobs],
    }
    assert "left out" not in imported(**export)
    assert imported(**export) == "nothing to create\n"
    assert api("policies/*")[1] == [jobs]
    assert api("vhosts/*")[1]["default_queue_type"] == "quorum"

    channel.queue_declare("jobs.new", durable=True)
    channel.queue_declare("jobs.new", durable=True, arguments=QUORUM)
    channel.confirm_delivery()
    for queue in ("jobs.old", "jobs.new"):
        channel.basic_publish("", queue, b"")
        channel.basic_reject(get(channel, queue, auto_ack=False)[0].delivery_tag, requeue=False)
    wait_for(lambda: ready(channel, "dead") == 2)


def test_an_imported_queue_loses_its_values_with_its_policy(imported, api, client):
    imported(queues=[{"name": "jobs"}], policies=[policy("short", "", {"max-length": 5})])
    assert client.get_queue("jobs").settings.max_messages == 5
    assert api("policies/*/short", "DELETE")[0] == 204
    assert client.get_queue("jobs").settings.max_messages == 0


def test_an_import_sets_no_policy_that_changes_an_existing_queue(imported, api, client, channel):
    client.create_queue("jobs.old")
    for _ in range(3):
        client.publish("jobs.old", b"")
    policies = [
        policy("mail", "^mail", {"max-length": 7}, 2),
        policy("short", "^jobs", {"max-length": 2}, 1),
        policy("new", "new$", {"max-length": 1}),
    ]
    output = imported(queues=[{"name": "jobs.new"}], policies=policies)
    assert "policy `short` for later queues: it would change existing queues, such as `jobs.old`" in output
    assert "policy `new` for later queues: it could reach the queues of policy `short`" in output
    assert [one["name"] for one in api("policies/*")[1]] == ["mail"]
    assert ready(channel, "jobs.old") == 3
    assert client.get_queue("jobs.new").settings.max_messages == 2


def test_a_user_without_the_permissions_imports_only_the_values(new_cluster):
    cluster = new_cluster()
    token = cluster.cli("user", "create", "app").stdout.strip()
    cluster.cli("user", "allow", "app", "configure,watch", "*")
    file = json.dumps({"queues": [{"name": "jobs"}], "policies": [policy("short", "", {"max-length": 5})]})
    done = cluster.cli("topology", "import", "-", input=file, env={"TICKETRAIL_TOKEN": token})
    assert "left out: policy `short` for later queues" in done.stdout
    with cluster.client("default") as client:
        assert client.get_queue("jobs").settings.max_messages == 5
    # The setting for changes is off, too.
    for method, body in [("PUT", policy("short", "", {"max-length": 1})), ("DELETE", None)]:
        status, answer = cluster.leader().api("/api/policies/%2F/short", method=method, body=body)
        assert (status, "amqp.management_writes" in answer["reason"]) == (405, True)


def test_a_policy_is_set_shown_replaced_and_deleted(api, vhost, channel, client, cli):
    def followed():
        return [(one["policy"], one["effective_policy_definition"]) for one in api("queues/*")[1]]

    channel.queue_declare("jobs", durable=True)
    channel.queue_declare("log", durable=True, arguments=STREAM)
    size = policy("p", ".*", {"max-length-bytes": 9_000_000}, 3, "all")
    assert api("policies/*/p", "PUT", size)[0] == 201
    assert api("policies/*")[1] == [api("policies/*/p")[1]] == [size | {"vhost": vhost}]
    assert followed() == [("p", size["definition"])] * 2
    assert [client.get_queue(name).settings.max_bytes for name in ("jobs", "log")] == [9_000_000] * 2

    assert api("policies/*/p", "PUT", policy("p", ".*", {"max-length": 5}))[0] == 204
    assert followed() == [("p", {"max-length": 5}), (None, {})]
    assert api("policies/*/p", "PUT", size)[0] == 204
    assert [api("policies/*/p", method)[0] for method in ("DELETE", "DELETE", "GET")] == [204, 404, 404]
    assert followed() == [(None, {})] * 2

    cli("policy", "set", "p", ".*", "--dead-letter", "dead", "--max-messages", "5")
    dead, jobs, _ = followed()
    assert (dead, jobs[1]["max-length"]) == (("p", {}), 5)


def test_a_policy_without_an_effect_here_still_keeps_lower_ones_away(api, channel, client):
    assert api("policies/*/short", "PUT", policy("short", "", {"max-length": 5}))[0] == 201
    assert api("policies/*/lazy", "PUT", policy("lazy", "", {"queue-mode": "lazy"}, 1))[0] == 201
    channel.queue_declare("classic", durable=True)
    channel.queue_declare("quorum", durable=True, arguments=QUORUM)
    assert [client.get_queue(name).settings.max_messages for name in ("classic", "quorum")] == [0, 5]


def test_a_policy_that_cannot_be_kept_is_refused(api):
    for other, why in [
        ({"apply-to": "exchanges"}, "only to queues"),
        ({"definition": {}}, "empty"),
        ({"definition": {"consumer-timeout": 5}}, "`consumer-timeout`"),
        ({"definition": {"federation-upstream": "eu"}}, "`federation-upstream`"),
        ({"definition": {"dead-letter-exchange": ""}}, "`dead-letter-routing-key`"),
        ({"definition": {"dead-letter-routing-key": "k"}}, "`dead-letter-exchange`"),
        ({"definition": {"overflow": "reject-publish-dlx"}}, "`overflow`"),
        ({"definition": {"max-length": "many"}}, "`max-length`"),
        ({"pattern": "("}, "pattern"),
        ({"pattern": None}, "pattern"),
    ]:
        status, answer = api("policies/*/p", "PUT", policy("p", "", {"max-length": 5}) | other)
        assert (status, why in answer["reason"]) == (400, True), (other, answer)
    assert api("policies/*")[1] == []


def test_a_virtual_host_gets_a_default_queue_type(api, channel):
    assert api("vhosts/*", "PUT", {"default_queue_type": "quorum"})[0] == 204
    channel.queue_declare("jobs", durable=True)
    assert (api("vhosts/*")[1]["default_queue_type"], api("queues/*/jobs")[1]["type"]) == ("quorum", "quorum")
