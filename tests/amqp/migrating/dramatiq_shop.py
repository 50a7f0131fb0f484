"""An application that knows nothing of Ticketrail. `dramatiq dramatiq_shop` is its worker, and this file its producer.

It reads BROKER_URL. The file `journal` gets a line when a job is `sent` or `done`. Jobs are slow while `slow` exists.
"""

import itertools
import os
import time
from pathlib import Path

import dramatiq
from dramatiq.brokers.rabbitmq import RabbitmqBroker
from dramatiq.middleware import CurrentMessage

# The kinds of jobs, with their delays. A job waits in `jobs.DQ` for its delay or its retry, and fails into `jobs.XQ`.
DELAYS_MS = {"plain": None, "delayed": 2_000, "retried": None, "failing": None, "tomorrow": 86_400_000}
JOBS_PER_SECOND = 20

broker = RabbitmqBroker(url=os.environ["BROKER_URL"], confirm_delivery=True)
broker.add_middleware(CurrentMessage())
dramatiq.set_broker(broker)


@dramatiq.actor(queue_name="jobs", max_retries=1, min_backoff=200)
def work(name: str) -> None:
    if Path("slow").exists():
        time.sleep(0.5)
    is_retry = CurrentMessage.get_current_message().options.get("retries")
    if name.startswith("failing") or (name.startswith("retried") and not is_retry):
        raise RuntimeError(name)
    note("done", name)


def note(event: str, name: str) -> None:
    with open("journal", "a") as file:
        file.write(f"{event} {name}\n")


if __name__ == "__main__":
    for number, (kind, delay) in enumerate(itertools.cycle(DELAYS_MS.items())):
        name = f"{kind}-{os.getpid()}-{number}"
        work.send_with_options(args=(name,), delay=delay)
        note("sent", name)
        time.sleep(1 / JOBS_PER_SECOND)
