"""Locks and their outcomes, times, and duplicates."""

import asyncio
import json
from datetime import UTC, datetime, timedelta

import pytest
from azure.servicebus import ServiceBusMessage, ServiceBusReceiveMode, ServiceBusSubQueue, aio
from azure.servicebus.exceptions import (
    MessageNotFoundError,
    MessageSizeExceededError,
    MessagingEntityNotFoundError,
    ServiceBusError,
)
from bus import peek, receive, send, texts
from support import PATIENCE_S, wait_for

DEAD = {"sub_queue": ServiceBusSubQueue.DEAD_LETTER}
SECOND = timedelta(seconds=1)


def test_a_message_keeps_its_fields(admin, client, name):
    admin.create_queue(name)
    fields = {
        "message_id": "m1",
        "correlation_id": "c1",
        "subject": "größe",
        "content_type": "text/plain",
        "to": "you",
        "reply_to": "me",
        "reply_to_session_id": "r1",
        "session_id": "s1",
        "time_to_live": timedelta(hours=1),
    }
    send(client, name, "one", application_properties={"n": 3, "ok": True, "x": 1.5, "s": "text"}, **fields)
    with client.get_queue_receiver(name) as receiver:
        (message,) = receive(receiver)
    assert {field: getattr(message, field) for field in fields} == fields
    assert message.application_properties == {b"n": 3, b"ok": True, b"x": 1.5, b"s": b"text"}
    assert (str(message), message.sequence_number, message.delivery_count) == ("one", 1, 0)


def test_a_message_that_is_abandoned_too_often_becomes_a_dead_letter(admin, client, name):
    admin.create_queue(name, max_delivery_count=2)
    send(client, name, "one")
    with client.get_queue_receiver(name) as receiver, client.get_queue_receiver(name, **DEAD) as dead:
        for count in range(2):
            (message,) = receive(receiver)
            assert message.delivery_count == count
            receiver.abandon_message(message)
        assert receive(dead)[0].dead_letter_reason == "MaxDeliveryCountExceeded"
        assert peek(receiver) == []


def test_operators_see_a_dead_letter_with_its_reason(bus, admin, client, name):
    admin.create_queue(name)
    send(client, name, "one")
    with client.get_queue_receiver(name) as receiver, client.get_queue_receiver(name, **DEAD) as dead:
        receiver.dead_letter_message(receive(receiver)[0], reason="Unpaid", error_description="card expired")
        (letter,) = wait_for(lambda: dead.peek_messages(sequence_number=1))
    assert (letter.dead_letter_reason, letter.dead_letter_error_description) == ("Unpaid", "card expired")
    assert "Unpaid" in bus.cli("dead", "list", f"{name}/$deadletterqueue")


def test_a_lock_expires_and_a_renewal_moves_its_end(admin, client, name):
    admin.create_queue(name, lock_duration=2 * SECOND)
    send(client, name, "one")
    with client.get_queue_receiver(name) as first, client.get_queue_receiver(name) as second:
        (message,) = receive(first)
        until = message.locked_until_utc
        assert first.renew_message_lock(message) > until
        (again,) = receive(second)
        assert again.delivery_count == 1
        second.complete_message(again)
        assert peek(second) == []


def test_a_deferred_message_survives_a_restart_and_comes_only_by_its_number(bus, admin, name):
    admin.create_queue(name, lock_duration=SECOND)
    with bus.client() as client, client.get_queue_receiver(name) as receiver:
        send(client, name, "later")
        (message,) = receive(receiver)
        receiver.defer_message(message)
        wait_for(lambda: receiver.peek_messages(sequence_number=1)[0].state.name == "DEFERRED")
    bus.node.restart()
    with bus.client() as client, client.get_queue_receiver(name) as receiver:
        assert receiver.receive_messages(max_wait_time=2) == []
        (again,) = receiver.receive_deferred_messages(message.sequence_number)
        assert str(again) == "later"
        receiver.complete_message(again)
        with pytest.raises(MessageNotFoundError):
            receiver.receive_deferred_messages(message.sequence_number)


