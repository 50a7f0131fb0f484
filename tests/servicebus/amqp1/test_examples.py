"""Proton's examples, unchanged, from Debian's libqpid-proton11-dev-examples. Only those that take an address run."""

import subprocess
import sys
from pathlib import Path

import pytest
from support import PATIENCE_S

EXAMPLES = Path("/usr/share/proton/examples/python")


@pytest.fixture
def command(node, name):
    address = f"--address={node.host}:{node.port}/{name}"
    return lambda example, *arguments: [sys.executable, "-u", EXAMPLES / f"{example}.py", address, *arguments]


def lines(command):
    return subprocess.run(command, capture_output=True, text=True, check=True, timeout=PATIENCE_S).stdout.splitlines()


@pytest.mark.parametrize("kind", ["simple", "tx"])
def test_what_is_sent_is_received(command, kind):
    lines(command(f"{kind}_send"))
    assert lines(command(f"{kind}_recv")) == [str({"sequence": number}) for number in range(1, 101)]


def test_selected_recv(command):
    lines(command("colour_send", "--messages=4"))
    assert lines(command("selected_recv", "--messages=2")) == ["green 1", "green 3"]


@pytest.mark.parametrize("client", ["client", "sync_client"])
def test_a_server_answers_its_client(command, client):
    with subprocess.Popen(command("server"), stdout=subprocess.DEVNULL) as server:
        try:
            assert lines(command(client))[0].endswith("=> TWAS BRILLIG, AND THE SLITHY TOVES")
        finally:
            server.kill()
