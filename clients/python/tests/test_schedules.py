"""Schedules, from their creation to their deletion."""

import asyncio
from datetime import date, timedelta, timezone
from zoneinfo import ZoneInfo

import pytest
import ticketrail
from conftest import PATIENCE_S
from ticketrail import AsyncCluster


def test_a_schedule_is_declared_changed_run_and_deleted(cluster, queue, new_name):
    name, zone = new_name(), ZoneInfo("Europe/Zurich")
    settings = dict(cron="0 2 29 2 *", zone=zone, queue=queue, body=[date(2030, 1, 2)], headers={"a": 1}, priority=9)
    created = cluster.create_schedule(name, **settings, on_missed="skip")
    assert created.next_times[0].ToDatetime(timezone.utc).astimezone(zone).hour == 2
    assert cluster.create_schedule(name, **settings, on_missed="skip").etag == created.etag
    with pytest.raises(ticketrail.AlreadyExists, match="`update_schedule`"):
        cluster.create_schedule(name, **settings)
    assert name in [schedule.name for schedule in cluster.list_schedules()]
    assert cluster.list_schedules(failing_only=True) == []

    assert cluster.pause_schedule(name).paused
    id = cluster.run_schedule(name, request_id=name)
    assert cluster.run_schedule(name, request_id=name) == id
    (message,) = cluster.receive(queue)
    assert (message.id, message.json(), message.priority, message.schedule) == (id, ["2030-01-02"], 9, name)

    changed = cluster.update_schedule(name, every=1, body="often", priority=None)
    assert changed.paused and changed.settings.on_missed == ticketrail.MISSED_POLICY_SKIP
    due = cluster.resume_schedule(name).next_times[0].ToDatetime(timezone.utc)
    (message,) = cluster.receive(queue, wait=PATIENCE_S)
    assert (message.text(), message.priority, message.headers["a"]) == ("often", 4, 1)
    assert message.content_type.startswith("text/plain") and message.scheduled_at == due

    cluster.delete_schedule(name)
    cluster.delete_schedule(name, missing_ok=True)
    with pytest.raises(ticketrail.NotFound):
        cluster.delete_schedule(name)
    assert ticketrail.ReceivedMessage.for_test().scheduled_at is None


def test_a_schedule_without_a_body_moves_to_an_exchange(endpoints, queue, new_name):
    async def main():
        async with AsyncCluster(endpoints, timeout=PATIENCE_S) as cluster:
            await cluster.create_exchange(name := new_name(), "direct")
            await cluster.bind(name, queue, key="tick")
            await cluster.create_schedule(name, every=timedelta(days=1), queue=queue)
            await cluster.update_schedule(name, cron="@yearly", exchange=name, routing_key="tick")
            await cluster.run_schedule(name)
            await cluster.delete_schedule(name)
            (message,) = await cluster.receive(queue)
            assert (message.exchange, message.routing_key, message.body) == (name, "tick", b"")

    asyncio.run(main())


@pytest.mark.parametrize(
    ("settings", "error", "text"),
    [
        ({"cron": None}, TypeError, "`cron` expression or an interval"),
        ({"every": 60}, TypeError, "`cron` expression or an interval"),
        ({"queue": None}, TypeError, "`queue` or to an `exchange`"),
        ({"exchange": "events"}, TypeError, "`queue` or to an `exchange`"),
        ({"routing_key": "a"}, TypeError, "`routing_key` is for an `exchange`"),
        ({"on_missed": "al"}, ValueError, "did you mean `all`"),
        ({"timezone": "UTC"}, TypeError, "did you mean `zone`"),
        ({"cron": "0 0 30 2 *"}, ticketrail.InvalidArgument, "cron"),
        ({"zone": "Europe/Bern"}, ticketrail.InvalidArgument, "zone"),
        ({"cron": None, "every": 60, "zone": "Europe/Zurich"}, ticketrail.InvalidArgument, "zone"),
        ({"queue": "nothing-like-it"}, ticketrail.NotFound, "nothing-like-it"),
    ],
)
def test_bad_input_is_named_and_creates_nothing(cluster, queue, settings, error, text):
    with pytest.raises(error, match=text):
        cluster.create_schedule(queue, **{"cron": "@daily", "queue": queue, **settings})
    with pytest.raises(ticketrail.NotFound):
        cluster.get_schedule(queue)
