#!/usr/bin/env python3
"""Compares the nodes' CPU per message over AMQP 1.0 and 0-9-1, for the same batches. See README.md."""

import argparse
import itertools
import socket
import statistics
import struct
from collections.abc import Callable, Iterator
from contextlib import ExitStack

from pairs import Cluster, add_data_option, cpu_ns, executable, median_with_interval, print_row, run

BODY = b"x" * 1024
BATCH = 250


class Client:
    """It publishes a batch, awaits its confirms and its deliveries, and acknowledges each message."""

    def __init__(self, address: str, cleanup: ExitStack) -> None:
        host, _, port = address.partition(":")
        self.socket = cleanup.enter_context(socket.create_connection((host, int(port)), 30))
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.input = cleanup.enter_context(self.socket.makefile("rb", 1 << 20))
        self.count = 0

    def batch(self) -> None:
        raise NotImplementedError

    def numbers(self) -> range:
        self.count += BATCH
        return range(self.count - BATCH, self.count)

    def frames(self, header: struct.Struct, rest: Callable[[int], int]) -> Iterator[bytes]:
        while True:
            yield self.input.read(rest(header.unpack(self.input.read(header.size))[0]))


class Amqp091(Client):
    def __init__(self, address: str, cleanup: ExitStack) -> None:
        super().__init__(address, cleanup)
        self.socket.sendall(b"AMQP\x00\x00\x09\x01")
        self.incoming = self.frames(struct.Struct(">3xI"), lambda size: size + 1)
        next(self.incoming)
        queue = b"\0\0\x03old"
        for request in (
            self.method(0, 10, 11, b"\0\0\0\0\x05PLAIN\0\0\0\x0c\0guest\0guest\x05en_US"),
            self.method(0, 10, 31, struct.pack(">HIH", 1, 131072, 0)) + self.method(0, 10, 40, b"\x01/\0\0"),
            self.method(1, 20, 10, b"\0"),
            self.method(1, 85, 10, b"\0"),
            self.method(1, 60, 10, struct.pack(">IHB", 0, 4 * BATCH, 0)),
            self.method(1, 60, 20, queue + b"\0\0\0\0\0\0"),
        ):
            self.socket.sendall(request)
            next(self.incoming)
        persistent = self.frame(2, 1, struct.pack(">HHQHB", 60, 0, len(BODY), 0x1000, 2))
        self.publish = self.method(1, 60, 40, b"\0\0\0\x03old\0") + persistent + self.frame(3, 1, BODY)

    def frame(self, kind: int, channel: int, body: bytes) -> bytes:
        return struct.pack(">BHI", kind, channel, len(body)) + body + b"\xce"

    def method(self, channel: int, group: int, number: int, arguments: bytes) -> bytes:
        return self.frame(1, channel, struct.pack(">HH", group, number) + arguments)

    def batch(self) -> None:
        numbers, confirmed, delivered = self.numbers(), 0, 0
        self.socket.sendall(self.publish * BATCH)
        while confirmed < self.count or delivered < BATCH:
            frame = next(self.incoming)
            delivered += frame.startswith(BODY)
            if frame.startswith(b"\0\x3c\0\x50"):
                confirmed = int.from_bytes(frame[4:12])
        self.socket.sendall(b"".join(self.method(1, 60, 80, struct.pack(">QB", it + 1, 0)) for it in numbers))


NULL, TRUE, FALSE = b"\x40", b"\x41", b"\x42"


def uint(number: int) -> bytes:
    return b"\x70" + number.to_bytes(4)


def described(code: int, *fields: bytes) -> bytes:
    return bytes([0, 0x53, code, 0xC0, 1 + sum(map(len, fields)), len(fields)]) + b"".join(fields)


