"""Measures one Python worker of Ticketrail beside pika on RabbitMQ and redis-py on Redis Streams.

Each worker is a new process that works off a backlog, with a handler that only counts. A round measures one worker
after the other. It prints a table at the end.
"""

import argparse
import contextlib
import multiprocessing
import platform
import signal
import statistics
import sys
import tempfile
import time
from concurrent.futures import ProcessPoolExecutor
from importlib.metadata import version
from pathlib import Path
from typing import Any, NamedTuple

import servers
from clients import Meter, RabbitMQ, Redis, Ticketrail

BENCH = Path(__file__).resolve().parents[1]
UP_WITHIN_S = 180

System = Ticketrail | RabbitMQ | Redis
Result = tuple[float, float]


class Case(NamedTuple):
    system: str
    worker: str
    options: dict[str, int]


CASES = [
    Case("ticketrail", "Ticketrail, 1 thread", {"threads": 1}),
    Case("ticketrail", "Ticketrail, 8 threads", {"threads": 8}),
    Case("ticketrail", "Ticketrail, asyncio, 100 tasks", {"concurrency": 100}),
    Case("rabbitmq", "pika, an ack for each message", {"prefetch": 500, "acked_together": 1}),
    Case("rabbitmq", "pika, an ack for 100 messages", {"prefetch": 500, "acked_together": 100}),
    Case("redis", "redis-py, an XACK for each batch", {"prefetch": 500}),
    Case("ticketrail", "Ticketrail, 1 thread", {"threads": 1, "prefetch": 100}),
    Case("ticketrail", "Ticketrail, asyncio, 100 tasks", {"concurrency": 100, "prefetch": 100}),
    Case("rabbitmq", "pika, an ack for each message", {"prefetch": 100, "acked_together": 1}),
    Case("redis", "redis-py, an XACK for each batch", {"prefetch": 100}),
]


def main() -> None:
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(1))  # so that the servers are ended
    options = read_options()
    cases = [case for case in CASES if case.system in options.systems]
    results: list[list[Result]] = [[] for _ in cases]
    options.data.mkdir(parents=True, exist_ok=True)
    with contextlib.ExitStack() as stack:
        folder = Path(stack.enter_context(tempfile.TemporaryDirectory(dir=options.data.resolve())))
        systems = start(stack, folder, options)
        for round in range(1, options.rounds + 1):
            for number, case in enumerate(cases):
                rate, cpu_us = measure(systems[case.system], f"work-{round}-{number}", options.messages, case.options)
                print(f"round {round}: {case.worker} {case.options}: {rate:,.0f}/s, {cpu_us:.1f} µs", file=sys.stderr)
                results[number].append((rate, cpu_us))
    print_table(cases, results)


def read_options() -> argparse.Namespace:
    names = sorted({case.system for case in CASES})
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.ArgumentDefaultsHelpFormatter)
    parser.add_argument("--systems", nargs="+", choices=names, default=names, help="what to measure")
    parser.add_argument("--rounds", type=int, default=3, help="how often each worker is measured")
    parser.add_argument("--messages", type=int, default=40_000, help="the backlog of one measurement")
    parser.add_argument(
        "--ticketrail", type=Path, default=BENCH.parent / "target/release/ticketrail", help="the program"
    )
    parser.add_argument("--data", type=Path, default=BENCH / "target/data", help="a folder on the disk to measure")
    parser.add_argument("--port", type=int, default=27_700, help="the servers listen on the next 30 ports")
    options = parser.parse_args()
    if min(options.rounds, options.messages) < 1:
        parser.error("--rounds and --messages must be at least 1")
    if "ticketrail" in options.systems and not options.ticketrail.is_file():
        parser.error(f"{options.ticketrail} is not there: run `cargo build --release`, or give --ticketrail")
    return options


def start(stack: contextlib.ExitStack, folder: Path, options: argparse.Namespace) -> dict[str, System]:
    """All servers run from the first round to the last. Those that are not measured are idle."""
    systems: dict[str, System] = {}
    if "ticketrail" in options.systems:
        systems["ticketrail"] = Ticketrail(servers.start_ticketrail(stack, folder, options.port, options.ticketrail))
    if "rabbitmq" in options.systems:
        systems["rabbitmq"] = RabbitMQ(servers.start_rabbitmq(stack, folder, options.port + 10))
    if "redis" in options.systems:
        systems["redis"] = Redis(servers.start_redis(stack, folder, options.port + 20))
    deadline = time.monotonic() + UP_WITHIN_S
    for name, system in systems.items():
        while not system.is_up():
            if time.monotonic() > deadline:
                logs = "".join(log.read_text(errors="replace")[-2_000:] for log in sorted(folder.glob(f"{name}*.log")))
                sys.exit(f"{logs}\n{name} is not up after {UP_WITHIN_S} s")
            time.sleep(0.5)
    return systems


def measure(system: System, queue: str, messages: int, options: dict[str, int]) -> Result:
    system.fill(queue, messages)
    with ProcessPoolExecutor(1, multiprocessing.get_context("spawn")) as process:
        result = process.submit(work, system, queue, messages, options).result()
    if left := system.left(queue):
        sys.exit(f"{left} messages of `{queue}` are not acknowledged")
    return result


def work(system: System, queue: str, messages: int, options: dict[str, Any]) -> Result:
    return system.work(queue, Meter(messages), **options)


def print_table(cases: list[Case], results: list[list[Result]]) -> None:
    packages = ", ".join(f"{name} {version(name)}" for name in ("grpcio", "protobuf", "pika", "redis", "hiredis"))
    print(f"Python {platform.python_version()}, {packages}\n")
    print("| worker | prefetch | messages/s | CPU of the worker, µs per message |\n| --- | --- | --- | --- |")
    for case, rounds in zip(cases, results):
        rates, cpu_us = spread([rate for rate, _ in rounds], ",.0f"), spread([cpu for _, cpu in rounds], ".1f")
        print(f"| {case.worker} | {case.options.get('prefetch', 'default')} | {rates} | {cpu_us} |")


def spread(values: list[float], form: str) -> str:
    return f"{statistics.median(values):{form}} ({min(values):{form}} to {max(values):{form}})"


if __name__ == "__main__":
    main()
