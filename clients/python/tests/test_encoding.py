"""The values that people pass as bodies and results."""

import enum
import json
import uuid
from collections import namedtuple
from dataclasses import dataclass
from datetime import date, datetime, time, timedelta, timezone
from decimal import Decimal
from fractions import Fraction

import pytest
import ticketrail
from conftest import PATIENCE_S
from ticketrail import Cluster, ReceivedMessage

DIGITS = "0.10000000000000000000000000000000000010"
Size = enum.Enum("Size", {"LARGE": "l"})
Floor = enum.IntEnum("Floor", {"FIRST": 1})


@dataclass
class Order:
    francs: Decimal
    extra: object = None


def text_of(body, **options):
    return ReceivedMessage.for_test(body, **options).text()


def as_pair(value):
    if isinstance(value, Fraction):
        return value.numerator, Decimal(value.denominator)
    raise TypeError


@pytest.mark.parametrize(
    ("value", "text"),
    [
        (Decimal(DIGITS), f'"{DIGITS}"'),
        (date(2030, 1, 2), '"2030-01-02"'),
        (time(8, 30), '"08:30:00"'),
        (datetime(2030, 1, 2, 3, tzinfo=timezone.utc), '"2030-01-02T03:00:00+00:00"'),
        (uuid.UUID(int=7), '"00000000-0000-0000-0000-000000000007"'),
        (Size.LARGE, '"l"'),
        (Floor.FIRST, "1"),
        ({"c", "a", "b"}, '["a","b","c"]'),
        (frozenset([1, "a"]), '["a",1]'),
        (Order(Decimal("4.10"), [Order(Decimal(1))]), '{"francs":"4.10","extra":[{"francs":"1","extra":null}]}'),
        ({date(2030, 1, 2): 1, Size.LARGE: 2}, '{"2030-01-02":1,"l":2}'),
    ],
)
def test_a_value_is_a_body_or_a_part_of_one(value, text):
    assert text_of(value) == text
    assert text_of({"in": [value]}) == f'{{"in":[{text}]}}'


def test_plain_values_have_the_same_bytes_beside_others():
    plain = [{1: "ü", None: 1e100, False: (Floor.FIRST,), 0.5: namedtuple("Pair", "a b")(1, True)}]
    text = json.dumps(plain, ensure_ascii=False, separators=(",", ":"))
    assert text_of(plain) == text
    assert text_of([plain, Decimal(1)]) == f'[{text},"1"]'


@pytest.mark.parametrize("module", ["pydantic", "pydantic.v1"])
def test_a_model_of_pydantic_can_be_read_back(module):
    pydantic = pytest.importorskip(module)

    class Invoice(pydantic.BaseModel):
        francs: Decimal = pydantic.Field(alias="CHF")
        due: date
        grace: timedelta
        extra: object = None

    invoice = Invoice(CHF=Decimal(DIGITS), due=date(2030, 1, 2), grace=timedelta(days=1))
    assert json.loads(text_of(invoice))["CHF"] == DIGITS
    assert Invoice(**json.loads(text_of(Order(Decimal(1), invoice)))["extra"]) == invoice
    invoice.extra = unknown = object()
    with pytest.raises(TypeError, match="give an `encoder`"):
        text_of(invoice)
    assert '"extra":"own"' in text_of(invoice, encoder=lambda value: "own" if value is unknown else str(value))


def test_what_cannot_be_written_is_named():
    with pytest.raises(TypeError, match="a value of type complex: convert that value first, or give an `encoder`"):
        text_of(Order(Decimal(1), 1j), encoder=as_pair)
    with pytest.raises(ValueError, match="two keys"):
        text_of({Decimal(1): 1, "1": 2})
    loop = Order(Decimal(1))
    loop.extra = loop
    with pytest.raises(ValueError, match="contains itself"):
        text_of(loop)
    with pytest.raises(TypeError, match="`encoder` is not a function"):
        Cluster(encoder=json.JSONEncoder)


def test_the_encoder_of_a_cluster_serves_all_its_calls(endpoints, new_queue, new_name):
    first, second, third = new_queue(), new_queue(keep_results=600), Fraction(1, 3)
    with Cluster(endpoints, timeout=PATIENCE_S, encoder=as_pair) as cluster:
        cluster.publish(first, third)
        cluster.producer(new_name()).publish(first, third)
        with cluster.transform(first, lambda message: ticketrail.to_queue(second, [message.json(), third])) as worker:
            worker.wait_until_idle(PATIENCE_S)
        ids = [message.id for message in cluster.peek(second)]
        with cluster.work(second, lambda message: [*message.json(), third]):
            assert [cluster.wait_for(second, id).result for id in ids] == 2 * [3 * [[1, "3"]]]
