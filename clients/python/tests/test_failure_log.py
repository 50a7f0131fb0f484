"""The line of a failure, with and without a fate in the cluster's answer."""

import pytest
from ticketrail.engine import failures
from ticketrail.engine.job import Job, Settlement
from ticketrail.v1 import consumer_service_pb2 as consuming
from worker_probes import lines

NACK, REJECT = Settlement(consuming.SETTLE_KIND_NACK, "no gas"), Settlement(consuming.SETTLE_KIND_REJECT, "no gas")


def fail(log: failures.FailureLog, id: int, settlement: Settlement) -> Job:
    job = Job("orders", consuming.Delivery(message_id=id, delivery_count=2, receipt=b"%d" % id), id, 0)
    job.settlement, job.ended_at = settlement, id
    log.add(job, None)
    return job


def test_a_fate_is_found_by_delivery_id_or_by_receipt(caplog: pytest.LogCaptureFixture) -> None:
    log, answer = failures.FailureLog("`orders`"), consuming.ConsumeSettled()
    jobs = [fail(log, 1, NACK), fail(log, 2, NACK), fail(log, 3, REJECT)]
    jobs[2].id = 0
    retried = consuming.Fate(kind=consuming.FATE_KIND_RETRIED, max_deliveries=5)
    retried.retry_delay.FromMilliseconds(870)
    answer.fates.add(first_delivery_id=1, last_delivery_id=2, fate=retried)
    answer.fates.add(receipt=b"3", fate=consuming.Fate(kind=consuming.FATE_KIND_HELD))
    log.write_answered(answer, [jobs])
    log.close()
    assert lines(caplog) == [
        "message 1 of `orders` failed (try 2 of 5, again in 0.87 s): no gas",
        "message 2 of `orders` failed (try 2 of 5, again in 0.87 s): no gas",
        "message 3 of `orders` is rejected and parked, so its ordering key is blocked: no gas",
    ]


def test_a_failure_is_logged_without_a_fate_and_without_an_answer(caplog: pytest.LogCaptureFixture) -> None:
    log = failures.FailureLog("`orders`")
    jobs = [fail(log, 1, REJECT), fail(log, 2, NACK), fail(log, 3, NACK)]
    log.write_answered(consuming.ConsumeSettled(), [jobs[:1]])
    assert lines(caplog) == ["message 1 of `orders` is rejected: no gas"]
    log.write_overdue(2.5 + failures.ANSWER_WITHIN_S)
    assert lines(caplog)[1:] == ["message 2 of `orders` failed (try 2): no gas"]
    log.close()
    assert lines(caplog)[2:] == ["message 3 of `orders` failed (try 2): no gas"]
