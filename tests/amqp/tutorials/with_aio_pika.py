"""The calls of RabbitMQ's six tutorials with aio-pika. The argument is the broker's URL."""

import asyncio
import sys

from aio_pika import DeliveryMode, ExchangeType, Message, connect


async def receive(queue, count, no_ack=True):
    async with queue.iterator(no_ack=no_ack) as messages:
        for _ in range(count):
            message = await anext(messages)
            print(f"{message.correlation_id or message.routing_key}: {message.body.decode()}")
            if not no_ack:
                await message.ack()


async def main():
    connection = await connect(sys.argv[1])
    channel = await connection.channel()
    send = channel.default_exchange.publish

    async def subscribe(exchange, *keys):
        queue = await channel.declare_queue(exclusive=True)
        for key in keys:
            await queue.bind(exchange, key)
        return queue

    # 1. Hello World
    queue = await channel.declare_queue("hello")
    await send(Message(b"Hello World!"), "hello")
    await receive(queue, 1)

    # 2. Work queues
    queue = await channel.declare_queue("task_queue", durable=True)
    for task in (b"first", b"second"):
        await send(Message(task, delivery_mode=DeliveryMode.PERSISTENT), "task_queue")
    await channel.set_qos(prefetch_count=1)
    await receive(queue, 2, no_ack=False)

    # 3. Publish and subscribe
    exchange = await channel.declare_exchange("logs", ExchangeType.FANOUT)
    queues = [await subscribe(exchange, None) for _ in range(2)]
    await exchange.publish(Message(b"to all"), "")
    for queue in queues:
        await receive(queue, 1)

    # 4. Routing
    exchange = await channel.declare_exchange("direct_logs", ExchangeType.DIRECT)
    queue = await subscribe(exchange, "error")
    for key in ("info", "error"):
        await exchange.publish(Message(b"log"), key)
    await receive(queue, 1)

    # 5. Topics
    exchange = await channel.declare_exchange("topic_logs", ExchangeType.TOPIC)
    queue = await subscribe(exchange, "kern.*", "#.critical")
    for key in ("kern.info", "disk.info", "disk.critical"):
        await exchange.publish(Message(b"log"), key)
    await receive(queue, 2)

    # 6. RPC
    calls = await channel.declare_queue("rpc_queue")
    queue = await channel.declare_queue(exclusive=True)
    await send(Message(b"21", correlation_id="call-1", reply_to=queue.name), "rpc_queue")
    async with calls.iterator() as messages, (await anext(messages)).process() as call:
        await send(Message(b"%d" % (2 * int(call.body)), correlation_id=call.correlation_id), call.reply_to)
    await receive(queue, 1)

    await connection.close()


asyncio.run(main())
