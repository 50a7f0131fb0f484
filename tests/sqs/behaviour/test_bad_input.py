"""Bad input gets the error that SDKs know, and changes nothing. All tests share two queues."""

import contextlib
import json
import socket

import aws
import pytest
import ticketrail
from aws import refused
from queues import Queue, attribute, entries
from support import PATIENCE_S, empty_namespace
from ticketrail.v1.topology_service_pb2_grpc import TopologyServiceStub

MIB = 1 << 20
VALUE, MISSING = "InvalidParameterValue", "MissingParameter"
BODY = {"MessageBody": "a"}
IDS = {"MessageGroupId": "a", "MessageDeduplicationId": "a"}


@pytest.fixture(scope="module")
def held(follower, follower_channel, kept_client):
    """The receipt handle of a message in `jobs`. Another message is visible."""
    sqs = kept_client("sqs", follower.sqs_url, "json")
    Queue.create(sqs, "jobs.fifo")
    queue = Queue.create(sqs, "jobs")
    queue.send_all("held", "visible")
    yield queue.one(VisibilityTimeout=3600)["ReceiptHandle"]
    empty_namespace(follower_channel)


@pytest.fixture
def node(follower, follower_channel, held):
    """Fails the test if a queue has changed."""

    def state():
        request = ticketrail.ListQueuesRequest(with_stats=True)
        queues = TopologyServiceStub(follower_channel).ListQueues(request, timeout=PATIENCE_S).queues
        counts = ("published", "ready", "in_flight", "acknowledged", "redelivered")
        return [(q.name, q.settings, dict(q.labels), [getattr(q.stats, name) for name in counts]) for q in queues]

    before = state()
    yield follower
    assert state() == before


@pytest.fixture
def queue(sqs, node):
    return Queue(sqs, f"{node.sqs_url}/{aws.ACCOUNT}/jobs")


@pytest.fixture
def fifo(queue):
    return Queue(queue.sqs, f"{queue.url}.fifo")


@pytest.mark.parametrize("operation", ["send_message", "delete_message", "change_message_visibility"])
def test_a_batch_has_one_to_ten_entries_with_distinct_and_plain_ids(queue, held, operation):
    entry = BODY if operation == "send_message" else {"ReceiptHandle": held}
    entry = entry | ({"VisibilityTimeout": 0} if operation == "change_message_visibility" else {})
    for code, ids in [
        ("TooManyEntriesInBatchRequest", "abcdefghijk"),
        ("EmptyBatchRequest", ""),
        ("BatchEntryIdsNotDistinct", "aba"),
        ("InvalidBatchEntryId", ["a", "b.c"]),
        ("InvalidBatchEntryId", ["a", "é"]),
        ("InvalidBatchEntryId", ["a", "b" * 81]),
    ]:
        with refused(code):
            getattr(queue, f"{operation}_batch")(Entries=[{"Id": id, **entry} for id in ids])


def test_a_message_and_a_batch_have_at_most_one_mebibyte(queue):
    with refused(VALUE, str(MIB)):
        queue.send("x" * (MIB - 1) + "é")
    with refused(VALUE, str(MIB)):
        queue.send("x" * (MIB - 7), MessageAttributes={"a": attribute("b")})
    with refused("BatchRequestTooLong", str(MIB)):
        queue.send_message_batch(Entries=entries({"MessageBody": "x" * MIB}, BODY))


def test_a_body_has_only_the_characters_of_xml(queue):
    for character in "\0\x08\x0b\x0c\x0e\x1f\ufffe\uffff":
        with refused("InvalidMessageContents"):
            queue.send(f"a{character}b")
    for body in ({}, {"MessageBody": ""}):
        with refused(MISSING, "MessageBody"):
            queue.send_message(**body)


