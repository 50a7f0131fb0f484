"""A pytest plugin that keeps all requests away from Amazon, whatever region or service a test names.

Python's sockets in this process connect only to loopback. The programs that it starts inherit dummy keys, no profile,
and an endpoint on loopback. Older tools do not know that variable, so they also get a proxy that refuses all.
"""

import contextlib
import os
import socket
from collections.abc import Iterator
from unittest import mock

import pytest
from loopback import HOST, redirect_connections

KEY, SECRET, REGION = "any", "any", "us-east-1"
OUTER_ENVIRONMENT = dict(os.environ)


def pytest_configure(config: pytest.Config) -> None:
    # Nobody listens on its port, and nobody else can get that port.
    closed = socket.socket()
    config.add_cleanup(closed.close)
    closed.bind((HOST, 0))
    nowhere = f"http://{HOST}:{closed.getsockname()[1]}"

    for name in list(os.environ):
        if name.upper().startswith(("AWS_", "BOTO_", "MOTO_")) or name.upper().endswith("_PROXY"):
            del os.environ[name]
    proxies = {"http_proxy": nowhere, "https_proxy": nowhere, "no_proxy": f"{HOST},localhost"}
    os.environ.update(proxies | {name.upper(): value for name, value in proxies.items()})
    os.environ.update(
        AWS_ACCESS_KEY_ID=KEY,
        AWS_SECRET_ACCESS_KEY=SECRET,
        AWS_REGION=REGION,
        AWS_DEFAULT_REGION=REGION,
        AWS_ENDPOINT_URL=nowhere,
        AWS_EC2_METADATA_DISABLED="true",
        AWS_CONFIG_FILE=os.devnull,
        AWS_SHARED_CREDENTIALS_FILE=os.devnull,
        BOTO_CONFIG=os.devnull,
    )
    redirect_connections(lambda port: port)


@contextlib.contextmanager
def open_for_pip() -> Iterator[None]:
    """Programs that start meanwhile have the developer's own environment, with its way to the package index."""
    with mock.patch.dict(os.environ, OUTER_ENVIRONMENT, clear=True):
        yield
