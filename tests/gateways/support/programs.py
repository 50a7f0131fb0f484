"""Runs the programs of clients."""

import os
import subprocess
from pathlib import Path

# Go takes Debian's sources, and asks no proxy.
GO_ENV = {"GO111MODULE": "off", "GOPATH": "/usr/share/gocode", "CGO_ENABLED": "0"}
# A Node.js that is not Debian's does not look for Debian's modules.
NODE_ENV = {"NODE_PATH": "/usr/share/nodejs"}


def output(*command: str | Path, cwd: Path | None = None) -> str:
    """What the command prints. It must succeed."""
    done = subprocess.run(command, cwd=cwd, env=os.environ | GO_ENV | NODE_ENV, capture_output=True, text=True)
    assert done.returncode == 0, f"{command} failed:\n{done.stdout}{done.stderr}"
    return done.stdout
