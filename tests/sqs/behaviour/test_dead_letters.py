"""Redrive policies, allow policies and move tasks."""

import json
import time

import aws
import pytest
from aws import refused
from queues import attribute, bodies, entries, outcomes
from support import objects, wait_for

pytestmark = aws.FORMS_ARE_SLOW


def redrive(target, receives=1):
    return {"deadLetterTargetArn": target.arn, "maxReceiveCount": receives}


def bury(queue, *bodies):
    """Sends messages, and lets each fail once."""
    queue.send_all(*bodies)
    while queue.receive(VisibilityTimeout=0):
        pass


def tasks(dead, **parameters):
    return dead.sqs.list_message_move_tasks(SourceArn=dead.arn, **parameters).get("Results", [])


def task_that_is(status, dead):
    return wait_for(lambda: next((task for task in tasks(dead) if task["Status"] == status), None))


@pytest.fixture
def dead(create):
    return create("dead")


@pytest.fixture
def jobs(create, dead):
    return create("jobs", RedrivePolicy=redrive(dead))


def test_a_message_becomes_a_dead_letter_after_its_last_receive(create, dead):
    jobs = create("jobs", RedrivePolicy=redrive(dead, 3))
    attributes = {"size": attribute("7", "Number.int")}
    sent = jobs.send("poison", MessageAttributes=attributes)
    for _ in range(3):
        assert dead.counts() == (0, 0, 0)
        jobs.hide(last := jobs.one(), 0)
    assert (jobs.receive(), jobs.counts()) == ([], (0, 0, 0))
    letter = dead.one()
    assert (letter["MessageId"], letter["Body"], letter["MessageAttributes"]) == (
        sent["MessageId"],
        "poison",
        attributes,
    )
    assert letter["Attributes"]["DeadLetterQueueSourceArn"] == jobs.arn
    assert letter["Attributes"]["SentTimestamp"] == last["Attributes"]["SentTimestamp"]


def test_the_last_receive_may_still_delete(jobs, dead):
    jobs.send()
    jobs.delete(jobs.one())
    assert jobs.counts() == dead.counts() == (0, 0, 0)


def test_each_receive_counts_once_in_the_dead_letter_queue_too(create, dead):
    jobs = create("jobs", RedrivePolicy=redrive(dead, 2))
    jobs.send()
    received = [queue.one(VisibilityTimeout=0) for queue in (jobs, jobs, dead, dead, dead)]
    assert [int(message["Attributes"]["ApproximateReceiveCount"]) for message in received] == [1, 2, 3, 4, 5]


def test_a_delete_after_the_last_timeout_leaves_no_dead_letter(jobs, dead):
    jobs.send()
    late = jobs.one(VisibilityTimeout=1)
    wait_for(lambda: dead.counts() == (1, 0, 0))
    jobs.delete(late, late)
    assert jobs.counts() == dead.counts() == (0, 0, 0)


def test_a_batch_deletes_its_dead_letters_behind_many_others(jobs, dead):
    jobs.send_all("a", "b")
    late = jobs.receive(VisibilityTimeout=0)
    bury(jobs, *range(300))
    handles = ({"ReceiptHandle": message["ReceiptHandle"]} for message in late)
    assert outcomes(jobs.delete_message_batch(Entries=entries(*handles))) == ["ok", "ok"]
    assert (dead.counts(), dead.one()["Body"]) == ((300, 0, 0), "0")


def test_a_handle_deletes_no_dead_letter_that_was_received_after_it(sqs, create, dead):
    jobs = create("jobs", RedrivePolicy=redrive(dead, 2))
    jobs.send()
    older, newest = (jobs.one(VisibilityTimeout=0) for _ in range(2))
    jobs.delete(older)
    dead.one(VisibilityTimeout=0)
    jobs.delete(newest)
    sqs.start_message_move_task(SourceArn=dead.arn)
    _, again = (jobs.one(VisibilityTimeout=0) for _ in range(2))
    jobs.delete(newest)
    assert dead.counts() == (1, 0, 0)
    jobs.delete(again)
    assert dead.counts() == (0, 0, 0)


def test_a_handle_that_is_made_of_two_deletes_nothing(jobs, dead):
    jobs.send_all("a", "b")
    first, second = (message["ReceiptHandle"].partition(".") for message in jobs.receive(VisibilityTimeout=0))
    with refused("InvalidParameterValue", "receipt"):
        jobs.delete({"ReceiptHandle": f"{first[0]}.{second[2]}"})
    assert dead.counts() == (2, 0, 0)


