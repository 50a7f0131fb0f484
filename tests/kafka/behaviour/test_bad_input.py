"""Broken clients get an error or the end of their connection and cost little memory. Others notice nothing."""

import contextlib
import random
import socket
import struct

import pytest
from batches import CODECS, TIME_MS, Record, batch, encode, numbers, sized, varint
from members import Member, form
from raw import PATIENCE_MS, Error, frame, ok

GROWTH_MAX = 128 << 20
MOST = 2**31 - 1
GOOD = batch([b"a", b"b"])
FIRST = encode(Record(b"a"), 0)


def request(key, version, body):
    """A frame without a client id, with a body in hexadecimal digits."""
    data = struct.pack(">hhih", key, version, 1, -1) + bytes.fromhex(body)
    return struct.pack(">i", len(data)) + data


def produce_frame(topic, records):
    return frame("Produce", 9, acks=-1, topic_data=[{"name": topic, "partition_data": [{"records": records}]}])


def with_payload(payload, codec="none"):
    return batch([b"a"], codec, payload)


FRAMES = {
    "a length of 2^31 - 1": b"\x7f\xff\xff\xff",
    "a length of 2^31": b"\x80\0\0\0",
    "an empty frame": bytes(4),
    "half a header": b"\0\0\0\3\0\x12\0",
    "HTTP": b"POST / HTTP/1.1\r\nHost: localhost\r\n\r\n",
    "an unknown call": request(999, 0, ""),
    "an unknown version": request(3, 99, "00000000"),
    "a negative version": request(3, -1, "00000000"),
    "2^31 - 1 topics": request(3, 1, "7fffffff"),
    "2^31 topics in a varint": request(3, 9, "00 8180808008"),
    "2^31 tagged fields": request(3, 9, "8080808008"),
    "an endless varint": request(3, 9, "00" + "ff" * 20),
    "a name that is longer than its frame": request(3, 1, "00000001 7fff 61"),
    "a name that is no text": request(3, 1, "00000001 0001 ff"),
    "records of 2^31 - 1 bytes": request(0, 3, "ffff ffff 00000000 00000001 000161 00000001 00000000 7fffffff"),
    "a million empty names": request(3, 1, "000f4240" + "0000" * 1_000_000),
}

BATCHES = {
    "null": None,
    "empty": b"",
    "half a header": GOOD[:30],
    "torn": GOOD[:-1],
    "bytes after its end": GOOD + b"\0",
    "two batches": GOOD + GOOD,
    "a length of 2^31 - 1": GOOD[:8] + struct.pack(">i", MOST) + GOOD[12:],
    "an old format": GOOD[:16] + b"\1" + GOOD[17:],
    "a wrong checksum": GOOD[:17] + bytes(4) + GOOD[21:],
    "an unknown codec": batch([b"a"], attributes=7),
    "a control batch": batch([b"a"], attributes=0x20),
    "a producer without a sequence": batch([b"a"], producer=1, sequence=-1),
    "a wrong last offset": batch(numbers(2), last_offset_delta=7),
    "two records at one offset": batch(numbers(2), payload=FIRST * 2),
    "a record of 2^31 - 1 bytes": with_payload(varint(MOST) + FIRST[1:]),
    "a record with bytes to spare": with_payload(sized(FIRST[1:] + b"\0")),
    "2^31 - 1 headers": with_payload(sized(FIRST[1:-1] + varint(MOST))),
    "a header without a name": with_payload(sized(FIRST[1:-1] + varint(1) + sized(None) + sized(b""))),
    "snappy that claims 2 GiB": with_payload(bytes.fromhex("8080808008 0061"), "snappy"),
    "zstd with a window of 2 GiB": with_payload(bytes.fromhex("28b52ffd 00a8 410000") + FIRST, "zstd"),
    **{f"torn {codec}": with_payload(CODECS[codec][1](FIRST)[:-5], codec) for codec in CODECS},
    **{
        f"two records in {codec} that claim to be {count}": batch(
            numbers(2), codec, count=count, last_offset_delta=count - 1
        )
        for codec in ("none", "gzip")
        for count in (-1, 0, 1, 3, MOST)
    },
}
REFUSALS = {
    Error.CORRUPT_MESSAGE,
    Error.INVALID_RECORD,
    Error.MESSAGE_SIZE_TOO_LARGE,
    Error.UNSUPPORTED_COMPRESSION_TYPE,
    Error.UNSUPPORTED_FOR_MESSAGE_FORMAT,
}


@pytest.fixture(autouse=True)
def bystander(connect, node, topic, group):
    """A member of a group waits for partition 0 during the test, and gets the first record that is sent afterwards."""
    (member,) = form(Member(connect(node), group, topic))
    member.raw.send_fetch(topic, {0: 0}, max_wait_ms=PATIENCE_MS)
    before = node.reset_peak_bytes()
    yield
    assert node.peak_bytes() - before < GROWTH_MAX
    assert ok(connect(node).produce(topic, GOOD)).base_offset == 0
    assert (ok(*member.raw.fetched()).records or member.raw.fetch(topic).records) == GOOD
    assert member.commit(2) == 0


