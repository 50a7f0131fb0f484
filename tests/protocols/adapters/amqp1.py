"""Qpid Proton, with ActiveMQ's addresses."""

import contextlib

from proton import Message, ProtonException, SSLDomain, Timeout
from proton.reactor import Copy
from proton.utils import BlockingConnection

from adapters.amqp import Amqp
from adapters.client import BATCH_MAX, Client


def text_of(message):
    return message.body if isinstance(message.body, str) else bytes(message.body).decode()


class Amqp1(Client):
    name = "proton"
    listed_as = "amqp"
    proxy_setting = Amqp.proxy_setting
    publish_method = "amqp1/send"
    program = ""  # Proton names none.

    errors = (ProtonException, OSError)
    at_full_quota = "REJECTED"
    at_short_disk = "REJECTED"
    without_right = "may not"
    without_tls = "Authentication failed"  # SASL has no text.

    may_pause_reading_for_ever = True
    answers_in_one_piece = False

    is_waiting = Amqp.is_waiting
    port_of = staticmethod(Amqp.port_of)

    def __init__(self, access, queue):
        super().__init__(access, queue)
        self._connect()

    def declare(self):
        self.connection.create_receiver(self.queue, credit=0).close()

    def publish(self, body):
        # A node disconnects its clients if an election takes long.
        if self.connection.disconnected:
            self._connect()
        self.sender = self.sender or self.connection.create_sender(self.queue)
        delivery = self.sender.link.send(Message(body))
        try:
            self.connection.wait(lambda: delivery.settled)
        except ProtonException:
            # Proton raises the close that arrives together with an outcome.
            if not delivery.settled:
                raise
        delivery.settle()
        if delivery.remote_state != delivery.ACCEPTED:
            raise ProtonException(delivery.remote_state, delivery.remote.condition)

    def receive(self):
        body = self._next(BATCH_MAX)
        return [] if body is None else [body]

    def take(self):
        return self._next(0)

    def finish(self):
        self.receiver.accept()
        # A settlement has no answer. It is final once the link has closed.
        self.receiver.close()
        self.receiver = None

    def remaining(self):
        browser = self.connection.create_receiver(self.queue, credit=0, name="browser", options=Copy())
        browser.link.drain(100_000)
        self.connection.wait(lambda: browser.link.credit == 0)
        bodies = [text_of(browser.fetcher.pop()) for _ in range(browser.fetcher.has_message)]
        browser.close()
        return bodies

    def close(self):
        if self.connection.closing:
            return
        # Once it closes, Proton notices no broken connection, and spins until its timeout.
        with contextlib.suppress(ProtonException):
            self.connection.wait(lambda: False, 0.01)
        self.connection.timeout = 3
        with contextlib.suppress(ProtonException):
            self.connection.close()

    def _connect(self):
        access, self.sender, self.receiver = self.access, None, None
        options = {"user": access.user, "password": access.token, "allow_insecure_mechs": True} if access.user else {}
        if access.ca:
            options["ssl_domain"] = domain = SSLDomain(SSLDomain.MODE_CLIENT)
            domain.set_trusted_ca_db(str(access.ca))
            domain.set_peer_authentication(SSLDomain.VERIFY_PEER)
        url = f"{'amqps' if access.ca else 'amqp'}://{self.node.host}:{self.port}"
        self.connection = BlockingConnection(url, access.timeout_s, **options)

    def _next(self, credit):
        self.receiver = self.receiver or self.connection.create_receiver(self.queue, credit=credit)
        with contextlib.suppress(Timeout):
            return text_of(self.receiver.receive())
        return None
