"""Programs with `failover:` go on when their node dies."""

import itertools
import socket
import time
from concurrent.futures import ThreadPoolExecutor

import jms
import jpype
import pytest
from jms import AUTO, CLIENT_ACK, DUPS_OK, INDIVIDUAL, TRANSACTED, receive, refused, take, texts, to_queue
from support import PATIENCE_S, wait_for
from support.relay import Relay
from support.threads import Threads

AT_ONCE = {"redeliveryPolicy.initialRedeliveryDelay": 0, "redeliveryPolicy.redeliveryDelay": 0}


@pytest.fixture
def failover(opened):
    """Starts a program that tries these ports in order."""

    def start(ports, mode=AUTO, **options):
        address = f"failover:({','.join(map(jms.url, ports))})?randomize=false&maxReconnectDelay=200&timeout=30000"
        program = opened.enter_context(jms.Program(address, mode, **AT_ONCE, **options))
        # After a failure of the test, no node may be left to answer its goodbye.
        program.connection.setCloseTimeout(2000)
        return program

    return start


@pytest.fixture
def relay(cluster, node):
    with Relay(node.openwire_port) as relay:
        yield relay


def wait_for_failover(program, port):
    wait_for(lambda: str(program.connection.getTransport().getRemoteAddress()).endswith(f":{port}"))


def test_a_send_whose_answer_is_lost_is_stored_once(cluster, program, failover, relay, queue):
    producer = failover([relay.port, cluster.leader().openwire_port])
    producer.send(queue, "first")
    relay.drop_answers()
    with ThreadPoolExecutor() as pool, relay:
        sending = pool.submit(producer.send, queue, "repeated")
        wait_for(lambda: program.browse(queue) == ["first", "repeated"])
    sending.result()
    producer.send(queue, "last")
    assert texts(program.drain(queue)) == ["first", "repeated", "last"]


def test_a_send_timeout_ends_the_wait_for_a_node_whose_end_is_not_noticed(cluster, failover, relay, queue):
    producer = failover([relay.port, cluster.leader().openwire_port], sendTimeout=200)
    relay.drop_answers()
    with relay, refused("JMSException", "RequestTimedOut"):
        producer.send(queue, "unanswered")


@pytest.mark.differs
def test_a_refused_send_that_nobody_waits_for_takes_no_other_with_it(node, failover, queue):
    producer, later = failover([node.openwire_port], useAsyncSend=True), [*map(str, range(200))]
    producer.send(queue, "refused", AMQ_SCHEDULED_CRON="0 * * * *")
    producer.send(queue, *later)
    assert texts(producer.drain(queue)) == later
    assert "AMQ_SCHEDULED_CRON" in producer.errors()


def test_a_commit_whose_answer_is_lost_takes_effect_whole_and_once(cluster, program, failover, relay, queue):
    producer = failover([relay.port, cluster.leader().openwire_port], TRANSACTED)
    producer.send(queue, *"ab")
    relay.drop_answers()
    with ThreadPoolExecutor() as pool, relay:
        committing = pool.submit(producer.session.commit)
        wait_for(lambda: program.browse(queue) == ["a", "b"])
    # The client says so itself, whatever has happened.
    with refused("TransactionRolledBackException", "in doubt"):
        committing.result()
    assert texts(producer.drain(queue)) == ["a", "b"]


def test_a_consumer_whose_answer_is_lost_opens_unnoticed(cluster, program, failover, relay, queue, name):
    program.send(queue, "a")
    worker = failover([relay.port, cluster.leader().openwire_port])
    relay.drop_answers()
    with ThreadPoolExecutor() as pool, relay, cluster.client() as observer:
        opening = pool.submit(worker.consumer, queue)
        wait_for(lambda: observer.stats(name).in_flight)
    assert take(opening.result(), 1) == ["a"]
    assert worker.errors() == ""
    with refused("JMSException", "wildcards"):
        worker.consumer(to_queue("all.>"))


def test_an_open_transaction_moves_to_the_next_node(cluster, program, failover, relay, queue, name):
    port = cluster.leader().openwire_port
    producer = failover([relay.port, port], TRANSACTED)
    # The consumer of another session has no part in the transaction.
    producer.connection.createSession(False, AUTO).createConsumer(to_queue(f"{name}.other"))
    producer.send(queue, "a")
    relay.close()
    producer.send(queue, "b")
    # The client rolls back a commit that it has written to the dead connection.
    wait_for_failover(producer, port)
    producer.session.commit()
    assert texts(program.drain(queue)) == ["a", "b"]


def test_a_new_transaction_commits_after_an_idle_client_has_moved(cluster, program, failover, relay, queue, name):
    port = cluster.leader().openwire_port
    requester = failover([relay.port, port], TRANSACTED)
    requester.consumer(to_queue(f"{name}.replies?consumer.prefetchSize=0"))
    relay.close()
    wait_for_failover(requester, port)
    # The client sends this after ten idle seconds.
    requester.connection.asyncSendPacket(jpype.JClass("org.apache.activemq.command.KeepAliveInfo")())
    requester.send(queue, "a")
    requester.session.commit()
    assert texts(program.drain(queue)) == ["a"]


