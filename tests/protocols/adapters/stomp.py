"""stomp.py, with a receipt for each frame."""

import contextlib

from stomp.exception import StompException
from stomping import Stomper

from adapters.amqp import Amqp
from adapters.client import BATCH_MAX, Client, new_name


class Stomp(Client):
    name = "stomp"
    proxy_setting = "activemq.stomp_proxy_protocol_from"
    publish_method = "stomp/send"
    program = ""  # STOMP names none.

    errors = (StompException, OSError)
    at_full_quota = "quota"
    at_short_disk = "disk"
    without_right = "may not"
    without_tls = r"stomp\+ssl://"

    may_pause_reading_for_ever = True
    answers_in_one_piece = False

    is_waiting = Amqp.is_waiting

    def __init__(self, access, queue):
        super().__init__(access, queue)
        self._connect()

    @staticmethod
    def port_of(node):
        return node.stomp_port

    def declare(self):
        self.remaining()

    def publish(self, body):
        # A node disconnects its clients if an election takes long.
        if not self.stomp.stomp.is_connected():
            self._connect()
        self.stomp.send(self.queue, body)

    def receive(self):
        body = self._next(BATCH_MAX)
        return [] if body is None else [body]

    def take(self):
        return self._next(1)

    def finish(self):
        self.stomp.settle(self.frame)
        # This returns the next message, which the ack may have brought.
        self.stomp.call("UNSUBSCRIBE", {"id": self.subscription})
        self.subscription = None

    def remaining(self):
        return self.stomp.browse(self.queue)

    def close(self):
        self.stomp.close()

    def _connect(self):
        access, self.subscription = self.access, None
        login = {"login": access.user, "passcode": access.token}
        self.stomp = Stomper(self.port, headers=login, ca=access.ca, timeout_s=access.timeout_s)

    def _next(self, prefetch):
        if not self.subscription:
            self.subscription = new_name("worker")
            self.stomp.subscribe(
                self.queue, "client-individual", self.subscription, **{"activemq.prefetchSize": prefetch}
            )
        with contextlib.suppress(TimeoutError):
            self.frame = self.stomp.receive()
            while self.frame.headers["subscription"] != self.subscription:
                self.frame = self.stomp.receive()
            return self.frame.body.decode()
        return None
