"""The harness lets no request reach Amazon. A second address of loopback stands for the outside."""

import socket
import subprocess
import sys

import boto3
import pytest


@pytest.fixture
def outside():
    """The address of a server that nobody may have connected to when the test ends."""
    with socket.create_server(("127.0.0.2", 0)) as server:
        yield server.getsockname()
        server.setblocking(False)
        with pytest.raises(BlockingIOError):
            server.accept()


def test_this_process_connects_nowhere_else(outside):
    with socket.socket() as own:
        for connect in (own.connect, own.connect_ex, socket.create_connection):
            with pytest.raises(ConnectionRefusedError, match="may only connect"):
                connect(outside)


def test_a_program_that_it_starts_connects_nowhere_else(outside):
    program = "import urllib.request; urllib.request.urlopen('http://{}:{}', timeout=5)".format(*outside)
    assert "refused" in subprocess.run([sys.executable, "-c", program], capture_output=True, text=True).stderr


def test_any_service_in_any_region_has_dummy_keys_and_an_endpoint_on_loopback():
    session = boto3.Session(region_name="ap-south-1")
    assert session.client("sts").meta.endpoint_url.startswith("http://127.0.0.1:")
    assert session.get_credentials().access_key == "any"