class Amqp1(Client):
    """It settles a batch as 0-9-1's client does, and not as one range."""

    def __init__(self, address: str, cleanup: ExitStack) -> None:
        super().__init__(address, cleanup)
        window, queue = uint(1 << 30), b"\xa1\x03new"
        sender = described(
            0x12, b"\xa1\x01s", uint(0), FALSE, NULL, NULL, NULL, described(0x29, queue), NULL, NULL, uint(0)
        )
        receiver = described(0x12, b"\xa1\x01r", uint(1), TRUE, NULL, NULL, described(0x28, queue))
        start = described(0x10, b"\xa1\x05bench"), described(0x11, NULL, uint(0), window, window), sender, receiver
        self.socket.sendall(b"AMQP\x00\x01\x00\x00" + b"".join(map(self.frame, start)) + self.credit())
        self.input.read(8)
        self.incoming = self.frames(struct.Struct(">I4x"), lambda size: size - 8)
        list(itertools.islice((it for it in self.incoming if it[2:3] == b"\x12"), 2))
        self.message = described(0x70, TRUE) + b"\x00\x53\x75\xb0" + len(BODY).to_bytes(4) + BODY

    def frame(self, body: bytes) -> bytes:
        return struct.pack(">IBBH", len(body) + 8, 2, 0, 0) + body

    def credit(self) -> bytes:
        count, window = uint(self.count), uint(1 << 30)
        return self.frame(described(0x13, count, window, count, window, uint(1), count, uint(4 * BATCH)))

    def batch(self) -> None:
        numbers, is_confirmed, delivered = self.numbers(), False, 0
        transfers = (described(0x14, uint(0), uint(it), b"\xa0\x04" + it.to_bytes(4), uint(0)) for it in numbers)
        self.socket.sendall(b"".join(self.frame(it + self.message) for it in transfers))
        last = min(uint(numbers[-1]), bytes([0x52, numbers[-1] % 256]) if numbers[-1] < 256 else b"\xff")
        while not is_confirmed or delivered < BATCH:
            frame = next(self.incoming)
            delivered += frame[2:3] == b"\x14"
            is_confirmed |= frame[2:3] == b"\x15" and last in frame
        acks = (described(0x15, TRUE, uint(it), NULL, TRUE, b"\x00\x53\x24\x45") for it in numbers)
        self.socket.sendall(b"".join(map(self.frame, acks)) + self.credit())


def measure(client: Client, cluster: Cluster, batches: int) -> float:
    before = cpu_ns(cluster.pids)
    for _ in range(batches):
        client.batch()
    used_ns = sum(after - before.get(thread, 0) for thread, after in cpu_ns(cluster.pids).items())
    return used_ns / 1000 / batches / BATCH


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.ArgumentDefaultsHelpFormatter)
    parser.add_argument("program", type=executable, metavar="PROGRAM", help="a release build")
    parser.add_argument("--rounds", type=int, default=9)
    parser.add_argument("--batches", type=int, default=160, help=f"of {BATCH} messages, for each measurement")
    parser.add_argument("--port", type=int, default=27900, help="the nodes use the next 13 ports")
    add_data_option(parser, "amqp1")
    options = parser.parse_args()
    with ExitStack() as cleanup:
        cluster = Cluster(options.program, options.port, options.data, cleanup, gateway="amqp")
        leader = cluster.leader()
        for queue in "old", "new":
            cluster.ask(leader, f"queue create {queue}")
        clients = [kind(cluster.gateways[leader], cleanup) for kind in (Amqp091, Amqp1)]
        _, *rounds = ([measure(it, cluster, options.batches) for it in clients] for _ in range(options.rounds + 1))
    print_row(["median of the rounds", "0-9-1", "1.0", "ratio"])
    print_row(["---"] * 4)
    medians = (f"{statistics.median(figures):.1f}" for figures in zip(*rounds, strict=True))
    print_row(["CPU of all nodes, µs per message", *medians, median_with_interval([new / old for old, new in rounds])])


if __name__ == "__main__":
    run(main)
