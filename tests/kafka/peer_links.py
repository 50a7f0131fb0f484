"""A proxy before each node's peer port, to cut a node off from its peers while its clients still reach it."""

import contextlib
import os
import socket
import threading
from collections.abc import Callable
from pathlib import Path

from support import Cluster, Node


class PeerLinks:
    """Make it before the cluster starts. A cut holds bytes back and closes nothing, as a loss of packets does."""

    def __init__(self, cluster: Cluster) -> None:
        self._nodes = cluster.nodes
        self._open = {(sender, to): threading.Event() for sender in self._nodes for to in self._nodes}
        self._listeners = [socket.create_server((node.host, 0)) for node in self._nodes]
        self.heal()
        for node, listener in zip(self._nodes, self._listeners, strict=True):
            proxy = f"{node.host}:{listener.getsockname()[1]}"
            for other in self._nodes:
                other.flags = [flag.replace(f"={node.peer}@", f"={proxy}@") for flag in other.flags]
            start(self._accept, listener, node)

    def cut_to(self, node: Node) -> None:
        for other in self._nodes:
            self._open[other, node].clear()

    def cut_from(self, node: Node) -> None:
        for other in self._nodes:
            self._open[node, other].clear()

    def heal(self) -> None:
        for link in self._open.values():
            link.set()

    def close(self) -> None:
        """The threads of the connections end with the nodes."""
        self.heal()
        for listener in self._listeners:
            listener.shutdown(socket.SHUT_RDWR)
            listener.close()

    def _accept(self, listener: socket.socket, to: Node) -> None:
        with contextlib.suppress(OSError):
            while True:
                start(self._serve, listener.accept()[0], to)

    def _serve(self, incoming: socket.socket, to: Node) -> None:
        with incoming, contextlib.suppress(OSError):
            sender = self._sender(incoming)
            with socket.create_connection((to.host, int(to.peer.rpartition(":")[2]))) as outgoing:
                answers = start(forward, outgoing, incoming, self._open[to, sender])
                forward(incoming, outgoing, self._open[sender, to])
                answers.join()

    def _sender(self, incoming: socket.socket) -> Node:
        """All nodes call from loopback, so only the owner of the other socket tells them apart."""
        established = f":{incoming.getpeername()[1]:04X} 0100007F:{incoming.getsockname()[1]:04X} 01 "
        if row := Path("/proc/net/tcp").read_text().partition(established)[2]:
            name = f"socket:[{row.split(maxsplit=6)[5]}]"
            for node in self._nodes:
                for file in Path(f"/proc/{node.process.pid}/fd").glob("*"):
                    with contextlib.suppress(OSError):
                        if os.readlink(file) == name:
                            return node
        raise ConnectionResetError("the caller has gone")


def start(work: Callable[..., None], *arguments: object) -> threading.Thread:
    thread = threading.Thread(target=work, args=arguments, daemon=True)
    thread.start()
    return thread


def forward(source: socket.socket, sink: socket.socket, is_open: threading.Event) -> None:
    with contextlib.suppress(OSError):
        sink.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        while data := source.recv(1 << 16):
            is_open.wait()
            sink.sendall(data)
    is_open.wait()
    with contextlib.suppress(OSError):
        sink.shutdown(socket.SHUT_WR)
