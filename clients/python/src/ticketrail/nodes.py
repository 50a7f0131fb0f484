"""A channel that follows the nodes: gRPC takes a list of addresses, but no list of names, and keeps each connection."""

from __future__ import annotations

import os
import threading
import time
import weakref
from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import Future, wait
from functools import partial, partialmethod
from typing import TYPE_CHECKING, Any

import grpc

from ticketrail.addresses import Addresses, Node, target, written
from ticketrail.diagnosis import CLOSES, SERVICE_CONFIG, Diagnosis
from ticketrail.greenlets import adapt_grpc
from ticketrail.login import Login
from ticketrail.namespaces import ForwardingChannel, InNamespace

if TYPE_CHECKING:
    from ticketrail.encrypted import Encrypted
    from ticketrail.handshakes import Tls

RENEWED_AFTER_S = 2  # names are looked up, handshakes tried again, and connections replaced, no more often
UNANSWERED = (grpc.StatusCode.UNAVAILABLE, grpc.StatusCode.DEADLINE_EXCEEDED)


class Connections:
    """What one process has of the nodes. A forked child shares its sockets, but not its threads."""

    def __init__(self, nodes: list[Node], options: Sequence[tuple[str, object]], tls: Tls | None, login: Login) -> None:
        self.process_id = os.getpid()
        self.addresses = Addresses(nodes)
        self.encrypted: Encrypted | None = None  # it has the channels, in the place of `channel`
        if tls:
            from ticketrail import encrypted  # only programs with TLS pay for it

            self.encrypted = encrypted.Encrypted(tls, self.addresses, options)
        self.lock = threading.Lock()  # for what follows
        self.channel: grpc.Channel | None = None
        self.opened: set[Node] = set()
        self.opened_at = 0.0
        self.has_failed = False
        self.diagnosis = Diagnosis(partial(open_unchecked, self.addresses, self.encrypted, options), login)

    def channels(self) -> list[grpc.Channel]:
        return self.encrypted.opened() if self.encrypted else [self.channel] if self.channel else []


def open_unchecked(
    addresses: Addresses, encrypted: Encrypted | None, options: Sequence[tuple[str, object]]
) -> list[grpc.Channel]:
    options = list({**dict(options), "grpc.service_config": SERVICE_CONFIG}.items())
    return encrypted.open_all(options) if encrypted else [grpc.insecure_channel(target(addresses.known()), options)]


# A child never lets go of its parent's channels: gRPC would close them, on sockets that the parent still uses.
INHERITED: list[Connections] = []


