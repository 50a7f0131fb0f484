"""The two protocols as they are on the wire, and the URLs of queues."""

import json
import urllib.parse
import uuid
from xml.etree import ElementTree

import aws
import pytest
from queues import Queue, bodies

NAMESPACE = "{http://queue.amazonaws.com/doc/2012-11-05/}"


@pytest.fixture
def protocol():
    return "json"


def test_an_answer_in_json_has_its_type_and_an_id(http):
    first, second = (http.json("ListQueues", {}) for _ in range(2))
    assert (first.status, first.headers["Content-Type"], first.json()) == (200, aws.JSON_TYPE, {})
    assert uuid.UUID(first.headers["x-amzn-RequestId"]) != uuid.UUID(second.headers["x-amzn-RequestId"])


def test_an_answer_in_xml_has_amazons_elements(http, queue):
    for action, parts in [("ListQueues", ["ListQueuesResult"]), ("DeleteQueue", [])]:
        answer = http.form({"Action": action, "Version": "2012-11-05", "QueueUrl": queue.url})
        root = ElementTree.fromstring(answer.body)
        wanted = [f"{action}Response", *parts, "ResponseMetadata"]
        assert [element.tag for element in (root, *root)] == [NAMESPACE + name for name in wanted]
        assert answer.headers.get_content_type() == "text/xml"
        assert answer.xml("ResponseMetadata/RequestId") == answer.headers["x-amzn-RequestId"]


def test_an_error_in_json_has_its_status_its_name_and_its_older_code(http, queue):
    old, entry = "AWS.SimpleQueueService.", {"Id": "a", "MessageBody": "a"}
    for action, fields, status, name, code in [
        ("GetQueueUrl", {"QueueName": "nothing"}, 400, "QueueDoesNotExist", f"{old}NonExistentQueue"),
        ("CreateQueue", {"Attributes": {"DelaySeconds": "1"}}, 400, "QueueNameExists", "QueueAlreadyExists"),
        ("SendMessageBatch", {"Entries": []}, 400, "EmptyBatchRequest", old),
        ("SendMessageBatch", {"Entries": [entry] * 2}, 400, "BatchEntryIdsNotDistinct", old),
        ("SendMessageBatch", {"Entries": [entry | {"Id": "."}]}, 400, "InvalidBatchEntryId", old),
        ("AddPermission", {}, 400, "UnsupportedOperation", old),
        ("SendMessage", {"MessageBody": "\0"}, 400, "InvalidMessageContents", ""),
        ("SendMessage", {}, 400, "MissingRequiredParameterException", "MissingParameter"),
        ("ReceiveMessage", {"WaitTimeSeconds": 21}, 400, "InvalidParameterValueException", "InvalidParameterValue"),
        ("GetQueueAttributes", {"AttributeNames": ["Colour"]}, 400, "InvalidAttributeName", ""),
        ("DeleteMessage", {"ReceiptHandle": "a"}, 400, "ReceiptHandleIsInvalid", ""),
    ]:
        answer = http.json(action, {"QueueUrl": queue.url, "QueueName": "jobs", **fields})
        assert (answer.status, answer.json()["__type"]) == (status, f"com.amazonaws.sqs#{name}")
        assert answer.headers["x-amzn-query-error"] == f"{code + name if code in ('', old) else code};Sender"
        assert answer.json()["message"] and answer.headers["x-amzn-RequestId"]


@pytest.mark.parametrize("protocol", ["json", "forms"])
def test_boto3_raises_the_class_of_the_error(sqs):
    with pytest.raises(sqs.exceptions.QueueDoesNotExist, match=r"\(AWS.SimpleQueueService.NonExistentQueue\)"):
        sqs.get_queue_url(QueueName="nothing")


def test_older_clients_post_to_the_queues_url_or_put_all_into_the_query(http, queue):
    path = urllib.parse.urlsplit(queue.url).path
    assert http.form({"Action": "SendMessage", "MessageBody": "a b"}, path).status == 200
    assert http.ask("GET", f"{path}?Action=SendMessage&MessageBody=c+d%2B").status == 200
    assert http.form({"MessageBody": "e"}, f"/?Action=SendMessage&QueueUrl={queue.url}").status == 200
    assert bodies(queue.receive()) == ["a b", "c d+", "e"]


def test_the_entries_of_a_form_are_in_the_order_of_their_numbers(http, create):
    fifo = create("jobs.fifo", ContentBasedDeduplication=True)
    form = {"Action": "SendMessageBatch", "QueueUrl": fifo.url}
    for number in range(10, 0, -1):
        fields = {"Id": f"id{20 - number}", "MessageBody": number, "MessageGroupId": "a"}
        form |= {f"SendMessageBatchRequestEntry.{number}.{name}": value for name, value in fields.items()}
    assert http.form(form).status == 200
    assert bodies(fifo.receive()) == [str(number) for number in range(1, 11)]


