#!/usr/bin/env python3
"""Measures the load that the simulated nodes of 31 other shards put on a real `main`. See README.md."""

import argparse
import asyncio
import itertools
import random
import statistics
import sys
import time
from contextlib import AsyncExitStack, ExitStack
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

import grpc
from pairs import NODES, Cluster, add_data_option, check_free, cpu_ns, executable, print_row, run
from xxhash import xxh3_64_intdigest

sys.path.append(str(Path(__file__).resolve().parents[1] / "proto"))
peer, peer_services = grpc.protos_and_services("ticketrail/peer/v1/peer.proto")
users, user_services = grpc.protos_and_services("ticketrail/v1/user_service.proto")
clusters, cluster_services = grpc.protos_and_services("ticketrail/v1/cluster_service.proto")
log, rows = (grpc.protos(f"ticketrail/store/v1/{name}.proto") for name in ("log", "rows"))

# As in crates/broker/src/access/catch_up.rs.
PAUSE_S = 1 / 3
FRESH_FOR_S = 1
# How long a shard takes to commit a copy. Its other nodes may fetch the same differences meanwhile.
COMMIT_S = 0.005


@dataclass
class Tally:
    """What the simulated nodes have done in one measurement."""

    questions: int = 0
    fetches: int = 0
    # How long each node has taken to catch up, each time.
    rounds_s: list[float] = field(default_factory=list)


class Shard:
    """The copy of the catalog that the nodes of a shard share: the hash of each row, by its key."""

    def __init__(self, name: str, peer_address: str) -> None:
        self.group = rows.Row().catalog.shards.add(name=name, hash_seed=random.getrandbits(64), nodes_index=1)
        self.group.cluster_id.low = random.getrandbits(64)
        for node in NODES:
            self.group.nodes.add(id=node, peer=peer_address, client=peer_address)
        self.number, self.revision, self.copies = 0, 0, 0
        self.hashes: dict[bytes, int] = {}
        self.main: Any = None

    def apply(self, command: bytes) -> None:
        """Users and namespaces are only added and changed here."""
        copy = log.Command.FromString(command).change_catalog.copy
        if copy.copies != self.copies:
            return
        self.number, self.main, self.copies = copy.own, copy.shards[0], self.copies + 1
        if copy.HasField("revision"):
            self.revision = copy.revision
        for user in copy.users:
            self._store(user.id.to_bytes(8, "big"), rows.Row(user=user))
        for placed in copy.placed:
            self._store(placed.namespace.encode(), rows.Row(placement=placed.placement))

    def description(self) -> Any:
        shards = [self.group] if self.main is None else [self.main, self.group]
        return rows.Row(catalog={"own": self.number, "copies": self.copies, "shards": shards}).SerializeToString()

    def question(self, with_copy: bool) -> Any:
        known = (
            peer.KnownCatalog(copies=self.copies, keys=self.hashes, hashes=self.hashes.values()) if with_copy else None
        )
        return peer.AskShardRequest(
            cluster_id=(self.main.cluster_id.high << 64 | self.main.cluster_id.low).to_bytes(16, "big"),
            hash_seed=self.main.hash_seed,
            from_shard=self.number,
            from_seed=self.group.hash_seed,
            timeout_ms=30_000,
            read_catalog=peer.ReadCatalog(known=known),
        )

    def _store(self, key: bytes, row: Any) -> None:
        ((kind, _),) = row.ListFields()
        self.hashes[bytes([kind.number]) + key] = xxh3_64_intdigest(row.SerializeToString())


class Node:
    """It follows `main` as crates/broker/src/shards/copy.rs does, over a connection of its own."""

    def __init__(self, shard: Shard, channel: Any) -> None:
        self._shard, self._ask = shard, peer_services.PeerServiceStub(channel).AskShard

    async def catch_up(self, tally: Tally) -> None:
        began, answer = time.monotonic(), await self._ask(self._shard.question(with_copy=False))
        if answer.is_removed:
            sys.exit(f"`main` does not know the shard `{self._shard.group.name}`")
        tally.questions += 1
        while self._shard.revision < answer.revision:
            copy = (await self._ask(self._shard.question(with_copy=True))).copy
            tally.fetches += 1
            await asyncio.sleep(COMMIT_S)
            self._shard.apply(copy)
        tally.rounds_s.append(time.monotonic() - began)

    async def follow(self, tally: Tally, until: float) -> None:
        await asyncio.sleep(random.uniform(0, PAUSE_S))
        while time.monotonic() < until:
            await self.catch_up(tally)
            await asyncio.sleep(PAUSE_S)

    async def check_copy(self) -> None:
        """With wrong hashes, each fetch would bring the whole catalog, and cost far more than a real one."""
        await self.catch_up(Tally())
        answer = await self._ask(self._shard.question(with_copy=True))
        copy = log.Command.FromString(answer.copy).change_catalog.copy
        if copy.users or copy.placed or copy.removed_users or copy.released:
            sys.exit("the simulated copy differs from the catalog: compare `Shard` with differences.rs")


