"""Errors say what is wrong and what was meant, and old programs find what they import."""

from __future__ import annotations

import copy
import importlib
import inspect
import pickle
import pkgutil
from collections.abc import Callable
from typing import Any

import grpc
import pytest

import ticketrail
from ticketrail import AsyncCluster, Cluster


@pytest.mark.parametrize(
    ("mistake", "error", "meant"),
    [
        (lambda cluster: cluster.publish("invoces", "7"), ticketrail.NotFound, "invoices"),
        (lambda cluster: cluster.receive("invoces"), ticketrail.NotFound, "invoices"),
        (lambda cluster: cluster.stats("invöices"), ticketrail.NotFound, "invoices"),
        (lambda cluster: cluster.purge("invoces"), ticketrail.NotFound, "invoices"),
        (lambda cluster: cluster.bind("billing", "invoces"), ticketrail.NotFound, "invoices"),
        (lambda cluster: cluster.bind("biling", "invoices"), ticketrail.NotFound, "billing"),
        (lambda cluster: cluster.publish_to_exchange("biling", "7"), ticketrail.NotFound, "billing"),
        (lambda cluster: cluster.publish("invoices", "7", header={}), TypeError, "headers"),
        (lambda cluster: cluster.publish("invoices", "7", countdown=5), TypeError, "delay"),
        (lambda cluster: cluster.publish_to_exchange("billing", "7", routing_key="a"), TypeError, "key"),
        (lambda cluster: cluster.create_queue("invoices", max_delivery=3), TypeError, "max_deliveries"),
        (lambda cluster: cluster.create_queue("invoices", overflow="drop-head"), ValueError, "drop_head"),
        (lambda cluster: cluster.create_exchange("billing", "topics"), ValueError, "topic"),
        (lambda cluster: cluster.recieve, AttributeError, "receive"),
        (lambda cluster: cluster.basic_publish, AttributeError, "publish"),
        (lambda _: Cluster(timout=5), TypeError, "timeout"),  # type: ignore[call-arg]
        (lambda _: ticketrail.Clustr, AttributeError, "Cluster"),  # type: ignore[attr-defined]
        (lambda _: ticketrail.ReceivedMessage.for_test().payload, AttributeError, "body"),  # type: ignore[attr-defined]
    ],
)
def test_a_misspelt_name_is_told_with_the_near_one(
    cluster: Cluster, mistake: Callable[[Any], object], error: type[Exception], meant: str
) -> None:
    cluster.create_queue("invoices")
    cluster.create_exchange("billing", "fanout")
    with pytest.raises(error, match=f"did you mean `{meant}`"):
        mistake(cluster)


def test_a_body_given_by_keyword_is_told_its_place(cluster: Cluster, queue: str) -> None:
    with pytest.raises(TypeError, match="give the body after the name, without a keyword"):
        cluster.publish(queue, body="7")  # type: ignore[call-arg]


def test_an_error_is_one_of_grpc_and_crosses_processes(cluster: Cluster) -> None:
    with pytest.raises(grpc.RpcError) as caught:
        cluster.get_queue("nothing-like-it")
    for error in (caught.value, pickle.loads(pickle.dumps(caught.value)), copy.copy(caught.value)):
        assert isinstance(error, ticketrail.NotFound) and isinstance(error, grpc.Call)
        assert str(error) == "queue `nothing-like-it` not found in namespace `default`; create it with `create_queue`"
        assert error.details().endswith("create it with CreateQueue")
        assert (error.code(), error.stored) == (grpc.StatusCode.NOT_FOUND, 0)
        assert error.reason == ticketrail.reason(error) == "QUEUE_NOT_FOUND"
        assert ("ticketrail-queue", "nothing-like-it") in error.trailing_metadata()
        assert {item.key: item.value for item in error.trailing_metadata()}["ticketrail-queue"] == "nothing-like-it"


@pytest.mark.parametrize(
    "nodes",
    ["amqp://shop:hunter2@broker:5672", "shop:hunter2,and@broker:7400", "broker:7400?password=hunter2", "shop:hunter2"],
)
def test_no_error_has_a_password(nodes: str, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("TICKETRAIL_ENDPOINTS", nodes)
    for given in (nodes, [nodes], None):
        with pytest.raises(ValueError, match="write nodes as") as caught:
            Cluster(given)
        assert "hunter2" not in repr(caught.value)


def test_both_clusters_have_the_same_documented_methods() -> None:
    methods = [name for name in dir(Cluster) if not name.startswith("_")]
    assert methods == [name for name in dir(AsyncCluster) if not name.startswith("_")]
    for name in methods:
        assert getattr(Cluster, name).__doc__ and getattr(AsyncCluster, name).__doc__, name
        is_awaited = inspect.iscoroutinefunction(getattr(AsyncCluster, name))
        assert is_awaited or name in ("producer", "read_stream", "transform", "work"), name
    signature = inspect.signature(Cluster.publish)
    assert "headers" in signature.parameters and signature.return_annotation == "Confirm"


def test_the_names_of_earlier_releases_are_there() -> None:
    assert {"Cluster", "Repeat", "batches", "connect", "key", "reason", "work", "Reject", "NotNow"} <= set(
        dir(ticketrail)
    )
    assert all(callable(getattr(ticketrail, name)) for name in ("batches", "connect", "key", "reason", "work"))
    assert {"Cluster", "Repeat", "connect", "reason", "OPTIONS"} <= set(dir(ticketrail.cluster))


def test_no_name_of_the_package_and_of_the_protos_hides_another() -> None:
    source = inspect.getsource(ticketrail)
    for found in pkgutil.iter_modules(ticketrail.v1.__path__):
        if found.name.endswith("_pb2"):
            protos = importlib.import_module(f"ticketrail.v1.{found.name}")
            for name in (name for name in vars(protos) if name[0].isupper() and name != "DESCRIPTOR"):
                assert getattr(ticketrail, name) is getattr(protos, name) and f" as {name}\n" not in source, name
