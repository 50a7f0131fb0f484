"""The clients of the load `batches`: batches.py PROTOCOL ADDRESS.

For each number on its input, a client works for so many milliseconds, and prints the count of its messages.
All write their frames by hand, since the libraries' different speeds would change the nodes' batches.
"""

import socket
import struct
import sys
import time

BODY = b"x" * 1024
BATCH = 250
QUEUE = b"bench"


class Client:
    """It publishes a batch, awaits its confirms and its deliveries, and acknowledges each message."""

    def __init__(self, address: str) -> None:
        host, _, port = address.partition(":")
        self.socket = socket.create_connection((host, int(port)), 30)
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.input = self.socket.makefile("rb", 1 << 20)
        self.count = 0
        self.open()

    def open(self) -> None:
        raise NotImplementedError

    def batch(self) -> None:
        raise NotImplementedError

    def numbers(self) -> range:
        self.count += BATCH
        return range(self.count - BATCH, self.count)

    def read(self, size: int) -> bytes:
        return self.input.read(size) or sys.exit("the node has closed the connection")


NULL, TRUE, FALSE = b"\x40", b"\x41", b"\x42"


def uint(number: int) -> bytes:
    return b"\x70" + number.to_bytes(4)


def text(value: bytes) -> bytes:
    return bytes([0xA1, len(value)]) + value


def described(code: int, *fields: bytes) -> bytes:
    return bytes([0, 0x53, code, 0xC0, 1 + sum(map(len, fields)), len(fields)]) + b"".join(fields)


def sender(handle: int, address: bytes) -> bytes:
    target = described(0x29, text(address))
    return described(0x12, text(address), uint(handle), FALSE, NULL, NULL, NULL, target, NULL, NULL, uint(0))


def accepted_in(disposition: bytes) -> int:
    """How many deliveries a disposition confirms."""
    assert b"\x00\x53\x24" in disposition, disposition
    at, numbers = 7 if disposition[3] == 0xC0 else 13, []
    for _ in "first", "last":
        size = {0x40: 0, 0x43: 0, 0x52: 1, 0x70: 4}[disposition[at]]
        numbers += [] if disposition[at] == 0x40 else [int.from_bytes(disposition[at + 1 : at + 1 + size])]
        at += 1 + size
    return numbers[-1] - numbers[0] + 1


class Amqp1(Client):
    first_links: tuple[bytes, ...] = ()

    def open(self) -> None:
        window = uint(1 << 30)
        receiver = described(0x12, text(b"receiver"), uint(1), TRUE, NULL, NULL, described(0x28, text(QUEUE)))
        links = *self.first_links, sender(0, QUEUE), receiver
        start = described(0x10, text(b"bench")), described(0x11, NULL, uint(0), window, window), *links
        self.socket.sendall(b"AMQP\x00\x01\x00\x00" + b"".join(map(self.frame, start)) + self.credit())
        self.read(8)
        attached = 0
        while attached < len(links):
            attached += self.next_frame()[2:3] == b"\x12"
        self.message = described(0x70, TRUE) + b"\x00\x53\x75\xb0" + len(BODY).to_bytes(4) + BODY

    def frame(self, body: bytes) -> bytes:
        return struct.pack(">IBBH", len(body) + 8, 2, 0, 0) + body

    def next_frame(self) -> bytes:
        return self.read(int.from_bytes(self.read(8)[:4]) - 8)

    def credit(self) -> bytes:
        count, window = uint(self.count), uint(1 << 30)
        return self.frame(described(0x13, count, window, count, window, uint(1), count, uint(4 * BATCH)))

    def batch(self) -> None:
        numbers, confirmed, delivered = self.numbers(), 0, 0
        transfers = (described(0x14, uint(0), uint(it), b"\xa0\x04" + it.to_bytes(4), uint(0)) for it in numbers)
        self.socket.sendall(b"".join(self.frame(it + self.message) for it in transfers))
        while confirmed < BATCH or delivered < BATCH:
            frame = self.next_frame()
            delivered += frame[2:3] == b"\x14"
            confirmed += accepted_in(frame) if frame[2:3] == b"\x15" else 0
        acks = (described(0x15, TRUE, uint(it), NULL, TRUE, b"\x00\x53\x24\x45") for it in numbers)
        self.socket.sendall(b"".join(map(self.frame, acks)) + self.credit())


class ServiceBus(Amqp1):
    """A link for tokens shows a node that the client speaks this dialect."""

    first_links = (sender(2, b"$cbs"),)


class Stomp(Client):
    def open(self) -> None:
        self.socket.sendall(b"CONNECT\naccept-version:1.2\nhost:bench\n\n\0")
        self.next_frame()
        subscribe = b"SUBSCRIBE\nid:1\ndestination:/queue/%s\nack:client-individual\nreceipt:1\n\n\0" % QUEUE
        self.socket.sendall(subscribe)
        self.next_frame()

    def next_frame(self) -> tuple[bytes, dict[bytes, bytes]]:
        command = self.input.readline().strip() or self.input.readline().strip()
        headers = dict(line.rstrip().split(b":", 1) for line in iter(self.input.readline, b"\n"))
        assert command != b"ERROR", headers
        self.read(len(BODY) + 1 if command == b"MESSAGE" else 1)
        return command, headers

    def batch(self) -> None:
        send = b"SEND\ndestination:/queue/%s\npersistent:true\nreceipt:%d\n\n%s\0"
        self.socket.sendall(b"".join(send % (QUEUE, it, BODY) for it in self.numbers()))
        frames = [self.next_frame() for _ in range(2 * BATCH)]
        self.socket.sendall(b"".join(b"ACK\nid:%s\n\n\0" % it[b"ack"] for kind, it in frames if kind == b"MESSAGE"))


class Mqtt(Client):
    """It has a persistent session, and uses QoS 1."""

    TOPIC = len(QUEUE).to_bytes(2) + QUEUE

    def open(self) -> None:
        self.socket.sendall(self.packet(0x10, b"\0\4MQTT\4\0\0\0" + self.TOPIC))
        assert self.next_packet() == (0x20, b"\0\0")
        self.socket.sendall(self.packet(0x82, b"\0\1" + self.TOPIC + b"\1"))
        assert self.next_packet() == (0x90, b"\0\1\1")

    def packet(self, kind: int, body: bytes) -> bytes:
        high, low = divmod(len(body), 128)
        return bytes([kind, low | 128, high] if high else [kind, low]) + body

    def next_packet(self) -> tuple[int, bytes]:
        kind, size = self.read(2)
        return kind, self.read(size if size < 128 else size - 128 + 128 * self.read(1)[0])

    def batch(self) -> None:
        ids = ((it % 65535 + 1).to_bytes(2) for it in self.numbers())
        self.socket.sendall(b"".join(self.packet(0x32, self.TOPIC + it + BODY) for it in ids))
        for _ in range(2 * BATCH):
            kind, body = self.next_packet()
            # At once, since a session may have fewer messages in flight than a batch has.
            if kind != 0x40:
                self.socket.sendall(self.packet(0x40, body[len(self.TOPIC) :][:2]))


if __name__ == "__main__":
    client = {"amqp1": Amqp1, "service-bus": ServiceBus, "stomp": Stomp, "mqtt": Mqtt}[sys.argv[1]](sys.argv[2])
    for line in sys.stdin:
        before, end = client.count, time.monotonic() + int(line) / 1000
        while time.monotonic() < end:
            client.batch()
        print(client.count - before, flush=True)
