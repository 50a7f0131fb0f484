"""The pytest plugin with the options and fixtures that the tests of all protocols have."""

import contextlib
import os
from collections.abc import Callable, Iterator
from typing import Any

import pytest

from support.cluster import Cluster
from support.outside import Judge

OPTIONAL_PORTS = ("activemq", "kafka", "redis", "servicebus", "sqs")
FAILED_FILE = os.environ.get("TICKETRAIL_FAILED_FILE")


def pytest_addoption(parser: pytest.Parser) -> None:
    about = "start the server whose protocol this is, and run the tests against it"
    flags = ("--activemq", "--mosquitto", "--rabbitmq", "--redis")
    parser.addoption(*flags, dest="original", action="store_true", help=about)
    parser.addoption("--outside-test", default="", metavar="WORD", help="run only the clients' tests with this word")
    parser.addoption("--relayed", action="store_true", help="let clients connect to a node of another shard")
    for protocol in OPTIONAL_PORTS:
        parser.addini(f"{protocol}_port", "whether the nodes open this port", type="bool", default=False)


def pytest_collection_finish() -> None:
    # No address or login of the developer's own servers may reach a test. Modules have read their sizes and seeds.
    for name in list(os.environ):
        if name.startswith(("TICKETRAIL_", "CELERY_", "KAFKA_", "KCAT_", "REDIS")) and name != "TICKETRAIL_BIN":
            del os.environ[name]


def pytest_runtest_setup(item: pytest.Function) -> None:
    needs_ticketrail = item.get_closest_marker("differs") or {"cluster", "new_cluster"} & set(item.fixturenames)
    if needs_ticketrail and item.config.getoption("original"):
        pytest.skip("only for Ticketrail")
    if item.config.getoption("relayed") and (direct := item.get_closest_marker("direct")):
        pytest.skip(*direct.args)


def pytest_runtest_logreport(report: pytest.TestReport) -> None:
    """Names a failure in the gate's summary, which may be all that is kept of a run."""
    if report.failed and FAILED_FILE:
        crash = getattr(report.longrepr, "reprcrash", None)
        why = f"{os.path.basename(crash.path)}:{crash.lineno}: {' '.join(crash.message.split())}" if crash else ""
        with open(FAILED_FILE, "a") as failed:
            print(report.nodeid, why[:300], file=failed)


def ports(config: pytest.Config) -> dict[str, Any]:
    """The arguments of `Cluster` that say where clients connect."""
    opened = {protocol: config.getini(f"{protocol}_port") for protocol in OPTIONAL_PORTS}
    return opened | {"relayed": config.getoption("relayed")}


@pytest.fixture(scope="session")
def cluster(tmp_path_factory: pytest.TempPathFactory, pytestconfig: pytest.Config) -> Iterator[Cluster]:
    """The shared cluster. A test that stops nodes or creates users takes `new_cluster`."""
    # A relay chooses any node of the owner, and tests must know which one serves them.
    nodes = 1 if pytestconfig.getoption("relayed") else 3
    with Cluster(tmp_path_factory.mktemp("shared"), nodes, **ports(pytestconfig)) as cluster:
        yield cluster


@pytest.fixture
def new_cluster(
    tmp_path_factory: pytest.TempPathFactory, pytestconfig: pytest.Config
) -> Iterator[Callable[..., Cluster]]:
    """Starts a cluster for this test alone, with the arguments of `Cluster`."""
    with contextlib.ExitStack() as started:

        def start(nodes: int = 1, **settings: Any) -> Cluster:
            folder = tmp_path_factory.mktemp("own")
            return started.enter_context(Cluster(folder, nodes, **ports(pytestconfig) | settings))

        yield start


@pytest.fixture
def judge(request: pytest.FixtureRequest, capsys: pytest.CaptureFixture[str]) -> Judge:
    return Judge(request.path.parent, request.config, capsys)
