"""Runs the live tests of Microsoft's SDK. Their source comes from PyPI. `exceptions.toml` lists those that fail."""

import ctypes
import os
from collections.abc import Callable, Iterator, Sequence
from pathlib import Path

import pytest
from bus import Bus
from support.outside import Judge, unpack
from support.programs import output

CLONE_NEWNET = 0x40000000
# The bound of Azure's standard tier, which the tests expect.
LIMITS = "limits.body_bytes_max = 262144"


@pytest.fixture(scope="session")
def source(tmp_path_factory: pytest.TempPathFactory) -> Path:
    folder = unpack("azure-servicebus", tmp_path_factory.mktemp("sdk"), "tests") / "tests"
    # They need Microsoft's unpublished tools. `redirect.py` stands in for them.
    for name in ("conftest.py", "sb_env_loader.py", "servicebus_preparer.py"):
        (folder / name).unlink()
    return folder


@pytest.fixture
def only_loopback(source: Path) -> Iterator[None]:
    """Moves this thread, and so the processes that it starts, into a new network namespace."""
    libc = ctypes.CDLL(None, use_errno=True)
    with open("/proc/thread-self/ns/net") as before:
        assert libc.unshare(CLONE_NEWNET) == 0, f"no network namespace: {os.strerror(ctypes.get_errno())}"
        output("ip", "link", "set", "lo", "up")
        yield
        assert libc.setns(before.fileno(), CLONE_NEWNET) == 0


@pytest.fixture
def sdk(source: Path, only_loopback: None, tmp_path: Path, judge: Judge) -> Iterator[Callable[..., None]]:
    """Runs files of the SDK. `suite` is a table of `exceptions.toml`."""
    with Bus(tmp_path, LIMITS) as bus:
        env = {
            "BROKER_HTTPS_PORT": str(bus.node.servicebus_port),
            "POLICY_NAME": bus.root.name,
            "POLICY_KEY": bus.root.key,
            "SSL_CERT_FILE": str(bus.ca),
            "REQUESTS_CA_BUNDLE": str(bus.ca),
        }

        def run(suite: str, tests: Sequence[str], *options: str) -> None:
            settings = (f"pythonpath={source}", "asyncio_default_fixture_loop_scope=function")
            options = (*options, "--rootdir=.", "--config-file=/dev/null", *(f"--override-ini={it}" for it in settings))
            judge.pytest_suite(suite, source, tests, bus.node.port, options, env, seconds_max=900)

        yield run
