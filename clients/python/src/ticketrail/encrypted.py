"""The channels to a cluster with TLS.

gRPC verifies one name for a whole channel. It hardly says why a handshake has failed, and writes that to stderr. So
each address first gets a handshake with the module `ssl`. gRPC gets no address that has failed it, and a channel for
each name that is needed: one for a cluster whose certificates have the name `ticketrail`, else one for each host.

With a channel for each host, a call in flight takes about 3 s longer when its node dies, or up to 10 s if the node
freezes. On a channel from `connect`, that call fails with UNAVAILABLE.
"""

from __future__ import annotations

import dataclasses
import itertools
import threading
import time
from collections.abc import Sequence
from concurrent.futures import Future, wait
from typing import NamedTuple

import grpc

from ticketrail.addresses import Addresses, Node, is_address, log, target, written
from ticketrail.diagnosis import is_ready
from ticketrail.errors import TlsFailed
from ticketrail.handshakes import CLUSTER_NAME, Tls, Verdict, shake_hands

HANDSHAKES_WAIT_S = 1  # a call without a trusted node waits no longer; a later attempt gets the verdicts
OTHERS_WAIT_S = 0.1  # for the other nodes, once one is trusted

Place = tuple[Node, Node]  # a node as it was written, and one of its addresses


class Route(NamedTuple):
    """What a channel is opened with."""

    name: str
    addresses: frozenset[Node]
    roots: bytes
    own: tuple[bytes, bytes] | None  # the client's certificate and key

    def __repr__(self) -> str:
        return f"<Route to {written(self.addresses)}>"


