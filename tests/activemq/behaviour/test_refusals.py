"""What ActiveMQ offers and we do not is refused by name. So is what a permission or a quota forbids."""

import jms
import pytest
from jms import TRANSACTED, activemq, java, refused, take, texts, to_queue, to_topic
from jpype import JInt
from stomping import Refused
from support import Site, wait_for

pytestmark = pytest.mark.differs


@pytest.mark.parametrize(
    ("of", "selector", "words"),
    [
        (to_topic("ActiveMQ.Advisory.Connection"), None, "advisory topics"),
        (to_queue("orders.>"), None, "wildcards"),
        (to_queue("one,other"), None, "several queues"),
        (to_topic("orders?consumer.retroactive=true"), None, "retroactive"),
        (to_queue("orders?consumer.exclusive=true"), "a = 1", "exclusive consumers"),
        (to_queue("orders?consumer.exclusive=true&consumer.prefetchSize=0"), None, "exclusive consumers"),
        (to_queue("orders"), "JMSRedelivered = TRUE", "JMSRedelivered"),
        (to_queue("orders"), "REGEX('a', b)", "selector"),
        (to_topic("orders"), "NOT " * 200 + "a", "selector"),
    ],
    ids=lambda value: str(value)[:30],
)
def test_a_consumer_is_refused_and_its_connection_goes_on(program, queue, of, selector, words):
    with refused("JMSException", words):
        program.consumer(of, selector)
    assert program.drain(queue) == []


def test_a_message_is_refused_and_its_connection_goes_on(program, queue):
    for repeating in {"AMQ_SCHEDULED_CRON": "0 * * * *"}, {"AMQ_SCHEDULED_REPEAT": JInt(3)}:
        with refused("JMSException", *repeating, "ticketrail schedule create"):
            program.send(queue, "a", **repeating)
    with refused("JMSException", "blob"):
        program.producer.send(queue, program.session.createBlobMessage(java.net.URL("file:///nowhere")))
    with refused("MessageFormatException", "body"):
        program.send(queue, "x" * ((1 << 20) + 1))
    assert program.drain(queue) == []


def test_xa_is_refused(node, opened):
    connection = activemq.ActiveMQXAConnectionFactory(jms.url(node.openwire_port)).createXAConnection()
    opened.callback(connection.close)
    xid = activemq.command.XATransactionId()
    xid.setGlobalTransactionId(b"1")
    xid.setBranchQualifier(b"1")
    resource = connection.createXASession().getXAResource()
    with pytest.raises(jms.javax.transaction.xa.XAException, match="XA"):
        resource.start(xid, 0)
        resource.end(xid, resource.TMSUCCESS)


def test_a_transformation_is_refused(stomp, name):
    with pytest.raises(Refused, match="transformation"):
        stomp().send(name, "{}", transformation="jms-map-json")


def test_a_refused_send_that_nobody_waits_for_ends_the_connection(connect, program, queue):
    producer = connect(useAsyncSend=True)
    producer.send(queue, "stored")
    producer.send(queue, "refused", AMQ_SCHEDULED_REPEAT=JInt(3))
    wait_for(lambda: "AMQ_SCHEDULED_REPEAT" in producer.errors())
    wait_for(producer.connection.isTransportFailed)
    assert texts(program.drain(queue)) == ["stored"]


def test_sends_that_nobody_waits_for_wait_for_room(cluster, connect, program, queue, name):
    cluster.cli("queue", "create", name, "--max-messages=2")
    connect(useAsyncSend=True).send(queue, *"abcde")
    assert take(program.consumer(queue), 5) == [*"abcde"]


@pytest.fixture(scope="module")
def site(tmp_path_factory):
    with Site(tmp_path_factory.mktemp("closed"), activemq=True) as site:
        site.require_login()
        yield site


def log_in(site, user, password, *mode, **options):
    address = jms.url(site.node.openwire_port, "ssl")
    return jms.Program(address, *mode, ca=site.ca, userName=user, password=password, **options)


def test_a_wrong_password_is_refused(site, stomp):
    with refused("JMSSecurityException"):
        log_in(site, "ops", "wrong")
    with pytest.raises(Refused):
        stomp(at=site.node, ca=site.ca, headers={"login": "ops", "passcode": "wrong"})
    assert "wrong" not in site.node.log().replace("wrong password", "").replace("is wrong", "")


def test_a_user_reaches_only_its_own_destinations(site, name):
    token = site.user(name)
    with log_in(site, name, token, clientID=name) as program:
        program.send(own := to_queue(f"{name}.jobs"), "a")
        program.send(replies := program.session.createTemporaryQueue(), "b")
        assert take(program.consumer(own), 1) + take(program.consumer(replies), 1) == ["a", "b"]
        for call in (
            lambda: program.send(to_queue("other"), "a"),
            lambda: program.send(to_queue(f"{name}.jobs,other"), "a"),
            lambda: program.send(to_topic(name), "a"),
            lambda: program.consumer(to_queue("other")),
            lambda: program.consumer(to_topic(name)),
            lambda: program.browse(own),
        ):
            with refused("JMSSecurityException", name):
                call()
        site.cli("user", "allow", name, "publish,consume", "amq.topic")
        subscriber = program.consumer(to_topic(name))
        program.send(to_topic(name), "c")
        assert take(subscriber, 1) == ["c"]
    with log_in(site, name, token, TRANSACTED) as program:
        program.send(own, "a")
        program.send(to_queue("other"), "b")
        with refused("TransactionRolledBackException", name):
            program.session.commit()
        assert program.drain(own) == []


@pytest.mark.parametrize("rights", ["configure,consume", "configure,publish"])
def test_a_refused_subscription_leaves_no_queue(site, name, rights):
    token, virtual = site.user(name), f"Consumer.{name}.VirtualTopic.orders"
    site.cli("user", "allow", name, "consume", "amq.topic")
    for queues in f"subscription:{name}:*", virtual:
        site.cli("user", "allow", name, rights, queues)
    with log_in(site, name, token, clientID=name) as program:
        with refused("JMSSecurityException", name):
            program.session.createDurableSubscriber(to_topic("orders"), "billing")
        with refused("JMSSecurityException", name):
            program.consumer(to_queue(virtual))
    queues = site.cli("queue", "list", "--output=json")
    assert f"subscription:{name}:" not in queues and virtual not in queues


def test_configure_is_enough_to_create_a_queue(site, name, queue):
    with log_in(site, name, site.user(name, rights="configure")) as program:
        creation = activemq.command.DestinationInfo()
        creation.setDestination(queue)
        program.connection.syncSendPacket(creation)
    assert name in site.cli("queue", "show", name)
