"""The node that a client talks to counts its connections, calls and messages."""

from adapters import Access
from steps import messages
from support import wait_for


def test_connections_are_counted(protocol, node, queue):
    series = f'client_connections{{protocol="{protocol.listed_as}"}}'
    wait_for(lambda: node.metric(series) == 0)
    with protocol.on_one_connection()(Access(node), queue) as client:
        client.publish("job")
        assert node.metric(series) == 1
    wait_for(lambda: node.metric(series) == 0)


def test_calls_are_counted(protocol, node, client):
    series = f'calls_total{{method="{protocol.publish_method}",code="Ok"}}'
    before = node.metric(series)
    client.publish("job")
    # AMQP counts the publishes of a channel as one call, which ends with it or after a pause.
    client.close()
    wait_for(lambda: node.metric(series) == before + 1)
    wait_for(lambda: node.metric(f'calls_in_flight{{method="{protocol.publish_method}"}}') == 0)


def test_messages_are_counted_once_and_only_at_the_clients_node(protocol, cluster, node, client):
    def counts():
        results = ("stored", "refused", "delivered")
        return {(one.id, result): messages(one, protocol, result) for one in cluster.nodes for result in results}

    expected, sent, received = counts(), ["a", "b", "c"], []
    for body in sent:
        client.publish(body)
    wait_for(lambda: received.extend(client.receive()) or received == sent)
    expected[node.id, "stored"] += len(sent)
    expected[node.id, "delivered"] += len(sent)
    wait_for(lambda: messages(node, protocol, "delivered") >= expected[node.id, "delivered"])
    assert counts() == expected
