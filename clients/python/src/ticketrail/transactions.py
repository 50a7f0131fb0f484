"""The plan that settles and publishes together, and the handlers of `transform`, which use it."""

from __future__ import annotations

import inspect
import math
from collections.abc import Awaitable, Callable, Iterable, Mapping, Sequence
from typing import TYPE_CHECKING, Any, TypeAlias

from ticketrail import arguments, tracing
from ticketrail.addresses import log
from ticketrail.arguments import Seconds
from ticketrail.bodies import Body, MessageOptions
from ticketrail.client import Client, Plan
from ticketrail.drivers import checked, run, run_async
from ticketrail.encoding import Encoder
from ticketrail.engine.options import handlers_by_queue, name_of
from ticketrail.engine.runner import CURRENT
from ticketrail.errors import Error, TransactionRefused, lacks_room
from ticketrail.handlers import NotNow, check_handler, check_result
from ticketrail.publishing import Confirm, confirm_of, for_exchange, for_queue, named
from ticketrail.received import ReceivedMessage, verdict
from ticketrail.receiving import Leased, delivery_of
from ticketrail.stored import title
from ticketrail.v1 import consumer_service_pb2 as consuming
from ticketrail.v1.publisher_service_pb2 import PublishItem
from ticketrail.v1.transaction_service_pb2 import TransactRequest, TransactResponse

if TYPE_CHECKING:
    from typing_extensions import Unpack

Outputs: TypeAlias = PublishItem | Sequence[PublishItem] | None
"""What a handler of `transform` returns: a result of `to_queue` or `to_exchange`, a list of them, or None."""

Transformer: TypeAlias = Callable[[ReceivedMessage], Outputs]
AsyncTransformer: TypeAlias = Callable[[ReceivedMessage], Awaitable[Outputs]]


@checked
def to_queue(queue: str, body: Body, **options: Unpack[MessageOptions]) -> PublishItem:
    """A message for a queue, for `transact` and `transform`. It takes the keywords of `Cluster.publish`.

    In a handler, the `encoder` is by default that of the worker's cluster.
    """
    (item,) = for_queue(queue, [body], options, encoder_of_worker())
    tracing.add_to(item.message)
    return item


@checked
def to_exchange(
    exchange: str, body: Body, *, key: str | None = None, mandatory: bool = True, **options: Unpack[MessageOptions]
) -> PublishItem:
    """The same for an exchange. It takes the keywords of `Cluster.publish_to_exchange`."""
    (item,) = for_exchange(exchange, key, mandatory, [body], options, encoder_of_worker())
    tracing.add_to(item.message)
    return item


def encoder_of_worker() -> Encoder | None:
    return runner.encoder if (runner := CURRENT.get()) else None


def transact(
    self: Client,
    *,
    ack: Iterable[Leased] = (),
    nack: Iterable[Leased] = (),
    reject: Iterable[Leased] = (),
    release: Iterable[Leased] = (),
    publish: Iterable[PublishItem] = (),
    request_id: str | None = None,
    timeout: Seconds | None = None,
) -> Plan[Confirm]:
    """Settles messages and publishes others, in any queues and streams of the namespace: all of it, or nothing.

    Example:
        for order in cluster.receive("orders"):
            cluster.transact(ack=[order], publish=[ticketrail.to_queue("invoices", invoice_of(order))])

    The call is retried while nodes fail or a queue is full, and still takes effect once.

    Args:
        ack, nack, reject, release: Messages that `receive` returned, up to 1,000 in all.
        publish: Up to 100 results of `to_queue` and `to_exchange`, of 4 MiB in all.
        request_id: Your own name for this transaction. Within 5 minutes, the same one is answered as the first time.

    Returns:
        The confirm of the published messages.

    Raises:
        TransactionRefused: Nothing was done. It has the reason of each wrong item.
        Unavailable: The cluster did not confirm in time. All of it may be done, or nothing.
    """
    request = TransactRequest(request_id=named(request_id)(0).request_id, items=items_of("publish", publish))
    kinds = {
        "ack": (consuming.SETTLE_KIND_ACK, ack),
        "nack": (consuming.SETTLE_KIND_NACK, nack),
        "reject": (consuming.SETTLE_KIND_REJECT, reject),
        "release": (consuming.SETTLE_KIND_RELEASE, release),
    }
    for argument, (kind, messages) in kinds.items():
        for message in arguments.several(argument, messages):
            request.settlements.add(receipt=delivery_of(message).receipt, kind=kind)
    if not request.settlements and not request.items:
        return confirm_of([])
    response = yield from self._line.call(request, TransactResponse, self._line.end(timeout))
    return confirm_of(response.results, response.duplicate)


def transforming(cluster: Client, queues: object, handler: object, is_async: bool) -> Mapping[Any, Any]:
    """For each queue, a handler of `work` that commits what the program's own handler returns.

    The worker then acknowledges the message once more, on its stream. That changes nothing in the queue, and lets the
    node forget the delivery.
    """

    def committing(own: Any) -> Callable[[ReceivedMessage], object]:
        def handle(message: ReceivedMessage) -> None:
            run(commit(cluster, message, own(message), is_async))

        async def handle_async(message: ReceivedMessage) -> None:
            result = own(message)
            await run_async(commit(cluster, message, await result if inspect.isawaitable(result) else result, is_async))

        return handle_async if is_async else handle

    handlers = handlers_by_queue(queues, handler)
    for queue, own in handlers.items():
        check_handler(name_of(queue), own, is_async)
    return {queue: committing(own) for queue, own in handlers.items()}


def commit(cluster: Client, message: ReceivedMessage, result: object, is_async: bool) -> Plan[None]:
    """It raises unless the transaction is committed, since a handler that returns has its message acknowledged."""
    check_result(result, is_async)
    if verdict(message) is not None:
        return
    outputs = [] if result is None else result if isinstance(result, (list, tuple)) else [result]
    request = TransactRequest(items=items_of("the handler's result", outputs))
    request.settlements.add(receipt=message.delivery.receipt, kind=consuming.SETTLE_KIND_ACK)
    runner, name = CURRENT.get(), f"message {message.id} of {title(message.queue, message.group)}"
    if message._output is not None:
        log.warning("the value given to `ack` for %s is not stored, since a transaction has no result", name)
        message._output = None

    def waits_for_room() -> bool:
        return not (message.lease_lost or (runner and runner.leases.is_stopping))

    if not message.lease_lost:
        try:
            # No time limit: a full queue or an outage is no failure of this message.
            response = yield from cluster._line.call(request, TransactResponse, math.inf, waits_for_room)
        except Error as error:
            if lacks_room(error):
                log.warning("%s is released, since its result still does not fit into its target: %s", name, error)
                raise NotNow from None
            if not (isinstance(error, TransactionRefused) and error.settlements):
                raise
        else:
            for stored in response.results:
                if stored.duplicate and not stored.queues:  # a repeated transaction names the queues that stored it
                    text = "a result of %s is not stored: it has the `deduplication_id` of message %d"
                    log.warning(text, name, stored.message_id)
            return
    log.warning("the lease of %s ended before its handler did: this result is not published", name)
    raise NotNow


def items_of(argument: str, values: object) -> list[PublishItem]:
    items = arguments.several(argument, values)
    for item in items:
        if not isinstance(item, PublishItem):
            way_out = "give `ticketrail.to_queue(queue, body)` or `to_exchange(...)`"
            raise TypeError(f"`{argument}` has a value of type {type(item).__name__}: {way_out}")
    return items
