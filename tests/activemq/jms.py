"""ActiveMQ's Java client, in a JVM inside this process."""

import atexit
import contextlib
import sys
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import Any

import jpype
import jpype.config
import pytest
from support import PATIENCE_S
from support.process import HOST

CLIENT = ["activemq-client", "geronimo-jms_1.1_spec", "geronimo-j2ee-management-1.1-spec", "hawtbuf"]
LOGGING = ["slf4j-api", "slf4j-nop", "commons-logging"]
SPRING = [f"spring3-{part}" for part in ("aop", "beans", "context", "core", "jms", "messaging", "transaction")]
# These start fast, and leave the cores to the nodes. With -Xrs, SIGTERM still reaches Python, which stops its nodes.
JVM_OPTIONS = ["-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-Xmx1g", "-Xrs"]
TRANSACTED, AUTO, CLIENT_ACK, DUPS_OK, INDIVIDUAL = range(5)


def jars(*names: str) -> list[str]:
    return [f"/usr/share/java/{name}.jar" for name in (*CLIENT, *LOGGING, *names)]


assert Path(jars()[0]).exists(), "install the Debian package libactivemq-java"
jpype.config.destroy_jvm = False
# JPype publishes a class before Python code has set its hints, and crashes if another thread uses it in between.
# With this interval, threads take turns only when one waits or calls Java.
sys.setswitchinterval(1)
jpype.startJVM(*JVM_OPTIONS, classpath=jars(*SPRING), convertStrings=True, interrupt=False)
java, javax, activemq = (jpype.JPackage(name) for name in ("java", "javax", "org.apache.activemq"))
JMSException = javax.jms.JMSException


@atexit.register
def _stop_releasing_python_objects() -> None:
    """JPype's thread for that aborts the process if it wakes while Python shuts down.

    Its `stop` is no remedy: it also frees the listeners that Java's threads still call.
    """
    queue = jpype.JClass("org.jpype.ref.JPypeReferenceQueue").getInstance()
    is_stopped, thread = (queue.getClass().getDeclaredField(name) for name in ("isStopped", "queueThread"))
    for field in (is_stopped, thread):
        field.setAccessible(True)
    is_stopped.setBoolean(queue, True)
    thread.get(queue).interrupt()
    thread.get(queue).join()


def to_queue(name: str) -> Any:
    return activemq.command.ActiveMQQueue(name)


def to_topic(name: str) -> Any:
    return activemq.command.ActiveMQTopic(name)


def url(port: int, scheme: str = "tcp") -> str:
    return f"{scheme}://{HOST}:{port}"


def factory(address: str, ca: Path | None = None) -> Any:
    if not ca:
        return activemq.ActiveMQConnectionFactory(address)
    store = java.security.KeyStore.getInstance("PKCS12")
    store.load(None, None)
    reader = java.security.cert.CertificateFactory.getInstance("X.509")
    store.setCertificateEntry("ca", reader.generateCertificate(java.io.ByteArrayInputStream(ca.read_bytes())))
    trust = javax.net.ssl.TrustManagerFactory.getInstance("PKIX")
    trust.init(store)
    made = activemq.ActiveMQSslConnectionFactory(address)
    made.setKeyAndTrustManagers(None, trust.getTrustManagers(), None)
    return made


class Program(contextlib.AbstractContextManager["Program"]):
    """A started connection with one session. `options` are those of the factory, such as `useCompression`."""

    def __init__(self, address: str, mode: int = AUTO, ca: Path | None = None, **options: object) -> None:
        made = factory(address, ca)
        given = {"closeTimeout": PATIENCE_S * 1000, "trustAllPackages": True, **options}
        assert made.buildFromMap(java.util.HashMap({name: str(value) for name, value in given.items()}))
        self.connection = made.createConnection()
        self._errors: list[Exception] = []
        with contextlib.ExitStack() as unless_started:
            unless_started.callback(self.close)
            self.connection.setExceptionListener(self._errors.append)
            self.connection.start()
            self.session = self.connection.createSession(mode == TRANSACTED, mode)
            self.producer = self.session.createProducer(None)
            unless_started.pop_all()

    def __exit__(self, _: object, error: BaseException | None, __: object) -> None:
        has_failed = self.connection.isTransportFailed()
        self.close()
        # When `failover:` gives up, another thread of the library empties the session, even during a call.
        if has_failed and isinstance(error, java.lang.NullPointerException):
            raise JMSException(f"the connection has failed: {error}")

    def close(self) -> None:
        with contextlib.suppress(JMSException):
            self.connection.close()

    def errors(self) -> str:
        """What its `ExceptionListener` hears of all that has arrived."""
        (getter := self.connection.getClass().getDeclaredMethod("getExecutor")).setAccessible(True)
        # A broker's error passes through the client's queue of tasks twice.
        for _ in range(2):
            getter.invoke(self.connection).submit(java.lang.Runnable @ (lambda: None)).get()
        return " ".join(map(repr, self._errors))

    def text(self, body: str | None, **properties: object) -> Any:
        message = self.session.createTextMessage(body)
        for name, value in properties.items():
            message.setObjectProperty(name, value)
        return message

    def send(self, to: Any, *bodies: str, **properties: object) -> None:
        for body in bodies:
            self.producer.send(to, self.text(body, **properties))

    def commit(self) -> None:
        """When `failover:` gives up, the library rolls back. Its `commit` may then find nothing to do, and succeed."""
        self.session.commit()
        if self.connection.isTransportFailed():
            raise JMSException("the connection has failed, so the outcome of the commit is unknown")

    def consumer(self, of: Any, selector: str | None = None) -> Any:
        return self.session.createConsumer(of, selector, False)

    def browse(self, of: Any, selector: str | None = None) -> list[str]:
        with contextlib.closing(self.session.createBrowser(of, selector)) as browser:
            return [message.getText() for message in browser.getEnumeration()]

    def drain(self, of: Any) -> list[Any]:
        """All messages that the queue has now."""
        self.send(of, end := "the end")
        if self.session.getTransacted():
            self.session.commit()
        with contextlib.closing(self.consumer(of)) as consumer:
            messages = [receive(consumer)]
            while messages[-1].getText() != end:
                messages.append(receive(consumer))
        return messages[:-1]


def receive(consumer: Any) -> Any:
    message = consumer.receive(PATIENCE_S * 1000)
    assert message is not None, "no message has come"
    return message


def texts(messages: Sequence[Any]) -> list[str]:
    return [message.getText() for message in messages]


def take(consumer: Any, count: int) -> list[str]:
    return texts([receive(consumer) for _ in range(count)])


def bytes_of(message: Any) -> bytes:
    message.readBytes(body := jpype.JByte[message.getBodyLength()])
    return bytes(body)


@contextlib.contextmanager
def refused(kind: str, *words: str) -> Iterator[None]:
    """Expects the exception of JMS with this name, and a text with these words."""
    with pytest.raises(getattr(javax.jms, kind)) as caught:
        yield
    assert all(word in str(caught.value) for word in words), caught.value
