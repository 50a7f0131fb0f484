"""Clients behind HAProxy, with the shipped configuration."""

import contextlib
import os
from pathlib import Path

import pytest
from resp import Client, Error, request
from support import Process, wait_for

SHIPPED_CONFIG = Path(__file__).parents[3] / "deploy/haproxy.cfg"


class Balancer(Process):
    def __init__(self, folder, nodes):
        super().__init__(folder)
        self.redis_port = self.reserve_port()
        variables = {"REDIS_LISTEN": f"{self.host}:{self.redis_port}"}
        for node in nodes:
            variables[f"REDIS_{node.id}"] = f"{node.host}:{node.redis_port}"
            variables[f"METRICS_PORT_{node.id}"] = node.metrics_address.rpartition(":")[2]
        command = ["/usr/sbin/haproxy", "-db", "-n", "100", "-f", str(SHIPPED_CONFIG)]
        self.process = self._spawn(command, os.environ | variables)

    def takes_a_push(self):
        assert self.is_running(), self.log()
        with contextlib.suppress(ConnectionError, Error), Client(self) as client:
            return client("RPUSH jobs a")


@pytest.mark.slow
def test_a_client_of_a_node_that_hangs_is_disconnected_and_reaches_another(new_cluster, tmp_path):
    cluster = new_cluster(3)
    node = cluster.follower()
    with contextlib.closing(Balancer(tmp_path, cluster.nodes)) as balancer, contextlib.ExitStack() as opened:

        def waiter_at_the_node():
            before = sum(one.blocked_calls() for one in cluster.nodes)
            client = opened.enter_context(Client(balancer))
            client.send(request("BLPOP other 0"))
            wait_for(lambda: sum(one.blocked_calls() for one in cluster.nodes) > before)
            return client if node.blocked_calls() else None

        wait_for(balancer.takes_a_push)
        waiter = wait_for(waiter_at_the_node)
        node.freeze()
        with pytest.raises(ConnectionError):
            waiter.answer()
        wait_for(balancer.takes_a_push)