@pytest.mark.parametrize("scope", ["queue", "messageGroup"])
def test_a_script_can_send_a_fifo_dead_letter_back_with_its_ids(create, scope):
    dead = create("dead.fifo")
    jobs = create("jobs.fifo", DeduplicationScope=scope, RedrivePolicy=redrive(dead))
    jobs.send(MessageGroupId="a", MessageDeduplicationId="7")
    for _ in range(2):
        jobs.one(VisibilityTimeout=0)
        letter = dead.one()
        ids = {name: letter["Attributes"][name] for name in ("MessageGroupId", "MessageDeduplicationId")}
        jobs.send(**ids)
        dead.delete(letter)
        assert (ids["MessageDeduplicationId"], jobs.counts()) == (letter["MessageId"], (1, 0, 0))


def test_a_fifo_message_that_an_operator_has_moved_has_a_new_deduplication_id(create, cli):
    jobs, aside = create("jobs.fifo"), create("aside.fifo")
    sent = jobs.send(MessageGroupId="a", MessageDeduplicationId="7")
    cli("message", "move", jobs.name, sent["MessageId"], "--to", aside.name, "--yes")
    assert aside.one()["Attributes"]["MessageDeduplicationId"] == sent["MessageId"]


@pytest.mark.slow
def test_each_timeout_of_a_batch_counts_in_full(create, dead):
    jobs = create("jobs", RedrivePolicy=redrive(dead, 2), VisibilityTimeout=1)
    jobs.send_all(*range(10))
    assert [len(jobs.receive(WaitTimeSeconds=20)) for _ in range(2)] == [10, 10]
    wait_for(lambda: dead.counts() == (10, 0, 0))


def test_the_delay_of_the_dead_letter_queue_holds_back_no_dead_letter(jobs, dead):
    dead.set(DelaySeconds=900)
    bury(jobs, "a")
    assert bodies(dead.receive()) == ["a"]


def test_a_purge_makes_no_dead_letters_of_hidden_messages(jobs, dead):
    jobs.send()
    jobs.one()
    jobs.purge_queue()
    assert jobs.counts() == dead.counts() == (0, 0, 0)


def test_a_message_whose_dead_letter_queue_is_gone_counts_as_hidden_and_is_purged(jobs, dead):
    dead.delete_queue()
    jobs.send()
    jobs.hide(jobs.one(), 0)
    assert jobs.counts() == (0, 1, 0)
    jobs.purge_queue()
    assert jobs.counts() == (0, 0, 0)


def test_the_command_line_finds_a_dead_letter_by_its_message_id(jobs, dead, cli):
    sent = jobs.send("poison")
    jobs.hide(jobs.one(), 0)
    wait_for(lambda: dead.counts() == (1, 0, 0))
    assert "poison" in cli("dead", "show", dead.name, sent["MessageId"]).stdout


def test_a_dead_letter_frees_its_group(create):
    dead = create("dead.fifo")
    jobs = create("jobs.fifo", ContentBasedDeduplication=True, RedrivePolicy=redrive(dead))
    jobs.send_all("poison", "next", MessageGroupId="a")
    jobs.hide(jobs.one(), 0)
    letter = dead.one()
    assert (letter["Body"], letter["Attributes"]["MessageGroupId"], jobs.one()["Body"]) == ("poison", "a", "next")


def test_a_policy_reads_back_and_can_be_changed_and_removed(jobs, dead, create):
    assert json.loads(jobs.attributes()["RedrivePolicy"]) == redrive(dead)
    create("jobs", RedrivePolicy=json.dumps(redrive(dead), indent=2, sort_keys=True))
    # Amazon's own examples write the count as a string.
    jobs.set(RedrivePolicy=redrive(dead, "1000"))
    assert int(json.loads(jobs.attributes()["RedrivePolicy"])["maxReceiveCount"]) == 1000
    jobs.set(RedrivePolicy=redrive(dead))
    jobs.set(RedrivePolicy="")
    assert "RedrivePolicy" not in jobs.attributes()
    jobs.send()
    assert [len(jobs.receive(VisibilityTimeout=0)) for _ in range(3)] == [1, 1, 1]


def test_a_target_must_exist_and_be_of_the_same_kind(create, queue, dead):
    fifo = create("dead.fifo")
    for source, policy in [
        (queue, redrive(fifo)),
        (fifo, redrive(dead)),
        (queue, {"deadLetterTargetArn": aws.arn("missing"), "maxReceiveCount": 1}),
        (queue, {"deadLetterTargetArn": "dead", "maxReceiveCount": 1}),
        (queue, {"maxReceiveCount": 1}),
        (queue, redrive(dead, 0)),
        (queue, redrive(dead, 1001)),
        (queue, redrive(dead, "often")),
        (queue, "{"),
    ]:
        with refused("InvalidParameterValue", "RedrivePolicy"):
            source.set(RedrivePolicy=policy)
        assert source.attributes("RedrivePolicy") == {}


