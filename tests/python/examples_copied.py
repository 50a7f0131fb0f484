"""Checks of the package for tests/tests/processes/examples_copied/python.rs: `examples_copied.py GROUP`."""

import asyncio
import json
import multiprocessing
import os
import re
import signal
import socket
import sqlite3
import sys
import threading
import time
from collections.abc import Callable
from datetime import timedelta
from pathlib import Path
from typing import Any
from unittest.mock import patch

import batches
import grpc
import ticketrail as tr
from ticketrail.addresses import parse
from ticketrail.channel import OPTIONS, SERVICE_CONFIG

ROOT = Path(__file__).parents[2]


def created(cluster: tr.Cluster, name: str, **settings: Any) -> str:
    request = tr.CreateQueueRequest(name=f"copied-{os.getpid()}-{name}", settings=tr.QueueSettings(**settings))
    return cluster.topology.CreateQueue(request).queue.name


def stats(cluster: tr.Cluster, queue: str) -> tr.QueueStats:
    return cluster.queues.GetQueueStats(tr.GetQueueStatsRequest(queue=queue)).stats


def taken(cluster: tr.Cluster, queue: str, count: int) -> list[tr.Delivery]:
    deliveries: list[tr.Delivery] = []
    while len(deliveries) < count:
        request = tr.ReceiveRequest(queue=queue, max_messages=1_000, wait=timedelta(seconds=5))
        deliveries += cluster.consumer.Receive(request).deliveries
    return deliveries


def raised(kind: type[Exception], call: Callable[[], object]) -> Any:
    try:
        call()
    except kind as error:
        return error
    raise AssertionError(f"no {kind.__name__}")


def calls(cluster: tr.Cluster) -> None:
    pages_and_programs_have_the_same_options()

    large = created(cluster, "large")
    cluster.publish(large, *[bytes(60_000)] * 100)
    assert stats(cluster, large).published == 100
    error = raised(grpc.RpcError, lambda: cluster.publish(large, *[b""] * 100, bytes(2 << 20)))
    assert (error.stored, stats(cluster, large).published) == (100, 200)

    full = created(cluster, "full", max_messages=1)
    cluster.publish(full, b"first")
    for timeout in (0, 0.5):
        assert raised(grpc.RpcError, lambda: cluster.publish(full, b"second", timeout=timeout)).stored == 0

    many = created(cluster, "many")
    cluster.publish(many, *[b""] * 1_001)
    cluster.acknowledge([])
    cluster.acknowledge(taken(cluster, many, 1_001))
    assert stats(cluster, many).acknowledged == 1_001


def pages_and_programs_have_the_same_options() -> None:
    config = (ROOT / "proto/retry-service-config.json").read_text()
    assert json.loads(config) == SERVICE_CONFIG

    section = (ROOT / "proto/README.md").read_text().split("## The channel")[1].split("\n## ")[0]
    rows = [line.split(" | ") for line in section.splitlines() if line.startswith("| ")][2:]
    in_python = " ".join(row[1] for row in rows)
    assert set(re.findall(r"`(grpc\.[\w.]+)`", in_python)) == {name for name, _ in OPTIONS}
    for name, value in OPTIONS:
        assert isinstance(value, str) or f"`{name}` {value}" in in_python, name


def names(cluster: tr.Cluster) -> None:
    """No name server is asked: the test answers for it."""
    ip, port = parse(os.environ["TICKETRAIL_NODES"])[0]
    queue, known = created(cluster, "names"), {}

    def look_up(name: str, port: int, **_: object) -> list[tuple]:
        if name not in known:
            raise socket.gaierror(socket.EAI_NONAME, "no such name")
        return [(0, 0, 0, "", (ip, port)) for ip in known[name]]

    # Takes connections and says nothing, as what is left at the address of a pod that is gone.
    with socket.create_server(("127.38.0.1", port)), patch("socket.getaddrinfo", look_up):
        known["pod"] = ["127.38.0.1"]
        moved, late = tr.Cluster(tr.connect(f"pod:{port},down:{port}")), tr.Cluster(tr.connect(f"late:{port}"))
        for client in (moved, late):
            raised(grpc.RpcError, lambda: client.publish(queue, b"nowhere", timeout=0.2))
        known["pod"], known["late"] = [ip], ["127.38.0.1", ip]
        for client in (late, moved):
            client.publish(queue, b"found", timeout=40)

        # A stream stays open when its channel is replaced.
        def handle(delivery: tr.Delivery) -> None:
            if delivery.offset == 0:
                known["pod"] = [ip, "127.38.0.1"]
                with patch("ticketrail.nodes.RENEWED_AFTER_S", 0):
                    stats(moved, queue)
            else:
                os.kill(os.getpid(), signal.SIGTERM)

        tr.work(queue, handle, cluster=moved)
        asyncio.run(a_worker_follows_its_node(created(cluster, "follows"), known, ip, port))
    assert (stats(cluster, queue).granted, stats(cluster, queue).acknowledged) == (2, 2)


