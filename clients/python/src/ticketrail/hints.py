"""Errors for misspelt names, which tell the name that was probably meant."""

from __future__ import annotations

import difflib
from collections.abc import Collection, Iterable
from typing import TYPE_CHECKING

# What pika, boto3, Celery, Kafka, Redis and the protos call the same thing. No likeness of letters finds these.
SYNONYMS = {
    "auto_offset_reset": "start",
    "basic_ack": "acknowledge",
    "basic_consume": "work",
    "basic_get": "receive",
    "basic_publish": "publish",
    "ca_certs": "ca",
    "ca_file": "ca",
    "cafile": "ca",
    "concurrency": "threads",
    "consume": "work",
    "countdown": "delay",
    "data": "body",
    "delayseconds": "delay",
    "delete": "ack",
    "deliver_at": "at",
    "eta": "at",
    "exchange_declare": "create_exchange",
    "expiration": "ttl",
    "expires": "ttl",
    "group_id": "group",
    "key": "routing_key",
    "lease_duration": "lease",
    "maxnumberofmessages": "max_messages",
    "message_id": "id",
    "messageattributes": "headers",
    "messagededuplicationid": "deduplication_id",
    "messagegroupid": "group_key",
    "payload": "body",
    "queue_bind": "bind",
    "queue_declare": "create_queue",
    "revoke": "cancel",
    "root_certificates": "ca",
    "routing_key": "key",
    "seek": "seek_group",
    "send": "publish",
    "send_message": "publish",
    "server_hostname": "server_name",
    "ssl": "ca",
    "ssl_ca_certs": "ca",
    "ssl_cafile": "ca",
    "subscribe": "work",
    "threads": "concurrency",
    "timezone": "zone",
    "tls": "ca",
    "update_state": "report_progress",
    "visibility_timeout": "lease",
    "visibilitytimeout": "lease",
    "waittimeseconds": "wait",
    "xadd": "publish",
    "xgroup_create": "create_group",
    "xrange": "read_stream",
    "xread": "read_stream",
    "xreadgroup": "work",
}
BODIES = ("body", "bodies", "data", "message", "messagebody", "messages", "payload")


class NearNames:
    """Gives a class an `AttributeError` that names the nearest attribute."""

    __slots__ = ()

    if not TYPE_CHECKING:  # else a type checker would accept any attribute

        def __getattr__(self, name):
            # Python itself asks for many names with an underscore, and `dir` is one who does.
            raise no_attribute(f"`{type(self).__name__}`", name, [] if name.startswith("_") else dir(self))


def did_you_mean(wanted: str, names: Iterable[str]) -> str:
    """A question with the nearest name, to append to a sentence. Empty if no name is near."""
    known = sorted(name for name in names if not name.startswith("_") and name != wanted)
    if SYNONYMS.get(wanted.lower()) in known:
        return f" (did you mean `{SYNONYMS[wanted.lower()]}`?)"
    near = difflib.get_close_matches(wanted, known, 1, 0.7) or difflib.get_close_matches(wanted.lower(), known, 1, 0.7)
    return f" (did you mean `{near[0]}`?)" if near else ""


def no_attribute(owner: str, wanted: str, names: Iterable[str]) -> AttributeError:
    """The error for an attribute that is not there."""
    return AttributeError(f"{owner} has no attribute `{wanted}`{did_you_mean(wanted, names)}")


def check_keywords(function: str, given: Iterable[str], known: Collection[str]) -> None:
    """Raises a `TypeError` for the first keyword that the function does not take."""
    for keyword in given:
        if keyword not in known:
            hint = did_you_mean(keyword, known) or f": it takes {', '.join(known)}"
            if function.startswith("publish") and keyword.lower() in BODIES:
                hint = ": give the body after the name, without a keyword"
            raise TypeError(f"{function}() has no keyword `{keyword}`{hint}")


def check_choice(argument: str, given: object, choices: Collection[str]) -> None:
    """Raises a `ValueError` unless the value is one of the choices."""
    if not isinstance(given, str) or given not in choices:
        hint = did_you_mean(str(given), choices)
        raise ValueError(f"`{argument}` is {given!r}{hint}: give one of {', '.join(map(repr, choices))}")
