"""The nodes as people write them, and the addresses that their names have now."""

from __future__ import annotations

import ipaddress
import logging
import re
import socket
import threading
import time
from collections.abc import Iterable
from concurrent.futures import Future

log = logging.getLogger("ticketrail")

FIRST_LOOKUP_WAIT_S = 1  # the first call waits no longer for a name server; a later attempt gets its answer
LOOKUP_WAIT_S = 0.2  # the same for later calls, which have the addresses of before
NODE = re.compile(r"(?:https?://)?(?:(?P<host>\[[0-9a-fA-F:.]+\]|[\w.-]+):)?(?P<port>[0-9]{1,5})/?")
HARMLESS = re.compile(r"(\w+://)?[\w.-]+(:[0-9]{0,6})?/?")  # has no place for a password
FORM = "write nodes as 10.0.0.1:7400,name:7400,[fd00::3]:7400"

Node = tuple[str, int]


def parse(text: str, source: str = "") -> list[Node]:
    """Reads `a:7400,[fd00::2]:7400,7401` as the command line does: a port alone belongs to the host before it.

    An error shows nothing that may be a password. One may contain a comma, so the whole text is looked at first.
    """
    if "@" in text:
        raise ValueError(f"{source}the nodes have a user or a password, which a cluster does not take: {FORM}")
    nodes: list[Node] = []
    for number, part in enumerate(filter(None, map(str.strip, text.split(","))), 1):
        node = NODE.fullmatch(part)
        if not node or not (node["host"] or nodes) or int(node["port"]) > 65_535:
            shown = f"`{part}`" if HARMLESS.fullmatch(part) else f"node {number}"
            raise ValueError(f"{source}{shown} is not host:port: {FORM}")
        nodes.append((node["host"].strip("[]") if node["host"] else nodes[-1][0], int(node["port"])))
    if not nodes:
        raise ValueError(f"{source}the list of nodes is empty: write it as host:port,host:port")
    return nodes


def written(nodes: Iterable[Node]) -> str:
    """The nodes as `parse` reads them."""
    return ",".join(f"[{host}]:{port}" if ":" in host else f"{host}:{port}" for host, port in nodes)


def target(addresses: set[Node]) -> str:
    """What gRPC calls these addresses. Its lists are of one family, so IPv4 is written as IPv6 in a mixed one."""
    ips = [(ipaddress.ip_address(ip), port) for ip, port in sorted(addresses)]
    if all(ip.version == 4 for ip, _ in ips):
        return "ipv4:" + ",".join(f"{ip}:{port}" for ip, port in ips)
    return "ipv6:" + ",".join(f"[{'::ffff:' if ip.version == 4 else ''}{ip}]:{port}" for ip, port in ips)


def is_address(host: str) -> bool:
    try:
        ipaddress.ip_address(host)
    except ValueError:
        return False
    return True


class Addresses:
    """Looks the names of nodes up, each in a thread of its own: a name server may be slow, and for one name only."""

    def __init__(self, nodes: list[Node]) -> None:
        self.found: dict[Node, set[Node] | None] = {node: {node} if is_address(node[0]) else None for node in nodes}
        self.names = [node for node, found in self.found.items() if found is None]
        self.lock = threading.Lock()  # for what follows
        self.lookups: dict[Node, Future[None]] = {}
        self.awaited: list[Future[None]] = []
        self.looked_up_at: float | None = None
        self.awaited_until = 0.0

    def known(self) -> set[Node]:
        """All addresses of all nodes, as last found."""
        return {address for found in self.found.values() for address in found or ()}

    def places(self) -> list[tuple[Node, Node]]:
        """The same, each behind its node."""
        return [(node, address) for node, found in self.found.items() for address in found or ()]

    def renew(self, after_s: float) -> tuple[list[Future[None]], float]:
        """Begins lookups if the last are that old. Returns those that a call should wait for, and for how long."""
        if not self.names:
            return [], 0
        with self.lock:
            now = time.monotonic()
            if self.looked_up_at is None or now > self.looked_up_at + after_s:
                self.awaited_until = now + (FIRST_LOOKUP_WAIT_S if self.looked_up_at is None else LOOKUP_WAIT_S)
                self.looked_up_at = now
                due = [node for node in self.names if node not in self.lookups or self.lookups[node].done()]
                self.awaited = [self.begin(node) for node in due]
            left_s = self.awaited_until - now
            return [lookup for lookup in self.awaited if left_s > 0 and not lookup.done()], left_s

    def begin(self, node: Node) -> Future[None]:
        lookup: Future[None] = Future()
        lookup.set_running_or_notify_cancel()
        threading.Thread(target=self.look_up, args=(node, lookup), name="ticketrail-lookup", daemon=True).start()
        self.lookups[node] = lookup
        return lookup

    def look_up(self, node: Node, lookup: Future[None]) -> None:
        """A name that is not found keeps its last addresses: its node is down, or the name server is."""
        try:
            found = socket.getaddrinfo(*node, type=socket.SOCK_STREAM)
            self.found[node] = {(str(address[0]), node[1]) for *_, address in found}
        except (OSError, UnicodeError) as error:  # the second for a name such as `a..b`
            if self.found[node] is None:
                log.warning("the name `%s` is not found, and is looked up again later: %s", node[0], error)
                self.found[node] = set()
        finally:
            lookup.set_result(None)
