"""A node that is told to stop answers all that it stores, and waits for no idle client."""

import contextlib
import itertools

from adapters import Access
from adapters.client import WAIT_S
from steps import remaining, wait_in_receive
from support import wait_for


def test_it_confirms_all_that_it_stores_and_ends_waiting_calls(protocol, new_cluster, pool):
    (node,) = new_cluster().nodes
    access, confirmed = Access(node), []
    busy, idle = protocol.create(access), protocol.create(access)
    one = protocol.on_one_connection()

    def publish_until_refused():
        with contextlib.suppress(*protocol.errors), one(access, busy) as publisher:
            for body in map(str, itertools.count()):
                publisher.publish(body)
                confirmed.append(body)

    with one(access, idle) as worker:
        waiting, publishing = wait_in_receive(worker, pool), pool.submit(publish_until_refused)
        wait_for(lambda: len(confirmed) >= 10)
        node.process.terminate()
        # Sooner than the call would have ended by itself.
        assert node.process.wait(WAIT_S / 2) == 0
        publishing.result()
        with contextlib.suppress(*protocol.errors):
            assert waiting.result() == []
    node.start()
    stored = remaining(protocol, access, busy)
    assert stored == confirmed or (protocol.may_hide_its_last_confirm and stored[:-1] == confirmed)
