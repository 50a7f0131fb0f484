"""Bodies, attributes, checksums and batches."""

import hashlib
import time
import uuid

from queues import attribute, bodies, entries, outcomes

ATTRIBUTES = {
    "text": attribute("<é & \U0001f600>\r\n"),
    "Text": attribute("12"),
    "text.json": attribute("{}", "String.json"),
    "count": attribute("-12", "Number"),
    "price": attribute("1.50", "Number.float"),
    "huge": attribute("9" * 38, "Number"),
    "power": attribute("1e3", "Number"),
    "bytes": attribute(bytes(range(256))),
    "a-picture_7": attribute(b"GIF89a", "Binary.gif"),
    # Amazon takes one byte more in a name and in a type.
    "n" * 255: attribute("v" * 5000, "String." + "t" * 248),
}
TRACE = "Root=1-5759e988-bd862e3fe1be46a994272793;Sampled=1"


def md5(text):
    return hashlib.md5(text.encode()).hexdigest()


def md5_of(attributes):
    """As in "Calculating the MD5 message digest for message attributes" of Amazon's developer guide."""

    def sized(data):
        return len(data).to_bytes(4, "big") + data

    digest = hashlib.md5()
    for name, value in sorted(attributes.items()):
        digest.update(sized(name.encode()) + sized(value["DataType"].encode()))
        if "StringValue" in value:
            digest.update(b"\1" + sized(value["StringValue"].encode()))
        else:
            digest.update(b"\2" + sized(value["BinaryValue"]))
    return digest.hexdigest()


def test_a_message_is_sent_received_and_deleted(queue):
    sent = queue.send("resize 7")
    assert sent["MD5OfMessageBody"] == "3d2a059bd04e3b282e486785cc54727b"
    assert sent.keys() == {"MD5OfMessageBody", "MessageId", "ResponseMetadata"}
    assert str(uuid.UUID(sent["MessageId"])) == sent["MessageId"]
    (message,) = queue.receive_message()["Messages"]
    queue.delete(message)
    assert len(message.pop("ReceiptHandle")) <= 1024
    assert message == {"MessageId": sent["MessageId"], "Body": "resize 7", "MD5OfBody": sent["MD5OfMessageBody"]}
    assert queue.counts() == (0, 0, 0)
    assert "Messages" not in queue.receive_message()


def test_text_stays_as_it_is(queue):
    texts = [" ", "\ta\r\nb\rc\n ", "<a b='c'>&amp;]]></a>", '"\\u0041\\', "a+b%20c&d=e;", "null"]
    texts += ["\x7f\x85\u2028\ud7ff\ue000\ufffd\U00010000\U0010ffff"]
    for text in texts:
        assert queue.send(text)["MD5OfMessageBody"] == md5(text)
    assert [(got["Body"], got["MD5OfBody"]) for got in queue.receive()] == [(text, md5(text)) for text in texts]


def test_a_body_of_one_mebibyte_fits_however_it_is_escaped(queue):
    body = "é" * (1 << 19)
    queue.send(body)
    assert queue.one()["MD5OfBody"] == md5(body)


def test_attributes_keep_their_types_and_values(queue):
    sent = queue.send(MessageAttributes=ATTRIBUTES)
    message = queue.one()
    assert message["MessageAttributes"] == ATTRIBUTES
    assert sent["MD5OfMessageAttributes"] == message["MD5OfMessageAttributes"] == md5_of(ATTRIBUTES)


def test_the_checksum_covers_the_attributes_that_were_asked_for(queue):
    queue.send(MessageAttributes=ATTRIBUTES)
    for asked, names in [
        ([".*"], ATTRIBUTES),
        (["count", "bytes", "other"], ["count", "bytes"]),
        (["Text"], ["Text"]),
        (["price", "a-picture_7.*", "text.json", "text.j.*"], ["price", "a-picture_7", "text.json"]),
        (["other"], []),
        ([], []),
    ]:
        message = queue.one(MessageAttributeNames=asked, VisibilityTimeout=0)
        wanted = {name: ATTRIBUTES[name] for name in names}
        assert message.get("MessageAttributes", {}) == wanted
        assert message.get("MD5OfMessageAttributes") == (md5_of(wanted) if wanted else None)


def test_a_prefix_selects_attributes(queue):
    queue.send(MessageAttributes={name: attribute("1") for name in ("bar.a", "bar.b", "foo.bar.c")})
    assert sorted(queue.one(MessageAttributeNames=["bar.*"])["MessageAttributes"]) == ["bar.a", "bar.b"]