def test_an_allow_policy_says_which_queues_may_name_the_target(create, dead):
    by_queue = {"redrivePermission": "byQueue", "sourceQueueArns": [aws.arn("jobs")]}
    for policy, name in [({"redrivePermission": "denyAll"}, "jobs"), (by_queue, "other")]:
        dead.set(RedriveAllowPolicy=policy)
        assert json.loads(dead.attributes()["RedriveAllowPolicy"]) == policy
        with refused("InvalidParameterValue", "RedrivePolicy"):
            create(name, RedrivePolicy=redrive(dead))
    create("jobs", RedrivePolicy=redrive(dead))
    dead.set(RedriveAllowPolicy={"redrivePermission": "allowAll"})
    create("other", RedrivePolicy=redrive(dead))


def test_a_bad_allow_policy_is_refused(dead):
    for policy in [
        {"redrivePermission": "some"},
        {"redrivePermission": "allowAll", "sourceQueueArns": [dead.arn]},
        {"redrivePermission": "byQueue", "sourceQueueArns": [aws.arn(f"q{number}") for number in range(11)]},
        "[",
    ]:
        with refused("InvalidParameterValue", "RedriveAllowPolicy"):
            dead.set(RedriveAllowPolicy=policy)


def test_the_sources_of_a_queue_are_listed_in_pages(create, dead):
    assert dead.list_dead_letter_source_queues().get("queueUrls", []) == []
    sources = [create(name, RedrivePolicy=redrive(dead)) for name in "abc"]
    create("ab", RedrivePolicy=redrive(sources[0]))
    assert dead.list_dead_letter_source_queues()["queueUrls"] == [source.url for source in sources]
    first = dead.list_dead_letter_source_queues(MaxResults=2)
    last = dead.list_dead_letter_source_queues(MaxResults=2, NextToken=first["NextToken"])
    assert (len(first["queueUrls"]), last["queueUrls"], last.get("NextToken")) == (2, [sources[2].url], None)


def test_they_are_the_dead_letters_of_the_command_line(jobs, dead, cli):
    bury(jobs, "poison")
    assert len(objects(cli, "dead", "list", "dead", "--from", "jobs", "--reason", "max_deliveries")) == 1
    cli("dead", "redrive", "dead", "--yes")
    assert jobs.one()["Body"] == "poison"


def test_a_task_moves_each_dead_letter_back_to_its_source(sqs, create, jobs, dead):
    other = create("other", RedrivePolicy=redrive(dead))
    bury(jobs, "a", "b")
    bury(other, "c")
    assert tasks(dead) == []
    assert sqs.start_message_move_task(SourceArn=dead.arn)["TaskHandle"]
    task = task_that_is("COMPLETED", dead)
    assert abs(task.pop("StartedTimestamp") / 1000 - time.time()) < 60
    counts = {"ApproximateNumberOfMessagesMoved": 3, "ApproximateNumberOfMessagesToMove": 3}
    assert task == {"Status": "COMPLETED", "SourceArn": dead.arn, **counts}
    back = jobs.receive()
    assert (bodies(back), bodies(other.receive()), dead.counts()) == (["a", "b"], ["c"], (0, 0, 0))
    assert back[0]["Attributes"]["ApproximateReceiveCount"] == "1"


def test_a_task_moves_to_another_queue_and_the_newest_task_is_listed_first(sqs, create, jobs, dead):
    other = create("other")
    for destination in ({}, {"DestinationArn": other.arn}):
        bury(jobs, "a")
        sqs.start_message_move_task(SourceArn=dead.arn, **destination)
        task_that_is("COMPLETED", dead)
    assert other.counts() == (2, 0, 0)
    assert [task.get("DestinationArn") for task in tasks(dead, MaxResults=10)] == [other.arn, None]
    assert len(tasks(dead)) == 1


def test_a_task_with_a_destination_also_moves_what_was_sent_to_the_dead_letter_queue(sqs, jobs, dead):
    dead.send("a")
    bury(jobs, "b")
    dead.send("c")
    sqs.start_message_move_task(SourceArn=dead.arn, DestinationArn=jobs.arn)
    task = task_that_is("COMPLETED", dead)
    assert (task["ApproximateNumberOfMessagesMoved"], task["ApproximateNumberOfMessagesToMove"]) == (3, 3)
    assert (bodies(jobs.receive()), dead.counts()) == (["a", "b", "c"], (0, 0, 0))


