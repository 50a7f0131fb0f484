"""One cluster of three nodes for all tests, which connect to a follower. With `--mosquitto` they run against that."""

import contextlib
import itertools
from collections.abc import Callable, Iterator
from pathlib import Path

import pytest
from device import Device
from raw import Raw
from support import Process, wait_for
from support.process import HOST

NUMBERS = itertools.count(1)


class Mosquitto(Process):
    def __init__(self, folder: Path) -> None:
        super().__init__(folder)
        self.mqtt_port = self.reserve_port()
        (folder / "mosquitto.conf").write_text(f"listener {self.mqtt_port} {HOST}\nallow_anonymous true\nuser root\n")
        self.process = self._spawn(["/usr/sbin/mosquitto", "-c", str(folder / "mosquitto.conf")], {})
        wait_for(lambda: self._listens(self.mqtt_port))


@pytest.fixture(scope="session")
def port(request: pytest.FixtureRequest, tmp_path_factory: pytest.TempPathFactory) -> Iterator[int]:
    if not request.config.getoption("original"):
        yield request.getfixturevalue("cluster").follower().mqtt_port
        return
    with contextlib.closing(Mosquitto(tmp_path_factory.mktemp("mosquitto"))) as broker:
        yield broker.mqtt_port


@pytest.fixture
def name() -> str:
    return f"room{next(NUMBERS)}"


@pytest.fixture
def opened() -> Iterator[contextlib.ExitStack]:
    with contextlib.ExitStack() as opened:
        yield opened


@pytest.fixture
def connect(port: int, opened: contextlib.ExitStack) -> Callable[..., Device]:
    return lambda *session, at=port, **more: opened.enter_context(contextlib.closing(Device(at, *session, **more)))


@pytest.fixture
def raw(port: int, opened: contextlib.ExitStack) -> Callable[..., Raw]:
    return lambda *session, at=port, **more: opened.enter_context(contextlib.closing(Raw(at, *session, **more)))


@pytest.fixture
def device(connect: Callable[..., Device]) -> Device:
    return connect()
