"""boto3 works on 1,000 groups of a FIFO queue, while workers fail and die and the leader is killed.

TICKETRAIL_SQS_MESSAGES is the least number of messages. The cluster comes from `tests/gateways`.
"""

import collections
import functools
import itertools
import math
import os
import random
import time

import aws
import pytest
from botocore import exceptions
from botocore.config import Config
from fifo_history import Delete, History, Hold, Message
from queues import Queue, entries
from support.threads import STALL_MAX_S, Threads

MESSAGES = int(os.environ.get("TICKETRAIL_SQS_MESSAGES", 30_000))
LEADER_KILLS = 10
GROUPS = 1000
WORKERS = 20
PRODUCERS = 4
BATCH = 10
GROUPS_IN_A_BATCH = 4
BACKLOG_MAX = max(MESSAGES // 15, 20 * BATCH)
VISIBILITY_S = 2
CLOCK_ERROR_S = 0.05  # leases are not exact to the millisecond
WORK_S = 0.02
# How many of 100 receives end in each way.
FATES = {"succeeds": 86, "fails": 7, "dies": 3, "dies in the call": 3, "is late": 1}
# A batch is sent again at once, or after at least so many later ones of its producer, when it is deleted.
REPEAT_AFTER = 2 * BACKLOG_MAX // BATCH // PRODUCERS
REPEAT_WITHIN_S = 240  # the queue remembers for 300 s
# A run without one of these is void.
EVIDENCE = {
    *(f"a worker {fate}" for fate in FATES),
    "a message came again",
    "a message was sent again after its delete",
    "a message was sent again before its delete",
    "a receive had several messages of a group",
    "a send was repeated after an unknown outcome",
}


def attempt(call, **parameters):
    """The answer, or None if the outcome is unknown. Any other error fails the test."""
    try:
        return call(**parameters)
    except (exceptions.ConnectionError, exceptions.HTTPClientError):
        pass
    except exceptions.ClientError as error:
        if error.response["ResponseMetadata"]["HTTPStatusCode"] != 503:
            raise
    time.sleep(0.05)
    return None


class Workload:
    """Each call goes to a random node. boto3 does not retry, so the history has each attempt."""

    def __init__(self, cluster):
        self.cluster, self.history = cluster, History()
        self.finished = set()  # the messages whose delete was not refused
        self.evidence = collections.Counter()
        sqs = aws.client("sqs", cluster.leader().sqs_url)
        self.queue = Queue.create(sqs, "work.fifo", VisibilityTimeout=VISIBILITY_S, ContentBasedDeduplication=True)
        self.patient = self.connect(Config(max_pool_connections=WORKERS + PRODUCERS))
        # These close their connection while the node works on the call.
        self.dying = self.connect(Config(read_timeout=0.001))

    def connect(self, config):
        return [Queue(aws.client("sqs", node.sqs_url, config=config), self.queue.url) for node in self.cluster.nodes]

    def run(self):
        with Threads() as workers:
            for _ in range(WORKERS):
                workers.repeat(self.work)
            with Threads(beside=workers) as producers:
                for first in range(PRODUCERS):
                    producers.repeat(functools.partial(next, self.produce(range(first, GROUPS, PRODUCERS))))
                for kill in range(1, LEADER_KILLS + 1):
                    self.progress(producers, MESSAGES * kill // (LEADER_KILLS + 1))
                    leader = self.cluster.leader()
                    leader.kill()
                    print(f"{len(self.finished):7} deleted: killed the leader, node {leader.id}")
                    self.progress(producers)
                    leader.start()
                self.progress(producers, MESSAGES)
                producers.until(lambda: all(Message(group, 0) in self.history.confirmed for group in range(GROUPS)))
            workers.until(lambda: self.queue.counts() == (0, 0, 0))

    def progress(self, threads, total=0):
        """Waits for `total` deletes, and for more sends and deletes than may be in flight now."""
        confirmed = len(self.history.confirmed) + 2 * PRODUCERS * BATCH
        finished = max(total, len(self.finished) + WORKERS * BATCH)
        threads.until(lambda: len(self.history.confirmed) >= confirmed and len(self.finished) >= finished)

    def produce(self, groups):
        """Yields after each step. No other producer has these groups."""
        turns, numbers = itertools.cycle(groups), {group: itertools.count() for group in groups}
        current, recent = collections.deque(maxlen=GROUPS_IN_A_BATCH), collections.deque()
        while True:
            yield
            if len(self.history.confirmed) - len(self.finished) > BACKLOG_MAX:
                time.sleep(WORK_S)
                continue
            # Half of the groups were in the batch before, so their messages arrive while a worker holds earlier ones.
            current.extend(itertools.islice(turns, GROUPS_IN_A_BATCH // 2))
            chosen = [*current, *random.choices(current, k=BATCH - len(current))]
            batch = [Message(group, next(numbers[group])) for group in chosen]
            recent.append((time.monotonic() + REPEAT_WITHIN_S, batch))
            self.history.sent.update(batch)
            deadline = time.monotonic() + STALL_MAX_S
            while not self.send(batch):
                assert time.monotonic() < deadline, "no send is confirmed"
                self.evidence["a send was repeated after an unknown outcome"] += 1
            if len(recent) > REPEAT_AFTER:
                remembered_until, earlier = random.choice([recent.pop, recent.popleft])()
                is_deleted = earlier[0] in self.finished
                if time.monotonic() < remembered_until and self.send(earlier):
                    self.evidence[f"a message was sent again {'after' if is_deleted else 'before'} its delete"] += 1

    def send(self, batch):
        """Whether all were confirmed. The messages of even groups are deduplicated by their content."""
        fields = []
        for group, number in batch:
            own_id = {"MessageDeduplicationId": f"{group}-{number}"} if group % 2 else {}
            fields.append({"MessageBody": f"{group} {number}", "MessageGroupId": str(group), **own_id})
        answer = attempt(random.choice(self.patient).send_message_batch, Entries=entries(*fields)) or {}
        assert not any(entry["SenderFault"] for entry in answer.get("Failed", [])), answer
        for entry in answer.get("Successful", []):
            self.history.confirmed.add(message := batch[int(entry["Id"])])
            self.history.ids.add((message, entry["MessageId"]))
        return len(answer.get("Successful", [])) == len(batch)

    def work(self):
        """One receive. A worker that fails or dies has finished the first part of it. A dead one never calls again."""
        (fate,) = random.choices(list(FATES), list(FATES.values()))
        received, holds = self.receive(self.dying if fate == "dies in the call" else self.patient)
        if received is None and fate == "dies in the call":
            self.evidence[f"a worker {fate}"] += 1
        if not received:
            return
        self.evidence[f"a worker {fate}"] += fate != "dies in the call"
        time.sleep(1.5 * VISIBILITY_S if fate == "is late" else WORK_S)
        count = random.randrange(len(received)) if fate in ("fails", "dies") else len(received)
        done, rest = received[:count], received[count:]
        if done:
            self.give_up(holds[group] for group in holds.keys() - {message.group for message, _ in rest})
            self.delete(done)
        if fate == "fails":
            self.give_up(holds.values())
            batch = entries(*({"ReceiptHandle": handle, "VisibilityTimeout": 0} for _, handle in rest))
            attempt(random.choice(self.patient).change_message_visibility_batch, Entries=batch)

    def receive(self, queues):
        """The messages with their handles, and the hold of each group."""
        asked_at = time.monotonic()
        answer = attempt(random.choice(queues).receive, WaitTimeSeconds=1)
        answered_at, until = time.monotonic(), asked_at + VISIBILITY_S - CLOCK_ERROR_S
        if answer is None:
            return None, {}
        received, holds = [], {}
        for one in answer:
            message = Message(*map(int, one["Body"].split()))
            assert one["Attributes"]["MessageGroupId"] == str(message.group), one
            received.append((message, one["ReceiptHandle"]))
            hold = holds.setdefault(message.group, Hold(message.group, [], asked_at, answered_at, until))
            hold.numbers.append(message.number)
            self.history.ids.add((message, one["MessageId"]))
            self.evidence["a message came again"] += one["Attributes"]["ApproximateReceiveCount"] != "1"
        self.evidence["a receive had several messages of a group"] += len(holds) < len(received)
        self.history.holds.extend(holds.values())
        return received, holds

    def give_up(self, holds):
        for hold in holds:
            hold.until = min(hold.until, time.monotonic())

    def delete(self, received):
        batch = entries(*({"ReceiptHandle": handle} for _, handle in received))
        asked_at = time.monotonic()
        answer = attempt(random.choice(self.patient).delete_message_batch, Entries=batch) or {}
        answered_at = time.monotonic()
        confirmed = {int(entry["Id"]) for entry in answer.get("Successful", [])}
        refused = {int(entry["Id"]) for entry in answer.get("Failed", []) if entry["SenderFault"]}
        self.evidence["an old handle was refused"] += len(refused)
        for place, (message, _) in enumerate(received):
            if place not in refused:
                self.history.deletes.append(Delete(message, asked_at, answered_at if place in confirmed else math.inf))
                self.finished.add(message)


@pytest.mark.timeout(0)
def test_each_group_keeps_its_order_and_one_holder(new_cluster):
    workload = Workload(new_cluster(3))
    try:
        workload.run()
    finally:
        # They may explain a stall, though messages that are still queued then count as lost.
        violations = workload.history.violations()
        print(f"{len(workload.history.confirmed)} confirmed; violations: {violations}")
        print(*(f"{count:7} times {what}" for what, count in sorted(workload.evidence.items())), sep="\n")
    assert violations == {}
    assert set(+workload.evidence) >= EVIDENCE, "void: too little happened"
