"""Certificates from `openssl`, and a relay that shows one of them in front of the shared node."""

from __future__ import annotations

import asyncio
import contextlib
import itertools
import socket
import ssl
import subprocess
import threading
from pathlib import Path

NUMBERS = itertools.count(1)
NEW_KEY = ["-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes"]


def openssl(*arguments: object) -> None:
    subprocess.run(["openssl", *map(str, arguments)], check=True, capture_output=True)


class Ca:
    """A certificate authority in a folder. With a `parent` it is an intermediate one."""

    def __init__(self, folder: Path, name: str, parent: Ca | None = None) -> None:
        self.folder, self.parent = folder, parent
        self.file = folder / f"{next(NUMBERS)}.pem"
        self.key = self.file.with_suffix(".key")
        sign(self.file, name, "basicConstraints=critical,CA:true", parent, days=2)

    def issue(self, names: str, days: int = 1) -> Path:
        """A file with a chain and its key, for names such as `DNS:a,IP:127.0.0.1`. With 0 days it has expired."""
        file = self.folder / f"{next(NUMBERS)}.pem"
        sign(file, "a node", f"subjectAltName={names}", self, days)
        parts = [file, *([self.file] if self.parent else []), file.with_suffix(".key")]
        file.write_text("".join(part.read_text() for part in parts))
        return file


def sign(file: Path, subject: str, extension: str, ca: Ca | None, days: int) -> None:
    key, request, extensions = (file.with_suffix(suffix) for suffix in (".key", ".csr", ".ext"))
    extensions.write_text(extension)
    openssl("req", *NEW_KEY, "-subj", f"/CN={subject}", "-keyout", key, "-out", request)
    signer = ["-CA", ca.file, "-CAkey", ca.key, "-set_serial", next(NUMBERS)] if ca else ["-signkey", key]
    openssl("x509", "-req", "-in", request, *signer, "-days", days, "-extfile", extensions, "-out", file)


class Front:
    """To a client it is a node with this certificate."""

    def __init__(self, certificate: Path, node: str) -> None:
        self.node = node
        self.writers: list[asyncio.StreamWriter] = []
        self.asked_for: set[str | None] = set()
        self.context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        self.context.set_alpn_protocols(["h2"])
        self.context.sni_callback = lambda _, name, __: self.asked_for.add(name)
        self.context.load_cert_chain(certificate)
        listener = socket.create_server(("127.0.0.1", 0))
        self.port = listener.getsockname()[1]
        self.endpoint = f"127.0.0.1:{self.port}"
        self.loop = asyncio.new_event_loop()
        self.server = self.loop.run_until_complete(asyncio.start_server(self.relay, sock=listener, ssl=self.context))
        threading.Thread(target=self.loop.run_forever, daemon=True).start()

    def restart_with(self, certificate: Path) -> None:
        self.context.load_cert_chain(certificate)
        self.loop.call_soon_threadsafe(self.cut)

    def stop(self) -> None:
        self.loop.call_soon_threadsafe(self.server.close)
        self.loop.call_soon_threadsafe(self.cut)

    def cut(self) -> None:
        while self.writers:
            self.writers.pop().transport.abort()

    async def relay(self, requests: asyncio.StreamReader, client: asyncio.StreamWriter) -> None:
        self.writers.append(client)
        answers, node = await asyncio.open_connection(*self.node.split(":"))
        await asyncio.gather(copy(requests, node), copy(answers, client))


async def copy(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
    with contextlib.suppress(OSError):
        while data := await reader.read(1 << 16):
            writer.write(data)
    writer.transport.abort()
