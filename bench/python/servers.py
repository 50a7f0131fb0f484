"""Starts the servers on 127.0.0.1, with the settings of `bench/src/servers`, and ends them by their process groups."""

import contextlib
import os
import signal
import subprocess
from collections.abc import Iterator, Sequence
from pathlib import Path

NODES = (1, 2, 3)
RABBITMQ = Path(__file__).resolve().parents[1] / "target/servers/rabbitmq"
# RabbitMQ's guide to its runtime: without the first three, nodes that share cores spin while they are idle.
ERLANG = "+sbwt none +sbwtdcpu none +sbwtdio none -kernel inet_dist_use_interface {127,0,0,1}"


@contextlib.contextmanager
def process(command: Sequence[object], log: Path, **variables: object) -> Iterator[None]:
    environment = {name: value for name, value in os.environ.items() if not name.startswith("TICKETRAIL_")}
    environment.update({name: str(value) for name, value in variables.items()})
    with log.open("wb") as output:
        child = subprocess.Popen(
            [str(word) for word in command],
            env=environment,
            stdin=subprocess.DEVNULL,
            stdout=output,
            stderr=output,
            start_new_session=True,
        )
    try:
        yield
    finally:
        with contextlib.suppress(ProcessLookupError):
            os.killpg(child.pid, signal.SIGKILL)
        child.wait()


def start_ticketrail(stack: contextlib.ExitStack, folder: Path, port: int, program: Path) -> list[int]:
    """Three nodes. Returns the ports for clients, as the other two functions do."""
    members = ",".join(f"{id}=127.0.0.1:{port + 5 + id}@127.0.0.1:{port + id}" for id in NODES)
    for id in NODES:
        command = [program, "serve", "--node-id", id, "--bootstrap", members, "--data-dir", folder / f"ticketrail-{id}"]
        command += ["--listen", f"127.0.0.1:{port + id}", "--peer-listen", f"127.0.0.1:{port + 5 + id}"]
        stack.enter_context(process(command, folder / f"ticketrail-{id}.log"))
    return [port + id for id in NODES]


def start_rabbitmq(stack: contextlib.ExitStack, folder: Path, port: int) -> list[int]:
    """Three nodes, and the name server that they find each other by."""
    cookie = folder / ".erlang.cookie"
    cookie.write_text("only-for-this-benchmark")
    cookie.chmod(0o400)
    stack.enter_context(process([RABBITMQ / "bin/epmd", "-port", port, "-address", "127.0.0.1"], folder / "epmd.log"))
    for id in NODES:
        own = folder / f"rabbitmq-{id}"
        own.mkdir()
        lines = [
            f"listeners.tcp.1 = 127.0.0.1:{port + id}",
            "cluster_formation.peer_discovery_backend = classic_config",
        ]
        lines += [f"cluster_formation.classic_config.nodes.{peer} = {rabbitmq_node(peer)}" for peer in NODES]
        (own / "rabbitmq.conf").write_text("\n".join(lines) + "\n")
        (own / "enabled_plugins").write_text("[].\n")
        node = process(
            [RABBITMQ / "lib/rabbitmq/sbin/rabbitmq-server"],
            folder / f"rabbitmq-{id}.log",
            PATH=f"{RABBITMQ}/bin:{os.environ['PATH']}",
            HOME=folder,
            ERL_EPMD_PORT=port,
            ERL_EPMD_ADDRESS="127.0.0.1",
            RABBITMQ_CONF_ENV_FILE="/dev/null",
            RABBITMQ_NODENAME=rabbitmq_node(id),
            RABBITMQ_DIST_PORT=port + 5 + id,
            RABBITMQ_CONFIG_FILE=own / "rabbitmq.conf",
            RABBITMQ_ENABLED_PLUGINS_FILE=own / "enabled_plugins",
            RABBITMQ_MNESIA_BASE=own / "data",
            RABBITMQ_LOG_BASE=own / "log",
            RABBITMQ_GENERATED_CONFIG_DIR=own / "generated",
            RABBITMQ_PID_FILE=own / "pid",
            RABBITMQ_SERVER_ADDITIONAL_ERL_ARGS=ERLANG,
        )
        stack.enter_context(node)
    return [port + id for id in NODES]


def rabbitmq_node(id: int) -> str:
    return f"ticketrail-bench-{id}@localhost"


def start_redis(stack: contextlib.ExitStack, folder: Path, port: int) -> list[int]:
    """One node, which syncs each write."""
    command = ["redis-server", "--bind", "127.0.0.1", "--port", port, "--dir", folder, "--save", ""]
    stack.enter_context(process([*command, "--appendonly", "yes", "--appendfsync", "always"], folder / "redis.log"))
    return [port]