def test_a_broken_frame_ends_the_connection(connect, node):
    for name, data in FRAMES.items():
        raw = connect(node)
        raw.socket.sendall(data)
        assert raw.is_closed(), name


def test_a_broken_batch_is_refused(raw, topic):
    for name, data in BATCHES.items():
        answer = raw.produce(topic, data)
        assert answer.error_code in REFUSALS and answer.base_offset == -1 and answer.error_message, name


def test_a_wrong_greatest_time_hides_no_record_from_a_seek(raw, topic):
    # Sarama has long sent -1, and Kafka accepts that.
    ok(raw.produce(topic, batch([b"a"], max_ms=-1), 1))
    assert raw.list_offset(topic, TIME_MS, 1).offset == 0


def test_times_at_their_limits_break_no_reader(raw, client, topic):
    records = [Record(b"a", time_ms=ms) for ms in (2**63 - 1, -1, 2**63 - 1, 0)]
    for record in records:
        ok(raw.produce(topic, batch([record]), 1))
    assert raw.records(topic, 1) == records and len(list(client.read_stream(topic))) == len(records)
    assert raw.fetch(topic, 2**63 - 1, 1, max_wait_ms=-MOST, max_bytes=-MOST).error_code == Error.OFFSET_OUT_OF_RANGE


@pytest.mark.parametrize("codec", ["gzip", "zstd"])
def test_batches_that_unpack_to_a_thousand_times_their_size_are_refused(connect, node, topic, codec):
    size = 20 << 20
    bomb, senders = batch([bytes(size)], codec), [connect(node) for _ in range(48)]
    assert 1000 * len(bomb) < size
    before = node.peak_bytes()
    for raw in senders:
        raw.send_produce(topic, {0: bomb})
    assert {raw.produced()[0].error_code for raw in senders} == {Error.MESSAGE_SIZE_TOO_LARGE}
    assert node.peak_bytes() - before < GROWTH_MAX // 2


def test_a_request_that_is_cut_off_does_nothing(connect, node, topic):
    whole = produce_frame(topic, batch([b"torn"]))
    for end in (1, 4, 11, len(whole) // 2, len(whole) - 1):
        raw = connect(node)
        raw.socket.sendall(whole[:end])
        raw.socket.shutdown(socket.SHUT_WR)
        assert raw.is_closed()


def test_a_request_may_arrive_byte_by_byte(raw, topic):
    for byte in frame("Metadata", 12, topics=[{"name": topic}]):
        raw.socket.sendall(bytes([byte]))
    assert topic.encode() in raw.read_frame()


def test_clients_that_stall_in_large_frames_hold_up_nobody(connect, node, raw, topic):
    beginning = produce_frame(topic, bytes(4 << 20))[:1000]
    for _ in range(100):
        connect(node).socket.sendall(beginning)
    ok(raw.produce(topic, batch([bytes(500_000)]), 1))


@pytest.mark.slow
def test_answers_that_nobody_reads_are_not_kept(raw, client, name):
    # A published message is encoded anew for each answer.
    client.publish(other := raw.create(f"{name}-other"), bytes(1_000_000))
    fetch = frame("Fetch", 4, topics=[{"topic": other, "partitions": [{"partition_max_bytes": MOST}] * 500}])
    raw.socket.settimeout(3)
    with pytest.raises((ConnectionError, TimeoutError)):
        for _ in range(3 * GROWTH_MAX // len(fetch)):
            raw.socket.sendall(fetch)
    raw.socket.close()


@pytest.mark.slow
def test_damaged_requests_and_records_cause_no_panic(connect, node, raw, client):
    seed = random.randrange(1 << 32)
    print("seed", seed)
    dice, topic = random.Random(seed), raw.create("damaged")

    def damaged(data):
        place = dice.randrange(len(data))
        return data[:place] + bytes([dice.choice([0, 0x7F, 0x80, 0xFF, dice.randrange(256)])]) + data[place + 1 :]

    topics = [{"name": topic, "partitions": [{}]}]
    frames = [
        produce_frame(topic, GOOD),
        frame("Fetch", 12, topics=[{"topic": topic, "partitions": [{}]}]),
        frame("ListOffsets", 7, topics=topics),
        frame("OffsetCommit", 8, group_id="damaged", topics=topics),
        frame("JoinGroup", 3, group_id="d", session_timeout_ms=6000, protocol_type="a", protocols=[{"name": "a"}]),
    ]
    record = encode(Record(b"value", b"key", (("a", b"b"),)), 0)
    for _ in range(1000):
        with connect(node) as sender, contextlib.suppress(ConnectionError):
            sender.socket.sendall(damaged(dice.choice(frames)))
            sender.socket.shutdown(socket.SHUT_WR)
            sender.is_closed()
        codec = dice.choice(list(CODECS))
        raw.produce(topic, with_payload(damaged(CODECS[codec][1](record)), codec))
    assert len(list(client.read_stream(topic))) == raw.bounds(topic)[1]
    assert "panicked" not in node.log()
