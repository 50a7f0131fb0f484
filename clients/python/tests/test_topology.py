"""Declaring queues, exchanges, bindings and namespaces."""

from __future__ import annotations

import subprocess
from collections.abc import Callable
from datetime import timedelta
from typing import Any

import pytest

import ticketrail
from ticketrail import Cluster
from ticketrail.settings import FIELDS, QueueOptions, Retention


@pytest.mark.parametrize(
    ("settings", "flags"),
    [
        ({}, ""),
        ({"retry_backoff": 5}, "--retry-backoff 5s"),
        ({"retry_backoff": 0}, "--retry-backoff none"),
        ({"retry_backoff": timedelta(minutes=5)}, "--retry-backoff 5m"),
        (
            {"retry_backoff_factor": 3, "retry_backoff_max": 9, "retry_backoff_jitter": 0},
            "--retry-backoff-factor 3 --retry-backoff-max 9s --retry-backoff-jitter 0",
        ),
        (
            {"lease": 1.5, "max_deliveries": 3, "dead_letter": "dead", "retry_backoff_first_at_once": False},
            "--lease 1500ms --max-deliveries 3 --dead-letter dead --retry-backoff-first-at-once=false",
        ),
        (
            {"max_messages": 5, "max_bytes": 1024, "overflow": "drop_head", "message_ttl": 60, "on_reject": "park"},
            "--max-messages 5 --max-bytes 1KiB --overflow drop-head --message-ttl 1m --on-reject park",
        ),
        (
            {"messages_per_second": 2.5, "single_active_consumer": True, "idle_expiry": 3_600},
            "--rate 2.5 --single-active-consumer --idle-expiry 1h",
        ),
        (
            {"auto_delete": True, "max_priority": 9, "rabbitmq_rules": True},
            "--auto-delete --max-priority 9 --rabbitmq-rules",
        ),
        ({"delivery_delay": 90, "no_isolation": True}, "--delivery-delay 90s --no-isolation"),
    ],
)
def test_settings_mean_what_they_mean_on_the_command_line(
    cluster: Cluster, program: str, new_name: Callable[[], str], settings: dict[str, Any], flags: str
) -> None:
    theirs = new_name()
    subprocess.run([program, "queue", "create", theirs, *flags.split()], check=True, capture_output=True)
    assert cluster.create_queue(new_name(), **settings).settings == cluster.get_queue(theirs).settings


def test_an_exchange_may_follow_rabbitmq(cluster: Cluster, new_name: Callable[[], str]) -> None:
    made = cluster.create_exchange(new_name(), "topic", alternate="later", auto_delete=True, rabbitmq_rules=True)
    assert (made.settings.auto_delete, made.settings.rabbitmq_rules) == (True, True)


def test_each_keyword_has_its_field() -> None:
    assert {*QueueOptions.__annotations__, *Retention.__annotations__} == set(FIELDS)


def test_declaring_again_changes_nothing_and_an_update_does(cluster: Cluster, new_queue: Callable[..., str]) -> None:
    queue = new_queue(max_messages=5, lease=60)
    cluster.create_queue(queue, max_messages=5, lease=timedelta(minutes=1))
    with pytest.raises(ticketrail.AlreadyExists, match="max_messages"):
        cluster.create_queue(queue, max_messages=6, lease=60)
    now = cluster.update_queue(queue, max_messages=None, retry_backoff=5).settings
    assert not now.HasField("max_messages")
    assert (now.lease_duration.seconds, now.retry_backoff.base.seconds, now.retry_backoff.max.seconds) == (60, 5, 60)
    assert cluster.update_queue(queue, retry_backoff=0).settings.retry_backoff.base.seconds == 0
    assert cluster.update_queue(queue, retry_backoff=300).settings.retry_backoff.base.seconds == 300
    assert cluster.update_queue(queue, retry_backoff=None).settings.retry_backoff.base.seconds == 1


