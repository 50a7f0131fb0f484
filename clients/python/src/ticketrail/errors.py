"""The errors that a call raises when the cluster refuses it, or does not answer in time."""

from __future__ import annotations

import re
import traceback
from collections.abc import Iterable
from typing import Any, NamedTuple, NoReturn

import grpc
from google.protobuf import any_pb2, empty_pb2
from google.protobuf.unknown_fields import UnknownFieldSet

from ticketrail.v1.message_pb2 import Refusal
from ticketrail.v1.transaction_service_pb2 import TransactionRefusal

FAILURE_REASON_BYTES_MAX = 256  # the cluster keeps no more
STATUS_DETAILS_FIELD = 3  # of google.rpc.Status
# A publish waits for room after these.
NO_ROOM = ("QUEUE_FULL", "TOO_MANY_KEYS", "TOO_MANY_DEDUPLICATION_IDS")
# The cluster's sentences name calls of the protos. These have another name here.
METHODS = {
    "CreateQueue": "create_queue",
    "UpdateQueue": "update_queue",
    "DeleteQueue": "delete_queue",
    "CreateExchange": "create_exchange",
    "DeleteExchange": "delete_exchange",
    "CreateNamespace": "create_namespace",
    "CreateBinding": "bind",
    "DeleteBinding": "unbind",
    "CreateGroup": "create_group",
    "UpdateGroup": "update_group",
    "SeekGroup": "seek_group",
    "DeleteGroup": "delete_group",
    "ListGroups": "list_groups",
    "ReadStream": "read_stream",
    "ListKeys": "keys",
    "CreateSchedule": "create_schedule",
    "UpdateSchedule": "update_schedule",
    "DeleteSchedule": "delete_schedule",
    "ListSchedules": "list_schedules",
    "ExplainRoute": "ticketrail route explain",
}
KEYWORDS = {"GROUP_REQUIRED": "the keyword is `group=`", "TLS_REQUIRED": "pass it as `ca=` or in TICKETRAIL_CA"}
CALLS = re.compile(rf"\b({'|'.join(METHODS)})\b")


class Metadatum(NamedTuple):
    """An item of `Error.trailing_metadata()`. Its fields have the names that gRPC gives them."""

    key: str
    value: str | bytes


class Error(grpc.RpcError):
    """A call has failed. `str(error)` is one line that says why, and what to do.

    It is a `grpc.RpcError`, so code that handles the errors of gRPC handles this one, too. An argument of a wrong type
    or form is a `TypeError` or a `ValueError` instead, and nothing is sent.

    Attributes:
        reason: A stable identifier, such as `QUEUE_FULL`. Empty if no node gave the error.
        stored: After a publish, the number of its first messages that are confirmed.
    """

    def __init__(
        self,
        text: str,
        code: grpc.StatusCode = grpc.StatusCode.UNKNOWN,
        metadata: Iterable[tuple[str, str | bytes]] = (),
    ) -> None:
        super().__init__(text)
        self._code = code
        self._details = text
        self._metadata = tuple(Metadatum(key, value) for key, value in metadata)
        self.reason: str = reason(self)
        self.stored: int = 0

    def code(self) -> grpc.StatusCode:
        """The status code of gRPC."""
        return self._code

    def details(self) -> str:
        """The text as the node or gRPC gave it."""
        return self._details

    def trailing_metadata(self) -> Any:
        """Pairs of a `key` and a `value`, such as `("ticketrail-queue", "orders")`."""
        return self._metadata

    def initial_metadata(self) -> Any:
        """Always empty: the details are in `trailing_metadata()`."""
        return ()

    def debug_error_string(self) -> str:
        """The code and the text, as the errors of gRPC have them."""
        return f"{self._code.name}: {self._details}"


grpc.Call.register(Error)  # code that handles errors of gRPC often asks `isinstance(error, grpc.Call)` first


class NotFound(Error):
    """A queue, group, exchange, binding, schedule, namespace or producer is missing. The text has the nearest name."""


