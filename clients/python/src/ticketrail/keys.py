"""The plan that lists the keys that wait."""

from __future__ import annotations

from typing import Literal

from ticketrail import arguments
from ticketrail.arguments import Seconds
from ticketrail.client import Client, Plan
from ticketrail.hints import check_choice
from ticketrail.v1 import message_service_pb2 as protos
from ticketrail.v1.message_service_pb2 import WaitingKey

LISTED_KEYS_MAX = 1_000
ORDERS = {"wait": protos.KEY_ORDER_LONGEST_WAIT, "count": protos.KEY_ORDER_MOST_MESSAGES}


def keys(
    self: Client,
    queue: str,
    *,
    group: str | None = None,
    group_key: str | None = None,
    held: bool = False,
    sort: Literal["wait", "count"] = "wait",
    max_keys: int = 20,
    timeout: Seconds | None = None,
) -> Plan[list[WaitingKey]]:
    """Lists the ordering keys that are waiting. Each entry has `key`, `waiting`, `since` and the blocking `head`.

    Example:
        for one in cluster.keys("jobs", held=True):
            cluster.redrive("jobs", message_ids=[one.head.message_id])

    Args:
        group: The consumer group, if `queue` is a stream.
        group_key: Only this key, even if nothing waits behind its message.
        held: Only the keys that a parked message blocks: see `on_key_failure` of `create_queue`.
        sort: Which come first: those with the longest "wait", or with the highest "count" of messages.
        max_keys: The maximum, up to 1,000.
    """
    check_choice("sort", sort, ORDERS)
    request = protos.ListKeysRequest(
        queue=arguments.name("queue", queue),
        group=arguments.optional_name("group", group),
        key=arguments.optional_name("group_key", group_key),
        held_only=arguments.flag("held", held),
        order=ORDERS[sort],
        max_keys=arguments.whole("max_keys", max_keys, 1, LISTED_KEYS_MAX),
    )
    return list((yield from self._line.call(request, protos.ListKeysResponse, self._line.end(timeout))).keys)
