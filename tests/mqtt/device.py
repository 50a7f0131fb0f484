"""paho, with calls that wait for their answers."""

import queue
from typing import Any, TypeVar

from paho.mqtt import client as mqtt
from paho.mqtt.enums import CallbackAPIVersion
from support import PATIENCE_S
from support.process import HOST

T = TypeVar("T")


def unless_closed(item: T | None) -> T:
    if item is None:
        raise ConnectionError("the broker has closed the connection")
    return item


class Device:
    def __init__(self, port: int, client_id: str = "", clean: bool = True, **options: Any) -> None:
        """`will` has the arguments of `will_set`, `login` a name and a password, and `ca` a file."""
        version = options.get("version", mqtt.MQTTv311)
        self.paho = mqtt.Client(
            CallbackAPIVersion.VERSION2, client_id, clean, protocol=version, reconnect_on_failure=False
        )
        self.timeout_s = options.get("timeout_s", PATIENCE_S)
        self._messages: queue.Queue[mqtt.MQTTMessage | None] = queue.Queue()
        self._answers: queue.Queue[Any] = queue.Queue()
        self.paho.manual_ack_set(options.get("manual_ack", False))
        self.paho.on_message = lambda _, __, message: self._messages.put(message)
        self.paho.on_connect = lambda _, __, flags, code, ___: self._answers.put((flags.session_present, code.value))
        self.paho.on_subscribe = lambda _, __, ___, codes, ____: self._answers.put([it.value for it in codes])
        self.paho.on_unsubscribe = self.paho.on_publish = lambda *_: self._answers.put(True)
        self.paho.on_disconnect = lambda *_: (self._answers.put(None), self._messages.put(None))
        if "will" in options:
            self.paho.will_set(*options["will"])
        if "login" in options:
            self.paho.username_pw_set(*options["login"])
        if options.get("ca"):
            self.paho.tls_set(str(options["ca"]))
        self.paho.connect(HOST, port)
        self.paho.loop_start()
        self.had_session, self.code = self.answer()

    def answer(self, timeout_s: float = 0) -> Any:
        return unless_closed(self._answers.get(timeout=timeout_s or self.timeout_s))

    def subscribe(self, *filters: str, qos: int = 1) -> list[int]:
        self.paho.subscribe([(one, qos) for one in filters])
        return list(self.answer())

    def unsubscribe(self, *filters: str) -> None:
        self.paho.unsubscribe(list(filters))
        self.answer()

    def publish(self, topic: str, payload: str | bytes, qos: int = 1, retain: bool = False) -> None:
        self.paho.publish(topic, payload, qos, retain)
        self.answer()

    def receive(self) -> mqtt.MQTTMessage:
        return unless_closed(self._messages.get(timeout=self.timeout_s))

    def until(self, last: str) -> list[str]:
        """The payloads before this one."""
        return list(iter(lambda: self.receive().payload.decode(), last))

    def close(self) -> None:
        self.paho.disconnect()
        self.paho.loop_stop()