def test_receive_and_delete_takes_only_what_was_asked_for(admin, client, name):
    admin.create_queue(name)
    send(client, name, "one", "two", "three")
    with client.get_queue_receiver(name, receive_mode=ServiceBusReceiveMode.RECEIVE_AND_DELETE) as receiver:
        assert texts(receive(receiver)) == ["one"]
        wait_for(lambda: peek(receiver) == ["two", "three"])


def test_a_scheduled_message_comes_at_its_time_unless_it_is_cancelled(admin, client, name):
    admin.create_queue(name)
    at = datetime.now(UTC).replace(microsecond=0) + 3 * SECOND
    with client.get_queue_sender(name) as sender, client.get_queue_receiver(name) as receiver:
        numbers = sender.schedule_messages([ServiceBusMessage("cancelled"), ServiceBusMessage("kept")], at)
        sender.cancel_scheduled_messages(numbers[0])
        assert texts(receive(receiver)) == peek(receiver) == ["kept"]
        assert datetime.now(UTC) >= at


@pytest.mark.parametrize("detects, stored", [(True, ["first"]), (False, ["first", "second"])])
def test_duplicates_are_detected_only_where_that_is_asked_for(admin, client, name, detects, stored):
    admin.create_queue(name, requires_duplicate_detection=detects)
    for body in "first", "second":
        send(client, name, body, message_id="same")
    with client.get_queue_receiver(name) as receiver:
        assert peek(receiver) == stored


@pytest.mark.parametrize("keeps, letters", [(True, 1), (False, 0)])
def test_an_expired_message_is_a_dead_letter_if_its_queue_says_so(admin, client, name, keeps, letters):
    admin.create_queue(name, dead_lettering_on_message_expiration=keeps)
    send(client, name, "old", time_to_live=SECOND)

    def counts():
        counted = admin.get_queue_runtime_properties(name)
        return counted.active_message_count, counted.dead_letter_message_count

    wait_for(lambda: counts() == (0, letters))


def test_a_missing_queue_is_not_created(client, name):
    with pytest.raises(MessagingEntityNotFoundError, match=name):
        send(client, name, "one")


def test_a_message_that_is_too_large_is_refused_and_its_sender_goes_on(admin, client, name):
    admin.create_queue(name)
    with client.get_queue_sender(name) as sender, client.get_queue_receiver(name) as receiver:
        with pytest.raises(MessageSizeExceededError, match="body_bytes_max"):
            sender.send_messages(ServiceBusMessage("x" * (3 << 20)))
        sender.send_messages(ServiceBusMessage("one"))
        assert peek(receiver) == ["one"]


def test_a_full_queue_refuses_a_whole_batch(bus, admin, client, name):
    admin.create_queue(name)
    bus.cli("queue", "update", name, "--max-messages=2", "--yes")
    send(client, name, "one")
    with pytest.raises(ServiceBusError, match="full"):
        send(client, name, "two", "three")
    with client.get_queue_receiver(name) as receiver:
        assert peek(receiver) == ["one"]


def test_messages_pass_to_and_from_other_protocols(bus, admin, client, name):
    admin.create_queue(name)
    send(client, name, "out", application_properties={"colour": "red"})
    taken = json.loads(bus.cli("--output=json", "receive", name, "--ack"))
    assert (taken["body"], taken["headers"]) == ("out", {"colour": "red"})
    assert "transient" not in json.dumps(taken)
    bus.cli("publish", name, "in", "--header=colour=blue")
    with client.get_queue_receiver(name) as receiver:
        (message,) = receive(receiver)
    assert (str(message), message.application_properties) == ("in", {b"colour": b"blue"})


def test_the_client_for_asyncio_sends_and_receives(bus, admin, name):
    admin.create_queue(name)

    async def run():
        text = bus.root.connection_string("localhost")
        client = aio.ServiceBusClient.from_connection_string(text, **bus.options())
        async with client, client.get_queue_sender(name) as sender, client.get_queue_receiver(name) as receiver:
            await sender.send_messages(ServiceBusMessage("one"))
            return await receiver.receive_messages(max_wait_time=PATIENCE_S)

    assert texts(asyncio.run(run())) == ["one"]
