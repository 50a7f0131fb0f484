"""The list of clients says who does what, and an operator can close each connection."""

from adapters import Access
from support import objects, wait_for
from support.relay import Relay


def of_owner(cluster, *arguments):
    """A connection of gRPC or HTTP is also a client of the node that relays it."""
    return [one for one in objects(cluster.cli, *arguments) if one.get("shard") != "front"]


def listed(cluster, *options):
    return of_owner(cluster, "cluster", "clients", *options)


def test_it_shows_a_publisher_with_its_destination(protocol, cluster, node, queue, relay, relayed):
    relayed.publish("a")
    relayed.publish("b")
    (link,) = relay.links
    target = protocol.exchange or queue
    (shown,) = [one for one in listed(cluster, "--publishes-to", target) if one["address"] == link.address]
    assert (shown["protocol"], shown["user"], shown["node_id"]) == (protocol.listed_as, "anonymous", node.id)
    assert protocol.program in shown["program"]
    assert [(one["exchange"] or one["queue"], one["messages"]) for one in shown["destinations"]] == [(target, 2)]
    assert shown["consumers"] == []


def test_it_shows_a_worker_with_its_queue(protocol, cluster, queue, client, relay, relayed):
    client.publish("job")
    assert relayed.receive() == ["job"]
    (link,) = relay.links
    (shown,) = [one for one in listed(cluster) if one["address"] == link.address]
    assert (shown["protocol"], shown["destinations"]) == (protocol.listed_as, [])
    assert [one["queue"] for one in shown["consumers"]] == [queue]
    assert link.address in [one["address"] for one in listed(cluster, "--queue", queue)]


def test_an_operator_closes_one_connection(protocol, cluster, node, queue, client, relay, relayed):
    client.publish("job")
    assert relayed.take() == "job"
    with Relay(protocol.port_of(node)) as spared, type(relayed)(Access(node, spared.port), queue) as bystander:
        bystander.publish("before")
        (link,) = relay.links
        cluster.cli("cluster", "disconnect", link.address)
        wait_for(lambda: link.is_closed)
        bystander.publish("after")
        assert [one.is_closed for one in spared.links] == [False]

    wait_for(lambda: link.address not in [one["address"] for one in listed(cluster)])
    with cluster.client() as observer:
        wait_for(lambda: observer.stats(queue).in_flight == 0)
    assert sorted(client.remaining()) == ["after", "before", "job"]
    entries = [one for one in objects(cluster.cli, "audit") if one["action"] == "CloseConnection"]
    # If a relay closes first, the owner finds nothing to close.
    shards = [entry.get("shard") for entry in entries if link.address in str(entry)]
    assert len(shards) == len(set(shards)) > 0, entries
