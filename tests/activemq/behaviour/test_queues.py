"""Consumers of queues: acks, selectors, browsers, groups and exclusive consumers."""

from concurrent.futures import ThreadPoolExecutor
from queue import SimpleQueue

import pytest
from jms import AUTO, CLIENT_ACK, DUPS_OK, INDIVIDUAL, TRANSACTED, javax, receive, take, texts, to_queue
from support import PATIENCE_S, wait_for

NUMBERS = [str(number) for number in range(30)]
prefetches = pytest.mark.parametrize("prefetch", [0, 1, 1000], ids="prefetch{}".format)


def counts(messages):
    return [(one.getText(), one.getIntProperty("JMSXDeliveryCount")) for one in messages]


@prefetches
@pytest.mark.parametrize("mode", [AUTO, CLIENT_ACK, DUPS_OK, INDIVIDUAL, TRANSACTED])
def test_each_mode_of_ack_removes_what_was_received_in_order(program, connect, queue, mode, prefetch):
    program.send(queue, *NUMBERS[:10])
    with connect(mode, **{"prefetchPolicy.all": prefetch}) as worker:
        consumer = worker.consumer(queue)
        for number in NUMBERS[:7]:
            assert (message := receive(consumer)).getText() == number
            worker.session.commit() if mode == TRANSACTED else message.acknowledge()
    assert counts(program.drain(queue)) == [("7", 1), ("8", 1), ("9", 1)]


def test_only_what_the_program_saw_counts_as_redelivered(program, connect, queue):
    program.send(queue, *"abcd")
    with connect(CLIENT_ACK) as worker:
        consumer = worker.consumer(queue)
        receive(consumer).acknowledge()
        assert take(consumer, 2) == ["b", "c"]
    assert counts(program.drain(queue)) == [("b", 2), ("c", 2), ("d", 1)]


def test_a_client_ack_covers_all_before_it_and_an_individual_one_does_not(program, connect, queue):
    program.send(queue, *"abcde")
    for mode in CLIENT_ACK, INDIVIDUAL:
        with connect(mode) as worker:
            consumer = worker.consumer(queue)
            receive(consumer)
            receive(consumer).acknowledge()
    assert texts(program.drain(queue)) == ["c", "e"]


def test_recover_delivers_again(program, connect, queue):
    program.send(queue, *"ab")
    with connect(CLIENT_ACK) as worker:
        consumer = worker.consumer(queue)
        take(consumer, 2)
        worker.session.recover()
        assert counts(again := [receive(consumer), receive(consumer)]) == [("a", 2), ("b", 2)]
        again[0].acknowledge()
    assert program.drain(queue) == []


def test_a_program_may_hold_more_messages_than_its_prefetch(program, connect, queue):
    program.send(queue, *NUMBERS)
    assert take(connect(CLIENT_ACK, **{"prefetchPolicy.all": 2}).consumer(queue), len(NUMBERS)) == NUMBERS


def test_a_listener_gets_what_is_sent_without_waiting(connect, queue):
    heard, producer = SimpleQueue(), connect(useAsyncSend=True, producerWindowSize=4096)
    connect().consumer(queue).setMessageListener(heard.put)
    producer.send(queue, *(sent := [str(number) for number in range(500)]))
    assert texts([heard.get(timeout=PATIENCE_S) for _ in sent]) == sent


def test_without_prefetch_a_consumer_takes_only_what_it_asks_for(program, connect, queue):
    consumer = connect(**{"prefetchPolicy.all": 0}).consumer(queue)
    assert consumer.receiveNoWait() is None
    assert consumer.receive(50) is None
    with ThreadPoolExecutor() as pool:
        waiting = pool.submit(receive, consumer)
        program.send(queue, *"ab")
        assert waiting.result().getText() == "a"
    assert texts(program.drain(queue)) == ["b"]


def test_consumers_take_turns(program, connect, queue):
    first, second = (connect().consumer(queue) for _ in range(2))
    program.send(queue, *NUMBERS)
    assert sorted(take(first, 15) + take(second, 15)) == sorted(NUMBERS)


