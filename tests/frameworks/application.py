"""One application in each framework: application.py FRAMEWORK URL JOURNAL produce|work

A job sends a smaller result, which is a job too. Both frameworks wait for confirms, and acknowledge late.
The journal gets a line when a message is `sent`, `refused` with an error for its sender, or `done`.
"""

import contextlib
import itertools
import logging
import sys
import time
from collections.abc import Callable
from typing import NamedTuple

from loopback import redirect_connections

QUEUES = ("jobs", "results")
JOB_BYTES = 4_000
JOBS_PER_SECOND = 8
CONCURRENCY = 2
SQS_OPTIONS = {
    "is_secure": False,
    "region": "us-east-1",
    "wait_time_seconds": 1,
    "polling_interval": 0,
    # A receive whose answer dies with its node hides its messages for this long.
    "visibility_timeout": 5,
    "client-config": {"retries": {"mode": "standard"}},
}


class Framework(NamedTuple):
    # It takes a queue, and the arguments of `handle`.
    send: Callable[[str, str, str], object]
    work: Callable[[], object]


def with_dramatiq(url: str) -> Framework:
    import dramatiq
    from dramatiq.brokers.rabbitmq import RabbitmqBroker

    broker = RabbitmqBroker(url=url, confirm_delivery=True)
    dramatiq.set_broker(broker)
    actors = {queue: dramatiq.actor(handle, actor_name=queue, queue_name=queue, min_backoff=500) for queue in QUEUES}

    def work() -> None:
        logging.basicConfig(level=logging.INFO)
        logging.getLogger("pika").setLevel(logging.CRITICAL)
        worker = dramatiq.Worker(broker, worker_threads=CONCURRENCY)
        worker.start()
        for thread in worker.workers:
            thread.join()

    return Framework(lambda queue, *arguments: actors[queue].send(*arguments), work)


def with_celery(url: str) -> Framework:
    import celery

    is_sqs = url.startswith("sqs:")
    app = celery.Celery(broker=url)
    app.conf.update(task_acks_late=True, broker_transport_options=SQS_OPTIONS if is_sqs else {"confirm_publish": True})
    if is_sqs:
        # It waits a second at an empty queue before it asks the other one again.
        app.conf.worker_prefetch_multiplier = 10
    task = app.task(handle, name="handle")

    def work() -> None:
        # Over SQS, the event loop needs pycurl, whose sockets the fence cannot guard.
        loop = {"use_eventloop": False} if is_sqs else {}
        app.Worker(queues=QUEUES, concurrency=CONCURRENCY, loglevel="INFO", **loop).start()

    return Framework(lambda queue, *arguments: task.apply_async(arguments, queue=queue), work)


def handle(name: str, padding: str) -> None:
    if padding:
        send("results", name.replace("job", "result"), "")
    note("done", name)


def send(queue: str, name: str, padding: str) -> None:
    try:
        framework.send(queue, name, padding)
    except Exception:
        note("refused", name)
        raise
    note("sent", name)


def note(event: str, name: str) -> None:
    with open(journal, "a") as file:
        file.write(f"{event} {name}\n")


def produce() -> None:
    for number in itertools.count():
        with contextlib.suppress(Exception):
            send("jobs", f"job-{number}", "." * JOB_BYTES)
        time.sleep(1 / JOBS_PER_SECOND)


if __name__ == "__main__":
    redirect_connections(lambda port: port)
    kind, url, journal, role = sys.argv[1:]
    framework = {"dramatiq": with_dramatiq, "celery": with_celery}[kind](url)
    {"produce": produce, "work": framework.work}[role]()
