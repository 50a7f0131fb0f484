"""A node as the SDK expects Azure: with TLS, and with a policy's name and key."""

import contextlib
import json
import secrets
from collections.abc import Iterable, Iterator
from pathlib import Path
from typing import Any, NamedTuple

from azure.servicebus import (
    ServiceBusClient,
    ServiceBusMessage,
    ServiceBusReceivedMessage,
    ServiceBusReceiver,
    TransportType,
)
from azure.servicebus.management import ServiceBusAdministrationClient
from support import PATIENCE_S, Node, Site

EMULATOR = "SharedAccessKeyName=RootManageSharedAccessKey;SharedAccessKey=SAS_KEY_VALUE;UseDevelopmentEmulator=true;"


class Policy(NamedTuple):
    name: str
    key: str

    def connection_string(self, address: str) -> str:
        return f"Endpoint=sb://{address}/;SharedAccessKeyName={self.name};SharedAccessKey={self.key}"


def emulator_client(node: Node, **options: Any) -> ServiceBusClient:
    """A client without TLS and without a login."""
    return ServiceBusClient.from_connection_string(f"Endpoint=sb://localhost:{node.port};{EMULATOR}", **options)


class Bus(Site):
    def __init__(self, folder: Path, config: str = "") -> None:
        (folder / "signing.key").write_text(secrets.token_hex(32))
        config += f"\nsqs.signing_key_file = '{folder / 'signing.key'}'"
        super().__init__(folder, config, names=["localhost"], servicebus=True)

    def __enter__(self) -> "Bus":
        super().__enter__()
        self.require_login()
        self.root = self.policy("root", "configure,operate,publish,consume,peek", "*")
        return self

    def policy(self, user: str, rights: str, names: str) -> Policy:
        printed = self.cli("user", "create", user, "--access-key")
        self.cli("user", "allow", user, rights, names)
        return Policy(*(line.partition("=")[2] for line in printed.splitlines()))

    def options(self) -> dict[str, Any]:
        """With TLS, the SDK takes another port than 5671 only as a custom endpoint."""
        endpoint = {"custom_endpoint_address": f"localhost:{self.node.port}", "transport_type": TransportType.Amqp}
        return {"connection_verify": str(self.ca), "retry_total": 0, **endpoint}

    def client(self, policy: Policy | None = None) -> ServiceBusClient:
        text = (policy or self.root).connection_string("localhost")
        return ServiceBusClient.from_connection_string(text, **self.options())

    @contextlib.contextmanager
    def administration(self, policy: Policy | None = None) -> Iterator[ServiceBusAdministrationClient]:
        text = (policy or self.root).connection_string(f"localhost:{self.node.servicebus_port}")
        with ServiceBusAdministrationClient.from_connection_string(text, connection_verify=str(self.ca)) as client:
            yield client


def send(client: ServiceBusClient, entity: str, *bodies: str, **fields: Any) -> None:
    """A sender of a queue also sends to a topic."""
    with client.get_queue_sender(entity) as sender:
        sender.send_messages([ServiceBusMessage(body, **fields) for body in bodies])


def receive(receiver: ServiceBusReceiver, count: int = 1) -> list[ServiceBusReceivedMessage]:
    messages: list[ServiceBusReceivedMessage] = []
    while len(messages) < count:
        more = receiver.receive_messages(count - len(messages), PATIENCE_S)
        assert more, f"{len(messages)} of {count} messages came"
        messages += more
    return messages


def texts(messages: Iterable[ServiceBusMessage]) -> list[str]:
    return [str(message) for message in messages]


def peek(receiver: ServiceBusReceiver) -> list[str]:
    return texts(receiver.peek_messages(100, sequence_number=1))


def emulator_config(folder: Path, queues: Iterable[object] = (), topics: Iterable[object] = ()) -> Path:
    namespace = {"Name": "sbemulatorns", "Queues": list(queues), "Topics": list(topics)}
    file = folder / "Config.json"
    file.write_text(json.dumps({"UserConfig": {"Namespaces": [namespace], "Logging": {"Type": "File"}}}))
    return file
