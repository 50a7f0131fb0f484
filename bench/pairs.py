#!/usr/bin/env python3
"""Compares builds of Ticketrail on a machine whose speed varies. README.md explains it.

Each build gets a cluster, and all clusters stay up. Short loads go to them in turn, so that neighbouring
measurements see nearly the same machine. The result is the median of the ratios to the first build.
"""

import argparse
import json
import math
import shutil
import signal
import socket
import statistics
import subprocess
import sys
import tempfile
from collections.abc import Callable
from contextlib import ExitStack, suppress
from pathlib import Path

NODES = (1, 2, 3)
# For each load: whether it goes to the leader, and its options of `ticketrail bench`.
LOADS: dict[str, tuple[bool, str]] = {
    "end-to-end": (True, "e2e --count 120000 --window 1000"),
    "sync-64": (True, "publish --count 6000 --producers 64 --window 1 --batch 1"),
    "sync-1": (True, "publish --count 400 --producers 1 --window 1 --batch 1"),
    "paced": (True, "e2e --count 400 --producers 1 --consumers 1 --rate 1000"),
    "paced-follower": (False, "e2e --count 400 --producers 1 --consumers 1 --rate 1000"),
}

Figures = dict[str, float]


def check_free(port: int) -> None:
    """A load must never go to somebody else's nodes."""
    try:
        socket.create_server(("127.0.0.1", port)).close()
    except (OSError, OverflowError) as error:
        sys.exit(f"port {port} cannot be used ({error}); choose others with --port")


def cpu_ns(pids: list[int]) -> dict[Path, int]:
    """For each thread. The sum in /proc/PID/stat counts in steps of 10 ms, which is too coarse."""
    times: dict[Path, int] = {}
    for pid in pids:
        for thread in Path(f"/proc/{pid}/task").iterdir():
            with suppress(OSError):  # The thread has ended.
                times[thread] = int((thread / "schedstat").read_text().split()[0])
    return times


class Cluster:
    """Three nodes of one build, which is also their client. `cleanup` ends them and removes their data."""

    def __init__(self, program: str, port: int, data: Path, cleanup: ExitStack, gateway: str = "") -> None:
        """`gateway` names another protocol that the nodes serve, as in their flags."""
        for offset in range(1, 14 if gateway else 10):
            check_free(port + offset)
        self.program = program
        self.addresses = {node: f"127.0.0.1:{port + node}" for node in NODES}
        self.gateways = {node: f"127.0.0.1:{port + 10 + node}" for node in NODES if gateway}
        self.pids: list[int] = []
        peers = {node: f"127.0.0.1:{port + 5 + node}" for node in NODES}
        members = ",".join(f"{node}={peers[node]}@{self.addresses[node]}" for node in NODES)
        folder = cleanup.enter_context(tempfile.TemporaryDirectory(dir=data))
        for node in NODES:
            command = [program, "serve", "--node-id", str(node), "--data-dir", f"{folder}/{node}"]
            command += ["--listen", self.addresses[node], "--peer-listen", peers[node], "--bootstrap", members]
            command += [f"--{gateway}-listen", self.gateways[node]] if gateway else []
            with open(data / f"{port + node}.log", "wb") as log:
                process = cleanup.enter_context(subprocess.Popen(command, stdout=log, stderr=log))
            cleanup.callback(process.kill)
            self.pids.append(process.pid)
        for node in NODES:
            self.ask(node, "health --wait")

    def ask(self, node: int, command: str) -> str:
        line = [self.program, "--endpoints", self.addresses[node], "--output", "json", *command.split()]
        done = subprocess.run(line, capture_output=True, text=True, timeout=120, check=False)
        if done.returncode != 0:
            sys.exit(f"`{' '.join(line)}` ended with {done.returncode}; the nodes' logs are in --data\n{done.stderr}")
        return done.stdout

    def leader(self) -> int:
        return int(json.loads(self.ask(1, "cluster status"))["leader_node_id"])

    def measure(self, load: str) -> Figures:
        at_leader, options = LOADS[load]
        leader = self.leader()
        before = cpu_ns(self.pids)
        result = json.loads(self.ask(leader if at_leader else leader % len(NODES) + 1, f"bench {options}"))
        used_ns = sum(after - before.get(thread, 0) for thread, after in cpu_ns(self.pids).items())
        measured = result["measured"]
        latency = measured["deliver_ms"] or measured["confirm_ms"]
        return {
            "messages/s": measured["messages_per_second"],
            "CPU of all nodes, µs per message": used_ns / 1000 / result["totals"]["published"],
            "p50, ms": latency["p50"],
            "p99, ms": latency["p99"],
        }


