"""Stands between real clients and a node, to do what they cannot: stall, vanish, or send the header of a proxy."""

import contextlib
import math
import socket
import struct
import threading

from support.process import HOST
from support.waiting import PATIENCE_S

PIECE_BYTES = 16 << 10
# With the large segments of loopback, the node's socket would buffer megabytes.
SEGMENT_BYTES = 1400


class Link:
    """One connection. The node's side stays open when the client closes, so `is_closed` is the node's decision."""

    def __init__(self, client: socket.socket, node: socket.socket) -> None:
        self.client, self.node = client, node
        self.address = "{}:{}".format(*node.getsockname())
        self.is_closed = self.is_stalled = False


class Relay(contextlib.AbstractContextManager["Relay"]):
    """It connects from `source`, and sends `header` first.

    Until `resume`, each connection stalls once it has sent `sent_max` bytes to the node, or has read `read_max`.
    """

    def __init__(
        self, port: int, source: str = HOST, header: bytes = b"", sent_max: float = math.inf, read_max: float = math.inf
    ) -> None:
        self._node_port, self._source, self._header = port, source, header
        self._sent_max, self._read_max = sent_max, read_max
        self._listener = socket.create_server((HOST, 0), backlog=1024)
        self.port: int = self._listener.getsockname()[1]
        self.links: list[Link] = []
        self._resumed, self._drops_answers = threading.Event(), False
        self._pumps: list[threading.Thread] = []
        self._acceptor = threading.Thread(target=self._accept, daemon=True)
        self._acceptor.start()

    def __exit__(self, *_: object) -> None:
        self.close()

    def resume(self) -> None:
        self._resumed.set()

    def drop_answers(self) -> None:
        """From now on, the clients hear nothing."""
        self._drops_answers = True

    def close(self) -> None:
        """Ends all connections without a goodbye."""
        shut_down(self._listener)
        self._acceptor.join(PATIENCE_S)
        sockets = [one for link in self.links for one in (link.node, link.client)]
        for one in sockets:
            shut_down(one)
        self.resume()
        for pump in self._pumps:
            pump.join(PATIENCE_S)
        for one in (self._listener, *sockets):
            one.close()

    def _accept(self) -> None:
        while True:
            try:
                client, _ = self._listener.accept()
            except OSError:
                return
            node = socket.socket()
            for one in (client, node):
                one.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            if self._read_max < math.inf:
                node.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 2 * PIECE_BYTES)
                node.setsockopt(socket.IPPROTO_TCP, socket.TCP_MAXSEG, SEGMENT_BYTES)
                # A program that ends with unread data resets its connection.
                node.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
            node.bind((self._source, 0))
            self.links.append(link := Link(client, node))
            with contextlib.suppress(OSError):
                node.connect((HOST, self._node_port))
                node.sendall(self._header)
            for pump in (self._send, self._read):
                self._pumps.append(threading.Thread(target=pump, args=[link], daemon=True))
                self._pumps[-1].start()

    def _send(self, link: Link) -> None:
        self._copy(link, link.client, link.node, self._sent_max)

    def _read(self, link: Link) -> None:
        self._copy(link, link.node, link.client, self._read_max)
        link.is_closed = True
        shut_down(link.client)

    def _copy(self, link: Link, source: socket.socket, target: socket.socket, bytes_max: float) -> None:
        """Returns when the source ends."""
        with contextlib.suppress(OSError):
            while data := source.recv(PIECE_BYTES):
                if (bytes_max := bytes_max - len(data)) < 0:
                    link.is_stalled = True
                    self._resumed.wait()
                if not (self._drops_answers and source is link.node):
                    with contextlib.suppress(OSError):
                        target.sendall(data)


def shut_down(one: socket.socket) -> None:
    with contextlib.suppress(OSError):
        one.shutdown(socket.SHUT_RDWR)
