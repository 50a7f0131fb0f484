"""An operator who types the manual's commands, and three machines on loopback."""

import contextlib
import json
import os
import re
import shutil
import subprocess
from collections.abc import Mapping
from pathlib import Path

import tomllib
from support import Process, wait_for
from support.cluster import NODE_ENV, program, worker_threads
from support.process import HOST

DOCS = Path(__file__).parents[2] / "docs"
# The pages' own timeouts are hours long.
COMMAND_MAX_S = 120
USUAL_PORTS = {"amqp": 5672, "redis": 6379, "sqs": 9324, "kafka": 9092, "activemq": 61616, "stomp": 61613}
USUAL_PORTS |= {"mqtt": 1883, "servicebus": 5300, "console": 7490}
# `init` counts up for the nodes of one host. The ports for peers and metrics are 100 and 200 above that for clients.
NEXT_PORTS = [1, 2]
CLIENT_PORTS = [*NEXT_PORTS, 100, 101, 102, 200, 201, 202]


def quote(page: str, command: str, instead: Mapping[str, object] = {}) -> str:
    """The command with these parts replaced. The page must show exactly it, as a line of a block or in backticks."""
    text = re.sub(r"<!--.*?-->", "", (DOCS / f"{page}.md").read_text(), flags=re.DOTALL)
    parts = re.split(r"^```.*$", text, flags=re.MULTILINE)
    shown = {code for prose in parts[::2] for code in re.findall(r"`([^`]+)`", prose)}
    shown |= {line.strip().removeprefix("$ ") for block in parts[1::2] for line in block.splitlines()}
    assert command in shown, f"docs/{page}.md no longer shows `{command}`"
    if not instead:
        return command
    return re.sub("|".join(map(re.escape, instead)), lambda found: str(instead[found[0]]), command)


class Machine(Process):
    """It stands in for ssh and systemd, and for a `Node` of the adapters. Its ports stay, whichever node it runs."""

    def __init__(self, folder: Path, ports: Mapping[str, int]) -> None:
        super().__init__(folder)
        self.id, self.config = 0, folder / "ticketrail.toml"
        self.endpoint, self.kafka_address = f"{HOST}:{ports['grpc']}", f"{HOST}:{ports['kafka']}"
        self.port, self.redis_port, self.sqs_port = ports["amqp"], ports["redis"], ports["sqs"]
        self.grpc_port, self.kafka_port, self.console_port = ports["grpc"], ports["kafka"], ports["console"]
        self.openwire_port, self.stomp_port = ports["activemq"], ports["stomp"]
        self.mqtt_port, self.servicebus_port = ports["mqtt"], ports["servicebus"]
        (folder / "log").touch()

    def install(self, file: Path) -> None:
        """A running node reads the file, so it gets its name last."""
        Path(shutil.copy(file, self.folder / "new")).replace(self.config)
        self.id = self._setting("node_id")

    def start(self) -> None:
        """Returns at once, as systemd does."""
        env = os.environ | NODE_ENV | {"TICKETRAIL_WORKER_THREADS": worker_threads(self.id)}
        self.process = self._spawn([program(), "serve", "--config", str(self.config)], env)

    def lose_disk(self) -> None:
        self.kill()
        shutil.rmtree(self._setting("data_dir"))

    def _setting(self, name: str):
        return tomllib.loads(self.config.read_text())[name]


class Operator(contextlib.AbstractContextManager["Operator"]):
    """The admin machine. Its `with` ends all nodes, and fails if one has panicked."""

    def __init__(self, folder: Path) -> None:
        self.folder, self._disks, self._bin = folder / "cluster", folder / "disks", folder / "bin"
        for made in self.folder, self._disks, self._bin:
            made.mkdir()
        (self._bin / "ticketrail").symlink_to(program())
        self.ca = self.folder / "ticketrail-ca.pem"
        self._reserved = Process(folder)
        ports = {name: self._reserved.reserve_ports(NEXT_PORTS) for name in USUAL_PORTS}
        ports["grpc"] = self._reserved.reserve_ports(CLIENT_PORTS)
        self.machines = [
            Machine(folder / f"machine-{place + 1}", {name: port + place for name, port in ports.items()})
            for place in range(3)
        ]
        # The commands name these nodes, so that none can fall back to the default endpoints.
        self.members = self.machines
        self.data_flag = f"--data-dir {self._disks / 'data'}"
        self.port_flags = " ".join(
            quote("production", f"--{name} {usual}", {str(usual): ports[name]})
            for name, usual in USUAL_PORTS.items()
            if name != "console"
        )

    def __exit__(self, *_: object) -> None:
        for owner in *self.machines, self._reserved:
            owner.close()
        shutil.rmtree(self._disks)
        for machine in self.machines:
            assert "panicked" not in machine.log(), f"a node panicked: see {machine.folder / 'log'}"

    def run(self, page: str, command: str, instead: Mapping[str, object] = {}, flags: str = "") -> str:
        """Runs a command of the page in a shell, with the addresses of these machines. Returns its standard output."""
        addresses = {}
        for number, machine in enumerate(self.machines, 1):
            addresses |= dict.fromkeys([f"$NODE_{number}", f"10.0.0.{number}"], machine.endpoint)
        line = f"{quote(page, command, {**addresses, **instead})} {flags}"
        assert "10.0.0." not in line and "$" not in line, f"`{line}` still has a placeholder of the page"
        done = subprocess.run(
            ["timeout", str(COMMAND_MAX_S), "bash", "-c", line],
            cwd=self.folder,
            env=os.environ | self._variables(),
            stdin=subprocess.DEVNULL,
            capture_output=True,
            text=True,
        )
        assert done.returncode == 0, f"`{line}` failed:\n{done.stdout}{done.stderr}{self._last_logs()}"
        return done.stdout

    def endpoints(self) -> str:
        return ",".join(machine.endpoint for machine in self.members)

    def token(self, user: str) -> str:
        return (self.folder / f"{user}.token").read_text().strip()

    def install(self, machine: Machine, node_id: int) -> None:
        machine.install(self.folder / f"ticketrail-{node_id}.toml")

    def wait_until_all_vote(self) -> None:
        """The machines' nodes are then the only members, at the newest state version, and share their settings."""

        def settled():
            status = json.loads(self.run("upgrading", "ticketrail cluster status", flags="--output json"))
            nodes = {node["node_id"]: node["up"] and node["voter"] for node in status["nodes"]}
            is_changing = status["changing_voters"] or status["upgrade"]
            return nodes == {machine.id: True for machine in self.machines} and not is_changing and status

        self.run("production", "ticketrail health --wait --timeout 1m")
        assert wait_for(settled)["differing_settings"] == []

    def _variables(self) -> dict[str, str]:
        files = {"TICKETRAIL_CA": self.ca, "TICKETRAIL_TOKEN_FILE": self.folder / "admin.token"}
        return {
            "PATH": f"{self._bin}:{os.environ['PATH']}",
            "TICKETRAIL_ENDPOINTS": self.endpoints(),
            "TICKETRAIL_CONTEXTS_FILE": str(self.folder / "contexts.toml"),
            **{name: str(file) for name, file in files.items() if file.exists()},
        }

    def _last_logs(self) -> str:
        return "".join(f"\n{machine.folder.name}: ...{machine.log()[-1000:]}" for machine in self.machines)
