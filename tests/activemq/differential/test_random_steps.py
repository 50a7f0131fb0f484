"""The same random steps give the same messages on both brokers. TICKETRAIL_TEST_SEED chooses other steps."""

import os
import random

import pytest
from jms import AUTO, CLIENT_ACK, INDIVIDUAL, TRANSACTED, to_queue, to_topic
from support import PATIENCE_S

SEED = int(os.environ.get("TICKETRAIL_TEST_SEED", "0"))
STEPS = 150
OPTIONS = {
    "prefetchPolicy.all": 0,
    "redeliveryPolicy.initialRedeliveryDelay": 0,
    "redeliveryPolicy.redeliveryDelay": 0,
    "redeliveryPolicy.maximumRedeliveries": -1,
    "sendAcksAsync": False,
}
SOURCES = ["queue", "virtual", "durable"]
WEIGHTS = {"send": 8, "commit": 3, "rollback": 1, "receive": 12, "settle": 4, "undo": 1, "reopen": 2, "browse": 1}


class Side:
    """A producer with transactions, and a worker for each source, on one broker."""

    def __init__(self, connect, name):
        self.connect, self.name, self.workers = connect, name, {}
        self.producer = connect(TRANSACTED)
        self.topic = to_topic(f"VirtualTopic.{name}")
        self.queues = {"queue": to_queue(name), "virtual": to_queue(f"Consumer.A.VirtualTopic.{name}")}
        for source in SOURCES:
            self.reopen(source, AUTO, None)

    def reopen(self, source, mode, selector):
        if source in self.workers:
            self.workers[source].close()
        worker = self.workers[source] = self.connect(mode, clientID=f"{self.name}-{source}", **OPTIONS)
        worker.mode, worker.last = mode, None
        if source == "durable":
            worker.reader = worker.session.createDurableSubscriber(self.topic, "billing", "n <> 0", False)
        else:
            worker.reader = worker.consumer(self.queues[source], selector)

    def send(self, source, body, n):
        self.producer.send(self.queues["queue"] if source == "queue" else self.topic, body, n=n)

    def commit(self, _):
        self.producer.session.commit()

    def rollback(self, _):
        self.producer.session.rollback()

    def receive(self, source, wait_ms=0):
        worker = self.workers[source]
        message = worker.reader.receive(wait_ms) if wait_ms else worker.reader.receiveNoWait()
        if message is None:
            return None
        worker.last = message
        return message.getText()

    def settle(self, source):
        worker = self.workers[source]
        if worker.mode == TRANSACTED:
            worker.session.commit()
        elif worker.last is not None:
            worker.last.acknowledge()
        worker.last = None

    def undo(self, source):
        worker = self.workers[source]
        worker.session.rollback() if worker.mode == TRANSACTED else worker.session.recover()
        worker.last = None

    def browse(self, source):
        return sorted(self.producer.browse(self.queues[source])) if source in self.queues else None

    def unfinished(self, source):
        """Closes a worker that has just received. Returns that message and those in its queue."""
        worker = self.workers[source]
        worker.close()
        return {worker.last.getText(), *self.browse(source)}


def steps(rng):
    for number in range(STEPS):
        (step,), source = rng.choices(list(WEIGHTS), list(WEIGHTS.values())), rng.choice(SOURCES)
        more = {
            "send": (str(number), rng.randrange(3)),
            "reopen": (rng.choice([AUTO, CLIENT_ACK, INDIVIDUAL, TRANSACTED]), rng.choice([None, None, "n = 1"])),
        }
        yield step, source, *more.get(step, ())


@pytest.mark.differs
@pytest.mark.parametrize("round", [0, 1, *(pytest.param(one, marks=pytest.mark.slow) for one in range(2, 40))])
def test_random_steps(connect, original, name, round):
    ours, theirs = Side(connect, name), Side(lambda *mode, **more: connect(*mode, at=original, **more), name)
    done, received = [], 0
    for step, *arguments in steps(random.Random(SEED * 1000 + round)):
        result = getattr(ours, step)(*arguments)
        done.append((step, *arguments, result))
        if step == "receive":
            # ActiveMQ dispatches in the background, so only we can tell at once that nothing is there.
            arguments.append(20 if result is None else PATIENCE_S * 1000)
            received += result is not None
        expected, source = getattr(theirs, step)(*arguments), arguments[0]
        if step == "receive" and result and expected and int(result) < int(expected) and source in ours.queues:
            # A listed difference: ActiveMQ delivers returned messages first, and we the oldest. The sides part here.
            # Its `JMSRedelivered` cannot tell: it stays false if the closed consumer had acknowledged its last message.
            assert ("receive", source, expected) in done
            assert ours.unfinished(source) == theirs.unfinished(source)
            break
        assert result == expected, "\n".join(map(str, done))
    assert received > 0