def test_system_attributes_tell_times_count_sender_and_trace(queue):
    system = {"AWSTraceHeader": attribute(TRACE)}
    before = time.time() * 1000
    assert queue.send(MessageSystemAttributes=system)["MD5OfMessageSystemAttributes"] == md5_of(system)
    message = queue.one(VisibilityTimeout=0)
    got = message["Attributes"]
    sent, received = int(got.pop("SentTimestamp")), int(got.pop("ApproximateFirstReceiveTimestamp"))
    assert before - 1000 < sent <= received < time.time() * 1000 + 1000
    assert got.pop("SenderId") and "MessageAttributes" not in message
    assert got == {"ApproximateReceiveCount": "1", "AWSTraceHeader": TRACE}
    assert queue.one(AttributeNames=["SentTimestamp"])["Attributes"] == {"SentTimestamp": str(sent)}


def test_the_newer_parameter_for_system_attributes_works(queue, http):
    queue.send_all("a", "b")
    request = {"QueueUrl": queue.url, "MessageSystemAttributeNames": ["ApproximateReceiveCount"]}
    assert http.json("ReceiveMessage", request).json()["Messages"][0]["Attributes"] == {"ApproximateReceiveCount": "1"}
    form = {
        "Action": "ReceiveMessage",
        "QueueUrl": queue.url,
        "MessageSystemAttributeName.1": "ApproximateReceiveCount",
    }
    assert http.form(form).xml("Message/Attribute/Value") == "1"


def test_a_receive_brings_one_message_or_as_many_as_it_asks_for(queue):
    queue.send_all(*range(15))
    assert len(queue.receive_message()["Messages"]) == 1
    assert [len(queue.receive(most)) for most in (10, 3, 10)] == [10, 3, 1]


def test_a_batch_of_ten_has_an_id_and_checksums_for_each_entry(queue):
    attributes = [{"n": attribute(str(number), "Number")} for number in range(10)]
    batch = entries(*({"MessageBody": f"m{n}", "MessageAttributes": one} for n, one in enumerate(attributes)))
    sent = sorted(queue.send_message_batch(Entries=batch)["Successful"], key=lambda entry: entry["Id"])
    sums = [(entry["MD5OfMessageBody"], entry["MD5OfMessageAttributes"]) for entry in sent]
    assert sums == [(md5(f"m{number}"), md5_of(one)) for number, one in enumerate(attributes)]
    got = {message["MessageId"]: message["Body"] for message in queue.receive()}
    assert got == {entry["MessageId"]: f"m{entry['Id']}" for entry in sent} and len(got) == 10


def test_a_bad_entry_of_a_send_fails_alone(create):
    queue = create(MaximumMessageSize=1024)
    batch = entries(
        {"MessageBody": "a"},
        {"MessageBody": "\0"},
        {"MessageBody": "x" * 1025},
        {"MessageBody": "late", "DelaySeconds": 901},
        {"MessageBody": "late", "DelaySeconds": 900},
        {"MessageBody": "b"},
    )
    answer = queue.send_message_batch(Entries=batch)
    assert outcomes(answer) == ["ok", "InvalidMessageContents", *["InvalidParameterValue"] * 2, "ok", "ok"]
    assert all(entry["SenderFault"] is True for entry in answer["Failed"])
    assert bodies(queue.receive()) == ["a", "b"]
    assert queue.counts() == (0, 2, 1)


def test_a_bad_entry_of_a_change_or_a_delete_fails_alone(queue):
    queue.send_all(*"abc")
    a, b, c = ({"ReceiptHandle": message["ReceiptHandle"]} for message in queue.receive())
    bad = {"ReceiptHandle": "nonsense"}
    seconds = [(a, 0), (bad, 0), (b, 43201), (c, 600)]
    changed = queue.change_message_visibility_batch(
        Entries=entries(*({**h, "VisibilityTimeout": s} for h, s in seconds))
    )
    assert outcomes(changed) == ["ok", "ReceiptHandleIsInvalid", "InvalidParameterValue", "ok"]
    assert queue.counts() == (1, 2, 0)
    assert outcomes(queue.delete_message_batch(Entries=entries(b, bad, c))) == ["ok", "ReceiptHandleIsInvalid", "ok"]
    assert queue.counts() == (1, 0, 0)


def test_attributes_count_towards_the_size_and_system_attributes_do_not(create):
    queue = create(MaximumMessageSize=1024)
    # Name, type and value have 1 + 6 + 17 bytes.
    fields = {"MessageAttributes": {"a": attribute("v" * 17)}}
    fields["MessageSystemAttributes"] = {"AWSTraceHeader": attribute(TRACE)}
    batch = entries(*({"MessageBody": "x" * size, **fields} for size in (1000, 1001)))
    assert outcomes(queue.send_message_batch(Entries=batch)) == ["ok", "InvalidParameterValue"]
