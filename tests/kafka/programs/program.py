"""Runs a program that keeps its state in Kafka."""

import contextlib
import os
import sys
from collections.abc import Callable, Sequence
from pathlib import Path
from typing import TypeVar

from support import PATIENCE_S, Process, wait_for
from support.programs import output

REQUIREMENTS = Path(__file__).with_name("requirements.txt")
# Enough for the last error of a JVM.
LOG_TAIL_CHARACTERS = 5000

T = TypeVar("T")


class Program(Process):
    """It gets no variable of this process but PATH, so no address or login of the developer's reaches it."""

    def start(self, command: Sequence[str | Path]) -> None:
        self.process = self._spawn([str(part) for part in command], {"PATH": os.environ["PATH"]})

    def wait_for(self, condition: Callable[[], T | None]) -> T:
        """The first true result of `condition`. The program must run until then."""

        def check() -> T | None:
            assert self.is_running(), f"the program has ended:\n{self.log()[-LOG_TAIL_CHARACTERS:]}"
            return condition()

        return wait_for(check, within=4 * PATIENCE_S)


def python() -> Path:
    """The interpreter of the programs' environment. The first call installs it."""
    venv, wanted = Path(sys.prefix, "programs"), REQUIREMENTS.read_text()
    with contextlib.suppress(FileNotFoundError):
        if (venv / "installed").read_text() == wanted:
            return venv / "bin/python"
    output(sys.executable, "-m", "venv", "--clear", venv)
    output(venv / "bin/pip", "install", "--disable-pip-version-check", "--no-compile", "--no-deps", "-r", REQUIREMENTS)
    (venv / "installed").write_text(wanted)
    return venv / "bin/python"
