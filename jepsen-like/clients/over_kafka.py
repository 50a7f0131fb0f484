"""Kafka's clients. Their libraries repeat requests and choose nodes, so each error that they raise is a violation."""

import contextlib
import random

import tester
from kafka_group import Topic
from kafka_libraries import library, worker_libraries
from kafka_pipeline import Pipeline
from kafka_sender import Sender
from kafka_worker import Topics


def produce(topic: str) -> None:
    with contextlib.closing(Sender(topic)) as sender:
        while tester.pace(0.15):
            sender.send(random.randint(1, 10))


def group(topic: str, library_name: str, results: str = "") -> None:
    with contextlib.ExitStack() as owner:
        sender = owner.enter_context(contextlib.closing(Sender(results))) if results else None
        Topic(topic, library(library_name), sender, owner).run()


def exactly_once(inputs: str, outputs: str, table: str, library_name: str, count: str) -> None:
    with contextlib.ExitStack() as owner:
        Pipeline(Topics(inputs, outputs, table), worker_libraries(library_name), int(count), owner).run()
