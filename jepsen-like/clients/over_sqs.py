"""boto3, without its retries, so that the history has each attempt. It has dummy keys, and calls only the nodes."""

import collections
import functools
import hashlib
import os
import random
import threading
import time
from collections.abc import Callable
from typing import Any

import boto3
import history
import tester
from botocore import exceptions
from botocore.config import Config
from history import Action, Delivery, Item
from tester import TIMEOUT_S, Client, Node, now

os.environ.update(AWS_EC2_METADATA_DISABLED="true", AWS_CONFIG_FILE=os.devnull, AWS_SHARED_CREDENTIALS_FILE=os.devnull)

VISIBILITY_S = 2
# What a worker relies on, counted from before its request. The rest allows for clocks of different speed.
SAFE_VISIBILITY_US = VISIBILITY_S * 950_000
GROUPS = 8
REPEAT_WITHIN_S = 240  # A FIFO queue remembers for 300 s.
_connecting = threading.Lock()


class Unavailable(Exception):
    """Status 503, which an SDK would repeat."""


EXCUSED = (exceptions.ConnectionError, exceptions.HTTPClientError, Unavailable)


def create(*queues: str) -> None:
    def create_queues(_: Client, node: Node) -> None:
        for queue in queues:
            fifo = {"FifoQueue": "true", "ContentBasedDeduplication": "true"} if is_fifo(queue) else {}
            call(node, "create_queue", QueueName=queue, Attributes=fifo)

    tester.once(create_queues, EXCUSED)


def send(queue: str) -> None:
    def send_new(client: Client, node: Node) -> None:
        if tester.pace(0.3):
            send_batch(client, node, tester.new_items(queue))

    tester.run([send_new] * 2, tester.is_producing, EXCUSED)


def send_in_groups(queue: str) -> None:
    tester.run([FifoProducer(queue).send for _ in range(2)], tester.is_producing, EXCUSED)


def work(queue: str, results: str = "") -> None:
    tester.run([functools.partial(work_on_batch, queue, results)] * 4, tester.is_running, EXCUSED)


def is_fifo(queue: str) -> bool:
    return queue.endswith(".fifo")


@functools.cache
def connect(node: Node) -> Any:
    config = Config(retries={"total_max_attempts": 1}, connect_timeout=TIMEOUT_S, read_timeout=TIMEOUT_S + 1)
    keys = {"aws_access_key_id": "any", "aws_secret_access_key": "any", "region_name": "us-east-1"}
    url = f"https://{node.host}:{node.sqs_port}"
    with _connecting:
        return boto3.client("sqs", endpoint_url=url, verify=tester.CA, config=config, **keys)


def call(node: Node, method: str, **parameters: object) -> Any:
    try:
        return getattr(connect(node), method)(**parameters)
    except exceptions.ClientError as error:
        if error.response["ResponseMetadata"]["HTTPStatusCode"] == 503:
            raise Unavailable(error.response["Error"]["Message"]) from error
        raise


def url_of(queue: str) -> str:
    return f"/000000000000/{queue}"


def number_of(message_id: str) -> int:
    return int.from_bytes(hashlib.sha256(message_id.encode()).digest()[:7], "big")


def call_batch(
    client: Client,
    request: Callable[..., Any],
    entries: list[tuple[Action, dict[str, object]]],
    judge: Callable[[Action, dict[str, Any]], str],
) -> bool:
    """Each entry has its own answer, from which `judge` makes its outcome. Returns whether all are confirmed."""
    start, answers, error = now(), {}, ""
    try:
        answer = request(Entries=[{"Id": str(at), **fields} for at, (_, fields) in enumerate(entries)])
        answers = {int(one["Id"]): one for one in answer.get("Successful", []) + answer.get("Failed", [])}
    except Exception as failure:
        error = tester.describe(failure)
        raise
    finally:
        outcomes = [judge(action, answers[at]) if at in answers else "info" for at, (action, _) in enumerate(entries)]
        for at, (action, _) in enumerate(entries):
            client.record(start, action, outcomes[at], answers.get(at, {}).get("Code", error))
    return set(outcomes) == {"ok"}


def key_of(group: str) -> int:
    """A group that no producer sent is left for the checker to report."""
    return int(group) if group.isdecimal() else history.CORRUPT


