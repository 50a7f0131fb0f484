"""paho. The queue is that of a persistent session, which subscribes to a topic with its client id as the name."""

import contextlib
import http.client
import queue

import grpc
import ticketrail
from device import Device
from support import Node, wait_for
from ticketrail.v1.queue_admin_service_pb2_grpc import QueueAdminServiceStub

from adapters.client import Client, new_name
from adapters.grpc import Grpc

REFUSED, BLOCKED = 'client_messages_total{protocol="mqtt",result="refused"}', 'publishes_blocked{bound="disk"}'


class Mqtt(Client):
    name = "mqtt"
    proxy_setting = "activemq.mqtt_proxy_protocol_from"
    publish_method = "mqtt/send"
    program = "MQTT"

    # Only a refused connection has a code.
    errors = (OSError, queue.Empty, grpc.RpcError)
    at_full_quota = at_short_disk = "waits for room"
    without_right = "closed the connection"
    without_tls = "135"  # Not authorized, as paho numbers it.

    exchange = "amq.topic"
    may_pause_reading_for_ever = True
    answers_in_one_piece = False
    may_store_what_it_gave_up = True

    def __init__(self, access, queue):
        super().__init__(access, queue)
        self.topic, self.device, self.is_subscriber = queue.split(":")[1], None, False

    @staticmethod
    def port_of(node):
        return node.mqtt_port

    @classmethod
    def create(cls, access):
        with cls(access, f"subscription:{new_name(access.user or 'jobs')}:mqtt") as client:
            client.declare()
            return client.queue

    def is_waiting(self):
        return self._stats().consumers > 0

    def declare(self):
        assert self._connection(True).subscribe(self.topic) == [1]
        self.close()

    def publish(self, body):
        device, refusals = self._connection(self.is_subscriber), self._metric(REFUSED)
        device.paho.publish(self.topic, body, 1)
        for _ in range(int(self.access.timeout_s)):
            with contextlib.suppress(queue.Empty):
                return device.answer(1)
            if self._metric(REFUSED) > refusals + 2 or self._metric(BLOCKED):
                raise TimeoutError("it waits for room")
        raise TimeoutError("no PUBACK")

    def receive(self):
        return [self.take()]

    def take(self):
        self.message = self._connection(True).receive()
        return self.message.payload.decode()

    def finish(self):
        # A `PUBACK` has no answer.
        before = self._stats().acknowledged
        self.device.paho.ack(self.message.mid, 1)
        wait_for(lambda: self._stats().acknowledged > before)
        self.close()

    def remaining(self):
        # MQTT cannot tell that no message is left.
        self.close()
        wait_for(lambda: self._stats().in_flight == 0)
        with Grpc(self.access._replace(port=0), self.queue) as reader:
            return reader.remaining()

    def close(self):
        if self.device:
            self.device.close()
        self.device, self.is_subscriber = None, False

    def _stats(self):
        with Grpc(self.access._replace(port=0), self.queue) as observer:
            request = ticketrail.GetQueueStatsRequest(queue=self.queue)
            return QueueAdminServiceStub(observer.channel).GetQueueStats(request, **observer.options).stats

    def _metric(self, series):
        """The manual's machines offer no metrics, and a kill can cut the page off."""
        with contextlib.suppress(OSError, http.client.IncompleteRead):
            return self.node.metric(series) if isinstance(self.node, Node) else 0
        return 0

    def _connection(self, is_subscriber):
        """Only one connection can have the session, so a publisher has none."""
        if self.device and self.device.paho.is_connected() and self.is_subscriber == is_subscriber:
            return self.device
        self.close()
        access, self.is_subscriber = self.access, is_subscriber
        options = {"manual_ack": True, "timeout_s": access.timeout_s, "ca": access.ca}
        options |= {"login": (access.user, access.token)} if access.user else {}
        self.device = Device(self.port, self.topic if is_subscriber else "", not is_subscriber, **options)
        if self.device.code:
            raise ConnectionRefusedError(self.device.code)
        return self.device
