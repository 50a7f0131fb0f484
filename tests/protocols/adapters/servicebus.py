"""Microsoft's SDK, without its retries."""

import contextlib
import http.client
import ssl
import time

from azure.core.credentials import AccessToken
from azure.servicebus import ServiceBusClient, ServiceBusMessage, TransportType
from azure.servicebus._pyamqp._transport import DEFAULT_SOCKET_SETTINGS
from azure.servicebus.exceptions import ServiceBusError

from adapters.amqp import Amqp
from adapters.client import BATCH_MAX, WAIT_S, Client

QUEUE = """<entry xmlns="http://www.w3.org/2005/Atom"><content type="application/xml">
<QueueDescription xmlns="http://schemas.microsoft.com/netservices/2010/10/servicebus/connect">
<LockDuration>{}</LockDuration></QueueDescription></content></entry>"""
NO_LOGIN = "SharedAccessSignature sr=localhost&sig=&se=9999999999&skn=RootManageSharedAccessKey"
# The SDK ends a connection that takes no bytes for a second, and relies on its retries.
DEFAULT_SOCKET_SETTINGS["TCP_USER_TIMEOUT"] = 0


class ServiceBus(Client):
    name = "servicebus"
    listed_as = "amqp"
    proxy_setting = Amqp.proxy_setting
    publish_method = "amqp1/send"
    receive_method = "amqp1/pull"
    program = "azsdk-python-servicebus"

    errors = (ServiceBusError, OSError)
    at_full_quota = "ServiceBusQuotaExceededError"
    at_short_disk = "disk"
    without_right = "may not"
    without_tls = "ServiceBusAuthenticationError"  # The SDK drops the text.

    may_pause_reading_for_ever = True
    answers_in_one_piece = False

    # A receiver cannot choose its lock, and `take` needs a short one.
    lock_duration = "PT5S"

    port_of = staticmethod(Amqp.port_of)
    # Its own changes go to another port.
    leave_audit_entry = Amqp.leave_audit_entry

    def __init__(self, access, queue):
        super().__init__(access, queue)
        address = f"{self.node.host}:{self.port}"
        tls = {"custom_endpoint_address": address, "connection_verify": str(access.ca)}
        options = {"transport_type": TransportType.Amqp, "retry_total": 0, "try_timeout": access.timeout_s}
        self.bus = ServiceBusClient(address, self, **options | (tls if access.ca else {"use_tls": False}))
        # Each opens its own connection at its first use. By default the SDK gives up a write after 0.2 s.
        self.sender = self.bus.get_queue_sender(queue, socket_timeout=min(access.timeout_s, WAIT_S))
        self.receiver = self.bus.get_queue_receiver(queue)

    @classmethod
    def with_long_leases(cls):
        return type(cls.__name__, (cls,), {"lock_duration": "PT5M"})

    def get_token(self, *_):
        return AccessToken(self.access.token or NO_LOGIN, int(time.time()) + 3600)

    def declare(self):
        address = self.node.host, self.node.servicebus_port
        if self.access.ca:
            admin = http.client.HTTPSConnection(*address, context=ssl.create_default_context(cafile=self.access.ca))
        else:
            admin = http.client.HTTPConnection(*address)
        with contextlib.closing(admin):
            queue = QUEUE.format(self.lock_duration)
            admin.request("PUT", f"/{self.queue}", queue, {"Authorization": self.get_token().token})
            if (answer := admin.getresponse()).status not in (http.HTTPStatus.CREATED, http.HTTPStatus.CONFLICT):
                raise ServiceBusError(answer.read().decode())

    def publish(self, body):
        self.sender.send_messages(ServiceBusMessage(body), timeout=self.access.timeout_s)

    def receive(self):
        return [str(message) for message in self.receiver.receive_messages(BATCH_MAX, self.access.timeout_s)]

    def take(self):
        (self.message,) = self.receiver.receive_messages(1, WAIT_S)
        return str(self.message)

    def finish(self):
        self.receiver.complete_message(self.message)

    def remaining(self):
        return [str(message) for page in iter(lambda: self.receiver.peek_messages(250), []) for message in page]

    def close(self):
        self.bus.close()