class Unroutable(NotFound):
    """The message would reach no queue, so it was not stored: no queue has that name, or no binding matches."""


class AlreadyExists(Error):
    """A queue, group, exchange or schedule exists with other settings, as the text says. Or a producer is not new."""


class InvalidArgument(Error):
    """A value is beyond a limit of the cluster, such as a body that is too large. The text names it."""


class OutOfRange(Error):
    """Retention has deleted this position, or the stream has not reached it. The text has its range."""


class QueueFull(Error):
    """The queue was still full when the `timeout` expired."""


class TooManyKeys(QueueFull):
    """The queue still had a million ordering keys when the `timeout` expired, and the message has another one."""


class TooManyDeduplicationIds(QueueFull):
    """The cluster or the namespace still remembered the maximum number of ids when the `timeout` expired."""


class Unavailable(Error):
    """The call did not complete within its `timeout`: no node answered, or there was no leader or no capacity.

    The call may have taken effect anyway. A publish is safe to repeat with the same `request_id`, or with the same
    `sequence` of a producer. Fetching the cause from a node may take a quarter of a second beyond the `timeout`.
    """


class TlsFailed(Unavailable):
    """No node has a certificate that this client accepts, or none speaks TLS. It is raised without waiting.

    The text says what was expected, what was found, and what to do. If only some nodes are refused, they are skipped
    with a warning. The CA file is read again at each refusal, so a new CA needs no restart. A worker, producer or
    following reader that was already connected waits instead, as in any outage.
    """

    # gRPC hands an error to an interceptor in the place of a call that has ended.
    def exception(self, timeout: float | None = None) -> Error:
        """The error itself."""
        return self

    def result(self, timeout: float | None = None) -> NoReturn:
        """Raises the error."""
        raise self


class InvalidCa(InvalidArgument, ValueError):
    """The CA of `ca=` or TICKETRAIL_CA cannot be read, is incomplete, or is not a certificate."""


class InvalidLogin(InvalidArgument, ValueError):
    """The credentials cannot be read, conflict with each other, or would be sent without encryption."""


class NotLoggedIn(Error):
    """The token, password or certificate is wrong, expired or revoked, or is required and missing."""


class NotAllowed(Error):
    """The user lacks a permission. The text names it, and the command with which an administrator can grant it."""


class ProducerFenced(Error):
    """Another program has opened a producer of the same name. This one can no longer publish."""


class LeaseLost(Error):
    """The lease has ended, so it cannot be extended or be in a transaction. Another consumer may have the message."""


class Cancelled(Exception):
    """Raised by `message.raise_if_cancelled()`. It ends the handler of a cancelled message, and is not a failure."""


class TransactionRefused(Error):
    """Nothing of the transaction was done. The text names what was wrong.

    Attributes:
        settlements: The error of each wrong settlement, up to 20, by its index. The index counts through `ack`, `nack`,
            `reject` and `release`. The `reason` is LEASE_LOST, ALREADY_SETTLED or MESSAGE_NOT_FOUND.
        items: The same for the messages in `publish`, with the errors of a publish.
    """

    @property
    def settlements(self) -> dict[int, Error]:
        return {one.index: error_of_item(one.refusal) for one in refusal_in(self).settlements}

    @property
    def items(self) -> dict[int, Error]:
        return {one.index: error_of_item(one.refusal) for one in refusal_in(self).items}


BY_REASON: dict[str, type[Error]] = {
    "UNROUTABLE": Unroutable,
    "QUEUE_FULL": QueueFull,
    "TOO_MANY_KEYS": TooManyKeys,
    "TOO_MANY_DEDUPLICATION_IDS": TooManyDeduplicationIds,
    "TRANSACTION_REFUSED": TransactionRefused,
    "LEASE_LOST": LeaseLost,
    "POSITION_OUT_OF_RANGE": OutOfRange,
    "OVERLOADED": Unavailable,
    "PRODUCER_FENCED": ProducerFenced,
    "TLS_FAILED": TlsFailed,
    "NOT_LOGGED_IN": NotLoggedIn,
    "NOT_ALLOWED": NotAllowed,
}
BY_CODE: dict[grpc.StatusCode, type[Error]] = {
    grpc.StatusCode.NOT_FOUND: NotFound,
    grpc.StatusCode.ALREADY_EXISTS: AlreadyExists,
    grpc.StatusCode.INVALID_ARGUMENT: InvalidArgument,
    grpc.StatusCode.UNAVAILABLE: Unavailable,
    grpc.StatusCode.DEADLINE_EXCEEDED: Unavailable,
}