def median_with_interval(ratios: list[float]) -> str:
    """The interval is that of the sign test, at about 95 %."""
    ratios = sorted(ratios)
    outside = max(0, math.floor(len(ratios) / 2 - 0.98 * math.sqrt(len(ratios)) - 0.5))
    return f"{statistics.median(ratios):.2f} ({ratios[outside]:.2f} to {ratios[-1 - outside]:.2f})"


def compare(clusters: list[Cluster], load: str, rounds: int) -> None:
    results: dict[Cluster, list[Figures]] = {cluster: [] for cluster in clusters}
    for cluster in clusters:
        cluster.measure(load)  # A warm-up.
    for _ in range(rounds):
        # Always in one order, so that each cluster rests equally long. A node that rests prepares segments of its log.
        for cluster in clusters:
            results[cluster].append(cluster.measure(load))
    first, *others = results.values()
    for figure in first[0]:
        cells = [f"{statistics.median(one[figure] for one in first):,.2f}"]
        cells += [median_with_interval([b[figure] / a[figure] for a, b in zip(first, other)]) for other in others]
        print_row([f"{load}: {figure}", *cells])


def print_row(cells: list[str]) -> None:
    print("|", " | ".join(cells), "|", flush=True)


def executable(text: str) -> str:
    if not shutil.which(text):
        raise argparse.ArgumentTypeError(f"`{text}` is not a program")
    return text


def data_folder(text: str) -> Path:
    try:
        Path(text).mkdir(parents=True, exist_ok=True)
    except OSError as error:
        raise argparse.ArgumentTypeError(f"it must be a folder that can be made: {error}") from error
    return Path(text)


def add_data_option(parser: argparse.ArgumentParser, name: str) -> None:
    default = str(Path(__file__).parent / "target" / name)
    parser.add_argument("--data", type=data_folder, default=default, help="for data and logs; default: %(default)s")


def run(script: Callable[[], None]) -> None:
    """SIGTERM ends the servers, as Ctrl-C does."""
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    try:
        script()
    except KeyboardInterrupt:
        sys.exit(130)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("programs", nargs="+", type=executable, metavar="PROGRAM", help="release builds; the others are compared with the first")
    parser.add_argument("--loads", default=",".join(LOADS), help="default: %(default)s")
    parser.add_argument("--rounds", type=int, default=20, help="at least 6; default: %(default)s")
    parser.add_argument("--port", type=int, default=27800, help="each build uses the next 10 ports; default: %(default)s")
    add_data_option(parser, "pairs")
    options = parser.parse_args()
    loads: list[str] = options.loads.split(",")
    if unknown := [load for load in loads if load not in LOADS]:
        parser.error(f"--loads has no `{unknown[0]}`; choose from {', '.join(LOADS)}")
    if options.rounds < 6:
        parser.error("--rounds must be at least 6; fewer give no interval")
    print_row(["", *options.programs])
    print_row(["---"] * (len(options.programs) + 1))
    for load in loads:
        with ExitStack() as cleanup:
            places = enumerate(options.programs)
            clusters = [Cluster(program, options.port + 10 * place, options.data, cleanup) for place, program in places]
            compare(clusters, load, options.rounds)


if __name__ == "__main__":
    run(main)
