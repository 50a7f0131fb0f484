"""An operator sets up shards with `init`, with TLS and logins, and restores one of them."""

import contextlib
import os
import shutil
import subprocess

import pytest
from support import PATIENCE_S, wait_for
from support.cluster import NODE_ENV, program
from support.process import HOST, Process


class Machine(Process):
    def __init__(self, folder):
        super().__init__(folder)
        self.port = self.reserve_ports([100, 200])
        self.address, self.peer = f"{HOST}:{self.port}", f"{HOST}:{self.port + 100}"

    def serve(self, file):
        self.process = self._spawn([program(), "serve", f"--config={file}"], os.environ | NODE_ENV)


@pytest.fixture
def machines(tmp_path):
    with contextlib.ExitStack() as stack:
        yield [stack.enter_context(contextlib.closing(Machine(tmp_path / f"machine-{it}"))) for it in range(3)]
    for data in tmp_path.glob("data*"):
        shutil.rmtree(data)


def test_a_shard_is_founded_joined_and_restored_with_init(tmp_path, machines):
    main, first, second = machines
    env = {"PATH": os.environ["PATH"], "TICKETRAIL_CONTEXTS_FILE": os.devnull}

    def cli(*arguments, env=env):
        command = [program(), *map(str, arguments)]
        done = subprocess.run(command, env=env, cwd=tmp_path, capture_output=True, text=True, timeout=PATIENCE_S)
        assert done.returncode == 0, done.stdout + done.stderr
        return done.stdout + done.stderr

    def init(machine, *arguments, data="data"):
        return cli("init", "--secure", f"--nodes={machine.address}", f"--data-dir={tmp_path / data}", *arguments)

    def add_second_node():
        init(second, "--join", "--shard=events")
        second.serve(tmp_path / "ticketrail-events-2.toml")
        wait_for(lambda: second.address in cli("shard", "list"))

    init(main)
    main.serve(tmp_path / "ticketrail-1.toml")
    env |= {"TICKETRAIL_ENDPOINTS": main.address, "TICKETRAIL_CA": str(tmp_path / "ticketrail-ca.pem")}
    env["TICKETRAIL_TOKEN"] = (tmp_path / "admin.token").read_text().strip()
    cli("health", "--wait")

    assert f"ticketrail shard create events --peer {first.peer}" in init(first, "--join", "--shard=events")
    first.serve(tmp_path / "ticketrail-events-1.toml")
    cli("shard", "create", "events", "--peer", first.peer)
    add_second_node()
    renewed = cli("certificate", "renew", *sorted(tmp_path.glob("ticketrail-*.toml")))
    assert "warning" not in renewed
    assert "shard `events`" in cli("cluster", "tls")
    cli("namespace", "create", "clicks", "--shard=events")
    cli("--namespace=clicks", "queue", "create", "jobs")
    cli("--namespace=clicks", "publish", "jobs", "saved")
    cli("backup", "--to=nightly")

    for number, machine in enumerate([first, second], 1):
        machine.kill()
        shutil.rmtree(tmp_path / f"data-events-{number}")
        (tmp_path / f"ticketrail-events-{number}.toml").unlink()
    init(first, "--shard=events", "--ca-dir=.", data="data-events-1")
    cli("restore", "--from=nightly", "--config=ticketrail-events-1.toml", env={})
    first.serve(tmp_path / "ticketrail-events-1.toml")
    cli("shard", "create", "events", "--peer", first.peer)
    add_second_node()
    assert "saved" in cli("--namespace=clicks", "receive", "jobs")
