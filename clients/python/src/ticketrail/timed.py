"""`job_timeout`: gives each call of a handler a longest time."""

from ticketrail.engine.runner import Runner
from ticketrail.received import is_handled
from ticketrail.stored import title

HUNG_MAX = 100


class TooManyHang(TimeoutError):
    """So many handlers hang that only a new process helps."""


def fail_overdue(runner: Runner, job_timeout_s: float, now: float) -> None:
    """Fails the messages whose handlers have run for too long. Raises `TooManyHang` when these pile up."""
    for job in runner.leases.running.copy():
        if now > job.began_at + job_timeout_s and not is_handled(job.message):
            runner.fail_unfinished(
                job, TimeoutError(f"the handler still runs after its `job_timeout` of {job_timeout_s:g} s")
            )
    if len(runner.abandoned) >= HUNG_MAX:
        name = title(runner.leases.queue, runner.leases.group)
        raise TooManyHang(f"{HUNG_MAX} handlers of {name} still run after their `job_timeout`: start the program again")
