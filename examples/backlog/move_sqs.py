"""Moves the messages of one SQS queue to another: from Amazon to Ticketrail, or back. It needs boto3.

A message is deleted only after the target has confirmed it, so you can kill this program and start it again. Several
may run at once. It ends when the source has no message left, counting those that are delayed or in flight.
"""

import argparse
import sys
from typing import Any
from urllib.parse import urlsplit

import boto3

COUNTS = [f"ApproximateNumberOfMessages{kind}" for kind in ("", "NotVisible", "Delayed")]
# A received attribute may also have empty lists of values, which cannot be sent.
ATTRIBUTE_PARTS = ("DataType", "StringValue", "BinaryValue")


def connect(queue_url: str, profile: str | None) -> Any:
    scheme, host, *_ = urlsplit(queue_url)
    return boto3.Session(profile_name=profile).client("sqs", endpoint_url=f"{scheme}://{host}")


def copy_of(message: dict[str, Any], is_fifo: bool) -> dict[str, Any]:
    """The arguments with which `send_message` sends a received message again."""
    system = message.get("Attributes", {})
    copy = {"MessageBody": message["Body"]}
    if attributes := message.get("MessageAttributes"):
        copy["MessageAttributes"] = {
            name: {part: value[part] for part in ATTRIBUTE_PARTS if part in value} for name, value in attributes.items()
        }
    if trace := system.get("AWSTraceHeader"):
        copy["MessageSystemAttributes"] = {"AWSTraceHeader": {"DataType": "String", "StringValue": trace}}
    if group := system.get("MessageGroupId"):
        copy["MessageGroupId"] = group
    if is_fifo:
        # Not the sender's id: messages that were sent over five minutes apart may share that, and now arrive together.
        copy["MessageDeduplicationId"] = message["MessageId"]
    else:
        copy["DelaySeconds"] = 0
    return copy


def move(source: Any, source_url: str, target: Any, target_url: str, visibility_s: int) -> None:
    moved = 0
    while True:
        messages = source.receive_message(
            QueueUrl=source_url,
            MaxNumberOfMessages=10,
            VisibilityTimeout=visibility_s,
            WaitTimeSeconds=1,
            AttributeNames=["All"],
            MessageAttributeNames=["All"],
        ).get("Messages")
        if not messages:
            counts = source.get_queue_attributes(QueueUrl=source_url, AttributeNames=COUNTS)["Attributes"]
            if not any(int(counts[name]) for name in COUNTS):
                return
            continue
        # One by one: a batch may fail in part, and a message would then overtake an earlier one of its group.
        for message in messages:
            target.send_message(QueueUrl=target_url, **copy_of(message, target_url.endswith(".fifo")))
        entries = [{"Id": str(n), "ReceiptHandle": message["ReceiptHandle"]} for n, message in enumerate(messages)]
        if failed := source.delete_message_batch(QueueUrl=source_url, Entries=entries).get("Failed"):
            sys.exit(
                f"\nthe source did not delete messages that the target has, so they may arrive twice: {failed[0]}\n"
                f"if sending them took over {visibility_s} s, start again with a higher --visibility"
            )
        moved += len(messages)
        print(f"\r{moved} moved", end="", flush=True)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("source", help="the URL of the queue to empty")
    parser.add_argument("target", help="the URL of the queue to fill")
    parser.add_argument("--source-profile", metavar="NAME", help="the AWS profile with the source's keys")
    parser.add_argument("--target-profile", metavar="NAME", help="the AWS profile with the target's keys")
    parser.add_argument("--visibility", type=int, default=60, metavar="SECONDS", help="for ten messages (default: 60)")
    given = parser.parse_args()
    if given.source == given.target or given.source.endswith(".fifo") != given.target.endswith(".fifo"):
        parser.error("name two different queues, of which both or neither are FIFO queues")
    source, target = connect(given.source, given.source_profile), connect(given.target, given.target_profile)
    # A mistake in the target must not use up a message's `maxReceiveCount`.
    target.get_queue_attributes(QueueUrl=given.target, AttributeNames=["QueueArn"])
    move(source, given.source, target, given.target, given.visibility)
    print("\nthe source is empty")


if __name__ == "__main__":
    main()
