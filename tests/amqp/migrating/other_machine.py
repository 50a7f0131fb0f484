"""A network namespace that stands for the machine of a team's programs. Making one needs root."""

import contextlib
import ipaddress
import json
import os
import signal
import subprocess
from collections.abc import Iterator, Mapping
from pathlib import Path

from support.programs import output

# These addresses are reserved for documentation.
NETWORKS = list(ipaddress.IPv4Network("203.0.113.0/24").subnets(new_prefix=30))


class OtherMachine:
    """A veth pair joins it to this one, which it knows as `host`. It has no other route."""

    def __init__(self, name: str, host: str, owned: contextlib.ExitStack) -> None:
        self.name, self.host, self._owned = name, host, owned

    def start(self, *command: str, cwd: Path, env: Mapping[str, str]) -> subprocess.Popen[bytes]:
        """Starts a program, which prints to the file `log` in its folder."""
        with (cwd / "log").open("ab") as log:
            inside = ["ip", "netns", "exec", self.name, *command]
            process = subprocess.Popen(inside, cwd=cwd, env=env, stdout=log, stderr=log, start_new_session=True)
        self._owned.callback(_kill, process)
        return process


@contextlib.contextmanager
def other_machine() -> Iterator[OtherMachine]:
    name, network = f"programs{os.getpid()}", _unused_network()
    here, there = map(str, network.hosts())
    with contextlib.ExitStack() as owned:
        output("ip", "netns", "add", name)
        # The veth pair ends with the namespace.
        owned.callback(output, "ip", "netns", "delete", name)
        for command in (
            f"link add {name} type veth peer name eth0 netns {name}",
            f"address add {here}/{network.prefixlen} dev {name}",
            f"link set {name} up",
            f"-netns {name} address add {there}/{network.prefixlen} dev eth0",
            f"-netns {name} link set eth0 up",
        ):
            output("ip", *command.split())
        yield OtherMachine(name, here, owned)


def _unused_network() -> ipaddress.IPv4Network:
    routes = json.loads(output("ip", "-4", "-json", "route", "show", "table", "all"))
    used = [ipaddress.IPv4Network(route["dst"]) for route in routes if route["dst"] != "default"]
    return next(network for network in NETWORKS if not any(map(network.overlaps, used)))


def _kill(process: subprocess.Popen[bytes]) -> None:
    if process.poll() is None:
        os.killpg(process.pid, signal.SIGKILL)
        process.wait()
