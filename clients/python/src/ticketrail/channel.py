"""The channel to a cluster: its options, and how a program says where the nodes are."""

from __future__ import annotations

import json
import os
import re
import sys
from collections.abc import Sequence
from typing import TYPE_CHECKING, TypeAlias

import grpc

from ticketrail.addresses import is_address, parse
from ticketrail.hints import check_keywords
from ticketrail.login import Login, LoginOptions
from ticketrail.nodes import Nodes

if TYPE_CHECKING:
    from typing_extensions import Unpack

    from ticketrail.handshakes import Tls

Ca: TypeAlias = "str | bytes | os.PathLike[str]"

DEV_NODES = "127.0.0.1:7400,7401,7402"
# A second one of these would take messages that came after the first one, move a group again, or make a second token.
ONCE = [
    {"service": "ticketrail.v1.QueueAdminService", "method": "PurgeQueue"},
    {"service": "ticketrail.v1.QueueAdminService", "method": "EndLeases"},
    {"service": "ticketrail.v1.DeadLetterService", "method": "DeleteDeadLetters"},
    {"service": "ticketrail.v1.StreamService", "method": "SeekGroup"},
    {"service": "ticketrail.v1.UserService", "method": "CreateUser"},
    {"service": "ticketrail.v1.UserService", "method": "AddSecret"},
]
SERVICES = (
    "Publisher",
    "Consumer",
    "Transaction",
    "Topology",
    "QueueAdmin",
    "DeadLetter",
    "Message",
    "Stream",
    "Status",
    "Schedule",
    "Cluster",
    "User",
)
RETRIES = {"maxAttempts": 5, "initialBackoff": "0.05s", "maxBackoff": "2s", "backoffMultiplier": 4}
# As proto/retry-service-config.json has it, so that the wheel needs no other file.
SERVICE_CONFIG = {
    "loadBalancingConfig": [{"round_robin": {}}],
    "healthCheckConfig": {"serviceName": ""},
    "methodConfig": [
        {
            "name": [{"service": f"ticketrail.v1.{name}Service"} for name in SERVICES],
            "retryPolicy": {**RETRIES, "retryableStatusCodes": ["UNAVAILABLE"]},
        },
        {"name": ONCE},
    ],
}
# The file name of the running script, as one word. `ticketrail queue show` lists consumers by it.
PROGRAM = re.sub(r"[^A-Za-z0-9.+-]", "_", os.path.basename(sys.argv[0]))[:50].lstrip("-") or "python"
# The table in proto/README.md has the same ones.
OPTIONS = [
    ("grpc.service_config", json.dumps(SERVICE_CONFIG)),
    # Else it is made of all the addresses, which is none that HTTP/2 allows.
    ("grpc.default_authority", "ticketrail"),
    # A node that is silent is left after 3 to 5 s. Without any of these three that takes a minute.
    ("grpc.keepalive_time_ms", 2_000),
    ("grpc.http2.ping_timeout_ms", 3_000),
    ("grpc.http2.max_pings_without_data", 0),
    # So often it looks for nodes that were away; else up to two minutes later.
    ("grpc.max_reconnect_backoff_ms", 2_000),
    # For the largest message that there can be.
    ("grpc.max_receive_message_length", 17 << 20),
    # Else gRPC repeats no request over 256 KiB.
    ("grpc.per_rpc_retry_buffer_size", 17 << 20),
    # Else `http_proxy` gets the whole list of nodes as one host, which no `no_proxy` matches.
    ("grpc.enable_http_proxy", 0),
    # Else a new channel takes over the connections of the old one, and a balancer leads it to no other node.
    ("grpc.use_local_subchannel_pool", 1),
    ("grpc.primary_user_agent", PROGRAM),
]


def connect(
    nodes: str | Sequence[str] = "",
    *,
    ca: Ca | None = None,
    server_name: str | None = None,
    **login: Unpack[LoginOptions],
) -> grpc.Channel:
    """A channel to nodes such as `10.0.0.1:7400,name:7400,[fd00::3]:7400`, any of which serves any call.

    It is for programs that use the stubs themselves: `Cluster` creates its own.

    Without nodes it takes those of TICKETRAIL_NODES, else of TICKETRAIL_ENDPOINTS, else of `ticketrail dev`. A name
    stands for all of its addresses, and is looked up again while the channel is used. The first call connects.

    `ca`, `server_name` and the credential keywords are those of `Cluster`, and so are their variables. A call raises
    `TlsFailed` at once if no node can be trusted.
    """
    check_keywords("connect", login, ["nodes", "ca", "server_name", *LoginOptions.__annotations__])
    (text, source), user = endpoints(nodes), Login.given(login)
    parsed, tls = parse(text, source), tls_of(text, source, ca, server_name, user)
    if not tls:
        user.check_plain(parsed)
    return Nodes(parsed, OPTIONS, tls, user)


def endpoints(nodes: str | Sequence[str]) -> tuple[str, str]:
    """The list of nodes as text, and what an error about it begins with."""
    if isinstance(nodes, (list, tuple)) and all(isinstance(node, str) for node in nodes):
        return ",".join(nodes), ""
    if not isinstance(nodes, str) and nodes is not None:
        raise TypeError(f'the nodes are of type {type(nodes).__name__}: give "host:port,host:port", or a list of str')
    if nodes:
        return nodes, ""
    for variable in ("TICKETRAIL_NODES", "TICKETRAIL_ENDPOINTS"):
        if os.environ.get(variable):
            return os.environ[variable], f"{variable}: "
    return DEV_NODES, ""


def tls_of(nodes: str, source: str, ca: Ca | None, server_name: str | None, login: Login) -> Tls | None:
    """None if nothing asks for TLS."""
    if not isinstance(ca, (str, bytes, os.PathLike)) and ca is not None:
        raise TypeError(f"`ca` is of type {type(ca).__name__}: give the path of a file, or PEM text")
    if not isinstance(server_name, str) and server_name is not None:
        raise TypeError(f"`server_name` is of type {type(server_name).__name__}: give a str")
    ca_setting = "TICKETRAIL_CA" if ca is None else "ca"
    name_setting = "TICKETRAIL_SERVER_NAME" if server_name is None else "server_name"
    ca = os.environ.get(ca_setting) if ca is None else ca
    name = os.environ.get(name_setting, "") if server_name is None else server_name
    # An empty `ca` is no way to turn TLS off: it may be the text of a file that is still being written.
    has_ca = bool(ca) or ca_setting == "ca"
    asking = {
        "https://": "https://" in nodes,
        ca_setting: has_ca,
        name_setting: bool(name),
        login.setting: bool(login.pair),
    }
    if not (asked_by := " and ".join(f"`{what}`" for what, asks in asking.items() if asks)):
        return None
    if "http://" in nodes:
        way_out = "write all nodes with `https://`, or leave that out"
        raise ValueError(f"{source}`http://` is unencrypted, but TLS is asked for by {asked_by}: {way_out}")
    name = name.strip("[]")
    if name and not is_address(name) and not re.fullmatch(r"([\w-]{1,63}\.)*[\w-]{1,63}\.?", name, re.ASCII):
        raise ValueError(f"`{name_setting}` is not a DNS name or IP address: write it without a scheme and a port")

    from ticketrail.handshakes import Tls  # only programs with TLS pay for these
    from ticketrail.trust import Trust

    trust = Trust.given(ca_setting, ca or b"") if has_ca else Trust.of_system()
    return Tls(trust, name, name_setting, asked_by, login.pair)


def usual_name() -> str:
    """The name of a consumer that gives itself none."""
    return f"{PROGRAM} ({os.getpid()})"
