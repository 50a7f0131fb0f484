"""Gives up on handlers that hang: after `job_timeout`, or when an operator has ended their leases."""

from ticketrail.addresses import log
from ticketrail.engine.job import RELEASE
from ticketrail.engine.runner import Runner
from ticketrail.received import is_handled
from ticketrail.stored import title

HUNG_MAX = 100
REVOKED_GRACE_S = 2  # `lease end` also hits handlers that are about to finish


class TooManyHang(TimeoutError):
    """So many handlers hang that only a new process helps."""


def fail_overdue(runner: Runner, job_timeout_s: float, now: float) -> None:
    """Fails the messages whose handlers have run for too long. Raises `TooManyHang` when these pile up."""
    for job in runner.leases.running.copy():
        if now > job.began_at + job_timeout_s and not is_handled(job.message):
            runner.fail_unfinished(
                job, TimeoutError(f"the handler still runs after its `job_timeout` of {job_timeout_s:g} s")
            )
    if sum(not job.revoked_at for job in runner.abandoned.copy()) >= HUNG_MAX:
        name = title(runner.leases.queue, runner.leases.group)
        raise TooManyHang(f"{HUNG_MAX} handlers of {name} still run after their `job_timeout`: start the program again")


def release_revoked(runner: Runner, now: float) -> None:
    """Frees the message, the key and the place of each handler that runs on after its lease was taken away."""
    for job in runner.leases.running.copy():
        if job.revoked_at and now > job.revoked_at + REVOKED_GRACE_S and runner.settle_unfinished(job, RELEASE, None):
            text = "the lease of message %d of %s was ended, and its handler still runs: the worker abandons it"
            log.warning(text, job.message.id, title(runner.leases.queue, runner.leases.group))
