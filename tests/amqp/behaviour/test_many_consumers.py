"""An idle consumer costs little, so a node takes many."""

import contextlib

import pytest
from support import wait_for

NODE_BYTES = 2 << 30
CONNECTIONS, CONSUMERS_EACH = 100, 100


@pytest.mark.slow
@pytest.mark.timeout(600)
def test_a_node_of_2_gib_takes_10_000_idle_consumers(new_cluster):
    limit_bytes = NODE_BYTES * 60 // 100
    cluster = new_cluster(config=f"limits.memory_bytes_max = {limit_bytes}")
    (node,), delivered = cluster.nodes, []
    queues = [f"jobs-{number}" for number in range(CONNECTIONS)]
    with contextlib.ExitStack() as opened:
        connections = [opened.enter_context(node.connect()) for _ in queues]
        for connection, queue in zip(connections, queues, strict=True):
            connection.channel().queue_declare(queue)
            for _ in range(CONSUMERS_EACH):
                connection.channel().basic_consume(queue, lambda *delivery: delivered.append(delivery[3].decode()))

        publisher = opened.enter_context(node.connect()).channel()
        publisher.confirm_delivery()
        for queue in queues:
            assert publisher.queue_declare(queue, passive=True).method.consumer_count == CONSUMERS_EACH
            publisher.basic_publish("", queue, queue)
        wait_for(lambda: len(delivered) >= len(queues), *connections)
        assert sorted(delivered) == sorted(queues)
        assert node.peak_bytes() < limit_bytes
