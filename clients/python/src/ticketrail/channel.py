"""The channel to a cluster: its options, and how a program says where the nodes are."""

from __future__ import annotations

import json
import os
import re
import sys
from collections.abc import Sequence

import grpc

from ticketrail.addresses import parse
from ticketrail.nodes import Nodes

DEV_NODES = "127.0.0.1:7400,7401,7402"
# A second one of these would take messages that came after the first one, or move a group again.
ONCE = [
    {"service": "ticketrail.v1.QueueAdminService", "method": "PurgeQueue"},
    {"service": "ticketrail.v1.QueueAdminService", "method": "EndLeases"},
    {"service": "ticketrail.v1.DeadLetterService", "method": "DeleteDeadLetters"},
    {"service": "ticketrail.v1.StreamService", "method": "SeekGroup"},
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
    "Cluster",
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


def connect(nodes: str | Sequence[str] = "") -> grpc.Channel:
    """A channel to nodes such as `10.0.0.1:7400,name:7400,[fd00::3]:7400`, any of which serves any call.

    It is for programs that use the stubs themselves: `Cluster` makes its own.

    Without nodes it takes those of TICKETRAIL_NODES, else of TICKETRAIL_ENDPOINTS, else of `ticketrail dev`. A name
    stands for all of its addresses, and is looked up again while the channel is used. The first call connects.
    """
    if isinstance(nodes, (list, tuple)) and all(isinstance(node, str) for node in nodes):
        return Nodes(parse(",".join(nodes)), OPTIONS)
    if not isinstance(nodes, str) and nodes is not None:
        raise TypeError(f'the nodes are of type {type(nodes).__name__}: give "host:port,host:port", or a list of str')
    if nodes:
        return Nodes(parse(nodes), OPTIONS)
    for variable in ("TICKETRAIL_NODES", "TICKETRAIL_ENDPOINTS"):
        if os.environ.get(variable):
            return Nodes(parse(os.environ[variable], f"{variable}: "), OPTIONS)
    return Nodes(parse(DEV_NODES), OPTIONS)


def usual_name() -> str:
    """The name of a consumer that gives itself none."""
    return f"{PROGRAM} ({os.getpid()})"
