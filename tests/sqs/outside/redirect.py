"""A pytest plugin that points moto's tests at the node on BROKER_PORT, and at nothing else.

As they ship, these tests use moto's server on port 5000, or Amazon if a variable allows it. They name many services.
"""

import inspect
import os
import re
from types import SimpleNamespace
from typing import Any

import botocore.handlers
import grpc
import moto.core
import pytest
from aws import ACCOUNT
from inside_suite import PORT
from loopback import redirect_connections
from moto.core.models import ServerModeMockAWS
from support import empty_namespace

WAITS = re.compile(r"sleep\(|WaitTimeSeconds=[^0-]|WaitTimeSeconds\": \"2\"")


def pytest_configure(config: pytest.Config) -> None:
    redirect_connections(lambda _: PORT)
    config.addinivalue_line("markers", "slow: waits for seconds")
    # A retry would hide an error of ours.
    os.environ["AWS_MAX_ATTEMPTS"] = "1"

    # moto's server has a path that resets it.
    channel = grpc.insecure_channel(os.environ["BROKER_GRPC"])
    config.add_cleanup(channel.close)
    ServerModeMockAWS.reset = lambda _: empty_namespace(channel)

    # The tests take their account from this constant, or ask STS for it.
    moto.core.DEFAULT_ACCOUNT_ID = ACCOUNT
    botocore.handlers.BUILTIN_HANDLERS.append(("before-call.sts.GetCallerIdentity", identity))


def identity(**_: object) -> tuple[Any, dict[str, str]]:
    return SimpleNamespace(status_code=200), {"Account": ACCOUNT}


def pytest_itemcollected(item: pytest.Function) -> None:
    if WAITS.search(inspect.getsource(item.function)):
        item.add_marker("slow")
