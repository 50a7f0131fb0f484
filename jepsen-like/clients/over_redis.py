"""redis-py, without its retries, which would store an entry twice. An ack names its message, whoever holds that."""

import functools
import random
import time
from collections.abc import Callable
from typing import Any

import history
import redis
import tester
from history import Delivery, Item, Settlement
from redis.backoff import NoBackoff
from redis.exceptions import ExecAbortError, OutOfMemoryError
from redis.retry import Retry
from tester import TIMEOUT_S, Client, Node

NO_EFFECT = (OutOfMemoryError, ExecAbortError)
# `LOADING` is a ConnectionError.
EXCUSED = (redis.ConnectionError, redis.TimeoutError, *NO_EFFECT)
GROUP = "workers"
BATCH = 10
ABANDONED_AFTER_S = 2


def create(stream: str) -> None:
    def create_group(_: Client, node: Node) -> None:
        with connect(node) as r:
            try:
                r.xgroup_create(stream, GROUP, "0", mkstream=True)
            except redis.ResponseError as error:
                if "BUSYGROUP" not in str(error):
                    raise

    tester.once(create_group, EXCUSED)


def add(stream: str, retained: str) -> None:
    def command(pipeline: Any, text: str) -> None:
        pipeline.xadd(stream, {"body": text}, maxlen=int(retained))

    tester.run([functools.partial(produce, stream, command)] * 2, tester.is_producing, EXCUSED)


def push(jobs: str) -> None:
    def command(pipeline: Any, text: str) -> None:
        pipeline.lpush(jobs, text)

    tester.run([functools.partial(produce, jobs, command)] * 2, tester.is_producing, EXCUSED)


def consume(stream: str) -> None:
    tester.run([functools.partial(read_in_group, stream)] * 3, tester.is_running, EXCUSED)


def work(jobs: str, results: str = "") -> None:
    queue = ReliableQueue(jobs, results)
    tester.run([queue.work] * 3 + [queue.reap], tester.is_running, EXCUSED)


def connect(node: Node) -> Any:
    timeouts = {"socket_timeout": TIMEOUT_S, "socket_connect_timeout": TIMEOUT_S}
    options = {"retry": Retry(NoBackoff(), 0), "decode_responses": True, "encoding_errors": "replace", **timeouts}
    return redis.Redis(node.host, node.redis_port, ssl=True, ssl_ca_certs=tester.CA, **options)


def place(entry_id: str) -> int:
    """One number that keeps the order of ids."""
    milliseconds, sequence = map(int, entry_id.split("-"))
    return milliseconds << 20 | sequence


def note_answer(item: Item, answer: object) -> None:
    if isinstance(answer, NO_EFFECT):
        item["refused"] = True
    elif isinstance(answer, Exception):
        raise answer
    elif isinstance(answer, str):
        item["id"] = place(answer)


def produce(queue: str, command: Callable[[Any, str], None], client: Client, node: Node) -> None:
    """Half of the batches are a `MULTI`, and the others a pipeline, whose commands stand alone."""
    with connect(node) as r:
        while tester.pace(0.6):
            items, is_multi = tester.new_items(queue, sender=client.number), random.random() < 0.5
            pipeline = r.pipeline(is_multi)
            for item in items:
                command(pipeline, history.body(item["value"]))
            calls = [items] if is_multi else [[item] for item in items]
            with client.call(*map(history.publish, calls), no_effect=NO_EFFECT if is_multi else ()):
                for item, answer in zip(items, pipeline.execute(raise_on_error=False), strict=True):
                    note_answer(item, answer)


def delivery(text: str, is_first: bool, **fields: object) -> Delivery:
    count = 1 if is_first else 2
    return {"value": history.value_of(text), "first": is_first, "count": count, "lease": tester.unique(), **fields}


def acks(queue: str, deliveries: list[Delivery]) -> list[Settlement]:
    return [history.settlement(queue, one) | {"lease": tester.unique()} for one in deliveries]


def note_removals(settlements: list[Settlement], counts: list[object]) -> None:
    for settlement, count in zip(settlements, counts, strict=True):
        if isinstance(count, Exception):
            raise count
        settlement["refused"] = count == 0


def read_in_group(stream: str, client: Client, node: Node) -> None:
    """A worker that dies never comes back under its name. The others claim its entries."""
    queue, name, cursor = f"{stream}/{GROUP}", f"worker-{client.number}", "0-0"
    with connect(node) as r:
        while tester.is_running():
            deliveries: list[Delivery] = []
            with client.call(history.receive(queue, deliveries)):
                cursor, claimed, _ = r.xautoclaim(stream, GROUP, name, ABANDONED_AFTER_S * 1000, cursor, 2 * BATCH)
                new = claimed or dict(r.xreadgroup(GROUP, name, {stream: ">"}, 2 * BATCH, block=300)).get(stream, [])
                for entry_id, fields in new:
                    deliveries.append(delivery(fields["body"], not claimed, id=place(entry_id), offset=place(entry_id)))
            if not deliveries:
                continue
            tester.pace(0.1)
            if tester.gives_up(0.05):
                return
            settlements, pipeline = acks(queue, deliveries), r.pipeline()
            for entry_id, _ in new:
                pipeline.xack(stream, GROUP, entry_id)
            with client.call(history.settle(settlements)):
                note_removals(settlements, pipeline.execute())


class ReliableQueue:
    """Redis's pattern of that name: a job stays in a second list until a `MULTI` removes it and pushes its result."""

    def __init__(self, jobs: str, results: str) -> None:
        self.jobs, self.working, self.results = jobs, f"{jobs}-working", results

    def work(self, client: Client, node: Node) -> None:
        with connect(node) as r:
            while tester.is_running():
                pipeline = r.pipeline(False).blmove(self.jobs, self.working, 0.3, "RIGHT", "LEFT")
                for _ in range(BATCH - 1):
                    pipeline.lmove(self.jobs, self.working, "RIGHT", "LEFT")
                deliveries: list[Delivery] = []
                with client.call(history.receive(self.jobs, deliveries)):
                    texts = [text for text in pipeline.execute() if text is not None]
                    deliveries.extend(delivery(text, is_first=True) for text in texts)
                tester.pace(0.1)
                if texts and tester.gives_up(0.05):
                    return
                self._finish(client, r, texts, deliveries)

    def reap(self, client: Client, node: Node) -> None:
        """Works on the jobs that have stayed in the working list from one look to the next."""
        with connect(node) as r:
            before: set[str] = set()
            while tester.is_running():
                deliveries: list[Delivery] = []
                with client.call(history.receive(self.jobs, deliveries)):
                    found = r.lrange(self.working, -10 * BATCH, -1)
                    texts = [text for text in found if text in before]
                    deliveries.extend(delivery(text, is_first=False) for text in texts)
                self._finish(client, r, texts, deliveries)
                before = set(found)
                time.sleep(ABANDONED_AFTER_S)

    def _finish(self, client: Client, r: Any, texts: list[str], deliveries: list[Delivery]) -> None:
        for text, ack in zip(texts, acks(self.jobs, deliveries), strict=True):
            multi, items = r.pipeline().lrem(self.working, 1, text), []
            if self.results:
                items.append(tester.new_item(self.results))
                multi.lpush(self.results, history.body(items[0]["value"]))
            with client.call(history.publish(items, [ack]) if items else history.settle([ack]), no_effect=NO_EFFECT):
                removed, *pushed = multi.execute(raise_on_error=False)
                note_removals([ack], [removed])
                for item, answer in zip(items, pushed, strict=True):
                    note_answer(item, answer)
