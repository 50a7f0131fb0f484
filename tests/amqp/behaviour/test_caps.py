"""A program that leaks is refused, and the others go on."""

import contextlib

from pika import spec
from raw_client import CHANNELS_MAX, RawClient, method
from support import get, wait_for

PUBLISHERS = 'calls_in_flight{method="amqp/basic.publish"}'


def test_an_idle_channel_frees_its_publisher_and_goes_on_with_its_confirms(new_cluster):
    (node,) = new_cluster().nodes
    with node.connect() as connection:
        channel = connection.channel()
        channel.queue_declare("jobs")
        channel.confirm_delivery()
        channel.basic_publish("", "jobs", b"first")
        wait_for(lambda: node.metric(PUBLISHERS) == 0)
        channel.basic_publish("", "jobs", b"second")
        assert [get(channel, "jobs")[2] for _ in range(2)] == [b"first", b"second"]


def test_leaked_channels_are_refused_and_another_namespace_still_opens_some(new_cluster):
    cluster = new_cluster(config=f"limits.memory_bytes_max = {256 << 20}")
    (node,), cap = cluster.nodes, 8_192
    cluster.create_vhost("other")
    with contextlib.ExitStack() as opened:
        for first in range(0, cap, CHANNELS_MAX):
            leak = opened.enter_context(RawClient(node)).open()
            numbers = range(2, min(CHANNELS_MAX, cap - first) + 1)
            leak.send(b"".join(method(spec.Channel.Open(), number) for number in numbers))
            for _ in numbers:
                leak.expect(spec.Channel.OpenOk)

        channel = opened.enter_context(node.connect("other")).channel()
        channel.queue_declare("jobs")
        channel.confirm_delivery()
        channel.basic_publish("", "jobs", b"")

        close = leak.call(spec.Channel.Open(), spec.Connection.Close, CHANNELS_MAX)
        assert close.reply_code == 530
        assert "AMQP channels (`limits.memory_bytes_max`)" in close.reply_text
        wait_for(lambda: f"anonymous {cap + 1} ({cap} in default)" in node.log())
    wait_for(lambda: node.metric('bound_used{bound="channels"}') == 0)
