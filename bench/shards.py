#!/usr/bin/env python3
"""Measures what one, two and three shards confirm while each node's own disk is the limit. See README.md."""

import argparse
import json
import os
import secrets
import statistics
import subprocess
import sys
import tempfile
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from pathlib import Path
from typing import Any, NamedTuple

from pairs import NODES, add_data_option, check_free, cpu_ns, executable, print_row, run

SHARDS = ("main", "second", "third")
DISK_BYTES = 4 << 30
SEGMENT_BYTES = 8 << 20
# A new node fills its first segments with zeros, some before its disk is throttled and some after.
WARM_UP_BYTES = 6 * SEGMENT_BYTES
# With batches near 128 KiB, a node would sometimes fill its next segment with zeros, and sometimes not.
LOAD = "bench publish --size 4096 --producers 2 --window 200 --batch 100 --keep"
CGROUPS = Path("/sys/fs/cgroup")


class Result(NamedTuple):
    messages_per_second: float
    # The mean share of its limit that a disk has written, and the CPUs that all nodes have used.
    disk_use: float
    cpus: float


def call(*command: object) -> str:
    line = [str(word) for word in command]
    done = subprocess.run(line, capture_output=True, text=True, timeout=600, check=False)
    if done.returncode != 0:
        sys.exit(f"`{' '.join(line)}` ended with {done.returncode}; the nodes' logs are in --data\n{done.stderr}")
    return done.stdout


class Disk:
    """An ext4 on a loop device, with a cgroup of its own. Its image is in memory, so no two share a real disk."""

    def __init__(self, cleanup: ExitStack) -> None:
        image = cleanup.enter_context(tempfile.NamedTemporaryFile(dir="/dev/shm"))
        image.truncate(DISK_BYTES)
        # The kernel's own thread would write a journal, past the limit.
        call("mkfs.ext4", "-q", "-O", "^has_journal", image.name)
        device = Path(call("losetup", "--find", "--show", image.name).strip())
        cleanup.callback(call, "losetup", "--detach", device)
        self.folder = Path(tempfile.mkdtemp(prefix="ticketrail-disk-"))
        cleanup.callback(self.folder.rmdir)
        call("mount", device, self.folder)
        cleanup.callback(call, "umount", self.folder)
        self._counters = Path("/sys/block") / device.name
        root = CGROUPS / "blkio" if (CGROUPS / "blkio").exists() else CGROUPS
        self._cgroup = root / self.folder.name
        self._cgroup.mkdir()
        cleanup.callback(self._cgroup.rmdir)

    def throttle(self, pid: int, bytes_per_second: int) -> None:
        device = (self._counters / "dev").read_text().strip()
        if (limit := self._cgroup / "io.max").exists():
            limit.write_text(f"{device} wbps={bytes_per_second}")
        elif (limit := self._cgroup / "blkio.throttle.write_bps_device").exists():
            limit.write_text(f"{device} {bytes_per_second}")
        else:
            sys.exit(f"the cgroups of {self._cgroup.parent} cannot throttle a disk; enable their controller `io`")
        (self._cgroup / "cgroup.procs").write_text(str(pid))

    def written_bytes(self) -> int:
        return int((self._counters / "stat").read_text().split()[6]) * 512

    def contents(self, words: list[str]) -> set[str]:
        """Those of the words that are in some file."""
        files = (path.read_bytes() for path in self.folder.rglob("*") if path.is_file())
        return {word for content in files for word in words if word.encode() in content}


class Shard:
    """Three nodes, each on its own disk, and a namespace with the shard's name."""

    def __init__(self, name: str, program: str, port: int, logs: Path, cleanup: ExitStack) -> None:
        for offset in range(1, 10):
            check_free(port + offset)
        self.name, self._program = name, program
        self.addresses = [f"127.0.0.1:{port + node}" for node in NODES]
        self.peers = [f"127.0.0.1:{port + 5 + node}" for node in NODES]
        self.disks = [Disk(cleanup) for _ in NODES]
        self.processes: list[subprocess.Popen[bytes]] = []
        nodes = list(zip(NODES, self.addresses, self.peers, self.disks, strict=True))
        members = ",".join(f"{node}={peer}@{address}" for node, address, peer, _ in nodes)
        environment = os.environ | {"TICKETRAIL_TEST_SEGMENT_BYTES": str(SEGMENT_BYTES)}
        for node, address, peer, disk in nodes:
            command = [program, "serve", f"--node-id={node}", f"--data-dir={disk.folder}/data"]
            command += [f"--listen={address}", f"--peer-listen={peer}", f"--bootstrap={members}"]
            command += [] if name == SHARDS[0] else [f"--shard={name}"]
            with open(logs / f"{name}-{node}.log", "wb") as log:
                process = cleanup.enter_context(subprocess.Popen(command, stdout=log, stderr=log, env=environment))
            cleanup.callback(process.kill)
            self.processes.append(process)

    def ask(self, command: str, through: str = "") -> str:
        endpoints = through or ",".join(self.addresses)
        return call(self._program, "--endpoints", endpoints, "--output=json", *command.split())

    def load(self, warm_up_seconds: int, seconds: int) -> float:
        times = f"--warmup {warm_up_seconds}s --duration {seconds}s"
        result: Any = json.loads(self.ask(f"--namespace {self.name} {LOAD} {times}"))
        return float(result["measured"]["messages_per_second"])


