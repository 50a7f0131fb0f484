"""A session has one holder, its order, and its state."""

from datetime import timedelta

import pytest
from azure.servicebus import NEXT_AVAILABLE_SESSION
from azure.servicebus.exceptions import (
    OperationTimeoutError,
    ServiceBusError,
    SessionCannotBeLockedError,
    SessionLockLostError,
)
from bus import emulator_client, emulator_config, receive, send, texts
from support import PATIENCE_S, wait_for


def test_a_session_has_one_holder_who_gets_its_messages_in_order(admin, client, name):
    admin.create_queue(name, requires_session=True)
    for session in "a", "b":
        send(client, name, *(f"{session}{number}" for number in range(3)), session_id=session)
    with client.get_queue_receiver(name, session_id="a") as first:
        with pytest.raises(SessionCannotBeLockedError), client.get_queue_receiver(name, session_id="a"):
            pass
        with client.get_queue_receiver(name, session_id=NEXT_AVAILABLE_SESSION) as second:
            assert texts(receive(second, 3)) == ["b0", "b1", "b2"]
            none_left = client.get_queue_receiver(name, session_id=NEXT_AVAILABLE_SESSION, max_wait_time=1)
            with pytest.raises(OperationTimeoutError), none_left:
                pass
        assert texts(receive(first, 3)) == ["a0", "a1", "a2"]


def test_a_holder_whose_lock_has_expired_cannot_change_the_state(admin, client, name):
    admin.create_queue(name, requires_session=True, lock_duration=timedelta(seconds=2))
    send(client, name, "one", session_id="a")
    with client.get_queue_receiver(name, session_id="a") as first:
        first.session.set_state("first")
        receive(first)
        with pytest.raises(ServiceBusError, match="no entity"):
            send(client, f"{name}/$state", "forged", session_id="a")
        with client.get_queue_receiver(name, session_id=NEXT_AVAILABLE_SESSION, max_wait_time=PATIENCE_S) as second:
            with pytest.raises(SessionLockLostError):
                first.session.set_state("late")
            assert (second.session.get_state(), texts(receive(second))) == (b"first", ["one"])


def test_a_queue_with_sessions_refuses_what_has_none(admin, client, name):
    admin.create_queue(name, requires_session=True)
    with pytest.raises(ServiceBusError, match="session id"):
        send(client, name, "one")
    with pytest.raises(ServiceBusError, match="session"), client.get_queue_receiver(name):
        pass


def test_a_session_goes_on_at_another_node_with_its_order_and_state(new_cluster, tmp_path):
    cluster = new_cluster(3)
    queue = {"Name": "orders", "Properties": {"RequiresSession": True, "LockDuration": "PT5S"}}
    cluster.cli("topology", "apply", emulator_config(tmp_path, [queue]))
    leader, follower = cluster.leader(), cluster.follower()
    with emulator_client(leader, retry_total=0) as client, client.get_queue_receiver("orders", session_id="a") as first:
        send(client, "orders", "one", "two", "three", session_id="a")
        first.complete_message(receive(first, 2)[0])
        first.session.set_state("after one")
        leader.kill()

    def resume():
        with emulator_client(follower) as client:
            try:
                with client.get_queue_receiver("orders", session_id="a") as second:
                    return second.session.get_state(), texts(receive(second, 2))
            except SessionCannotBeLockedError:
                return None

    assert wait_for(resume) == (b"after one", ["two", "three"])
