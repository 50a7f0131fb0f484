"""Whole programs with a worker: signals, a fork, and an end without `stop`."""

import signal
import subprocess
import sys
import textwrap
from importlib.util import find_spec

import pytest
from conftest import PATIENCE_S
from worker_probes import numbers

from ticketrail import Cluster

PRELUDE = """
import asyncio, os, signal, sys, threading, time, ticketrail
queue, begun = sys.argv[1], threading.Event()
ticketrail.engine.outage.SILENT_S = ticketrail.engine.supervisor.AT_EXIT_S = 20  # the machine may stall

def until_stopping():
    while worker.is_running:
        time.sleep(0.01)
"""


def run(queue: str, source: str, prelude: str = PRELUDE) -> subprocess.CompletedProcess[str]:
    command = [sys.executable, "-c", prelude + textwrap.dedent(source), queue]
    return subprocess.run(command, capture_output=True, text=True, timeout=PATIENCE_S, check=False)


IN_THREADS = """
    before = signal.getsignal(signal.SIGTERM)
    worker = ticketrail.Cluster().work(queue, lambda _: (os.kill(os.getpid(), signal.SIGTERM), until_stopping()))
    worker.run()
    assert signal.getsignal(signal.SIGTERM) is before
"""
IN_A_LOOP = """
    async def handle(_):
        os.kill(os.getpid(), signal.SIGINT)
        await asyncio.to_thread(until_stopping)

    async def main():
        global worker
        async with ticketrail.AsyncCluster() as cluster:
            worker = cluster.work(queue, handle)
            await worker.run()

    asyncio.run(main())
"""


@pytest.mark.parametrize("source", [IN_THREADS, IN_A_LOOP], ids=["threads", "asyncio"])
def test_a_signal_lets_the_handler_end(cluster: Cluster, queue: str, source: str) -> None:
    cluster.publish(queue, *numbers(3))
    ended = run(queue, source)
    assert (ended.returncode, ended.stderr) == (0, "")
    assert (cluster.stats(queue).acknowledged, cluster.stats(queue).ready) == (1, 2)


def test_the_second_signal_does_not_wait(cluster: Cluster, queue: str) -> None:
    cluster.publish(queue, "hangs")
    source = """
        def handle(_):
            while True:
                os.kill(os.getpid(), signal.SIGTERM)
                time.sleep(0.01)

        ticketrail.work(queue, handle)
    """
    assert (run(queue, source).returncode, cluster.stats(queue).acknowledged) == (-signal.SIGTERM, 0)


def test_a_program_that_ends_without_a_stop_settles_what_it_holds(cluster: Cluster, queue: str) -> None:
    cluster.publish(queue, *numbers(5))
    source = """
        worker = ticketrail.Cluster().work(queue, lambda _: (begun.set(), until_stopping()), prefetch=5)
        worker.start()
        begun.wait()
    """
    ended = run(queue, source)
    assert ended.returncode == 0 and f"the program exits, so the worker of `{queue}` stops" in ended.stderr
    assert cluster.stats(queue).acknowledged == 1
    assert [message.delivery_count for message in cluster.receive(queue, max_messages=5)] == [1] * 4


def test_a_forked_child_does_not_wait_for_the_worker_of_its_parent(
    cluster: Cluster, queue: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("GRPC_ENABLE_FORK_SUPPORT", "0")  # with it, gRPC itself may crash at a fork beside a stream
    source = """
        cluster = ticketrail.Cluster()
        with cluster.work(queue, lambda _: begun.set()) as worker:
            if not (child := os.fork()):
                was_running = worker.is_running
                worker.stop()
                os._exit(was_running)
            assert os.waitpid(child, 0)[1] == 0
            cluster.publish(queue, "after the fork")
            begun.wait()
    """
    ended = run(queue, source)
    assert (ended.returncode, cluster.stats(queue).acknowledged) == (0, 1), ended.stderr


@pytest.mark.skipif(not find_spec("gevent"), reason="needs gevent")
@pytest.mark.parametrize("is_patched_first", [True, False])
def test_a_worker_runs_beside_other_greenlets(cluster: Cluster, queue: str, is_patched_first: bool) -> None:
    patch = "import gevent.monkey; gevent.monkey.patch_all()\n"
    source = """
        cluster = ticketrail.Cluster()
        worker = cluster.work(queue, lambda _: os.kill(os.getpid(), signal.SIGTERM)).start()
        gevent.spawn(cluster.publish, queue, "from a greenlet")
        worker.run()
    """
    ended = run(queue, source, patch + PRELUDE if is_patched_first else PRELUDE + patch)
    assert (ended.returncode, cluster.stats(queue).acknowledged) == (0, 1), ended.stderr
