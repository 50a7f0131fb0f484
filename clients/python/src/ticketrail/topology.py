"""The plans for what lies around queues: exchanges, bindings and namespaces."""

from __future__ import annotations

from collections.abc import Mapping
from typing import TYPE_CHECKING, Literal, TypedDict

from ticketrail import arguments
from ticketrail.arguments import Seconds
from ticketrail.bodies import HeaderPatterns, to_header_patterns
from ticketrail.client import Client, Plan
from ticketrail.queues import delete
from ticketrail.settings import check_known, choice
from ticketrail.v1 import topology_service_pb2 as protos
from ticketrail.v1.topology_service_pb2 import Exchange

if TYPE_CHECKING:
    from typing_extensions import Unpack


class BindingOptions(TypedDict, total=False):
    """The keywords of `bind`, which describes them."""

    key: str | None
    headers: HeaderPatterns | None
    match: Literal["all", "any"] | None
    filter: str | None
    to_exchange: str | None


def create_exchange(
    self: Client,
    name: str,
    type: Literal["direct", "fanout", "topic", "headers"],
    *,
    alternate: str = "",
    auto_delete: bool = False,
    rabbitmq_rules: bool = False,
    labels: Mapping[str, str] | None = None,
    timeout: Seconds | None = None,
) -> Plan[Exchange]:
    """Creates an exchange, unless it exists with these settings. `bind` then connects it to queues.

    Args:
        type: Which bindings get a message. "fanout": all. "direct": those with its key. "topic": those whose pattern
            matches its key. "headers": those whose headers it has.
        alternate: Another exchange, which gets the messages that match no binding.
        auto_delete: The exchange is deleted with its last binding.
        rabbitmq_rules: The exchange behaves like one that an AMQP client declares.
        labels: Texts to keep with the exchange.

    Raises:
        AlreadyExists: It exists with other settings.
    """
    kind = choice(protos.ExchangeType, "EXCHANGE_TYPE_", "type", type)
    settings = protos.ExchangeSettings(
        type=kind,
        alternate_exchange=arguments.text("alternate", alternate),
        auto_delete=arguments.flag("auto_delete", auto_delete),
        rabbitmq_rules=arguments.flag("rabbitmq_rules", rabbitmq_rules),
    )
    request = protos.CreateExchangeRequest(name=arguments.name("name", name), settings=settings, labels=labels)
    end = self._line.end(timeout)
    yield from check_known(self, settings, end)
    return (yield from self._line.call(request, protos.CreateExchangeResponse, end)).exchange


def delete_exchange(
    self: Client, name: str, *, with_bindings: bool = False, missing_ok: bool = False, timeout: Seconds | None = None
) -> Plan[None]:
    """Deletes an exchange. The messages that it has routed stay in their queues.

    Raises:
        NotFound: There is no such exchange, unless `missing_ok`.
        Error: It has bindings, unless `with_bindings`, or other exchanges lead to it. The `reason` is EXCHANGE_IN_USE.
    """
    name, end = arguments.name("name", name), self._line.end(timeout)
    if not missing_ok:
        yield from self._line.call(protos.GetExchangeRequest(name=name), protos.GetExchangeResponse, end)
    request = protos.DeleteExchangeRequest(name=name, with_bindings=with_bindings)
    yield from delete(self._line, request, protos.DeleteExchangeResponse, "EXCHANGE_NOT_FOUND", end)


def bind(
    self: Client,
    exchange: str,
    queue: str | None = None,
    *,
    timeout: Seconds | None = None,
    **options: Unpack[BindingOptions],
) -> Plan[None]:
    """Lets an exchange route messages to a queue, unless it does so already.

    Example:
        cluster.bind("events", "mails", key="order.*")

    Args:
        key: For a direct exchange, the binding key. For a topic exchange, a pattern of words with dots between them:
            `*` stands for one word, and `#` for any number.
        headers: For a headers exchange, the headers that a message must have. None stands for any value.
        match: Whether it must have "all" of them (the default), or "any".
        filter: On any type of exchange, a condition that a message must meet, too: "region = 'eu' AND body.total > 100".
        to_exchange: Another exchange to route to, in place of `queue`.

    Raises:
        NotFound: The exchange or the queue does not exist.
    """
    request = protos.CreateBindingRequest(binding=binding(exchange, queue, options))
    end = self._line.end(timeout)
    yield from check_known(self, request.binding, end)
    yield from self._line.call(request, protos.CreateBindingResponse, end)


def unbind(
    self: Client,
    exchange: str,
    queue: str | None = None,
    *,
    timeout: Seconds | None = None,
    **options: Unpack[BindingOptions],
) -> Plan[None]:
    """Removes the binding that `bind` created with the same arguments.

    Raises:
        NotFound: There is no such binding. Rarely this call has removed it itself, and the answer was lost.
    """
    request = protos.DeleteBindingRequest(binding=binding(exchange, queue, options))
    end = self._line.end(timeout)
    yield from check_known(self, request.binding, end)
    yield from self._line.call(request, protos.DeleteBindingResponse, end)


def create_namespace(self: Client, name: str, *, timeout: Seconds | None = None) -> Plan[None]:
    """Creates a namespace, unless it exists. `Cluster(namespace=name)` works in it, isolated from all others."""
    request = protos.CreateNamespaceRequest(name=arguments.name("name", name))
    yield from self._line.call(request, protos.CreateNamespaceResponse, self._line.end(timeout))


def delete_namespace(
    self: Client, name: str, *, missing_ok: bool = False, timeout: Seconds | None = None
) -> Plan[None]:
    """Deletes a namespace that has no queues, exchanges or schedules, with the names of its producers.

    Raises:
        NotFound: There is no such namespace, unless `missing_ok`.
        Error: It has queues, exchanges or schedules: delete them first. The `reason` is NAMESPACE_NOT_EMPTY.
    """
    name, end = arguments.name("name", name), self._line.end(timeout)
    if not missing_ok:
        yield from self._line.call(protos.GetNamespaceRequest(name=name), protos.GetNamespaceResponse, end)
    request = protos.DeleteNamespaceRequest(name=name)
    yield from delete(self._line, request, protos.DeleteNamespaceResponse, "NAMESPACE_NOT_FOUND", end)


def binding(exchange: str, queue: str | None, options: BindingOptions) -> protos.Binding:
    made = protos.Binding(exchange=arguments.name("exchange", exchange))
    if (queue is None) == (options.get("to_exchange") is None):
        raise TypeError("a binding leads to a `queue` or to a `to_exchange`: give one of them")
    if queue is None:
        made.to_exchange = arguments.name("to_exchange", options.get("to_exchange"))
    else:
        made.queue = arguments.name("queue", queue)
    if (key := options.get("key")) is not None:
        made.routing_key = arguments.text("key", key)
    if (condition := options.get("filter")) is not None:
        made.filter = arguments.text("filter", condition)
    if (match := options.get("match")) is not None:
        made.match = choice(protos.HeadersMatch, "HEADERS_MATCH_", "match", match)
    for header in to_header_patterns(options.get("headers")):
        made.headers.add(key=header.key, value=header.value if header.HasField("value") else None)
    return made