def error_of(failed: grpc.RpcError, text: str = "") -> Error:
    """The `Error` for an error of gRPC. `text` replaces its own in `str()`."""
    kind = BY_REASON.get(reason(failed)) or BY_CODE.get(failed.code(), Error)
    metadata: Any = failed.trailing_metadata()
    error = kind(
        text or (str(failed) if isinstance(failed, Error) else sentence(failed)), failed.code(), metadata or ()
    )
    error._details = failed.details() or ""
    return error


def refusal_in(error: Error) -> TransactionRefusal:
    """It is among the details of a google.rpc.Status, whose class would be one more dependency."""
    status = dict(error.trailing_metadata()).get("grpc-status-details-bin", b"")
    refusal = TransactionRefusal()
    fields: Any = UnknownFieldSet(empty_pb2.Empty.FromString(status))
    for field in fields:
        if field.field_number == STATUS_DETAILS_FIELD:
            any_pb2.Any.FromString(field.data).Unpack(refusal)  # which passes over the other types
    return refusal


def error_of_item(refusal: Refusal) -> Error:
    """Of many items with the same reason, only the first ones have a sentence."""
    code = next((code for code in grpc.StatusCode if code.value[0] == refusal.code), grpc.StatusCode.UNKNOWN)
    told = {**refusal.metadata, "reason": refusal.reason}
    metadata = [(f"ticketrail-{name.replace('_', '-')}", value) for name, value in told.items()]
    bare = Error(refusal.message or refusal.reason, code, metadata)
    return error_of(bare, sentence(bare))


def sentence(error: grpc.RpcError) -> str:
    """The text of an error of gRPC in one line, with our names for the calls that it recommends."""
    text = CALLS.sub(lambda call: f"`{METHODS[call[0]]}`", " ".join((error.details() or error.code().name).split()))
    return f"{text} ({KEYWORDS[reason(error)]})" if reason(error) in KEYWORDS else text


def said(error: grpc.RpcError, key: str) -> str:
    """What the metadata of an error says, such as `ticketrail-reason`; may be empty."""
    metadata: Any = error.trailing_metadata()
    return next((str(value) for name, value in metadata or () if name == key), "")


def reason(error: grpc.RpcError) -> str:
    """The reason of an error, such as `QUEUE_FULL`; empty where no node gave it."""
    return said(error, "ticketrail-reason")


def is_passing(error: grpc.RpcError) -> bool:
    """Whether the same call may succeed a little later."""
    return lacks_room(error) or error.code() in (grpc.StatusCode.UNAVAILABLE, grpc.StatusCode.DEADLINE_EXCEEDED)


def lacks_room(error: grpc.RpcError) -> bool:
    """Whether nothing was done because a queue, a namespace or a node is full for now."""
    if error.code() is grpc.StatusCode.RESOURCE_EXHAUSTED:
        return reason(error) in (*NO_ROOM, "OVERLOADED")
    return reason(error) == "TRANSACTION_REFUSED" and said(error, "ticketrail-retry-after-ms") != ""


def failure_reason(why: object) -> str:
    """What a nack or a reject tells operators. An exception is named by its type, too."""
    lines = traceback.format_exception_only(type(why), why) if isinstance(why, BaseException) else [str(why)]
    text = " ".join(line.strip() for line in lines)
    # Protobuf refuses the surrogates with which Python reads a file name that is no UTF-8.
    return text.encode(errors="replace")[:FAILURE_REASON_BYTES_MAX].decode(errors="ignore")
