"""The same random steps go to us and to RabbitMQ. Answers, deliveries and the queues' contents must be the same.

TICKETRAIL_TEST_SEED repeats a run. With `--rabbitmq` both sides are RabbitMQ, which shows that no race decides a step.
"""

import itertools
import os
import random
import time
from typing import NamedTuple

import pytest
from permitted import Referee, comparable, ends_round, queues_differ
from random_steps import CLIENTS, FULL, QUEUES, VERBS, Dice, Step
from sides import Side
from support import PATIENCE_S, wait_for

pytestmark = pytest.mark.slow

SEED = os.environ.get("TICKETRAIL_TEST_SEED") or str(random.randrange(1 << 32))
STEPS_PER_ROUND = 60
# A long run is void unless it has compared each of these.
CASES = (
    "body",
    "redelivered",
    "rejected",
    "maxlen",
    "delivery_limit",
    "'CC'",
    "Basic.Nack",
    "Basic.Return",
    "Channel.Close",
)
SHORTENING_S = 60
# A shorter story that is wrong by chance does less harm than a wrong verdict.
PATIENCE_WHILE_SHORTENING_S = 0.3


class Difference(NamedTuple):
    steps: list[Step]
    story: list[str]


def at_rest(side):
    """What the side shows once another write changes nothing."""
    seen = side.look()
    while (again := side.look()) != seen:
        seen = again
    return comparable(seen)


def draw_round(name):
    rounds = (list(Dice(f"{name}/{attempt}").round(STEPS_PER_ROUND)) for attempt in itertools.count())
    return next(steps for steps in rounds if not queues_differ(steps))


def names(step, word):
    return word in (step.verb, step.arguments.get("queue"), step.verb != "declare" and step.client)


def told(name, ours, theirs):
    """Lines about a difference. Of messages, they show the bodies, or else the fields that differ."""
    if ours == theirs:
        return []
    if name.startswith("messages"):
        bodies = [[message["body"] for message in messages] for messages in (ours, theirs)]
        if bodies[0] != bodies[1]:
            ours, theirs = bodies
        else:
            ours, theirs = next(pair for pair in zip(ours, theirs, strict=True) if pair[0] != pair[1])
            return [
                line
                for key in ours | theirs
                for line in told(f"{key} of {ours['body']}", ours.get(key), theirs.get(key))
            ]
    return [name, f"  we:       {ours}", f"  RabbitMQ: {theirs}"]


class Brokers:
    def __init__(self, ours, theirs):
        """Each is a server and a virtual host."""
        self.ours, self.theirs = ours, theirs
        self.seen = set()

    def play(self, steps, patience_s=PATIENCE_S):
        """The first difference, if there is one. A round that crashes a queue of RabbitMQ decides nothing."""
        before = self.crashes()
        try:
            difference = self.first_difference(steps, patience_s)
        except AssertionError as error:
            # RabbitMQ tells its client before its log.
            if "has crashed" in str(error):
                wait_for(lambda: self.crashes() > before)
            if self.crashes() == before:
                raise
        if self.crashes() == before:
            return difference
        print("a queue of RabbitMQ has crashed")
        # The end of an empty round deletes what this one has left.
        return self.first_difference([], patience_s)

    def crashes(self):
        return self.theirs[0].log().count("Reason for termination")

    def first_difference(self, steps, patience_s):
        taken, story = [], []
        with Side(*self.ours) as ours, Side(*self.theirs) as theirs:
            referee = Referee(theirs)
            for step in steps:
                if not (referee.admits(step) and (words := theirs.take(step))):
                    continue
                ours.take(step)
                taken.append(step)
                story.append(words)
                if ends_round(step, ours, theirs):
                    break
                if lines := self.compare(ours, theirs, patience_s):
                    return Difference(taken, story + lines)
                referee.note_deliveries()
        return None

    def compare(self, ours, theirs, patience_s):
        """Lines about what still differs when the patience ends."""
        deadline = time.monotonic() + patience_s
        while (expected := at_rest(theirs)) != (seen := at_rest(ours)) and time.monotonic() < deadline:
            pass
        self.seen.update(word for word in CASES if word in str(seen))
        return [line for name in expected | seen for line in told(name, seen.get(name), expected.get(name))]

    def shorten(self, difference):
        """Leaves out steps, and then arguments of queues, as long as a difference remains."""
        deadline = time.monotonic() + SHORTENING_S

        def attempt(steps):
            nonlocal difference
            if time.monotonic() < deadline and not queues_differ(steps):
                difference = self.play(steps, PATIENCE_WHILE_SHORTENING_S) or difference

        for word in (*reversed(QUEUES), FULL, *CLIENTS, *reversed(VERBS)):
            rest = [step for step in difference.steps if not names(step, word)]
            if len(rest) < len(difference.steps) and rest[-1:] == difference.steps[-1:]:
                attempt(rest)
        for size in (4, 1):
            for end in range(len(difference.steps) - 1, 0, -size):
                if end < len(steps := difference.steps):
                    attempt(steps[: max(0, end - size)] + steps[end:])
        for place, (client, verb, declaration) in enumerate(difference.steps):
            for name in sorted(declaration["arguments"].keys() - {"x-queue-type"}) if verb == "declare" else ():
                steps = list(difference.steps)
                rest = {key: value for key, value in steps[place].arguments["arguments"].items() if key != name}
                steps[place] = Step(client, verb, declaration | {"arguments": rest})
                attempt(steps)
        return difference


@pytest.fixture
def brokers(node, vhost, rabbitmq):
    rabbitmq.create_vhost(f"{vhost}-expected")
    return Brokers((node, vhost), (rabbitmq, f"{vhost}-expected"))


@pytest.mark.timeout(3600)
@pytest.mark.parametrize("rounds", [pytest.param(6, id="short"), pytest.param(300, id="long")])
def test_we_answer_as_rabbitmq_does(brokers, rounds):
    print(f"TICKETRAIL_TEST_SEED={SEED}")
    for number in range(rounds):
        print(f"round {number}")
        if difference := brokers.play(draw_round(f"{SEED}/{number}")):
            story = brokers.shorten(difference).story
            pytest.fail("\n".join([f"TICKETRAIL_TEST_SEED={SEED}, round {number}", *story]), pytrace=False)
    assert set(CASES if rounds >= 100 else CASES[:1]) <= brokers.seen, f"void: only {brokers.seen}"
