"""A restore brings back the messages and acks of the backup's moment."""

import shutil

from adapters import Access
from steps import remaining
from support import objects


def test_a_client_goes_on_from_the_backup(protocol, new_cluster):
    cluster = new_cluster()
    (node,) = cluster.nodes
    access = Access(node)
    queue = protocol.create(access)
    with protocol(access, queue) as client:
        for body in ("finished before", "finished after", "waiting"):
            client.publish(body)
        assert client.take() == "finished before"
        client.finish()
        cluster.cli("backup", "--to=nightly")
        assert client.take() == "finished after"
        client.finish()
        client.publish("after the backup")

    node.kill()
    shutil.rmtree(node.data)
    cluster.cli("restore", "--from=nightly", *node.flags)
    node.start()
    cluster.attach_front()
    with protocol(access, queue) as client:
        client.publish("after the restore")
    assert remaining(protocol, access, queue) == ["finished after", "waiting", "after the restore"]
    (entry,) = objects(cluster.cli, "audit", "--action=Restore")
    assert entry["detail"].startswith("the backup of cluster ")
