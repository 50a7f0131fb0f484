"""Why calls get no answer. gRPC sends none to a node that does not serve, so such a node cannot say why by itself."""

from __future__ import annotations

import math
import re
import threading
import time
from collections.abc import Callable, Iterator

import grpc

from ticketrail.errors import is_passing, reason, sentence
from ticketrail.login import Login
from ticketrail.v1.topology_service_pb2 import ListNamespacesRequest
from ticketrail.v1.topology_service_pb2_grpc import TopologyServiceStub

ASKED_EVERY_S = 2
ANSWERED_WITHIN_S = 1
AWAITED_S = 0.25  # an error may come so much after its `timeout`
KEPT_S = 60  # the last answer stands in for a slow one
POLL_S = 0.01
SERVICE_CONFIG = '{"loadBalancingConfig": [{"round_robin": {}}]}'  # neither health checks nor retries
NOT_YET = "a node is running, but has not answered in time; `ticketrail cluster status` may say why"
NOTHING_DONE = re.compile("(, so )?nothing was done(, try another node)?[,;]? ?")
CLOSES = "connections are accepted and then closed, as by a proxy that has no node, or wants TLS or a certificate"


class Diagnosis:
    """Makes a call that changes nothing, in a thread, on channels of its own that use every node."""

    def __init__(self, open_channels: Callable[[], list[grpc.Channel]], login: Login) -> None:
        self.open_channels, self.login = open_channels, login
        self.lock = threading.Lock()  # for the next two
        self.asked_at, self.is_asking = -math.inf, False
        self.channels: list[grpc.Channel] = []
        self.found = ""

    def pauses(self) -> Iterator[float]:
        """Asks, unless it has just done so. The caller sleeps the seconds that it yields, to have the new `cause`."""
        with self.lock:
            if not self.is_asking and time.monotonic() > self.asked_at + ASKED_EVERY_S:
                if time.monotonic() > self.asked_at + KEPT_S:
                    self.found = ""
                self.asked_at, self.is_asking = time.monotonic(), True
                try:
                    threading.Thread(target=self.ask, name="ticketrail-diagnosis", daemon=True).start()
                except RuntimeError:  # the program is ending
                    self.is_asking = False
        while self.is_asking and time.monotonic() < self.asked_at + AWAITED_S:
            yield POLL_S

    def cause(self) -> str:
        """Empty if nothing answers."""
        return self.found or (NOT_YET if any(map(is_ready, self.channels)) else "")

    def ask(self) -> None:
        try:
            self.channels = self.open_channels()
            self.found = next(filter(None, map(self.answer_of, self.channels)), "")
        finally:
            while self.channels:
                self.channels.pop().close()
            self.is_asking = False

    def answer_of(self, channel: grpc.Channel) -> str:
        metadata = (("authorization", self.login.authorization),) if self.login.authorization else ()
        try:
            stub = TopologyServiceStub(channel)
            stub.ListNamespaces(ListNamespacesRequest(page_size=1), timeout=ANSWERED_WITHIN_S, metadata=metadata)
        except grpc.RpcError as error:
            is_cause = is_passing(error) or reason(error) in ("TLS_REQUIRED", "NOT_LOGGED_IN")
            if reason(error) and is_cause and error.code() is not grpc.StatusCode.DEADLINE_EXCEEDED:
                # That is about this call. The one that failed may have been done.
                return "a node says: " + NOTHING_DONE.sub("", sentence(error)).strip(":;, ")
            if not is_ready(channel):
                return what_listens(sentence(error))
        return NOT_YET


def what_listens(details: str) -> str:
    """What the error of a connection tells of the other side. Empty if there may be none."""
    if re.search("handshake (read )?failed|handshaker|alert|http1|peer name|verification", details, re.IGNORECASE):
        return f"gRPC says: {details.rpartition('last error: ')[2]}"
    return CLOSES if re.search("TSI_|Socket closed|reset by peer", details) else ""


def is_ready(channel: grpc.Channel) -> bool:
    """Whether a node of the channel serves. It also lets the channel connect.

    The public way, `subscribe`, takes a thread for each channel. Without this way calls only fail over more slowly.
    """
    try:
        state = channel._channel.check_connectivity_state(True)  # type: ignore[attr-defined]
    except (AttributeError, ValueError):  # the second: it is closed
        return False
    return bool(state == grpc.ChannelConnectivity.READY.value[0])