async def a_worker_follows_its_node(queue: str, known: dict[str, list[str]], ip: str, port: int) -> None:
    """The node goes from one address with the worker's stream open, and is at another one."""
    connections: list[asyncio.StreamWriter] = []
    bodies: asyncio.Queue[str] = asyncio.Queue()

    async def copy(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        while data := await reader.read(1 << 16):
            writer.write(data)

    async def relay(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        answers, node = await asyncio.open_connection(ip, port)
        connections.extend((writer, node))
        await asyncio.gather(copy(reader, node), copy(answers, writer), return_exceptions=True)

    async def handle(message: tr.ReceivedMessage) -> None:
        await bodies.put(message.text())

    first_address = await asyncio.start_server(relay, "127.38.0.2", port)
    known["moves"] = ["127.38.0.2"]
    async with tr.AsyncCluster(f"moves:{port}") as cluster, cluster.work(queue, handle) as worker:
        await cluster.publish(queue, "before")
        await worker.wait_until_idle(timeout=40)
        first_address.close()
        for connection in connections:
            connection.close()
        known["moves"] = [ip]
        await cluster.publish(queue, "after", timeout=40)
        await worker.wait_until_idle(timeout=40)
    assert [bodies.get_nowait() for _ in range(bodies.qsize())] == ["before", "after"]


def handlers(cluster: tr.Cluster) -> None:
    queue = created(cluster, "hangs")
    cluster.publish(queue, b"")

    def hangs_once(delivery: tr.Delivery) -> None:
        if delivery.delivery_count == 1:
            threading.Event().wait()
        os.kill(os.getpid(), signal.SIGTERM)

    raised(ValueError, lambda: tr.work(queue, hangs_once, job_timeout=0))
    tr.work(queue, hangs_once, cluster=cluster, job_timeout=2)
    assert (stats(cluster, queue).granted, stats(cluster, queue).acknowledged) == (2, 1)

    cluster.publish(queue, b"hangs for good")
    with patch("ticketrail.timed.HUNG_MAX", 2):
        raised(TimeoutError, lambda: tr.work(queue, lambda _: threading.Event().wait(), job_timeout=0.01))

    # A pool ends its children by SIGTERM, which the worker itself takes gently.
    queue, ends = created(cluster, "forks"), []
    cluster.publish(queue, b"")

    def forks(_: tr.Delivery) -> None:
        child = multiprocessing.get_context("fork").Process(target=time.sleep, args=(20,))
        child.start()
        child.terminate()
        child.join()
        ends.append(child.exitcode)
        os.kill(os.getpid(), signal.SIGTERM)

    tr.work(queue, forks, cluster=cluster)
    assert ends == [-signal.SIGTERM], ends

    operators_see_the_worker_and_its_error(cluster)


def operators_see_the_worker_and_its_error(cluster: tr.Cluster) -> None:
    queue, seen = created(cluster, "told", max_deliveries=1), []
    cluster.publish(queue, b"order 4711")

    def fails(_: tr.Delivery) -> None:
        seen.extend(cluster.consumer.ListConsumers(tr.ListConsumersRequest(queue=queue)).queues[0].consumers)
        os.kill(os.getpid(), signal.SIGTERM)
        raise ValueError("no file \udcff" + "é" * 200)

    tr.work(queue, fails, cluster=cluster, name="cook")
    assert [(one.name, one.program.split()[0]) for one in seen] == [("cook", "examples_copied.py")], seen
    (found,) = cluster.messages.SearchMessages(tr.SearchMessagesRequest(queue=queue, text="4711")).matches
    assert found.message.failures.reason == "ValueError: no file ?" + "é" * 117, found


def tables(cluster: tr.Cluster) -> None:
    """A table from before `batches.py` had its own key, with rules that refuse at once, at the commit, and all."""
    sqlite3.connect("rules.db").executescript("""
        CREATE TABLE messages (id INTEGER PRIMARY KEY, body BLOB UNIQUE CHECK (length(body) > 0));
        CREATE TABLE customers (id INTEGER PRIMARY KEY);
        CREATE TABLE orders (customer REFERENCES customers DEFERRABLE INITIALLY DEFERRED);
        CREATE TRIGGER late AFTER INSERT ON messages WHEN new.body = CAST('late' AS BLOB)
            BEGIN INSERT INTO orders VALUES (7); END;
        CREATE TRIGGER whole BEFORE INSERT ON messages WHEN new.body = CAST('whole' AS BLOB)
            BEGIN SELECT RAISE(ROLLBACK, 'no'); END;
        INSERT INTO messages VALUES (1, CAST('old' AS BLOB));
    """)
    database = batches.opened("rules.db")
    database.execute("PRAGMA foreign_keys = ON")
    dead = created(cluster, "dead")
    keeps = created(cluster, "keeps", dead_letter=tr.DeadLetterTarget(routing_key=dead))
    for queue, good in ((keeps, [b"a", b"b"]), (created(cluster, "drops"), [b"c", b"d"])):
        cluster.publish(queue, good[0], b"", b"old", b"late", b"whole", good[1])
        batch: list[tr.ReceivedMessage] = []
        while len(batch) < 6:
            batch += cluster.receive(queue, max_messages=6, wait=5)
        # As after a crash between the commit and the acknowledgement.
        with patch.object(cluster, "acknowledge"), patch.object(cluster, "set_aside"):
            batches.store(cluster, database, batch)
        batches.store(cluster, database, batch)
        counts = stats(cluster, queue)
        left = counts.dead_lettered_out if queue == keeps else counts.ready + counts.delayed
        assert (counts.acknowledged, left, counts.dropped) == (2, 4, 0), counts
    rows = [body for (body,) in database.execute("SELECT body FROM messages ORDER BY id")]
    assert rows == [b"old", b"a", b"b", b"c", b"d"], rows


if __name__ == "__main__":
    globals()[sys.argv[1]](tr.Cluster())
    print("passed", sys.argv[1])
