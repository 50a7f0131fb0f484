"""Puts a namespace into each request that names none, so that the stubs use it, too."""

from __future__ import annotations

import copy
import os
from collections.abc import Callable
from typing import Any

import grpc


class InNamespace:
    """Serializes requests. Without a namespace it takes TICKETRAIL_NAMESPACE, which `consume --exec` passes on."""

    def __init__(self, serialize: Callable[[Any], bytes], namespace: str = "") -> None:
        self.serialize, self.namespace = serialize, namespace

    def __call__(self, request: Any) -> bytes:
        if namespace := self.namespace or os.environ.get("TICKETRAIL_NAMESPACE"):
            opens = "open" in request.DESCRIPTOR.fields_by_name and request.HasField("open")
            is_open = getattr(request.open if opens else request, "namespace", None) == ""
            if is_open and not getattr(request, "all_namespaces", False):
                request = copy.deepcopy(request)
                (request.open if opens else request).namespace = namespace
        return self.serialize(request)


class ForwardingChannel(grpc.Channel):
    """A channel that treats all four kinds of call alike."""

    def method(self, kind: str, name: str, request_serializer: Any = None, *arguments: Any, **options: Any) -> Any:
        raise NotImplementedError

    def unary_unary(self, *arguments: Any, **options: Any) -> Any:
        return self.method("unary_unary", *arguments, **options)

    def unary_stream(self, *arguments: Any, **options: Any) -> Any:
        return self.method("unary_stream", *arguments, **options)

    def stream_unary(self, *arguments: Any, **options: Any) -> Any:
        return self.method("stream_unary", *arguments, **options)

    def stream_stream(self, *arguments: Any, **options: Any) -> Any:
        return self.method("stream_stream", *arguments, **options)

    def __enter__(self) -> Any:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()


class Namespaced(ForwardingChannel):
    """Another channel, with a namespace of its own. Clusters with different namespaces can share that channel."""

    def __init__(self, channel: grpc.Channel, namespace: str) -> None:
        self.channel, self.namespace = channel, namespace

    def method(self, kind: str, name: str, request_serializer: Any = None, *arguments: Any, **options: Any) -> Any:
        return getattr(self.channel, kind)(name, InNamespace(request_serializer, self.namespace), *arguments, **options)

    def subscribe(self, callback: Callable[[Any], None], try_to_connect: bool = False) -> None:
        self.channel.subscribe(callback, try_to_connect)

    def unsubscribe(self, callback: Callable[[Any], None]) -> None:
        self.channel.unsubscribe(callback)

    def close(self) -> None:
        self.channel.close()