def test_message_attributes_have_plain_names_known_types_and_values(queue):
    names = ["", "AWS.a", "aMaZoN.a", ".a", "a.", "a..b", "a b", "é", "a" * 257]
    values = [attribute("a", kind) for kind in ("Text", "string", "Stringy", "Binary", "String." + "t" * 250)]
    values += [attribute(text, "Number") for text in ("", "a", "NaN", "0x10", "1" * 39, "1e127")]
    values += [attribute(""), attribute("\0"), attribute(b""), attribute(b"a", "String"), {"StringValue": "a"}]
    for attributes in [
        *({name: attribute("a")} for name in names),
        *({"a": value} for value in values),
        {f"a{number}": attribute("a") for number in range(11)},
    ]:
        with refused(VALUE):
            queue.send(MessageAttributes=attributes)
    for system in ({"SenderId": attribute("a")}, {"AWSTraceHeader": attribute("1", "Number")}):
        with refused(VALUE):
            queue.send(MessageSystemAttributes=system)


def test_numbers_stay_in_their_ranges(queue, sqs, held):
    for call, name, values, others in [
        (queue.receive_message, "VisibilityTimeout", [-1, 43201, 1 << 32], {}),
        (queue.receive_message, "WaitTimeSeconds", [-1, 21], {}),
        (queue.receive_message, "MaxNumberOfMessages", [0, 11], {}),
        (queue.change_message_visibility, "VisibilityTimeout", [-1, 43201], {"ReceiptHandle": held}),
        (queue.send_message, "DelaySeconds", [-1, 901], BODY),
        (queue.list_dead_letter_source_queues, "MaxResults", [0, 1001], {}),
        (sqs.list_queues, "MaxResults", [0, 1001], {}),
    ]:
        for value in values:
            with refused(VALUE, name):
                call(**{name: value}, **others)


def test_the_attributes_of_a_queue_are_known_and_in_their_ranges(queue, create):
    unknown = ["Colour", "visibilitytimeout", "QueueArn", "ApproximateNumberOfMessages", "ContentBasedDeduplication"]
    outside = {
        "VisibilityTimeout": [43201, -1, "1.5", "soon"],
        "DelaySeconds": [901],
        "MaximumMessageSize": [1023, MIB + 1],
        "MessageRetentionPeriod": [59, 1209601],
        "ReceiveMessageWaitTimeSeconds": [21],
        "Policy": ["{", "[]"],
    }
    cases = [("InvalidAttributeName", name, "true") for name in unknown]
    cases += [("InvalidAttributeValue", name, value) for name, values in outside.items() for value in values]
    for code, name, value in cases:
        with refused(code, name):
            create("new", **{name: value})
        with refused(code, name):
            queue.set(**{"DelaySeconds": 1, name: value})
    with refused("InvalidAttributeName", "Colour"):
        queue.attributes("VisibilityTimeout", "Colour")


def test_the_name_of_a_queue_is_plain_and_tells_its_kind(sqs):
    fifo = {"FifoQueue": "true"}
    standard = [(name, {}) for name in ("a b", "a/b", "a.b", "é", "<a>", "a" * 81, "new.fifo")]
    for name, attributes in [*standard, ("new", fifo), (".fifo", fifo), ("a" * 76 + ".fifo", fifo)]:
        with refused(VALUE):
            sqs.create_queue(QueueName=name, Attributes=attributes)
    with refused(MISSING, "QueueName"):
        sqs.create_queue()


def test_a_queue_keeps_its_kind(queue, fifo):
    with refused("InvalidAttributeName", "FifoQueue"):
        queue.set(FifoQueue=True)
    for name, value in [
        ("FifoQueue", False),
        ("ContentBasedDeduplication", "maybe"),
        ("DeduplicationScope", "world"),
        ("FifoThroughputLimit", "perMessageGroupId"),
    ]:
        with refused("InvalidAttributeValue", name):
            fifo.set(**{name: value})


def test_the_ids_of_a_message_fit_its_queue(queue, fifo):
    with refused(MISSING, "MessageGroupId"):
        fifo.send(MessageDeduplicationId="a")
    with refused(VALUE, "MessageDeduplicationId"):
        fifo.send(MessageGroupId="a")
    with refused(VALUE, "DelaySeconds"):
        fifo.send(**IDS, DelaySeconds=1)
    with refused(VALUE, "MessageDeduplicationId"):
        queue.send(**IDS)
    for bad in ("", "a b", "é", "a" * 129):
        for name in IDS:
            with refused(VALUE, name):
                fifo.send(**IDS | {name: bad})
        with refused(VALUE, "MessageGroupId"):
            queue.send(MessageGroupId=bad)


