"""Habits from other clients get a sentence that helps, and do no harm."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

import pytest

import ticketrail
from ticketrail import Cluster


def test_a_key_in_front_of_the_body_is_not_stored(cluster: Cluster, queue: str, new_name: Callable[[], str]) -> None:
    cluster.create_exchange(exchange := new_name(), "fanout")
    cluster.bind(exchange, queue)
    with pytest.raises(TypeError, match="after the body, as `key="):
        cluster.publish_to_exchange(exchange, "order.placed", {"order": 1})
    assert cluster.stats(queue).published == 0
    assert len(cluster.publish_to_exchange(exchange, "one", "two", key="").message_ids) == 2


def test_a_callback_of_pika_is_refused_before_it_fails_a_message(cluster: Cluster, queue: str) -> None:
    callback: Any = lambda channel, method, properties, body: None  # noqa: E731
    with pytest.raises(TypeError, match=f"the handler of `{queue}` must take one argument"):
        cluster.work(queue, callback)


def test_a_publish_that_reaches_no_queue_names_our_methods(cluster: Cluster, new_name: Callable[[], str]) -> None:
    cluster.create_exchange(exchange := new_name(), "topic")
    with pytest.raises(ticketrail.Unroutable, match="is an exchange, not a queue.*`publish_to_exchange`"):
        cluster.publish(exchange, "7")
    with pytest.raises(ticketrail.Unroutable, match="`bind`.*`ticketrail route explain`"):
        cluster.publish_to_exchange(exchange, "7", key="ordr.placed")


def test_who_looks_for_dead_letters_in_their_source_is_told_where_they_are(
    cluster: Cluster, new_queue: Callable[..., str], caplog: pytest.LogCaptureFixture
) -> None:
    dead = new_queue()
    source = new_queue(dead_letter=dead)
    assert cluster.read_dead_letters(dead) == []
    assert cluster.read_dead_letters(source) == []
    assert cluster.redrive(source).moved == 0
    hints = [line for line in caplog.messages if "sends its dead letters" in line]
    assert hints == 2 * [f"`{source}` sends its dead letters to `{dead}`: name that queue to find them"]


def test_advice_about_a_stream_names_the_methods_for_streams(cluster: Cluster, new_name: Callable[[], str]) -> None:
    with pytest.raises(ticketrail.NotFound, match="`create_stream`"):
        cluster.create_group(stream := new_name(), "billing", start="earliest")
    cluster.create_stream(stream, max_age=60)
    with pytest.raises(ticketrail.AlreadyExists, match="`update_stream`"):
        cluster.create_stream(stream, max_age=5)
