"""The Celery application of the tests. As a program it is a worker: tasks.py URL QUEUE_TYPE NAME"""

import signal
import sys
import time
from pathlib import Path

from celery import Celery, shared_task
from kombu import Exchange, Queue

QUEUES = ("celery", "images", "mail")
PROCESSES = 2


def application(url, queue_type):
    app = Celery("tasks", broker=url, backend="rpc://")
    if queue_type == "quorum":
        # As Celery's manual says. With a topic exchange, countdowns wait in a chain of 28 queues with TTLs.
        exchange, arguments = Exchange("tasks", "topic"), {"x-queue-type": "quorum"}
        app.conf.task_queues = [Queue(name, exchange, name, queue_arguments=arguments) for name in QUEUES]
        app.conf.broker_transport_options = {"confirm_publish": True}
    else:
        app.conf.task_queues = [Queue(name, Exchange(name), name) for name in QUEUES]
    return app


@shared_task(name="add")
def add(left, right):
    return left + right


@shared_task(name="now")
def now():
    return time.time()


@shared_task(name="worker_name", bind=True)
def worker_name(task):
    return task.request.hostname


@shared_task(name="fail_twice", bind=True)
def fail_twice(task):
    if task.request.retries < 2:
        raise task.retry(countdown=1)
    return task.request.retries


@shared_task(name="hang_once", bind=True, acks_late=True)
def hang_once(task, folder):
    """The first worker leaves a file with its name, and hangs."""
    if not task.request.delivery_info["redelivered"]:
        Path(folder, task.request.hostname).touch()
        signal.pause()
    return task.request.hostname


if __name__ == "__main__":
    url, queue_type, name = sys.argv[1:]
    options = [f"--hostname={name}", f"--concurrency={PROCESSES}", "--loglevel=info"]
    application(url, queue_type).worker_main(["worker", *options])
