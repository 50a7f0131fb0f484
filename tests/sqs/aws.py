"""Clients of the port: boto3 in both protocols, and plain HTTP."""

import contextlib
import functools
import http.client
import json
import os
import sys
import urllib.parse
import zipfile
from collections.abc import Iterator, Mapping
from pathlib import Path
from typing import Any, NamedTuple
from xml.etree import ElementTree

import boto3
import botocore.session
import fence
import pytest
from botocore.config import Config
from botocore.exceptions import ClientError
from support import PATIENCE_S, Node
from support.programs import output

ACCOUNT = "000000000000"
JSON_TYPE, FORM_TYPE = "application/x-amz-json-1.0", "application/x-www-form-urlencoded"
# The last release whose model of SQS has forms and XML. Today's boto3 speaks that protocol when it gets the model.
FORMS_RELEASE = "botocore==1.31.80"
FORMS_MODEL = "botocore/data/sqs/2012-11-05/service-2.json"
# For tests that are not about the protocol: the gate runs them only in JSON.
FORMS_ARE_SLOW = pytest.mark.parametrize("protocol", ["json", pytest.param("forms", marks=pytest.mark.slow)])


def client(service: str, url: str, protocol: str = "json", config: Config | None = None, **options: Any) -> Any:
    """A client that neither retries nor checks its input, unless `config` says so. SNS has only forms.

    `options` are those of `boto3.client`, such as keys, `region_name` and `verify`.
    """
    strict = Config(retries={"total_max_attempts": 1}, parameter_validation=False, read_timeout=PATIENCE_S)
    return _session(protocol).client(service, endpoint_url=url, config=strict.merge(config or Config()), **options)


def environment(url: str) -> dict[str, str]:
    """For a program that shall use this endpoint. Older tools need it as an argument, too."""
    return os.environ | {"AWS_ENDPOINT_URL": url}


def arn(name: str, service: str = "sqs") -> str:
    return f"arn:aws:{service}:{fence.REGION}:{ACCOUNT}:{name}"


@contextlib.contextmanager
def refused(code: str, *words: str, status: int = 400) -> Iterator[None]:
    """Expects an error with these words. `code` is the older code, which boto3 reports in both protocols."""
    with pytest.raises(ClientError) as caught:
        yield
    error, metadata = caught.value.response["Error"], caught.value.response["ResponseMetadata"]
    assert (error["Code"].removeprefix("AWS.SimpleQueueService."), metadata["HTTPStatusCode"]) == (code, status), error
    assert error["Message"] and all(word in error["Message"] for word in words), error


def long_polls(node: Node) -> int:
    return int(node.metric('calls_in_flight{method="sqs/ReceiveMessage"}'))


class Answer(NamedTuple):
    status: int
    headers: http.client.HTTPMessage
    body: bytes

    def json(self) -> Any:
        return json.loads(self.body)

    def xml(self, path: str) -> str | None:
        """The text of the first element with this path, such as `Error/Code`, in any namespace."""
        return ElementTree.fromstring(self.body).findtext(".//{*}" + path.replace("/", "/{*}"))


class Http(http.client.HTTPConnection):
    """One connection without an SDK. Its requests have no signature."""

    def __init__(self, node: Node) -> None:
        super().__init__(node.host, node.sqs_port, timeout=PATIENCE_S)

    def ask(self, method: str, path: str, body: bytes | None = None, headers: Mapping[str, str] = {}) -> Answer:
        self.request(method, path, body, headers)
        return self.answer()

    def json(self, action: str, body: object, headers: Mapping[str, str] = {}) -> Answer:
        """Bytes are sent as they are."""
        self.begin_json(action, body, headers)
        return self.answer()

    def form(self, body: Mapping[str, object] | bytes, path: str = "/", headers: Mapping[str, str] = {}) -> Answer:
        encoded = body if isinstance(body, bytes) else urllib.parse.urlencode(body).encode()
        return self.ask("POST", path, encoded, {"Content-Type": FORM_TYPE, **headers})

    def begin_json(self, action: str, body: object, headers: Mapping[str, str] = {}) -> None:
        """Sends the request, and leaves the answer to `answer`."""
        encoded = body if isinstance(body, bytes) else json.dumps(body).encode()
        self.request(
            "POST", "/", encoded, {"Content-Type": JSON_TYPE, "X-Amz-Target": f"AmazonSQS.{action}", **headers}
        )

    def answer(self) -> Answer:
        response = self.getresponse()
        return Answer(response.status, response.headers, response.read())


@functools.cache
def _session(protocol: str) -> boto3.Session:
    session = botocore.session.get_session()
    if protocol == "forms":
        session.get_component("data_loader").search_paths.insert(0, str(_forms_models()))
    return boto3.Session(botocore_session=session)


def _forms_models() -> Path:
    kept = Path(sys.prefix, "sources", FORMS_RELEASE)
    if not (kept / FORMS_MODEL).exists():
        with fence.open_for_pip():
            output(sys.executable, "-m", "pip", "download", "--no-deps", "--dest", kept, FORMS_RELEASE)
        with zipfile.ZipFile(*kept.glob("*.whl")) as wheel:
            wheel.extract(FORMS_MODEL, kept)
    return kept / "botocore/data"
