"""A queue as the tests use it: boto3's calls without the URL, and short forms of the frequent ones."""

import functools
import json
from typing import Any

import aws
from support import wait_for

Message = dict[str, Any]
COUNTS = [f"ApproximateNumberOfMessages{kind}" for kind in ("", "NotVisible", "Delayed")]


class Queue:
    def __init__(self, sqs: Any, url: str) -> None:
        self.sqs, self.url, self.name = sqs, url, url.rpartition("/")[2]
        self.arn = aws.arn(self.name)

    @classmethod
    def create(cls, sqs: Any, name: str = "jobs", **attributes: object) -> "Queue":
        """A name that ends in `.fifo` makes a FIFO queue."""
        kind = {"FifoQueue": True} if name.endswith(".fifo") else {}
        return cls(sqs, sqs.create_queue(QueueName=name, Attributes=texts(kind | attributes))["QueueUrl"])

    def __getattr__(self, operation: str) -> Any:
        return functools.partial(getattr(self.sqs, operation), QueueUrl=self.url)

    def set(self, **attributes: object) -> None:
        self.set_queue_attributes(Attributes=texts(attributes))

    def attributes(self, *names: str) -> dict[str, str]:
        return self.get_queue_attributes(AttributeNames=names or ["All"]).get("Attributes", {})

    def counts(self) -> tuple[int, ...]:
        """Visible, in flight, delayed."""
        attributes = self.attributes(*COUNTS)
        return tuple(int(attributes[name]) for name in COUNTS)

    def send(self, body: str = "a", **parameters: object) -> dict[str, Any]:
        return self.send_message(MessageBody=body, **parameters)

    def send_all(self, *bodies: object, **parameters: object) -> None:
        for start in range(0, len(bodies), 10):
            batch = entries(*({"MessageBody": str(body), **parameters} for body in bodies[start : start + 10]))
            assert not self.send_message_batch(Entries=batch).get("Failed")

    def receive(self, most: int = 10, **parameters: object) -> list[Message]:
        """With all attributes."""
        everything = {"MaxNumberOfMessages": most, "AttributeNames": ["All"], "MessageAttributeNames": ["All"]}
        return self.receive_message(**everything | parameters).get("Messages", [])

    def one(self, **parameters: object) -> Message:
        """Waits for the next message."""
        (message,) = wait_for(lambda: self.receive(1, WaitTimeSeconds=5, **parameters))
        return message

    def delete(self, *messages: Message) -> None:
        for message in messages:
            self.delete_message(ReceiptHandle=message["ReceiptHandle"])

    def hide(self, message: Message, seconds: int) -> None:
        self.change_message_visibility(ReceiptHandle=message["ReceiptHandle"], VisibilityTimeout=seconds)


def texts(attributes: dict[str, object]) -> dict[str, str]:
    """Numbers, flags and policies, as the text that SQS takes."""
    return {name: value if isinstance(value, str) else json.dumps(value) for name, value in attributes.items()}


def entries(*fields: dict[str, object]) -> list[dict[str, object]]:
    """The entries of a batch, with the ids 0, 1 and so on."""
    return [{"Id": str(number), **entry} for number, entry in enumerate(fields)]


def outcomes(answer: dict[str, Any]) -> list[str]:
    """For each of those entries "ok", or the code of its error."""
    codes = {entry["Id"]: "ok" for entry in answer.get("Successful", [])}
    for entry in answer.get("Failed", []):
        assert entry["Id"] not in codes and entry["Message"], entry
        codes[entry["Id"]] = entry["Code"].removeprefix("AWS.SimpleQueueService.")
    return [codes[str(number)] for number in range(len(codes))]


def bodies(messages: list[Message]) -> list[str]:
    return [message["Body"] for message in messages]


def attribute(value: str | bytes, kind: str = "") -> dict[str, object]:
    """The value of a message attribute."""
    if isinstance(value, bytes):
        return {"DataType": kind or "Binary", "BinaryValue": value}
    return {"DataType": kind or "String", "StringValue": value}