def test_a_body_may_come_in_chunks_and_a_null_is_absent(http, queue):
    body = json.dumps({"QueueUrl": queue.url, "MessageBody": "a", "DelaySeconds": None}).encode()
    headers = {"Content-Type": f"{aws.JSON_TYPE}; charset=utf-8", "X-Amz-Target": "AmazonSQS.SendMessage"}
    assert http.ask("POST", "/", iter([body[:9], body[9:]]), headers).status == 200
    assert queue.counts() == (1, 0, 0)


def test_a_url_has_the_host_that_was_asked(http, queue):
    for host in ("broker:9324", "sqs.example.test", "[::1]:9324"):
        url = f"http://{host}/000000000000/jobs"
        assert http.json("CreateQueue", {"QueueName": "jobs"}, {"Host": host}).json() == {"QueueUrl": url}
        assert http.json("ListQueues", {}, {"Host": host}).json() == {"QueueUrls": [url]}
        assert http.form({"Action": "GetQueueUrl", "QueueName": "jobs"}, headers={"Host": host}).xml("QueueUrl") == url


def test_a_url_has_the_scheme_and_the_host_that_a_proxy_was_asked(http, queue):
    headers = {"X-Forwarded-Proto": "https", "X-Forwarded-Host": "sqs.example.test"}
    answer = http.json("GetQueueUrl", {"QueueName": "jobs"}, headers)
    assert answer.json() == {"QueueUrl": "https://sqs.example.test/000000000000/jobs"}


@pytest.mark.slow
def test_settings_fix_the_url_and_the_namespace(new_cluster):
    cluster = new_cluster(config='sqs.url = "https://example.test/sqs"\nsqs.namespace = "shop"')
    cluster.create_vhost("shop")
    queue = Queue.create(aws.client("sqs", cluster.nodes[0].sqs_url))
    assert queue.url == "https://example.test/sqs/000000000000/jobs"
    queue.send("resize 7")
    assert "resize 7" in cluster.cli("receive", "jobs", namespace="shop").stdout


def test_the_urls_of_amazon_and_of_emulators_are_understood(http, queue):
    """They are only text in a request to our node."""
    urls = [
        "https://sqs.eu-central-1.amazonaws.com/123456789012/jobs",
        "http://sqs.us-east-1.localhost.localstack.cloud:4566/000000000000/jobs",
        "http://localhost:4566/queue/us-east-1/000000000000/jobs",
        "http://localhost:9324/queue/jobs",
        f"{queue.url}/",
        "jobs",
    ]
    for url in urls:
        assert http.json("SendMessage", {"QueueUrl": url, "MessageBody": url}).status == 200
    assert bodies(queue.receive()) == urls


def test_an_arn_has_the_region_of_the_signature_and_all_regions_share_the_queues(queue, node, http):
    elsewhere = Queue(aws.client("sqs", node.sqs_url, region_name="eu-central-1"), queue.url)
    assert elsewhere.attributes("QueueArn") == {"QueueArn": "arn:aws:sqs:eu-central-1:000000000000:jobs"}
    unsigned = http.json("GetQueueAttributes", {"QueueUrl": queue.url, "AttributeNames": ["QueueArn"]})
    assert unsigned.json() == {"Attributes": {"QueueArn": "arn:aws:sqs:us-east-1:000000000000:jobs"}}


def test_a_form_may_leave_out_the_number_of_a_single_item_or_use_the_plural(http, queue):
    def call(action, fields):
        return http.form({"Action": action, "QueueUrl": queue.url, **fields})

    call("SetQueueAttributes", {"Attribute.Name": "VisibilityTimeout", "Attribute.Value": 35})
    assert queue.attributes()["VisibilityTimeout"] == "35"
    city = {"Name": "city", "Value.DataType": "String", "Value.StringValue": "Bern"}
    call("SendMessage", {"MessageBody": "a"} | {f"MessageAttributes.1.{key}": text for key, text in city.items()})
    assert call("ReceiveMessage", {"MessageAttributeNames.1": "All"}).xml("Value/StringValue") == "Bern"


def test_the_trace_header_of_a_request_reaches_the_receiver(http, queue):
    trace = "Root=1-5759e988-bd862e3fe1be46a994272793;Sampled=1"
    http.json("SendMessage", {"QueueUrl": queue.url, "MessageBody": "a"}, {"X-Amzn-Trace-Id": trace})
    assert queue.one()["Attributes"]["AWSTraceHeader"] == trace


@pytest.mark.parametrize("headers", [{"Origin": "https://site.example.test"}, {"Sec-Fetch-Site": "cross-site"}])
def test_a_web_page_can_do_nothing_without_a_login(http, queue, headers):
    queue.send()
    answer = http.form({"Action": "PurgeQueue", "QueueUrl": queue.url}, headers=headers)
    assert (answer.status, answer.xml("Error/Code"), queue.counts()) == (403, "AccessDenied", (1, 0, 0))