class Nodes(ForwardingChannel):
    """Passes each call to a channel of gRPC, which the first call opens, and replaces that channel in three cases.

    A name has other addresses than before, as after the restart of a pod. Or a call ended with UNAVAILABLE: behind a
    balancer only a new connection leads to another node. Calls and streams that run stay on the old channel. Or the
    process is a fork of the one that opened the channel.
    """

    def __init__(
        self,
        nodes: list[Node],
        options: Sequence[tuple[str, object]],
        tls: Tls | None = None,
        login: Login | None = None,
    ) -> None:
        self.nodes, self.options, self.tls, self.login = nodes, options, tls, login or Login()
        self.connections = Connections(nodes, options, tls, self.login)
        self.is_closed = False

    def __str__(self) -> str:
        return written(self.nodes)

    def own(self) -> Connections:
        """Asks for the process id each time, since servers such as uWSGI fork without telling Python."""
        connections = self.connections
        if connections.process_id != os.getpid():
            INHERITED.append(connections)
            self.connections = Connections(self.nodes, self.options, self.tls, self.login)
        return self.connections

    def preparations(self) -> Iterator[tuple[list[Future[None]], float]]:
        """The lookups, then the handshakes that `current` would wait for, and how long. An event loop awaits them."""
        own = self.own()
        yield own.addresses.renew(RENEWED_AFTER_S)
        if own.encrypted and not self.is_closed:
            yield own.encrypted.renew(RENEWED_AFTER_S)

    def current(self) -> grpc.Channel:
        """The channel for a call that begins now. Raises `TlsFailed` if no node can be trusted."""
        adapt_grpc()
        for futures, wait_s in self.preparations():
            if futures:
                wait(futures, wait_s)
        own = self.own()
        if own.encrypted and not self.is_closed:
            own.encrypted.check()
        with own.lock:
            if self.is_closed:
                raise ValueError("the channel to the cluster is closed: create a new `Cluster`")
            now, known = time.monotonic(), own.addresses.known()
            is_due = own.has_failed and now > own.opened_at + RENEWED_AFTER_S
            if own.encrypted:
                if is_due or not own.opened_at:
                    own.opened_at, own.has_failed = now, False
                return own.encrypted.channel(reconnects=is_due)
            if own.channel is None or is_due or known != own.opened:
                own.channel = grpc.insecure_channel(target(known), self.options)
                own.opened, own.opened_at, own.has_failed = known, now, False
            return own.channel

    def ended(self, call: grpc.Call | grpc.RpcError) -> None:
        # Only a new connection shows a renewed certificate.
        needs_certificate = self.login.pair and call.code() is grpc.StatusCode.UNAUTHENTICATED
        if call.code() is grpc.StatusCode.UNAVAILABLE or needs_certificate:
            self.connections.has_failed = True
        if (encrypted := self.connections.encrypted) and call.code() in UNANSWERED:
            encrypted.note_failure()

    def remark(self) -> str:
        """What is known of why a call got no answer. Empty if the nodes seem to be down."""
        own = self.own()
        if all(found == set() for found in own.addresses.found.values()):
            return "no name of a node is found; correct the names, or check the name server"
        cause = own.diagnosis.cause()
        if not own.encrypted:
            return cause
        keys = own.encrypted.unusual_keys() if cause.startswith(("gRPC says", CLOSES)) else ""
        return ". ".join(filter(None, (keys or cause, own.encrypted.refusals())))

    def method(self, kind: str, name: str, request_serializer: Any = None, *arguments: Any, **options: Any) -> Method:
        serialize = request_serializer
        if serialize and not isinstance(serialize, InNamespace):
            serialize = InNamespace(serialize)
        return Method(self, lambda: getattr(self.current(), kind)(name, serialize, *arguments, **options))

    def subscribe(self, callback: Callable[[Any], None], try_to_connect: bool = False) -> None:
        self.current().subscribe(callback, try_to_connect)

    def unsubscribe(self, callback: Callable[[Any], None]) -> None:
        for channel in self.own().channels():
            channel.unsubscribe(callback)

    def close(self) -> None:
        own = self.own()
        with own.lock:
            self.is_closed = True
        for channel in own.channels():
            channel.close()


class Method:
    """What a stub calls. It adds the login, and tells the nodes how each call ended."""

    def __init__(self, nodes: Nodes, current: Callable[[], Any]) -> None:
        self.nodes, self.current = nodes, current

    def call(self, way: str, *arguments: Any, **options: Any) -> Any:
        # gRPC's order is request, timeout, metadata.
        options.update(zip(("timeout", "metadata", "credentials", "wait_for_ready", "compression"), arguments[1:]))
        arguments, sent = arguments[:1], self.nodes.login.secret
        try:
            return self.attempt(way, *arguments, **options)
        except grpc.RpcError as error:
            if not self.nodes.login.is_renewed(sent, error, options.get("timeout")):
                raise
        return self.attempt(way, *arguments, **options)

    def attempt(self, way: str, *arguments: Any, **options: Any) -> Any:
        login, given = self.nodes.login, options.get("metadata") or ()
        sent = login.secret
        if login.authorization and all(name != "authorization" for name, _ in given):
            options["metadata"] = (*given, ("authorization", login.authorization))
        try:
            answer = getattr(self.current(), way)(*arguments, **options)
        except grpc.RpcError as error:
            self.nodes.ended(error)
            raise
        if isinstance(answer, grpc.Call):  # a stream, or a future
            ended = partial(ended_if_alive, self.nodes, weakref.ref(answer), sent)
            if not answer.add_callback(ended):
                ended()
        else:
            login.note_accepted()
        return answer

    __call__ = partialmethod(call, "__call__")
    with_call = partialmethod(call, "with_call")
    future = partialmethod(call, "future")


def ended_if_alive(nodes: Nodes, call: weakref.ref[grpc.Call], sent: object) -> None:
    """The reference is weak, since gRPC cancels a stream that its program has let go."""
    if (alive := call()) is not None:
        nodes.ended(alive)
        if alive.code() is grpc.StatusCode.OK:
            nodes.login.note_accepted()
        nodes.login.is_renewed(sent, alive, 0)  # for the next call
