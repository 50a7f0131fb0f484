"""Runs the programs of examples/backlog, which move messages between brokers."""

import os
import signal
import subprocess
import sys
from collections.abc import Callable, Hashable, Iterable, Mapping
from pathlib import Path
from typing import TypeVar

from support.waiting import PATIENCE_S, wait_for

FOLDER = Path(__file__).resolve().parents[3] / "examples/backlog"

T = TypeVar("T", bound=Hashable)


class Mover:
    def __init__(self, program: str, *arguments: object, env: Mapping[str, str] = {}) -> None:
        self.command = [sys.executable, str(FOLDER / program), *map(str, arguments)]
        self.env = os.environ | env

    def finish(self) -> None:
        done = self._run()
        assert done.returncode == 0, done.stderr

    def fail(self) -> str:
        """Expects that it gives up, and returns why."""
        done = self._run()
        assert done.returncode > 0, done.stdout
        return done.stderr

    def kill_when(self, condition: Callable[[], object]) -> None:
        with subprocess.Popen(self.command, env=self.env) as process:
            try:
                wait_for(lambda: condition() or process.poll() is not None)
            finally:
                process.kill()
        assert process.returncode == -signal.SIGKILL, "it ended before it was killed"

    def _run(self) -> subprocess.CompletedProcess[str]:
        return subprocess.run(self.command, env=self.env, capture_output=True, text=True, timeout=4 * PATIENCE_S)


def first_copies(messages: Iterable[T]) -> list[T]:
    """Without the repetitions that a killed mover leaves."""
    return list(dict.fromkeys(messages))