def test_a_commit_fails_if_another_worker_has_its_message(cluster, program, connect, failover, relay, queue, name):
    program.send(queue, "job")
    worker, results = failover([relay.port, cluster.leader().openwire_port], TRANSACTED), to_queue(f"{name}.results")
    receive(worker.consumer(queue))
    worker.send(results, "done")
    other = connect().consumer(to_queue(f"{name}?consumer.priority=1"))
    relay.close()
    assert take(other, 1) == ["job"]
    with refused("TransactionRolledBackException"):
        worker.session.commit()
    assert program.drain(results) == []


@pytest.mark.differs
@pytest.mark.parametrize("sent", [["done"], []], ids=["with a result", "without a result"])
def test_a_commit_fails_if_its_ack_was_lost_with_its_node(
    cluster, program, connect, failover, relay, queue, name, sent
):
    """The link breaks inside `commit`, between its check for a failover and its request. These are its steps."""
    program.send(queue, "job")
    port = cluster.leader().openwire_port
    worker, results = failover([relay.port, port], TRANSACTED), to_queue(f"{name}.results")
    receive(consumer := worker.consumer(queue))
    worker.send(results, *sent)
    consumer.acknowledge()
    other = connect().consumer(to_queue(f"{name}?consumer.priority=1"))
    relay.close()
    assert take(other, 1) == ["job"]
    info = jpype.JClass("org.apache.activemq.command.TransactionInfo")
    transaction = worker.session.getTransactionContext().getTransactionId()
    wait_for_failover(worker, port)
    with refused("TransactionRolledBackException"):
        worker.connection.syncSendPacket(info(transaction.getConnectionId(), transaction, info.COMMIT_ONE_PHASE))
    assert program.drain(results) == []


def test_a_client_keeps_its_id_and_its_destinations_when_its_node_dies(new_cluster, failover, topic, name):
    cluster = new_cluster(3)
    dying, other = cluster.follower(), cluster.leader()
    program = failover([dying.openwire_port, other.openwire_port], clientID=name)
    replies = program.session.createTemporaryQueue()
    consumers = [program.session.createDurableSubscriber(topic, "billing"), program.consumer(topic)]
    consumers.append(program.consumer(replies))
    dying.kill()
    program.send(topic, "a")
    program.send(replies, "a")
    assert [take(consumer, 1) for consumer in consumers] == [["a"]] * 3
    assert program.errors() == ""


def test_a_node_does_not_end_a_connection_while_the_client_may_be_restoring_it(new_cluster):
    """The Java client would miss that end, and its open send would wait for ever."""
    node = new_cluster(1).leader()
    began = time.monotonic()
    with socket.create_connection((node.host, node.openwire_port), PATIENCE_S) as client:
        client.sendall(b"\0\0\0\x0e\x01ActiveMQ\0\0\0\x0c\0")
        assert client.recv(1 << 16)
        node.process.terminate()
        while client.recv(1 << 16):
            pass
    assert time.monotonic() - began >= 0.5


def test_each_mode_of_ack_loses_nothing_when_the_leader_dies(new_cluster, failover):
    cluster = new_cluster(3)
    leader = cluster.leader()
    ports = [node.openwire_port for node in sorted(cluster.nodes, key=lambda node: node is not leader)]
    modes = [AUTO, CLIENT_ACK, DUPS_OK, INDIVIDUAL, TRANSACTED]
    sent, received, numbers = [], {mode: set() for mode in modes}, map(str, itertools.count())
    producer, to_all = failover(ports), to_queue(",".join(f"jobs{mode}" for mode in [*modes, "kept"]))

    def send():
        producer.send(to_all, number := next(numbers))
        sent.append(number)

    def worker_of(mode):
        worker = failover(ports, mode)
        consumer = worker.consumer(to_queue(f"jobs{mode}"))

        def work():
            if (message := consumer.receive(100)) is None:
                return
            try:
                worker.session.commit() if mode == TRANSACTED else message.acknowledge()
            except jms.javax.jms.TransactionRolledBackException:
                assert mode == TRANSACTED
            received[mode].add(message.getText())

        return work

    with Threads() as workers:
        for mode in modes:
            workers.repeat(worker_of(mode))
        with Threads() as threads:
            threads.repeat(send)
            threads.until(lambda: len(sent) > 20)
            leader.kill()
            wanted = len(sent) + 20
            threads.until(lambda: len(sent) > wanted)
        workers.until(lambda: all(seen == set(sent) for seen in received.values()))
    assert texts(producer.drain(to_queue("jobskept"))) == sent
    with cluster.client() as observer:
        wait_for(lambda: observer.stats(f"jobs{AUTO}").ready == 0)
