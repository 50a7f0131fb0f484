"""A second shard for a cluster."""

import contextlib
from collections.abc import Callable, Iterator
from typing import Any

from support.cluster import Cluster
from support.waiting import wait_for


def new_shard(main: Cluster, name: str, nodes: int = 1, config: str = "", folder: str = "", **ports: Any) -> Cluster:
    """Its nodes, which are not started yet. `config` is as for `main`."""
    return Cluster(main.folder / (folder or name), nodes, config, [f"--shard={name}"], **ports)


@contextlib.contextmanager
def added(shard: Cluster, cli: Callable[..., object]) -> Iterator[Cluster]:
    """Starts a new shard, and adds it with the `cli` of an administrator."""
    with contextlib.closing(shard):
        for node in shard.nodes:
            node.launch()
        cli("shard", "create", shard.folder.name, "--peer", shard.nodes[0].peer)
        for node in shard.nodes:
            wait_for(node.serves)
        yield shard
    assert "panicked" not in shard.log(), f"a node panicked: see the logs in {shard.folder}"
