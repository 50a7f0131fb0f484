"""A channel that follows the nodes: gRPC takes a list of addresses, but no list of names, and keeps each connection."""

import copy
import ipaddress
import logging
import os
import re
import socket
import threading
import time
import weakref
from collections.abc import Callable, Sequence
from functools import partial, partialmethod
from typing import Any

import grpc

log = logging.getLogger("ticketrail")

RENEWED_AFTER_S = 2  # names are looked up, and connections replaced, no more often
LOOKUP_WAIT_S = 0.2  # a call waits no longer for a name server; a later call gets its answer
NODE = re.compile(r"(?:http://)?(?:(?P<host>\[[0-9a-fA-F:.]+\]|[\w.-]+):)?(?P<port>[0-9]{1,5})/?")

Node = tuple[str, int]


def parse(text: str) -> list[Node]:
    """Reads `a:7400,[fd00::2]:7400,7401` as the command line does: a port alone belongs to the host before it."""
    nodes: list[Node] = []
    for part in filter(None, map(str.strip, text.split(","))):
        node = NODE.fullmatch(part)
        if not node or not (node["host"] or nodes) or int(node["port"]) > 65_535:
            raise ValueError(f"`{part}` is not host:port: write nodes as 10.0.0.1:7400,name:7400,[fd00::3]:7400")
        nodes.append((node["host"].strip("[]") if node["host"] else nodes[-1][0], int(node["port"])))
    if not nodes:
        raise ValueError("the list of nodes is empty: write it as host:port,host:port")
    return nodes


def target(addresses: set[Node]) -> str:
    """What gRPC calls these addresses. Its lists are of one family, so IPv4 is written as IPv6 in a mixed one."""
    ips = [(ipaddress.ip_address(ip), port) for ip, port in sorted(addresses)]
    if all(ip.version == 4 for ip, _ in ips):
        return "ipv4:" + ",".join(f"{ip}:{port}" for ip, port in ips)
    return "ipv6:" + ",".join(f"[{'::ffff:' if ip.version == 4 else ''}{ip}]:{port}" for ip, port in ips)


def in_our_namespace(serialize: Callable[[Any], bytes], request: Any) -> bytes:
    """A request that names no namespace is sent with TICKETRAIL_NAMESPACE, which `consume --exec` passes on."""
    ours = os.environ.get("TICKETRAIL_NAMESPACE")
    opens = "open" in request.DESCRIPTOR.fields_by_name and request.HasField("open")
    if ours and getattr(request.open if opens else request, "namespace", None) == "":
        request = copy.deepcopy(request)
        (request.open if opens else request).namespace = ours
    return serialize(request)


class Nodes(grpc.Channel):
    """Passes each call to a channel of gRPC, and replaces that channel in two cases.

    A name has other addresses than before, as after the restart of a pod. Or a call ended with UNAVAILABLE: behind a
    balancer only a new connection leads to another node. Calls and streams that run stay on the old channel.
    """

    def __init__(self, nodes: list[Node], options: Sequence[tuple[str, object]]) -> None:
        self.options = options
        self.addresses: dict[Node, set[Node] | None] = dict.fromkeys(nodes)
        for node in self.addresses:
            self.look_up(node)
        self.lock = threading.Lock()  # for what follows
        self.lookups: dict[Node, threading.Thread] = {}
        self.looked_up_at = time.monotonic()
        self.is_closed = False
        self.open()

    def open(self) -> None:
        self.opened, self.opened_at, self.has_failed = self.known(), time.monotonic(), False
        self.channel = grpc.insecure_channel(target(self.opened), self.options)

    def known(self) -> set[Node]:
        return {address for found in self.addresses.values() for address in found or ()}

    def look_up(self, node: Node) -> None:
        """A name that is not found keeps its last addresses: its node is down, or the name server is."""
        try:
            found = socket.getaddrinfo(*node, type=socket.SOCK_STREAM)
            self.addresses[node] = {(str(address[0]), node[1]) for *_, address in found}
        except OSError as error:
            if self.addresses[node] is None:
                log.warning("the name `%s` is not found, and is looked up again later: %s", node[0], error)
                self.addresses[node] = set()

    def current(self) -> grpc.Channel:
        """The channel for a call that begins now."""
        with self.lock:
            now, begun = time.monotonic(), []
            if now > self.looked_up_at + RENEWED_AFTER_S:
                self.looked_up_at = now
                for node in self.addresses:
                    if node not in self.lookups or not self.lookups[node].is_alive():
                        self.lookups[node] = threading.Thread(target=self.look_up, args=(node,), daemon=True)
                        self.lookups[node].start()
                        begun.append(self.lookups[node])
            for lookup in begun:
                lookup.join(max(now + LOOKUP_WAIT_S - time.monotonic(), 0))
            is_due = self.has_failed and now > self.opened_at + RENEWED_AFTER_S
            if (is_due or self.known() != self.opened) and not self.is_closed:
                self.open()
            return self.channel

    def ended(self, call: grpc.Call) -> None:
        if call.code() is grpc.StatusCode.UNAVAILABLE:
            self.has_failed = True

    def method(self, kind: str, name: str, request_serializer: Any = None, *arguments: Any, **options: Any) -> "Method":
        serialize = request_serializer and partial(in_our_namespace, request_serializer)
        return Method(self, lambda: getattr(self.current(), kind)(name, serialize, *arguments, **options))

    unary_unary = partialmethod(method, "unary_unary")
    unary_stream = partialmethod(method, "unary_stream")
    stream_unary = partialmethod(method, "stream_unary")
    stream_stream = partialmethod(method, "stream_stream")

    def subscribe(self, callback: Callable, try_to_connect: bool = False) -> None:
        self.current().subscribe(callback, try_to_connect)

    def unsubscribe(self, callback: Callable) -> None:
        self.channel.unsubscribe(callback)

    def close(self) -> None:
        with self.lock:
            self.is_closed = True
        self.channel.close()

    def __enter__(self) -> "Nodes":
        return self

    def __exit__(self, *_: object) -> None:
        self.close()


class Method:
    """What a stub calls. It tells the nodes how each call ended."""

    def __init__(self, nodes: Nodes, current: Callable[[], Any]) -> None:
        self.nodes, self.current = nodes, current

    def call(self, way: str, *arguments: Any, **options: Any) -> Any:
        try:
            answer = getattr(self.current(), way)(*arguments, **options)
        except grpc.RpcError as error:
            self.nodes.ended(error)
            raise
        if isinstance(answer, grpc.Call):  # a stream, or a future
            ended = partial(ended_if_alive, self.nodes, weakref.ref(answer))
            if not answer.add_callback(ended):
                ended()
        return answer

    __call__ = partialmethod(call, "__call__")
    with_call = partialmethod(call, "with_call")
    future = partialmethod(call, "future")


def ended_if_alive(nodes: Nodes, call: "weakref.ref[grpc.Call]") -> None:
    """The reference is weak, since gRPC cancels a stream that its program has let go."""
    if (alive := call()) is not None:
        nodes.ended(alive)
