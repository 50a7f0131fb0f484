"""Writes record batches, true or false, and reads them with kafka-python."""

import struct
from collections.abc import Iterable, Sequence
from typing import NamedTuple

from crc32c import crc32c
from kafka import codec as codecs
from kafka.record import MemoryRecords
from kafka.record.util import encode_varint

# The number of each codec in a batch's attributes, and its encoder. Java frames snappy, and librdkafka does not.
CODECS = {
    "none": (0, bytes),
    "gzip": (1, codecs.gzip_encode),
    "snappy": (2, codecs.snappy_encode),
    "unframed-snappy": (2, lambda data: codecs.snappy_encode(data, xerial_compatible=False)),
    "lz4": (3, codecs.lz4_encode),
    "zstd": (4, codecs.zstd_encode),
}
TIME_MS = 1_700_000_000_000


class Record(NamedTuple):
    value: bytes | None
    key: bytes | None = None
    headers: tuple[tuple[str, bytes | None], ...] = ()
    time_ms: int = TIME_MS


def varint(number: int) -> bytes:
    encoded = bytearray()
    encode_varint(number, encoded.append)
    return bytes(encoded)


def sized(data: bytes | None) -> bytes:
    return varint(-1) if data is None else varint(len(data)) + data


def encode(record: Record, offset_delta: int, first_ms: int = TIME_MS) -> bytes:
    start = b"\0" + varint(record.time_ms - first_ms) + varint(offset_delta)
    headers = b"".join(sized(name.encode()) + sized(value) for name, value in record.headers)
    return sized(start + sized(record.key) + sized(record.value) + varint(len(record.headers)) + headers)


def batch(items: Iterable[Record | bytes], codec: str = "none", payload: bytes | None = None, **header: int) -> bytes:
    """A batch of records or values, with a correct checksum. `payload` and `header` replace what would be true."""
    records = [item if isinstance(item, Record) else Record(item) for item in items]
    attributes, compress = CODECS[codec]
    fields = {
        "attributes": attributes,
        "last_offset_delta": len(records) - 1,
        "first_ms": records[0].time_ms,
        "max_ms": max(record.time_ms for record in records),
        "producer": -1,
        "epoch": 0 if "producer" in header else -1,
        "sequence": 0 if "producer" in header else -1,
        "count": len(records),
    } | header
    if payload is None:
        payload = compress(b"".join(encode(record, n, records[0].time_ms) for n, record in enumerate(records)))
    checked = struct.pack(">hiqqqhii", *fields.values()) + payload
    return struct.pack(">qiibI", 0, 9 + len(checked), -1, 2, crc32c(checked)) + checked


def at(offset: int, batch: bytes) -> bytes:
    """The batch as a fetch returns it."""
    return struct.pack(">q", offset) + batch[8:]


def decode(data: bytes) -> dict[int, Record]:
    """The records of a fetch, by offset. A marker is none."""
    records = {}
    for batch in MemoryRecords(bytes(data)):
        assert batch.validate_crc()
        for record in () if batch.is_control_batch else batch:
            assert record.offset not in records
            records[record.offset] = Record(record.value, record.key, tuple(record.headers), record.timestamp)
    return records


def numbers(*bounds: int) -> Sequence[bytes]:
    """The numbers of a `range`, as values."""
    return [b"%d" % number for number in range(*bounds)]
