"""A client that leaves without a goodbye takes nothing with it, and leaves nothing behind."""

from adapters import Access
from adapters.client import WAIT_S
from stalls import Senders
from steps import remaining, wait_in_receive
from support import objects, wait_for


def leave(cluster, relay):
    """Returns when the node has noticed it."""
    (link,) = relay.links
    relay.close()
    wait_for(lambda: link.address not in [one["address"] for one in objects(cluster.cli, "cluster", "clients")])


def test_a_worker_that_left_while_it_waited_takes_no_message(cluster, client, relay, relayed, pool):
    wait_in_receive(relayed, pool)
    leave(cluster, relay)
    # Sooner than the call would have ended by itself.
    wait_for(lambda: not relayed.is_waiting(), within=WAIT_S / 2)
    client.publish("job")
    assert client.remaining() == ["job"]


def test_the_message_of_a_worker_that_left_comes_back(cluster, client, relay, relayed):
    client.publish("job")
    assert relayed.take() == "job"
    leave(cluster, relay)
    assert client.take() == "job"


def test_half_a_publish_stores_nothing(protocol, cluster, node):
    with Senders(protocol, cluster) as sender:
        sender.wait_until_stalled()
        leave(cluster, sender.relay)
    (queue,) = sender.queues
    with protocol(Access(node), queue) as client:
        client.publish("whole")
    assert [body[:10] for body in remaining(protocol, Access(node), queue)] == ["whole"]