def test_pause_purge_and_delete(cluster: Cluster, queue: str) -> None:
    cluster.publish(queue, "a", "b")
    cluster.publish(queue, "later", delay=600)
    cluster.pause(queue)
    assert cluster.receive(queue) == []
    cluster.resume(queue)
    assert len(cluster.receive(queue)) == 1
    assert (cluster.purge(queue), cluster.purge(queue, include_delayed=True)) == (1, 1)
    with pytest.raises(ticketrail.Error) as caught:
        cluster.delete_queue(queue, only_if_empty=True)
    assert caught.value.reason == "QUEUE_NOT_EMPTY"
    cluster.delete_queue(queue)
    cluster.delete_queue(queue, missing_ok=True)
    with pytest.raises(ticketrail.NotFound):
        cluster.delete_queue(queue)


def test_bindings_by_headers_and_between_exchanges(cluster: Cluster, queue: str) -> None:
    front, sorter = cluster.create_exchange(f"{queue}.front", "fanout").name, f"{queue}.sorter"
    cluster.create_exchange(sorter, "headers")
    cluster.bind(front, to_exchange=sorter)
    cluster.bind(sorter, queue, headers={"floor": 3, "courier": None}, match="any")

    def copies(**headers: Any) -> int:
        return cluster.publish_to_exchange(front, "", headers=headers, mandatory=False).queues

    assert (copies(floor=3), copies(floor="3"), copies(courier="Ada")) == (1, 0, 1)
    cluster.unbind(sorter, queue, headers={"floor": 3, "courier": None}, match="any")
    assert copies(floor=3) == 0
    cluster.delete_exchange(front, with_bindings=True)
    cluster.delete_exchange(front, missing_ok=True)
    with pytest.raises(ticketrail.NotFound):
        cluster.delete_exchange(front)


def test_a_namespace_holds_for_methods_stubs_and_streams(
    cluster: Cluster, queue: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    cluster.create_namespace(queue)
    monkeypatch.setenv("TICKETRAIL_NAMESPACE", "not-this-one")
    with Cluster(namespace=queue, timeout=60) as apart:
        apart.create_queue("orders")
        apart.publish("orders", "a", "b")
        apart.receive("orders")[0].ack()
        assert apart.topology.GetQueue(ticketrail.GetQueueRequest(name="orders")).queue.namespace == queue
        stream = apart.consumer.Consume(iter([ticketrail.ConsumeRequest(open=ticketrail.ConsumeOpen(queue="orders"))]))
        assert next(stream).opened.queue == "orders"
        stream.cancel()
        apart.consumer.ListConsumers(ticketrail.ListConsumersRequest(all_namespaces=True))
    monkeypatch.setenv("TICKETRAIL_NAMESPACE", queue)
    assert cluster.stats("orders").acknowledged == 1
    cluster.delete_queue("orders")
    cluster.delete_namespace(queue)
    with pytest.raises(ticketrail.NotFound):
        cluster.delete_namespace(queue)


def test_a_tuned_setting_stays_and_is_logged_once(
    cluster: Cluster, queue: str, stream: str, caplog: pytest.LogCaptureFixture
) -> None:
    cluster.create_group(stream, "billing", start="earliest", max_deliveries=3)
    cluster.update_queue(queue, messages_per_second=5)
    cluster.update_stream(stream, deduplication_window=60)
    cluster.update_group(stream, "billing", max_deliveries=7)
    for _ in range(2):
        cluster.topology.CreateQueue(ticketrail.CreateQueueRequest(name=queue))
        cluster.create_stream(stream, keep_forever=True)
        assert cluster.create_group(stream, "billing", start="earliest", max_deliveries=3).settings.max_deliveries == 7
        cluster.create_queue(queue)
    of_queue, of_stream, of_group = (line for line in caplog.messages if "was changed" in line)
    assert f"`{queue}`" in of_queue and f"`deduplication_window` of `{stream}`" in of_stream
    assert of_group.endswith(f"group `billing` of `{stream}` was changed to 7, which stays; this program declares 3")
