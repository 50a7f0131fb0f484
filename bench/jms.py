#!/usr/bin/env python3
"""Measures 64 synchronous producers of ActiveMQ's Java client, on three nodes and on one ActiveMQ. See README.md."""

import argparse
import statistics
import subprocess
import sys
import tempfile
import time
from contextlib import ExitStack
from pathlib import Path

from pairs import Cluster, Figures, add_data_option, check_free, cpu_ns, executable, print_row, run

PARTS = ["broker", "client", "console", "kahadb-store", "openwire-legacy", "protobuf"]
OTHERS = ["geronimo-jms_1.1_spec", "geronimo-j2ee-management-1.1-spec", "hawtbuf", "slf4j-api", "slf4j-nop"]
OTHERS += ["jackson-annotations", "jackson-core", "jackson-databind"]
JARS = [f"/usr/share/java/{name}.jar" for name in (*(f"activemq-{part}" for part in PARTS), *OTHERS)]
JAVA = ["java", "-cp", ":".join(JARS)]


def start_activemq(port: int, cleanup: ExitStack, data: Path) -> int:
    """Returns its process id. KahaDB syncs before each answer by default."""
    check_free(port)
    folder = cleanup.enter_context(tempfile.TemporaryDirectory(dir=data))
    uri = f"broker:(tcp://127.0.0.1:{port})?useJmx=false&dataDirectory={folder}"
    command = [*JAVA, "org.apache.activemq.console.command.ShellCommand", "start", uri]
    process = cleanup.enter_context(subprocess.Popen(command, stdout=subprocess.DEVNULL))
    cleanup.callback(process.kill)
    return process.pid


class Producers:
    """One JVM, which stays warm between its rounds."""

    def __init__(self, url: str, servers: list[int], cleanup: ExitStack) -> None:
        command = [*JAVA, str(Path(__file__).with_name("JmsProducers.java")), url]
        process = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
        self.process, self.servers = cleanup.enter_context(process), servers
        cleanup.callback(process.kill)

    def measure(self, seconds: float) -> Figures:
        assert self.process.stdin and self.process.stdout
        groups = {"servers": self.servers, "client": [self.process.pid]}
        before, began = {name: cpu_ns(pids) for name, pids in groups.items()}, time.perf_counter()
        print(int(seconds * 1000), file=self.process.stdin, flush=True)
        sent = int(self.process.stdout.readline() or sys.exit("the producers have failed"))
        figures = {"messages/s": sent / (time.perf_counter() - began)}
        for name, pids in groups.items():
            used = sum(after - before[name].get(thread, 0) for thread, after in cpu_ns(pids).items())
            figures[f"CPU of the {name}, µs per message"] = used / 1000 / sent
        return figures


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.ArgumentDefaultsHelpFormatter)
    parser.add_argument("program", type=executable, metavar="PROGRAM", help="a release build")
    parser.add_argument("--rounds", type=int, default=5)
    parser.add_argument("--seconds", type=float, default=3, help="of each measurement; the warm-up is five times that")
    parser.add_argument("--port", type=int, default=27900, help="the servers use the next 14 ports")
    add_data_option(parser, "jms")
    options = parser.parse_args()
    with ExitStack() as cleanup:
        cluster = Cluster(options.program, options.port, options.data, cleanup, gateway="activemq")
        original = start_activemq(options.port + 14, cleanup, options.data)
        ours = f"tcp://{cluster.gateways[cluster.leader()]}"
        systems = {
            "Ticketrail": Producers(ours, cluster.pids, cleanup),
            "Ticketrail with `failover:`": Producers(f"failover:({ours})", cluster.pids, cleanup),
            "one ActiveMQ": Producers(f"failover:(tcp://127.0.0.1:{options.port + 14})", [original], cleanup),
        }
        for producers in systems.values():
            producers.measure(5 * options.seconds)
        rounds = [{name: one.measure(options.seconds) for name, one in systems.items()} for _ in range(options.rounds)]
    print_row(["median of the rounds", *systems])
    print_row(["---"] * (len(systems) + 1))
    for figure in rounds[0]["Ticketrail"]:
        print_row([figure, *(f"{statistics.median(one[name][figure] for one in rounds):,.0f}" for name in systems)])


if __name__ == "__main__":
    run(main)
