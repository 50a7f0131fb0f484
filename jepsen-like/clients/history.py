"""The actions of the history, as `../checker/src/history.rs` defines them, and the bodies of `../src/grpc/body.rs`."""

from collections.abc import Sequence
from typing import Any

Action = dict[str, Any]
Item = dict[str, Any]
Delivery = dict[str, Any]
Settlement = dict[str, Any]
CORRUPT = 0


def body(value: int) -> str:
    return f"{value} " * (4000 if value % 31 == 0 else 2 + value % 30)


def value_of(text: str) -> int:
    first = text.partition(" ")[0]
    return int(first) if first.isdecimal() and body(int(first)) == text else CORRUPT


def publish(items: Sequence[Item], acks: Sequence[Settlement] = ()) -> Action:
    return {"publish": {"items": items, "acks": acks}}


def receive(queue: str, deliveries: Sequence[Delivery]) -> Action:
    return {"receive": {"queue": queue, "deliveries": deliveries}}


def settle(settlements: Sequence[Settlement]) -> Action:
    return {"settle": settlements}


def settlement(queue: str, delivery: Delivery, kind: str = "ack") -> Settlement:
    return {"queue": queue, "value": delivery["value"], "lease": delivery["lease"], "kind": kind}