async def add_shards(cluster: Cluster, count: int, address: str, cleanup: AsyncExitStack) -> list[Shard]:
    """One server answers `shard create` for all of them."""
    shards: list[Shard] = []

    async def answer(request: Any, _: object) -> Any:
        if request.HasField("propose"):
            shards[-1].apply(request.propose)
        return peer.AskShardResponse(description=shards[-1].description())

    handler = grpc.unary_unary_rpc_method_handler(
        answer, peer.AskShardRequest.FromString, peer.AskShardResponse.SerializeToString
    )
    service = grpc.method_handlers_generic_handler("ticketrail.peer.v1.PeerService", {"AskShard": handler})
    server = grpc.aio.server(handlers=[service])
    server.add_insecure_port(address)
    await server.start()
    cleanup.push_async_callback(server.stop, None)
    for name in (f"shard-{number}" for number in range(2, count + 1)):
        shards.append(Shard(name, address))
        await asyncio.to_thread(cluster.ask, 1, f"shard create {name} --peer {address}")
    return shards


async def create_users(service: Any, count: int) -> None:
    rights = (users.RIGHT_PUBLISH, users.RIGHT_CONSUME)

    async def create(number: int) -> None:
        permissions = [{"right": right, "namespace": "default", "name": f"team-{number}.*"} for right in rights]
        request = users.CreateUserRequest(name=f"user-{number}", permissions=permissions, secret={"token": True})
        await service.CreateUser(request)

    for first in range(0, count, 50):
        await asyncio.gather(*map(create, range(count)[first : first + 50]))


async def change_users(service: Any, count: int, per_second: float, until: float) -> int:
    """Returns how many changes it has made."""
    began = time.monotonic()
    for made in itertools.count():
        due = began + made / per_second if per_second else until
        await asyncio.sleep(min(due, until) - time.monotonic())
        if due >= until or time.monotonic() >= until:
            break
        name = f"user-{random.randrange(count)}"
        await service.UpdateUser(users.UpdateUserRequest(name=name, description=str(time.time())))
    return made


async def measure(cluster: Cluster, nodes: list[Node], service: Any, rate: float, options: argparse.Namespace) -> None:
    tally, began = Tally(), time.monotonic()
    until, before = began + options.seconds, [cpu_ns([pid]) for pid in cluster.pids]
    following = asyncio.gather(*(node.follow(tally, until) for node in nodes))
    changes, _ = await asyncio.gather(change_users(service, options.users, rate, until), following)
    seconds = time.monotonic() - began
    cells = [str(len(nodes)), *(f"{count / seconds:.1f}" for count in (changes, tally.questions, tally.fetches))]
    for pid, threads in zip(cluster.pids, before, strict=True):
        used_ns = sum(after - threads.get(thread, 0) for thread, after in cpu_ns([pid]).items())
        cells.append(f"{used_ns / 1e7 / seconds:.1f}")
    if times := tally.rounds_s:
        late = sum(took + PAUSE_S > FRESH_FOR_S for took in times)
        cells += [f"{statistics.median(times) * 1e3:.1f} / {max(times) * 1e3:.0f}", str(late)]
    print_row(cells if times else [*cells, "-", "-"])


async def simulate(cluster: Cluster, options: argparse.Namespace) -> None:
    async with AsyncExitStack() as cleanup:

        async def connect(address: str) -> Any:
            channel = grpc.aio.insecure_channel(address, [("grpc.use_local_subchannel_pool", 1)])
            return await cleanup.enter_async_context(channel)

        shards = await add_shards(cluster, options.shards, f"127.0.0.1:{options.port}", cleanup)
        first = await connect(cluster.addresses[1])
        service = user_services.UserServiceStub(first)
        await create_users(service, options.users)
        # A node chooses a member of `main` by its own id, and stays with that one until it fails.
        nodes = [Node(it, await connect(it.main.nodes[node % len(NODES)].peer)) for it in shards for node in NODES]
        view = await cluster_services.ClusterServiceStub(first).GetCluster(clusters.GetClusterRequest())
        cpus = [f"CPU of node {node}{' (leader)' if node == view.leader_node_id else ''}, %" for node in NODES]
        head = ["simulated nodes", "changes/s", "questions/s", "fetches/s", *cpus, "catching up, p50 / max ms", "late"]
        print_row(head)
        print_row(["---"] * len(head))
        for rate in options.changes:
            await measure(cluster, [], service, rate, options)
            for node in nodes:
                await node.catch_up(Tally())
            await measure(cluster, nodes, service, rate, options)
        await nodes[0].check_copy()


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.ArgumentDefaultsHelpFormatter)
    parser.add_argument("program", type=executable, metavar="PROGRAM", help="a release build")
    parser.add_argument("--shards", type=int, default=32, choices=range(2, 33), metavar="2..32", help="with `main`")
    parser.add_argument("--users", type=int, default=1000)
    parser.add_argument("--changes", type=float, nargs="+", default=[0, 1, 10], help="of users, in each second")
    parser.add_argument("--seconds", type=float, default=20, help="of each measurement")
    parser.add_argument("--port", type=int, default=28100, help="it uses this port and the next 9")
    add_data_option(parser, "catalog")
    options = parser.parse_args()
    if min(options.users, options.seconds) <= 0 or min(options.changes) < 0:
        parser.error("--users and --seconds must be above 0, and --changes not below")
    check_free(options.port)
    with ExitStack() as cleanup:
        asyncio.run(simulate(Cluster(options.program, options.port, options.data, cleanup), options))


if __name__ == "__main__":
    run(main)