@prefetches
def test_a_selector_leaves_the_other_messages_untouched(program, connect, queue, prefetch):
    for number in range(6):
        program.send(queue, str(number), n=number)
    with connect(**{"prefetchPolicy.all": prefetch}) as worker:
        consumer = worker.consumer(queue, "n IN ('x') OR n BETWEEN 2 AND 3 OR n > 6")
        assert take(consumer, 2) == ["2", "3"]
        for number in 6, 7:
            program.send(queue, str(number), n=number)
        assert take(consumer, 1) == ["7"]
    assert counts(program.drain(queue)) == [(text, 1) for text in "01456"]


def test_a_selector_gets_what_another_consumer_returns(program, connect, queue):
    program.send(queue, "a", region="eu")
    with connect(CLIENT_ACK) as worker:
        receive(worker.consumer(queue))
        picky = program.consumer(queue, "region = 'eu'")
    assert counts([receive(picky)]) == [("a", 2)]


@pytest.mark.differs  # It looks only at the first 200 messages.
def test_a_selector_finds_a_message_behind_a_backlog(program, connect, queue):
    with connect(useAsyncSend=True) as producer:
        producer.send(queue, *map(str, range(3000)))
    (reply := program.text("reply")).setJMSCorrelationID("mine")
    program.producer.send(queue, reply)
    assert take(program.consumer(queue, "JMSCorrelationID = 'mine'"), 1) == ["reply"]


def test_a_browser_takes_nothing(connect, queue):
    program = connect(useAsyncSend=True, **{"prefetchPolicy.queueBrowserPrefetch": 50})
    assert program.browse(queue) == []
    for number in range(250):
        program.send(queue, str(number), n=number)
    assert program.browse(queue) == [str(number) for number in range(250)]
    assert program.browse(queue, "n >= 248") == ["248", "249"]
    assert counts([receive(program.consumer(queue))]) == [("0", 1)]


def test_a_group_stays_with_its_consumer_until_that_closes(program, connect, queue):
    workers = [connect(CLIENT_ACK) for _ in range(2)]
    consumers = [worker.consumer(queue) for worker in workers]
    for number in range(3):
        for group in "ab":
            program.send(queue, f"{group}{number}", JMSXGroupID=group)
    received = [[receive(consumer) for _ in range(3)] for consumer in consumers]
    assert sorted(map(texts, received)) == [["a0", "a1", "a2"], ["b0", "b1", "b2"]]
    assert [one.getBooleanProperty("JMSXGroupFirstForConsumer") for one in received[0]] == [True, False, False]
    workers[0].close()
    assert take(consumers[1], 3) == texts(received[0])


def test_an_exclusive_consumer_gets_all_until_it_closes(program, connect, queue, name):
    exclusive = to_queue(f"{name}?consumer.exclusive=true")
    with connect() as first:
        consumer, standby = first.consumer(exclusive), connect().consumer(exclusive)
        program.send(queue, *"abcd")
        assert take(consumer, 4) == [*"abcd"]
    program.send(queue, "e")
    assert take(standby, 1) == ["e"]


def test_a_composite_destination_sends_to_each_part(program, queue, topic, name):
    subscriber = program.consumer(topic)
    program.send(to_queue(f"{name},{name}.copy,topic://{name}"), "a")
    assert texts(program.drain(queue) + program.drain(to_queue(f"{name}.copy"))) + take(subscriber, 1) == ["a"] * 3


def test_a_program_can_delete_a_queue_without_consumers(program, queue):
    program.send(queue, "a")
    program.connection.destroyDestination(queue)
    assert program.drain(queue) == []


def test_an_ack_spares_a_message_that_higher_priorities_have_overtaken(program, connect, queue):
    for body, priority in ("a", 9), ("unseen", 0), ("b", 5), ("c", 9), ("d", 9):
        program.producer.send(queue, program.text(body), javax.jms.DeliveryMode.PERSISTENT, priority, 0)
    with connect(CLIENT_ACK, messagePrioritySupported=True) as worker:
        consumer = worker.consumer(queue)
        wait_for(lambda: consumer.getMessageSize() == 5)
        assert texts(seen := [receive(consumer) for _ in range(4)]) == [*"acdb"]
        seen[-1].acknowledge()
    assert "unseen" in texts(program.drain(queue))
