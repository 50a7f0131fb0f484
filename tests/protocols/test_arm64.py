"""An emulated ARM64 node among two for x86-64. tests/arm64.sh builds it."""

import os

import pytest
from adapters import PROTOCOLS, Access
from adapters.amqp import Amqp
from steps import remaining
from support import Cluster, wait_for
from support.fixtures import ports

pytestmark = [pytest.mark.arm64, pytest.mark.timeout(900), pytest.mark.direct("it compares the nodes of one shard")]


def test_it_joins_computes_the_same_state_and_serves_every_protocol(tmp_path, pytestconfig):
    cluster = Cluster(tmp_path, 3, **ports(pytestconfig))
    *native, arm = cluster.nodes
    members = ",".join(f"{node.id}={node.peer}@{node.endpoint}" for node in native)
    for node in cluster.nodes:
        node.flags = [flag for flag in node.flags if not flag.startswith("--bootstrap")]
        node.flags.append(f"--join={native[0].endpoint}" if node is arm else f"--bootstrap={members}")
    arm.program = os.environ["ARM64_PROGRAM"]
    cluster.nodes = native
    with cluster:
        queues = {protocol: protocol.create(Access(native[0])) for protocol in PROTOCOLS}

        def publish_through(node, body):
            for protocol, queue in queues.items():
                with protocol(Access(node), queue) as client:
                    client.publish(body)

        def has_compared_twice_since(before):
            # The nodes compare their digests after every hundred entries.
            with Amqp(Access(native[1]), filler) as client:
                for _ in range(50):
                    client.publish("filler")
            return total("agreed") > before + 1

        def total(outcome):
            return sum(node.metric(f"digests_{outcome}_total") for node in (native[1], arm))

        publish_through(native[0], "before it joined")
        cluster.nodes = [*native, arm]
        arm.start()
        assert "qemu-aarch64" in os.readlink(f"/proc/{arm.process.pid}/exe")
        cluster.cli("health", "--wait")
        # Each commit and each comparison now needs it.
        native[0].stop()
        publish_through(arm, "through it")
        before, filler = total("agreed"), Amqp.create(Access(arm))
        wait_for(lambda: has_compared_twice_since(before), within=300)
        assert total("differ") == total("undecided") == 0
        for protocol, queue in queues.items():
            assert remaining(protocol, Access(arm), queue) == ["before it joined", "through it"], protocol.name
