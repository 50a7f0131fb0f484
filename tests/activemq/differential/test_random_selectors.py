"""Random selectors pass the same messages as with ActiveMQ's evaluator. TICKETRAIL_TEST_SEED chooses others."""

import os
import random

import pytest
from jms import activemq, take
from jpype import JInt, JLong

SEED = int(os.environ.get("TICKETRAIL_TEST_SEED", "0"))
# ActiveMQ throws if it must negate a byte, or compare a float with a double.
NUMBERS = [JInt(0), JInt(1), JInt(-3), JInt(2), JLong(1), JLong(2**40), 1.0, 2.5, 0.5]
TEXTS = ["", "a", "ab", "a_b", "A", "1", "10", "it's", "50%", "true"]
VALUES = {"n": NUMBERS, "m": NUMBERS, "s": TEXTS, "t": TEXTS, "b": [True, False], "any": [*NUMBERS, *TEXTS, True]}
PATTERNS = ["'a%'", "'_'", "'%b'", "'%'", "'a!_b' ESCAPE '!'", "'%!%' ESCAPE '!'", "''", "'a.'"]


def literal(rng):
    return "'{}'".format(rng.choice(TEXTS).replace("'", "''"))


def number(rng, depth):
    if depth and rng.random() < 0.4:
        # No product may be -0.0, which is less than 0 for ActiveMQ.
        return f"({number(rng, depth - 1)} {rng.choice(['+', '-', '* 2 +'])} {number(rng, depth - 1)})"
    return rng.choice(["n", "m", "-n", "JMSPriority", "missing", "0", "1", "2", "2.5", "1e1", "-3"])


def condition(rng, depth):
    negated, text = rng.choice(["", "NOT "]), rng.choice(["s", "t", "JMSType", "JMSCorrelationID", "missing"])
    if depth and rng.random() < 0.6:
        return f"({negated}({condition(rng, depth - 1)} {rng.choice(['AND', 'OR'])} {condition(rng, depth - 1)}))"
    return rng.choice(
        [
            f"{number(rng, 2)} {rng.choice(['=', '<>', '<', '<=', '>', '>='])} {number(rng, 1)}",
            f"{number(rng, 1)} {negated}BETWEEN {number(rng, 0)} AND {number(rng, 0)}",
            f"{text} {rng.choice(['=', '<>'])} {rng.choice([literal(rng), 's'])}",
            f"{text} {negated}IN ({literal(rng)}, {literal(rng)})",
            f"{text} {negated}LIKE {rng.choice(PATTERNS)}",
            f"{rng.choice([*VALUES, text])} IS {negated}NULL",
            f"any {rng.choice(['=', '<>'])} {rng.choice(['1', '2.5', literal(rng), 'TRUE'])}",
            rng.choice(["b", "b = TRUE", "b <> FALSE", "JMSDeliveryMode = 'PERSISTENT'"]),
        ]
    )


def messages(rng, program, *destinations):
    for body in map(str, range(30)):
        chosen = {name: rng.choice(values) for name, values in VALUES.items() if rng.random() < 0.8}
        message = program.text(body, **chosen, last=body == "29")
        message.setJMSType(rng.choice([None, *TEXTS[1:]]))
        message.setJMSCorrelationID(rng.choice([None, *TEXTS[1:]]))
        mode, priority = rng.choice([1, 2]), rng.randrange(10)
        for to in destinations:
            program.producer.send(to, message, mode, priority, 0)
        (context := activemq.filter.MessageEvaluationContext()).setMessageReference(message)
        yield body, context


@pytest.mark.differs
@pytest.mark.parametrize("round", [0, *(pytest.param(one, marks=pytest.mark.slow) for one in range(1, 20))])
def test_random_selectors(program, queue, topic, round):
    rng = random.Random(SEED * 1000 + round)
    selectors = [f"last OR {condition(rng, 2)}" for _ in range(200)]
    # A subscriber's selector is judged by the state machine, and a browser's by the node.
    subscribers = [program.consumer(topic, selector) for selector in selectors[:40]]
    sent, different = list(messages(rng, program, queue, topic)), []
    for selector in selectors:
        parsed = activemq.selector.SelectorParser.parse(selector)
        expected, browsed = [body for body, it in sent if parsed.matches(it)], program.browse(queue, selector)
        if browsed != expected:
            odd = next(it for body, it in sent if (body in browsed) != (body in expected))
            different.append(f"{selector}: {parsed.matches(odd)} for {odd.getMessage().getProperties()}")
        if subscribers:
            assert take(subscribers.pop(0), len(browsed)) == browsed, selector
    assert not different, "\n".join(sorted(different, key=len))