def start(count: int, options: argparse.Namespace, cleanup: ExitStack) -> list[Shard]:
    places = enumerate(SHARDS[:count])
    shards = [Shard(name, options.program, options.port + 10 * at, options.data, cleanup) for at, name in places]
    main = shards[0]
    main.ask("health --wait")
    for shard in shards:
        if shard is not main:
            main.ask(f"shard create {shard.name} --peer {shard.peers[0]}")
        main.ask(f"namespace create {shard.name} --shard {shard.name}")
        for address in shard.addresses:
            shard.ask("health --wait", through=address)
    return shards


def publish_markers(shards: list[Shard]) -> list[str]:
    """Gives each shard a body of its own, through every node of the cluster."""
    markers = [secrets.token_hex(32) for _ in shards]
    for shard, marker in zip(shards, markers, strict=True):
        shard.ask(f"--namespace {shard.name} queue create markers")
        for address in (address for any_shard in shards for address in any_shard.addresses):
            shard.ask(f"--namespace {shard.name} publish markers {marker}", through=address)
    return markers


def check_markers(shards: list[Shard], markers: list[str]) -> None:
    for process in (process for shard in shards for process in shard.processes):
        process.kill()
        process.wait()
    for shard, own in zip(shards, markers, strict=True):
        for node, disk in zip(NODES, shard.disks, strict=True):
            if (found := disk.contents(markers)) != {own}:
                owners = sorted(shards[markers.index(marker)].name for marker in found)
                sys.exit(f"node {node} of shard `{shard.name}` stores the bodies of {owners}")


def measure(count: int, options: argparse.Namespace) -> Result:
    limit = int(options.megabytes_per_second * 1e6)
    warm_up_seconds, seconds = WARM_UP_BYTES // limit + 1, options.seconds
    with ExitStack() as cleanup:
        shards = start(count, options, cleanup)
        markers = publish_markers(shards)
        disks = [disk for shard in shards for disk in shard.disks]
        pids = [process.pid for shard in shards for process in shard.processes]
        for disk, pid in zip(disks, pids, strict=True):
            disk.throttle(pid, limit)
        with ThreadPoolExecutor(count) as clients:
            loads = [clients.submit(shard.load, warm_up_seconds, seconds) for shard in shards]
            time.sleep(warm_up_seconds)
            written, cpu = sum(disk.written_bytes() for disk in disks), cpu_ns(pids)
            time.sleep(seconds)
            written = sum(disk.written_bytes() for disk in disks) - written
            used_ns = sum(after - cpu.get(thread, 0) for thread, after in cpu_ns(pids).items())
        rate = sum(load.result() for load in loads)
        check_markers(shards, markers)
    return Result(rate, written / seconds / len(disks) / limit, used_ns / 1e9 / seconds)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.ArgumentDefaultsHelpFormatter)
    parser.add_argument("program", type=executable, metavar="PROGRAM", help="a release build")
    parser.add_argument("--megabytes-per-second", type=float, default=8, help="what each disk can write")
    parser.add_argument("--seconds", type=int, default=20, help="of each measurement")
    parser.add_argument("--rounds", type=int, default=3, help="each measures one, two and three shards")
    parser.add_argument("--port", type=int, default=28000, help="the nodes use the next 30 ports")
    add_data_option(parser, "shards")
    options = parser.parse_args()
    if min(options.megabytes_per_second, options.seconds, options.rounds) <= 0:
        parser.error("--megabytes-per-second, --seconds and --rounds must be above 0")
    if os.geteuid() != 0:
        parser.error("it needs root, for loop devices and cgroups")
    counts = range(1, len(SHARDS) + 1)
    rounds = [[measure(count, options) for count in counts] for _ in range(options.rounds)]
    print_row(
        ["shards", "confirmed messages/s", "ratio (range of the rounds)", "use of the disks", "CPUs of all nodes"]
    )
    print_row(["---"] * 5)
    for count in counts:
        rate, disk_use, cpus = map(statistics.median, zip(*(results[count - 1] for results in rounds), strict=True))
        ratios = [results[count - 1].messages_per_second / results[0].messages_per_second for results in rounds]
        ratio = f"{statistics.median(ratios):.2f} ({min(ratios):.2f} to {max(ratios):.2f})"
        print_row([str(count), f"{rate:,.0f}", ratio, f"{disk_use:.0%}", f"{cpus:.2f}"])
    print("\nEach node stores the marked bodies of its own shard, and none of another.")


if __name__ == "__main__":
    run(main)