def test_handles_tokens_and_tags_are_checked(queue, sqs, held):
    for handle in ("nonsense", held[:-4], "<é>"):
        with refused("ReceiptHandleIsInvalid"):
            queue.delete({"ReceiptHandle": handle})
        with refused("ReceiptHandleIsInvalid"):
            queue.hide({"ReceiptHandle": handle}, 0)
    with refused(VALUE, "NextToken"):
        sqs.list_queues(MaxResults=1, NextToken="<nonsense>")
    for tags in ({"": "a"}, {"k" * 129: "a"}, {"a": "v" * 257}, {f"k{number}": "a" for number in range(51)}):
        with refused(VALUE):
            queue.tag_queue(Tags=tags)


def test_broken_json_is_refused_and_the_connection_goes_on(http):
    whole = json.dumps({"QueueUrl": "/000000000000/jobs", "MessageBody": "BODY"}).encode()
    broken = [whole[:-1], whole + b"x", b"[]", b"\xff", b"[" * 100_000, whole.replace(b"BODY", b"\xc3")]
    broken += [whole.replace(b'"BODY"', other) for other in (b"7", b"{}", b'"a", "DelaySeconds": []')]
    broken += [whole.replace(b'"BODY"', b'"a", "MessageAttributes": ["a"]')]
    for body in broken:
        answer = http.json("SendMessage", body)
        assert (answer.status, answer.json()["__type"].rpartition("#")[2]) == (400, "SerializationException"), body[:99]
    assert http.json("SendMessage", whole.replace(b"BODY", rb"\ud800")).status == 400
    assert http.sock and http.json("ListQueues", {}).status == 200


def test_broken_forms_are_refused_and_the_connection_goes_on(http):
    send = b"Action=SendMessage&QueueUrl=/000000000000/jobs&MessageBody="
    binary = (
        b"a&MessageAttribute.1.Name=a&MessageAttribute.1.Value.DataType=Binary&MessageAttribute.1.Value.BinaryValue="
    )
    for form, code in [
        (b"", "MissingAction"),
        (b"QueueName=new", "MissingAction"),
        (b"Action=Nonsense", "InvalidAction"),
        (b"Action=%3C%00%26", "InvalidAction"),
        (b"Action=SendMessage&MessageBody=a", MISSING),
        (send + b"%zz", "MalformedQueryString"),
        (send + b"%ff", "MalformedQueryString"),
        (send + b"a&DelaySeconds=soon", VALUE),
        (send + binary + b"!", VALUE),
        (b"Action=CreateQueue&QueueName=new&Attribute.1.Value=1", MISSING),
    ]:
        answer = http.form(form)
        status = 404 if code == "MalformedQueryString" else 400
        assert (answer.status, answer.xml("Error/Code"), answer.xml("Error/Type")) == (status, code, "Sender"), form
    assert http.sock and http.form({"Action": "ListQueues"}).status == 200


def test_a_request_without_bounds_is_refused_before_its_body(http):
    http.putrequest("POST", "/")
    http.putheader("Content-Type", aws.FORM_TYPE)
    http.putheader("Content-Length", str(1 << 40))
    http.endheaders()
    assert http.answer().status in (400, 413)


def test_half_a_request_is_not_executed(http):
    form = b"Action=SendMessage&QueueUrl=/000000000000/jobs&MessageBody=half"
    http.request("POST", "/", form, {"Content-Type": aws.FORM_TYPE, "Content-Length": str(len(form) + 1)})
    http.sock.shutdown(socket.SHUT_WR)
    with contextlib.suppress(ConnectionError):
        assert http.answer().status == 400


def test_a_request_that_the_node_cuts_off_gets_an_error_that_sdks_retry(cluster, http):
    assert http.form({"Action": "ListQueues"}).status == 200
    headers = {"Content-Type": aws.FORM_TYPE, "Content-Length": "1", "Expect": "100-continue"}
    http.request("POST", "/", b"", headers)
    # The node now waits for the body.
    assert http.sock.recv(100, socket.MSG_PEEK).startswith(b"HTTP/1.1 100")
    cluster.cli("cluster", "disconnect", "{}:{}".format(*http.sock.getsockname()))
    answer = http.answer()
    assert (answer.status, answer.xml("Error/Code")) == (503, "ServiceUnavailable")
