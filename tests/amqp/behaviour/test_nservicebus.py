"""What NServiceBus asks of a broker before it starts."""

import pytest
from support import wait_for

QUORUM = {"x-queue-type": "quorum"}
POLICY = {"pattern": r"^Sales\.Orders$", "apply-to": "quorum_queues", "definition": {"delivery-limit": 100_000}}


def test_the_version_and_the_features_are_those_of_rabbitmq(node, connection):
    assert connection._impl.server_properties["version"] == node.api("/api/overview")[1]["rabbitmq_version"] == "4.2.5"
    assert {flag["name"]: flag["state"] for flag in node.api("/api/feature-flags")[1]}["stream_queue"] == "enabled"


def test_the_product_keeps_its_own_version(node, connection, cli):
    own = node.api("/api/overview")[1]["product_version"]
    assert connection._impl.server_properties["product_version"] == own
    assert own in cli("--version").stdout


@pytest.mark.parametrize(
    ("own", "before", "after"), [({}, 20, 100_000), ({"x-delivery-limit": 3}, 3, 3)], ids=["default", "lower"]
)
def test_a_policy_sets_the_delivery_limit_of_one_queue(node, vhost, channel, own, before, after):
    def limit():
        return node.api(f"/api/queues/{vhost}/Sales.Orders")[1].get("delivery_limit")

    channel.queue_declare("Sales.Orders", durable=True, arguments=QUORUM | own)
    assert wait_for(limit) == before
    assert node.api(f"/api/policies/{vhost}/nsb.Sales.Orders.delivery-limit", method="PUT", body=POLICY)[0] < 300
    wait_for(lambda: limit() == after)
    channel.queue_declare("Sales.Orders", durable=True, arguments=QUORUM | own)


def test_only_that_policy_needs_neither_the_setting_nor_more_than_configure(new_cluster):
    cluster = new_cluster()
    node = cluster.leader()
    with node.connect("/") as connection:
        connection.channel().queue_declare("Sales.Orders", durable=True, arguments=QUORUM)
        connection.channel().queue_declare("classic")
    token = cluster.cli("user", "create", "sales").stdout.strip()
    cluster.cli("user", "allow", "sales", "configure,watch", "*")

    def limit():
        return node.api("/api/queues/%2F/Sales.Orders", "sales", token)[1]["delivery_limit"]

    for other, status in [
        ({"pattern": "^Sales.Orders$"}, 405),
        ({"pattern": r"^Sales\.Orders"}, 405),
        ({"pattern": "^classic$"}, 405),
        ({"pattern": "^missing$"}, 404),
        ({"apply-to": "exchanges"}, 405),
        ({"definition": {"delivery-limit": 5, "max-length": 5}}, 405),
    ]:
        assert node.api("/api/policies/%2F/p", "sales", token, "PUT", POLICY | other)[0] == status, other
    assert limit() == 20
    assert node.api("/api/policies/%2F/p", "sales", token, "PUT", POLICY)[0] == 204
    assert limit() == 100_000
