"""A node that is short of disk confirms no publish, and lets workers make room."""

from adapters import Access
from steps import refused, remaining
from support import wait_for

SHORT_DISK = "limits.disk_free_bytes_min = 1_000_000_000_000_000\n"


def test_a_publish_is_not_confirmed_and_workers_go_on(protocol, new_cluster):
    (node,) = new_cluster().nodes
    access, roomy = Access(node), node.config
    queue = protocol.create(access)
    with protocol(access, queue) as client:
        client.publish("first")
        client.publish("second")

    node.config = SHORT_DISK + roomy
    node.restart()
    wait_for(lambda: node.metric('publishes_blocked{bound="disk"}'))
    with protocol(access, queue) as publisher, refused(protocol, protocol.at_short_disk):
        publisher.publish("without room")
    with protocol(access, queue) as worker:
        assert worker.take() == "first"
        worker.finish()

    node.config = roomy
    node.restart()
    with protocol(access, queue) as client:
        client.publish("with room")
    assert remaining(protocol, access, queue) == ["second", "with room"]
