"""A pytest plugin that points the SDK's live tests at the node on BROKER_PORT, and at nothing else.

As they ship, they log in to Azure, and create a namespace and their entities with tools that Microsoft does not
publish. These modules stand in for the tools. The tests and the SDK are unchanged, and use TLS and signatures.
"""

import contextlib
import functools
import inspect
import os
import sys
import uuid
from collections.abc import Callable, Iterator
from types import ModuleType, SimpleNamespace
from typing import Any

import certifi
import pytest
from azure.servicebus._base_handler import ServiceBusSharedKeyCredential
from azure.servicebus.aio._base_handler_async import ServiceBusSharedKeyCredential as AsyncCredential
from azure.servicebus.management import ServiceBusAdministrationClient
from inside_suite import PORT
from loopback import redirect_connections

HOST = "localhost"
NAME, KEY = os.environ["POLICY_NAME"], os.environ["POLICY_KEY"]
CONNECTION_STRING = f"Endpoint=sb://{HOST}/;SharedAccessKeyName={NAME};SharedAccessKey={KEY}"

Arguments = dict[str, Any]


def pytest_configure(config: pytest.Config) -> None:
    redirect_connections(lambda port: int(os.environ["BROKER_HTTPS_PORT"]) if port == 443 else PORT)
    certifi.where = lambda: os.environ["SSL_CERT_FILE"]


def preparer(prepare: Callable[..., Iterator[Arguments]]) -> Callable[..., Any]:
    """Makes a decorator that adds arguments to a test. No entity is cached, so that tests can run side by side."""
    prepared = contextlib.contextmanager(prepare)

    def decorate(test: Callable[..., Any], name_prefix: str = "", **options: Any) -> Callable[..., Any]:
        def taken(arguments: Arguments) -> Arguments:
            code = test.__code__
            takes_any = code.co_flags & inspect.CO_VARKEYWORDS
            return {name: it for name, it in arguments.items() if takes_any or name in code.co_varnames}

        def run(self: object, **given: Any) -> None:
            with prepared(given, **options) as more:
                test(self, **taken(given | more))

        async def run_async(self: object, **given: Any) -> None:
            with prepared(given, **options) as more:
                await test(self, **taken(given | more))

        wrapper: Any = run_async if inspect.iscoroutinefunction(test) else run
        wrapper.__dict__.update(test.__dict__)
        kept = inspect.signature(test).parameters.values()
        wrapper.__signature__ = inspect.Signature([it for it in kept if not it.name.startswith("servicebus_")])
        return wrapper

    return lambda **options: functools.partial(decorate, **options)


@preparer
def nothing(_: Arguments, **options: Any) -> Iterator[Arguments]:
    yield {}


@preparer
def namespace(_: Arguments) -> Iterator[Arguments]:
    yield {
        "servicebus_namespace": SimpleNamespace(name=HOST),
        "servicebus_namespace_connection_string": CONNECTION_STRING,
        "servicebus_namespace_key_name": NAME,
        "servicebus_namespace_primary_key": KEY,
    }


@preparer
def environment(_: Arguments) -> Iterator[Arguments]:
    yield {
        "servicebus_connection_str": CONNECTION_STRING,
        "servicebus_fully_qualified_namespace": HOST,
        "servicebus_sas_policy": NAME,
        "servicebus_sas_key": KEY,
    }


def entity(kind: str, **defaults: Any) -> Callable[..., Any]:
    def prepare(given: Arguments, parameter_name: str = f"servicebus_{kind}", **options: Any) -> Iterator[Arguments]:
        path = [given["servicebus_topic"].name] if kind == "subscription" else []
        path.append(f"{kind}-{uuid.uuid4().hex[:12]}")
        with ServiceBusAdministrationClient.from_connection_string(CONNECTION_STRING) as client:
            getattr(client, f"create_{kind}")(*path, **defaults | options)
            yield {parameter_name: SimpleNamespace(name=path[-1])}

    return preparer(prepare)


def get_credential(is_async: bool = False) -> Any:
    return (AsyncCredential if is_async else ServiceBusSharedKeyCredential)(NAME, KEY)


def provide(name: str, **members: Any) -> None:
    sys.modules[name] = module = ModuleType(name)
    module.__dict__.update(members)


PREPARERS = {
    "ResourceGroup": nothing,
    "Namespace": namespace,
    "Queue": entity("queue", lock_duration="PT30S"),
    "Topic": entity("topic"),
    "Subscription": entity("subscription", lock_duration="PT60S"),
}
provide(
    "servicebus_preparer",
    SERVICEBUS_ENDPOINT_SUFFIX="",
    **{f"{cached}ServiceBus{kind}Preparer": it for kind, it in PREPARERS.items() for cached in ("", "Cached")},
)
provide("sb_env_loader", ServiceBusPreparer=environment)
provide(
    "devtools_testutils",
    AzureMgmtRecordedTestCase=type("AzureMgmtRecordedTestCase", (), {"is_live": True}),
    AzureRecordedTestCase=SimpleNamespace(await_prepared_test=pytest.mark.asyncio),
    CachedResourceGroupPreparer=nothing,
    RandomNameResourceGroupPreparer=nothing,
    get_credential=get_credential,
    recorded_by_proxy=lambda test: test,
    set_custom_default_matcher=lambda **_: None,
)
provide("devtools_testutils.aio", recorded_by_proxy_async=lambda test: test)
