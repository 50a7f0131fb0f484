"""Debian's Redis, which settles what a test should expect."""

import contextlib
import os
import re
import shutil
from pathlib import Path

from resp import Client, Error
from support import Process, wait_for


class Redis(Process):
    """Runs inside a `with`, and shares no port or file with a Redis that the machine may run."""

    def __init__(self, folder: Path, *options: str) -> None:
        super().__init__(folder)
        self.redis_port = self.reserve_port()
        self.options = ["--bind", self.host, "--port", str(self.redis_port), "--dir", str(folder), "--save", ""]
        # By default, a blocked call ends up to 100 ms after its time.
        self.options += ["--hz", "500", *options]

    def __enter__(self) -> "Redis":
        self.start()
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def start(self) -> None:
        assert shutil.which("redis-server"), "install the Debian package redis-server"
        self.process = self._spawn(["redis-server", *self.options], {"PATH": os.environ["PATH"]})
        wait_for(lambda: self._listens(self.redis_port) and self._has_loaded())

    def blocked_calls(self) -> int:
        with Client(self) as client:
            (count,) = re.findall(r"^blocked_clients:(\d+)", client("INFO clients"), re.MULTILINE)
        return int(count)

    def _has_loaded(self) -> bool:
        with Client(self) as client, contextlib.suppress(Error):
            return bool(client("PING"))
        return False
