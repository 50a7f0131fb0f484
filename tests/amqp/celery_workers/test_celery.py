"""Two Celery workers on three queues. Results, events and remote control go through the broker, too."""

import contextlib
import os
import signal
import subprocess
import sys
import time

import pytest
import tasks
from celery import chain, group
from support import PATIENCE_S, wait_for

NAMES = {"one@tests", "two@tests"}
DAY_S = 86_400

pytestmark = [pytest.mark.slow, pytest.mark.usefixtures("workers")]


def test_a_group():
    sums = group(tasks.add.s(number, number) for number in range(50))()
    assert sums.get(PATIENCE_S) == list(range(0, 100, 2))


def test_a_chain_passes_through_all_queues():
    steps = chain(tasks.add.s(10).set(queue=queue) for queue in tasks.QUEUES)
    assert steps.delay(1).get(PATIENCE_S) == 31


def test_retries():
    assert tasks.fail_twice.delay().get(PATIENCE_S) == 2


def test_inspect(app):
    inspect = app.control.inspect(timeout=PATIENCE_S, limit=len(NAMES))
    assert inspect.ping() == dict.fromkeys(NAMES, {"ok": "pong"})
    served = {name: {queue["name"] for queue in queues} for name, queues in inspect.active_queues().items()}
    assert served == dict.fromkeys(NAMES, set(tasks.QUEUES))


@pytest.mark.parametrize("queue", tasks.QUEUES)
def test_both_workers_share_a_queue(queue):
    results = [tasks.worker_name.apply_async(queue=queue) for _ in range(6)]
    assert {result.get(PATIENCE_S) for result in results} == NAMES


def test_a_countdown_is_kept():
    sent = time.time()
    ran = tasks.now.apply_async(countdown=20).get(20 + PATIENCE_S)
    assert 20 <= ran - sent < 25


def test_countdowns_of_a_day_hold_up_no_other_task(app):
    prefetch = len(NAMES) * tasks.PROCESSES * app.conf.worker_prefetch_multiplier
    waiting = [tasks.now.apply_async(countdown=DAY_S) for _ in range(3 * prefetch)]
    assert tasks.add.delay(1, 2).get(PATIENCE_S) == 3
    assert not any(result.ready() for result in waiting)


def test_the_other_worker_takes_over_from_one_that_is_killed(workers, tmp_path):
    result = tasks.hang_once.delay(str(tmp_path))
    busy = wait_for(lambda: next(tmp_path.iterdir(), None)).name
    workers[busy].kill()
    assert {result.get(PATIENCE_S)} == NAMES - {busy}
    workers[busy].start()


class Worker:
    def __init__(self, url, queue_type, name, folder):
        self.command = [sys.executable, tasks.__file__, url, queue_type, name]
        self.log = folder / name

    def start(self):
        with self.log.open("w") as log:
            self.process = subprocess.Popen(self.command, stdout=log, stderr=log, start_new_session=True)
        wait_for(lambda: " ready." in self.healthy_log(), within=3 * PATIENCE_S)

    def healthy_log(self):
        """Celery hides most of a broker's errors by connecting again, but it logs them."""
        text = self.log.read_text()
        assert not any(word in text for word in ("Traceback", "ERROR", "Failed")), text
        return text

    def kill(self):
        with contextlib.suppress(ProcessLookupError):
            os.killpg(self.process.pid, signal.SIGKILL)
        self.process.wait()


@pytest.fixture(scope="module", params=["classic", "quorum"])
def queue_type(request):
    return request.param


@pytest.fixture(scope="module")
def app(broker, node, queue_type):
    vhost = f"celery-{queue_type}"
    broker.create_vhost(vhost)
    with tasks.application(node.url(vhost), queue_type) as app:
        yield app


@pytest.fixture(scope="module")
def started_workers(app, queue_type, tmp_path_factory):
    folder = tmp_path_factory.mktemp(queue_type)
    workers = {name: Worker(app.conf.broker_url, queue_type, name, folder) for name in NAMES}
    with contextlib.ExitStack() as started:
        for worker in workers.values():
            started.callback(worker.kill)
            worker.start()
        yield workers


@pytest.fixture
def workers(started_workers):
    yield started_workers
    for worker in started_workers.values():
        worker.healthy_log()
