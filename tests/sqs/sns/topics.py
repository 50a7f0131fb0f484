"""A topic and a subscription as the tests use them: short forms of boto3's calls."""

import dataclasses
import json
from typing import Any

from queues import Queue, texts


@dataclasses.dataclass
class Subscription:
    sns: Any
    arn: str

    def attributes(self) -> dict[str, str]:
        return self.sns.get_subscription_attributes(SubscriptionArn=self.arn)["Attributes"]

    def set(self, **attributes: object) -> None:
        for name, value in texts(attributes).items():
            self.sns.set_subscription_attributes(SubscriptionArn=self.arn, AttributeName=name, AttributeValue=value)

    def end(self) -> None:
        self.sns.unsubscribe(SubscriptionArn=self.arn)


@dataclasses.dataclass
class Topic:
    sns: Any
    arn: str

    @classmethod
    def create(cls, sns: Any, name: str, **attributes: object) -> "Topic":
        """A name that ends in `.fifo` makes a FIFO topic."""
        kind = {"FifoTopic": True} if name.endswith(".fifo") else {}
        return cls(sns, sns.create_topic(Name=name, Attributes=texts(kind | attributes))["TopicArn"])

    def attributes(self) -> dict[str, str]:
        return self.sns.get_topic_attributes(TopicArn=self.arn)["Attributes"]

    def set(self, **attributes: object) -> None:
        for name, value in texts(attributes).items():
            self.sns.set_topic_attributes(TopicArn=self.arn, AttributeName=name, AttributeValue=value)

    def subscribe(self, queue: Queue, **attributes: object) -> Subscription:
        answer = self.sns.subscribe(TopicArn=self.arn, Protocol="sqs", Endpoint=queue.arn, Attributes=texts(attributes))
        return Subscription(self.sns, answer["SubscriptionArn"])

    def publish(self, message: str = "a", **parameters: object) -> dict[str, Any]:
        return self.sns.publish(TopicArn=self.arn, Message=message, **parameters)

    def publish_batch(self, entries: list[dict[str, object]]) -> dict[str, Any]:
        return self.sns.publish_batch(TopicArn=self.arn, PublishBatchRequestEntries=entries)


def envelope(queue: Queue) -> dict[str, Any]:
    """Waits for the next message, and parses it."""
    return json.loads(queue.one()["Body"])
