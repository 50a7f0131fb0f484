"""What all servers of the tests have in common."""

import contextlib
import os
import re
import signal
import socket
import subprocess
from collections.abc import Mapping, Sequence
from pathlib import Path

from support.waiting import PATIENCE_S

HOST = "127.0.0.1"


class Process:
    """A server's process on free ports of loopback. It keeps them across restarts."""

    host = HOST
    process: subprocess.Popen[bytes]

    def __init__(self, folder: Path) -> None:
        folder.mkdir(parents=True, exist_ok=True)
        self.folder = folder
        self._owned = contextlib.ExitStack()

    def resident_bytes(self) -> int:
        return self._status_bytes("RssAnon")

    def peak_bytes(self) -> int:
        """The most resident memory, with mapped files, since its start or `reset_peak_bytes`."""
        return self._status_bytes("VmHWM")

    def reset_peak_bytes(self) -> int:
        Path(f"/proc/{self.process.pid}/clear_refs").write_text("5")
        return self.peak_bytes()

    def log(self) -> str:
        """All that it has printed, also before a restart."""
        return (self.folder / "log").read_text(errors="replace")

    def is_running(self) -> bool:
        return self.process.poll() is None

    def stop(self) -> int:
        """Stops it gracefully, and returns its exit code."""
        self.process.terminate()
        return self.process.wait(PATIENCE_S)

    def kill(self) -> None:
        self.process.kill()
        self.process.wait()

    def freeze(self) -> None:
        """Returns when all its threads have stopped. On a busy machine, they go on for a while after the signal."""
        self.process.send_signal(signal.SIGSTOP)
        os.waitpid(self.process.pid, os.WUNTRACED)

    def close(self) -> None:
        """Kills it and frees its ports."""
        self._owned.close()

    def reserve_port(self) -> int:
        # Linux lets the server listen beside this socket, and gives the port to nobody who asks for a free one.
        holder = self._owned.enter_context(socket.socket())
        holder.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        holder.bind((HOST, 0))
        return int(holder.getsockname()[1])

    def reserve_ports(self, offsets: Sequence[int]) -> int:
        """Returns a port, and reserves those that are these positive `offsets` above it, too."""
        for _ in range(100):
            first = self.reserve_port()
            with contextlib.suppress(OSError, OverflowError):
                for offset in offsets:
                    holder = self._owned.enter_context(socket.socket())
                    # The option comes second, or the bind would succeed on a port that another test has reserved.
                    holder.bind((HOST, first + offset))
                    holder.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
                return first
        raise AssertionError(f"no free ports at the offsets {offsets}")

    def _status_bytes(self, field: str) -> int:
        (kibibytes,) = re.findall(rf"{field}:\s+(\d+)", Path(f"/proc/{self.process.pid}/status").read_text())
        return int(kibibytes) << 10

    def _spawn(self, command: Sequence[str], env: Mapping[str, str]) -> subprocess.Popen[bytes]:
        with (self.folder / "log").open("ab") as log:
            process = subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=log, stderr=log, env=env)
        self._owned.callback(process.wait)
        self._owned.callback(process.kill)
        return process

    def _listens(self, port: int) -> bool:
        assert self.is_running(), f"the server has ended:\n{self.log()}"
        with socket.socket() as probe:
            return probe.connect_ex((HOST, port)) == 0
