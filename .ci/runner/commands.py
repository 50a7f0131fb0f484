"""Runs shell commands, each in a process group of its own, so that nothing outlives it."""

import contextlib
import os
import signal
import subprocess
import tempfile
import threading
from collections.abc import Iterator, Mapping
from typing import IO, ClassVar

# A command that takes longer hangs. This is far above any budget: no run fails because a machine is slow.
SECONDS_MAX = 9_000


class Cancelled(Exception):
    """The run has ended, so this command has no result."""


class Command:
    """A running command. Its output is either read with `lines`, or kept until `wait`."""

    _running: ClassVar[set["Command"]] = set()
    _ended: ClassVar[bool] = False

    def __init__(self, line: str, env: Mapping[str, str] | None = None, *, in_background: bool = False) -> None:
        self.line = line
        self._kept: IO[str] | None = tempfile.TemporaryFile("w+", errors="replace") if in_background else None  # noqa: SIM115
        self._process = subprocess.Popen(
            ["bash", "-euo", "pipefail", "-c", line],
            env={**os.environ, **(env or {})},
            stdin=subprocess.DEVNULL,
            stdout=self._kept or subprocess.PIPE,
            stderr=subprocess.STDOUT,
            text=True,
            errors="replace",
            process_group=0,
        )
        self._running.add(self)
        threading.Thread(target=self._watch, daemon=True).start()
        if self._ended:
            self.kill()

    @classmethod
    def end_all(cls) -> None:
        """Ends the commands of all threads, including those that they start later."""
        cls._ended = True
        for command in list(cls._running):
            command.kill()

    def lines(self, *, echo: bool = True) -> Iterator[str]:
        """What it prints, as it comes."""
        try:
            for line in self._process.stdout or ():
                if echo:
                    print(line, end="")
                yield line.rstrip("\n")
        except BaseException:
            self.kill()
            raise

    def wait(self) -> bool:
        """Prints the rest of its output; whether it succeeded."""
        for _ in self.lines():
            pass
        code = self._process.wait()
        if self._ended:
            raise Cancelled
        if self._kept:
            self._kept.seek(0)
            print(self._kept.read(), end="")
            self._kept.truncate(0)
        if code < 0:
            print(f"\nended by signal {-code}: {self.line[:100]}")
        return code == 0

    def kill(self) -> None:
        """Ends it, with all that it started."""
        with contextlib.suppress(ProcessLookupError):
            os.killpg(self._process.pid, signal.SIGKILL)

    def _watch(self) -> None:
        try:
            self._process.wait(SECONDS_MAX)
        except subprocess.TimeoutExpired:
            print(f"stopped after {SECONDS_MAX} s: {self.line[:100]}")
        # A process that it left behind would keep its output open.
        self.kill()
        self._running.discard(self)