class Encrypted:
    """What one process knows of the nodes' certificates, and its channels to those nodes."""

    def __init__(self, tls: Tls, addresses: Addresses, options: Sequence[tuple[str, object]]) -> None:
        self.addresses = addresses
        self.options = options
        self.turns = itertools.count()
        self.lock = threading.Lock()  # for what follows
        self.tls = tls
        self.places: set[Place] = set()
        self.verdicts: dict[Place, Verdict] = {}
        self.running: dict[Place, Future[None]] = {}
        self.told: set[Place] = set()
        self.is_in_doubt = False  # of the nodes that are trusted
        self.begun_at = self.awaited_until = 0.0
        self.settled: Future[None] | None = None
        self.channels: dict[Route, grpc.Channel] = {}
        self.is_outdated = True  # of `channels`

    def renew(self, after_s: float) -> tuple[list[Future[None]], float]:
        """As `Addresses.renew`. New addresses get a handshake, and doubtful ones again if the last is that old."""
        with self.lock:
            now, places = time.monotonic(), set(self.addresses.places())
            due = places - self.places
            if places != self.places:
                self.places, self.is_outdated = places, True
                self.verdicts = {place: verdict for place, verdict in self.verdicts.items() if place in places}
            if now > self.begun_at + after_s:
                due = places if self.is_in_doubt else places - self.trusted()
                self.is_in_doubt = False
            if due := due - self.running.keys():
                self.begun_at = now
                is_awaited = self.trusted() <= due
                settled = self.begin(due)
                if is_awaited:
                    self.settled, self.awaited_until = settled, now + HANDSHAKES_WAIT_S
            left_s = self.awaited_until - now
            return [self.settled] if self.settled and left_s > 0 and not self.settled.done() else [], left_s

    def trusted(self) -> set[Place]:
        return {place for place, verdict in self.verdicts.items() if verdict.names}

    def begin(self, places: set[Place]) -> Future[None]:
        """The future is done when all have a verdict, or soon after one is trusted: a node may be frozen."""
        settled, begun = running_future(), {place: running_future() for place in places}
        for place in places:
            arguments = (place, begun, settled)
            threading.Thread(target=self.judge, args=arguments, name="ticketrail-handshake", daemon=True).start()
            self.running[place] = begun[place]
        return settled

    def judge(self, place: Place, begun: dict[Place, Future[None]], settled: Future[None]) -> None:
        ((host, _), address), tls, verdict = place, self.tls, Verdict()
        try:
            verdict = shake_hands(tls, host, address)
            # The cluster may have a new CA, which the file has got since it was read.
            if verdict.refusal and (trust := tls.trust.read_again()) is not tls.trust:
                self.tls = tls = dataclasses.replace(tls, trust=trust)
                verdict = shake_hands(tls, host, address)
        finally:
            with self.lock:
                del self.running[place]
                if place in self.places:
                    self.verdicts[place], self.is_outdated = verdict, True
            begun[place].set_result(None)
        if verdict.names:
            self.told.discard(place)
            wait(begun.values(), OTHERS_WAIT_S)
        with self.lock:
            if not settled.done() and (verdict.names or all(one.done() for one in begun.values())):
                settled.set_result(None)

    def check(self) -> None:
        """Raises `TlsFailed` if all nodes are refused. If others serve, it warns of each refused one, once."""
        with self.lock:
            refused = {place for place, verdict in self.verdicts.items() if verdict.refusal}
            if not refused:
                return
            # An address that does not answer does not count: `localhost` may have one on which no node listens.
            is_judged = not self.trusted() and self.places <= self.verdicts.keys()
            if is_judged and {node for node, _ in refused} == self.addresses.found.keys():
                metadata = [("ticketrail-reason", "TLS_FAILED")]
                raise TlsFailed(self.sentence(refused), grpc.StatusCode.UNAVAILABLE, metadata)
            untold = refused - self.told if self.trusted() else set()
            news = self.sentence(untold)
            self.told |= untold
        if news:
            log.warning("%s", news)

    def refusals(self) -> str:
        """Why some nodes are refused; may be empty."""
        with self.lock:
            return self.sentence({place for place, verdict in self.verdicts.items() if verdict.refusal})

    def unusual_keys(self) -> str:
        """Why gRPC may fail where the module `ssl` does not. Some of its builds can use such keys."""
        with self.lock:
            whose = written(sorted({node for (node, _), verdict in self.verdicts.items() if not verdict.has_usual_key}))
        if (own := self.tls.own_certificate()) and not own.has_usual_key:
            whose = "this client's certificate"
        return whose and f"gRPC for Python cannot use the key of {whose}; take one of RSA, ECDSA P-256 or P-384"

    def sentence(self, refused: set[Place]) -> str:
        """Nodes with the same fault share a sentence."""
        nodes: dict[str, dict[Node, None]] = {}
        for place in sorted(refused):
            nodes.setdefault(self.verdicts[place].refusal, {})[place[0]] = None
        return ". ".join(f"TLS with {written(some)} failed: {why}" for why, some in nodes.items())

    def channel(self, reconnects: bool) -> grpc.Channel:
        """The channel for a call that begins now. Several take turns, as the nodes of one channel do."""
        with self.lock:
            if reconnects:
                # A new channel cannot tell yet whether its node is frozen, so those that serve are kept.
                kept = self.channels.items() if len(self.channels) > 1 else ()
                self.channels = {route: channel for route, channel in kept if is_ready(channel)}
            is_renewed = self.tls.own and any(route.own != self.tls.own.texts for route in self.channels)
            if reconnects or is_renewed or self.is_outdated:
                self.channels = {
                    route: self.channels.get(route) or self.open(route, self.options) for route in self.routes()
                }
                self.is_outdated = False
            channels = list(self.channels.values())
        if len(channels) > 1:
            channels = list(filter(is_ready, channels)) or channels
        return channels[next(self.turns) % len(channels)]

    def routes(self) -> list[Route]:
        """At least one. gRPC also gets the addresses that have not answered, and waits for them as without TLS."""
        by_name: dict[str, set[Node]] = {}
        for place in self.trusted():
            name = next(name for name in self.names_for(place) if name in self.verdicts[place].names)
            by_name.setdefault(name, set()).add(place[1])
        has_trusted = bool(by_name)
        for place in self.places:
            if self.verdicts.get(place, Verdict()) == Verdict():
                if names := [name for name in self.names_for(place) if name in by_name or not has_trusted]:
                    by_name.setdefault(names[0], set()).add(place[1])
        by_name = by_name or {CLUSTER_NAME: set()}
        roots, own = self.tls.trust.roots, self.tls.own.current() if self.tls.own else None
        return [Route(name, frozenset(addresses), roots, own) for name, addresses in by_name.items()]

    def names_for(self, place: Place) -> list[str]:
        """The wanted names, the best first. `ticketrail` lets nodes share a channel, but a proxy routes by host."""
        (host, _), address = place
        others = [other_address for (other, _), other_address in self.places if other != host]
        may_be_proxy = not is_address(host) and (not others or address in others)
        return self.tls.wanted(host)[:: 1 if may_be_proxy else -1]

    def open_all(self, options: Sequence[tuple[str, object]]) -> list[grpc.Channel]:
        """New channels, which the caller closes."""
        with self.lock:
            return [self.open(route, options) for route in self.routes()]

    def open(self, route: Route, options: Sequence[tuple[str, object]]) -> grpc.Channel:
        authority = f"[{route.name}]" if ":" in route.name else route.name
        options = list({**dict(options), "grpc.default_authority": authority}.items())
        certificate, key = route.own or (None, None)
        credentials = grpc.ssl_channel_credentials(route.roots, key, certificate)
        return grpc.secure_channel(target(set(route.addresses)), credentials, options)

    def note_failure(self) -> None:
        """A call got no answer. If no connection is left, a certificate may have expired or been replaced."""
        if not any(map(is_ready, self.opened())):
            self.is_in_doubt = True

    def opened(self) -> list[grpc.Channel]:
        return list(self.channels.values())


def running_future() -> Future[None]:
    """An event loop that waits for it cannot cancel it."""
    future: Future[None] = Future()
    future.set_running_or_notify_cancel()
    return future