def test_a_moved_message_that_was_no_dead_letter_starts_its_retention_anew(sqs, jobs, dead):
    dead.send("a")
    sent = int(dead.one(AttributeNames=["All"], VisibilityTimeout=0)["Attributes"]["SentTimestamp"])
    sqs.start_message_move_task(SourceArn=dead.arn, DestinationArn=jobs.arn)
    task_that_is("COMPLETED", dead)
    assert int(jobs.one(AttributeNames=["All"])["Attributes"]["SentTimestamp"]) > sent


def test_a_task_that_leaves_a_message_fails_and_says_why(sqs, create, jobs, dead):
    gone = create("gone", RedrivePolicy=redrive(dead))
    bury(gone, "its source is deleted")
    gone.delete_queue()
    dead.send("it has no source")
    bury(jobs, "a")
    sqs.start_message_move_task(SourceArn=dead.arn)
    reason = task_that_is("FAILED", dead)["FailureReason"]
    assert reason.startswith("2 of the messages") and "DestinationArn" in reason
    assert (bodies(jobs.receive()), dead.counts()) == (["a"], (2, 0, 0))


def test_no_task_lets_a_dead_letter_overtake_an_earlier_one_of_its_group(sqs, create):
    dead = create("dead.fifo")
    jobs = create("jobs.fifo", ContentBasedDeduplication=True, RedrivePolicy=redrive(dead))
    for body in "ab":
        jobs.send(body, MessageGroupId="a")
        jobs.one(VisibilityTimeout=0)
    first = dead.one()
    with refused("InvalidParameterValue", "in flight"):
        sqs.start_message_move_task(SourceArn=dead.arn)
    dead.hide(first, 0)
    sqs.start_message_move_task(SourceArn=dead.arn)
    task_that_is("COMPLETED", dead)
    assert bodies(jobs.receive()) == ["a", "b"]


def test_a_slow_task_shows_its_progress_runs_alone_and_can_be_cancelled(sqs, jobs, dead):
    bury(jobs, *range(30))
    handle = sqs.start_message_move_task(SourceArn=dead.arn, MaxNumberOfMessagesPerSecond=1)["TaskHandle"]
    running = wait_for(lambda: (task := tasks(dead)[0])["ApproximateNumberOfMessagesMoved"] and task)
    wanted = {"Status": "RUNNING", "TaskHandle": handle, "MaxNumberOfMessagesPerSecond": 1}
    assert running.items() >= (wanted | {"ApproximateNumberOfMessagesToMove": 30}).items()
    with refused("InvalidParameterValue", "already"):
        sqs.start_message_move_task(SourceArn=dead.arn)

    told = sqs.cancel_message_move_task(TaskHandle=handle)["ApproximateNumberOfMessagesMoved"]
    cancelled = task_that_is("CANCELLED", dead)
    moved = cancelled["ApproximateNumberOfMessagesMoved"]
    assert 0 < told <= moved < 30 and "TaskHandle" not in cancelled
    assert (jobs.counts(), dead.counts()) == ((moved, 0, 0), (30 - moved, 0, 0))
    with refused("ResourceNotFoundException", status=404):
        sqs.cancel_message_move_task(TaskHandle=handle)


@pytest.mark.slow
def test_a_task_keeps_its_speed(sqs, jobs, dead):
    bury(jobs, *range(30))
    began = time.monotonic()
    sqs.start_message_move_task(SourceArn=dead.arn, MaxNumberOfMessagesPerSecond=10)
    task_that_is("COMPLETED", dead)
    assert time.monotonic() - began > 1.9 and jobs.counts() == (30, 0, 0)


def test_a_task_that_cannot_work_does_not_start(sqs, jobs, dead):
    bury(jobs, "a")
    missing = aws.arn("missing")
    for parameters in ({"SourceArn": missing}, {"SourceArn": dead.arn, "DestinationArn": missing}):
        with refused("ResourceNotFoundException", status=404):
            sqs.start_message_move_task(**parameters)
    with refused("ResourceNotFoundException", status=404):
        sqs.list_message_move_tasks(SourceArn=missing)
    for parameters in ({"SourceArn": jobs.arn}, {"SourceArn": dead.arn, "MaxNumberOfMessagesPerSecond": 501}):
        with refused("InvalidParameterValue"):
            sqs.start_message_move_task(**parameters)
    with refused("InvalidParameterValue", "TaskHandle"):
        sqs.cancel_message_move_task(TaskHandle="nonsense")
    assert (tasks(dead), dead.counts()) == ([], (1, 0, 0))
