"""Local transactions, and the dead letters that rollbacks end in."""

import pytest
from jms import TRANSACTED, receive, refused, take, texts, to_queue

AT_ONCE = {"redeliveryPolicy.initialRedeliveryDelay": 0, "redeliveryPolicy.redeliveryDelay": 0}


def test_sends_and_acks_take_effect_together(program, connect, queue, topic, name):
    results, subscriber = to_queue(f"{name}.results"), program.consumer(topic)
    program.send(queue, *"ab")
    with connect(TRANSACTED, **AT_ONCE) as worker:
        consumer = worker.consumer(queue)
        for end in worker.session.rollback, worker.session.commit:
            message = receive(consumer)
            assert (message.getText(), message.getJMSRedelivered()) == ("a", end.__name__ == "commit")
            worker.send(results, end.__name__)
            worker.send(topic, end.__name__)
            assert program.browse(results) == []
            end()
        receive(consumer)
        worker.send(results, "left open")
    assert texts(program.drain(results)) + take(subscriber, 1) == ["commit"] * 2
    assert texts(program.drain(queue)) == ["b"]


def test_a_consumer_may_close_before_its_commit(program, connect, queue):
    program.send(queue, *"ab")
    with connect(TRANSACTED) as worker:
        receive(consumer := worker.consumer(queue))
        consumer.close()
        worker.session.commit()
    assert texts(program.drain(queue)) == ["b"]


def test_a_transaction_may_hold_more_messages_than_the_prefetch(program, connect, queue):
    with connect(TRANSACTED, **{"prefetchPolicy.all": 10}) as worker:
        worker.send(queue, *(sent := [str(number) for number in range(1000)]))
        worker.session.commit()
        assert take(worker.consumer(queue), len(sent)) == sent
        worker.session.commit()
    assert program.drain(queue) == []


def test_a_message_that_always_fails_becomes_a_dead_letter(program, connect, queue, name):
    program.send(queue, "poison", "good", test=name)
    with connect(TRANSACTED, **AT_ONCE) as worker:
        consumer = worker.consumer(queue)
        for count in range(1, 8):
            message = receive(consumer)
            assert (message.getText(), message.getIntProperty("JMSXDeliveryCount")) == ("poison", count)
            worker.session.rollback()
        assert take(consumer, 1) == ["good"]
        worker.session.commit()
    dead = receive(program.consumer(to_queue("ActiveMQ.DLQ"), f"test = '{name}'"))
    assert (dead.getText(), dead.getOriginalDestination()) == ("poison", queue)
    assert "exceeds redelivery policy limit" in dead.getStringProperty("dlqDeliveryFailureCause")
    assert program.drain(queue) == []


@pytest.mark.differs
def test_one_that_is_too_large_is_rolled_back(program, connect, queue):
    worker = connect(TRANSACTED)
    worker.send(queue, *map(str, range(1001)))
    with refused("TransactionRolledBackException", "1000 messages", "commit more often"):
        worker.session.commit()
    worker.send(queue, "next")
    worker.session.commit()
    assert texts(program.drain(queue)) == ["next"]


def test_a_full_queue_rolls_all_back(cluster, program, connect, queue, name):
    cluster.cli("queue", "create", f"{name}.full", "--max-messages=1")
    program.send(queue, "job")
    with connect(TRANSACTED, **AT_ONCE) as worker:
        consumer = worker.consumer(queue)
        receive(consumer)
        worker.send(full := to_queue(f"{name}.full"), *"ab")
        with refused("TransactionRolledBackException", "full"):
            worker.session.commit()
        assert program.browse(full) == []
        assert take(consumer, 1) == ["job"]
        worker.session.commit()
    assert program.drain(queue) == []
