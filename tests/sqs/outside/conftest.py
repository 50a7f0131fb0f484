"""Runs moto's tests against a follower. Their source comes from PyPI. `exceptions.toml` lists those that fail."""

import os
from collections.abc import Callable, Sequence
from pathlib import Path

import fence
import pytest
from support import Node
from support.outside import Judge, unpack

PATHS = ["pyproject.toml", "tests/__init__.py", "tests/conftest.py", "tests/test_sqs", "tests/test_sns"]


@pytest.fixture(scope="session")
def source(tmp_path_factory: pytest.TempPathFactory) -> Path:
    with fence.open_for_pip():
        return unpack("moto", tmp_path_factory.mktemp("moto"), *PATHS)


@pytest.fixture
def moto(source: Path, node: Node, judge: Judge, pytestconfig: pytest.Config) -> Callable[..., None]:
    """`suite` is a table of `exceptions.toml`. The option `-m slow` selects the tests that wait for seconds."""

    def run(suite: str, tests: Sequence[str], *options: str) -> None:
        folders = [pytestconfig.rootpath / "outside", *pytestconfig.getini("pythonpath")]
        env = {
            "PYTHONPATH": os.pathsep.join(map(str, folders)),
            "BROKER_GRPC": node.endpoint,
            "TEST_SERVER_MODE": "true",
            # Some tests expect moto's address in URLs. `redirect.py` sends its connections to the node.
            "TEST_SERVER_MODE_ENDPOINT": "http://localhost:5000",
        }
        judge.pytest_suite(suite, source, tests, node.sqs_port, ["-p", "fence", "--color=no", *options], env)

    return run