def send_batch(client: Client, node: Node, items: list[Item]) -> bool:
    def entry(item: Item) -> tuple[Action, dict[str, object]]:
        fields: dict[str, object] = {"MessageBody": history.body(item["value"])}
        if "key" in item:
            fields["MessageGroupId"] = str(item["key"])
            # The others are deduplicated by their content.
            if item["key"] % 2:
                fields["MessageDeduplicationId"] = str(item["value"])
        return history.publish([dict(item)]), fields

    def judge(action: Action, answer: dict[str, Any]) -> str:
        if "MessageId" in answer:
            action["publish"]["items"][0]["id"] = number_of(answer["MessageId"])
            return "ok"
        if answer["SenderFault"]:
            client.unexpected(str(answer))
        return "info"

    request = functools.partial(call, node, "send_message_batch", QueueUrl=url_of(items[0]["queue"]))
    return call_batch(client, request, [entry(item) for item in items], judge)


class FifoProducer:
    """No other producer has its groups. It repeats a batch until that is confirmed, and many once more later."""

    def __init__(self, queue: str) -> None:
        self.queue, self.groups = queue, [tester.unique() for _ in range(GROUPS)]
        self.unconfirmed: list[Item] = []
        self.recent: collections.deque[tuple[float, list[Item]]] = collections.deque(maxlen=20)

    def send(self, client: Client, node: Node) -> None:
        if not tester.pace(0.3):
            return
        if not self.unconfirmed:
            groups = random.choices(random.sample(self.groups, 4), k=random.randint(1, 10))
            self.unconfirmed = [tester.new_item(self.queue, key=group, sender=group) for group in groups]
            self.recent.append((time.monotonic() + REPEAT_WITHIN_S, self.unconfirmed))
        if send_batch(client, node, self.unconfirmed):
            self.unconfirmed = []
            remembered_until, earlier = random.choice(self.recent)
            if random.random() < 0.5 and time.monotonic() < remembered_until:
                send_batch(client, node, earlier)


def work_on_batch(queue: str, results: str, client: Client, node: Node) -> None:
    """A worker that fails or dies has finished the first part of its batch. Its later calls go to any node."""
    deliveries: list[Delivery] = []
    until, handles = now() + SAFE_VISIBILITY_US, {}
    with client.call(history.receive(queue, deliveries)):
        options = {"MaxNumberOfMessages": 10, "VisibilityTimeout": VISIBILITY_S, "WaitTimeSeconds": 1}
        answer = call(node, "receive_message", QueueUrl=url_of(queue), MessageSystemAttributeNames=["All"], **options)
        for message in answer.get("Messages", []):
            attributes, lease = message["Attributes"], tester.unique()
            handles[lease] = message["ReceiptHandle"]
            deliveries.append(
                {
                    "value": history.value_of(message["Body"]),
                    "id": number_of(message["MessageId"]),
                    "offset": int(attributes["SequenceNumber"]) if is_fifo(queue) else None,
                    "key": key_of(attributes["MessageGroupId"]) if is_fifo(queue) else None,
                    "count": int(attributes["ApproximateReceiveCount"]),
                    "lease": lease,
                    "until": until,
                }
            )
    if not deliveries:
        return
    time.sleep(1.5 * VISIBILITY_S if tester.fails(0.01) else 0.1)
    finished = random.randrange(len(deliveries)) if tester.gives_up(0.1) else len(deliveries)
    done, rest = deliveries[:finished], deliveries[finished:]
    node = random.choice(tester.nodes())
    client = Client(node)

    def judge(action: Action, answer: dict[str, Any]) -> str:
        if "Code" in answer:
            action["settle"][0]["refused"] = answer["SenderFault"]
            return "ok" if answer["SenderFault"] else "info"
        # A standard queue also answers so to a handle that has ended.
        return "ok" if is_fifo(queue) or now() < until else "info"

    def settle(method: str, kind: str, chosen: list[Delivery], **fields: object) -> None:
        actions = (history.settle([history.settlement(queue, one, kind)]) for one in chosen)
        requests = ({"ReceiptHandle": handles[one["lease"]], **fields} for one in chosen)
        request = functools.partial(call, node, method, QueueUrl=url_of(queue))
        call_batch(client, request, list(zip(actions, requests, strict=True)), judge)

    if done and (not results or send_batch(client, node, [tester.new_item(results) for _ in done])):
        settle("delete_message_batch", "ack", done)
    if rest and not tester.fails(0.3):
        settle("change_message_visibility_batch", "nack", rest, VisibilityTimeout=0)
