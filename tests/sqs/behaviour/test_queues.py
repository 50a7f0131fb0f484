"""Creating, finding, listing, tagging, purging and deleting queues."""

from concurrent.futures import ThreadPoolExecutor

import pytest
from aws import refused
from queues import bodies


def names(urls):
    return [url.rpartition("/")[2] for url in urls]


def test_a_queue_is_found_by_its_exact_name(sqs, queue, node):
    assert sqs.get_queue_url(QueueName="jobs")["QueueUrl"] == queue.url == f"{node.sqs_url}/000000000000/jobs"
    with refused("NonExistentQueue"):
        sqs.get_queue_url(QueueName="Jobs")


def test_all_names_that_amazon_takes_work(create):
    for name in ["7", "-", "_A-b_", "tr", "x" * 80, "x" * 75 + ".fifo"]:
        assert create(name).attributes("QueueArn")["QueueArn"].endswith(f":{name}")


def test_creating_again_changes_nothing_and_fails_only_for_another_value(create):
    queue = create(VisibilityTimeout=45, DelaySeconds=7)
    before = queue.attributes()
    assert create().url == create(VisibilityTimeout=45).url == create(MaximumMessageSize=1 << 20).url == queue.url
    for name, value in [("VisibilityTimeout", 30), ("DelaySeconds", 0), ("MaximumMessageSize", 2048)]:
        with refused("QueueAlreadyExists", name):
            create(**{name: value})
    assert queue.attributes() == before


def test_programs_that_start_together_all_get_the_queue(create):
    with ThreadPoolExecutor(4) as programs:
        assert len(set(programs.map(lambda _: create(VisibilityTimeout=45).url, range(4)))) == 1


def test_queues_are_listed_by_prefix_and_in_pages(sqs, create):
    assert "QueueUrls" not in sqs.list_queues()
    for name in ["mail-b", "jobs", "mail-a", "Mail-d", "mail-c.fifo", "zoo"]:
        create(name)
    everything = sqs.list_queues()
    assert len(everything["QueueUrls"]) == 6 and "NextToken" not in everything
    pages = sqs.get_paginator("list_queues").paginate(QueueNamePrefix="mail", PaginationConfig={"PageSize": 2})
    assert [names(page["QueueUrls"]) for page in pages] == [["mail-a", "mail-b"], ["mail-c.fifo"]]
    assert "NextToken" not in sqs.list_queues(QueueNamePrefix="mail", MaxResults=3)


def test_a_page_follows_a_queue_that_was_deleted(sqs, create):
    first, _ = create("a"), create("b")
    token = sqs.list_queues(MaxResults=1)["NextToken"]
    first.delete_queue()
    assert names(sqs.list_queues(MaxResults=1, NextToken=token)["QueueUrls"]) == ["b"]


def test_tags_are_added_replaced_and_removed(sqs, create):
    tags = {"Team": "mail", "team": "", "cost center/é:@+=": "a b+c=d:/@ü"}
    sqs.create_queue(QueueName="jobs", tags=tags)
    queue = create("jobs")
    assert queue.list_queue_tags()["Tags"] == tags
    queue.tag_queue(Tags={"Team": "shop", "stage": "test"})
    queue.untag_queue(TagKeys=["team", "cost center/é:@+=", "never set"])
    queue.set(VisibilityTimeout=1)
    assert queue.list_queue_tags()["Tags"] == {"Team": "shop", "stage": "test"}
    queue.untag_queue(TagKeys=["Team", "stage"])
    assert "Tags" not in queue.list_queue_tags()


def test_a_queue_takes_fifty_tags_of_the_greatest_length(queue):
    tags = {f"{number:0128}": "v" * 256 for number in range(50)}
    queue.tag_queue(Tags=tags)
    assert queue.list_queue_tags()["Tags"] == tags


def test_tags_that_are_set_at_once_are_all_kept(queue):
    with ThreadPoolExecutor(4) as programs:
        list(programs.map(lambda key: queue.tag_queue(Tags={key: "1"}), "abcd"))
    assert sorted(queue.list_queue_tags()["Tags"]) == list("abcd")


def test_a_purge_deletes_visible_hidden_and_delayed_messages(queue):
    queue.send_all("a", "b")
    queue.send("c", DelaySeconds=900)
    held = queue.one()
    assert queue.counts() == (1, 1, 1)
    queue.purge_queue()
    assert queue.counts() == (0, 0, 0)
    queue.send("d")
    queue.delete(held)
    assert bodies(queue.receive()) == ["d"]


def test_a_purge_hands_no_hidden_message_to_a_waiting_worker(queue, poll):
    queue.send("old")
    queue.one()
    waiter = poll(queue)
    queue.purge_queue()
    queue.send("new")
    assert bodies(waiter.answer().json()["Messages"]) == ["new"]


def test_a_queue_that_is_created_again_has_nothing_of_the_old_one(create):
    old = create(VisibilityTimeout=45)
    old.tag_queue(Tags={"a": "b"})
    old.send_all("a", "b")
    old.delete_queue()
    new = create()
    assert (new.counts(), new.attributes()["VisibilityTimeout"]) == ((0, 0, 0), "30")
    assert "Tags" not in new.list_queue_tags()


def test_each_operation_says_that_a_deleted_queue_does_not_exist(queue):
    queue.send()
    handle = {"ReceiptHandle": queue.one()["ReceiptHandle"]}
    queue.delete_queue()
    for operation, parameters in {
        "change_message_visibility": {**handle, "VisibilityTimeout": 1},
        "change_message_visibility_batch": {"Entries": [{"Id": "a", **handle, "VisibilityTimeout": 1}]},
        "delete_message": handle,
        "delete_message_batch": {"Entries": [{"Id": "a", **handle}]},
        "delete_queue": {},
        "get_queue_attributes": {"AttributeNames": ["All"]},
        "list_dead_letter_source_queues": {},
        "list_queue_tags": {},
        "purge_queue": {},
        "receive_message": {},
        "send_message": {"MessageBody": "a"},
        "send_message_batch": {"Entries": [{"Id": "a", "MessageBody": "a"}]},
        "set_queue_attributes": {"Attributes": {"DelaySeconds": "1"}},
        "tag_queue": {"Tags": {"a": "b"}},
        "untag_queue": {"TagKeys": ["a"]},
    }.items():
        with refused("NonExistentQueue"):
            getattr(queue, operation)(**parameters)


@pytest.mark.slow
@pytest.mark.parametrize("protocol", ["json"])
def test_a_list_has_at_most_a_thousand_queues(sqs, create):
    with ThreadPoolExecutor(8) as programs:
        list(programs.map(create, [f"q{number:04}" for number in range(1001)]))
    whole, page = sqs.list_queues(), sqs.list_queues(MaxResults=1000)
    assert len(whole["QueueUrls"]) == 1000 and "NextToken" not in whole
    assert names(sqs.list_queues(MaxResults=1000, NextToken=page["NextToken"])["QueueUrls"]) == ["q1000"]
