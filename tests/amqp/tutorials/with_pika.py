"""The calls of RabbitMQ's six tutorials with pika. The argument is the broker's URL."""

import sys

import pika

connection = pika.BlockingConnection(pika.URLParameters(sys.argv[1]))
channel = connection.channel()


def receive(queue, count, auto_ack=True):
    def on_message(channel, method, properties, body):
        nonlocal count
        print(f"{properties.correlation_id or method.routing_key}: {body.decode()}")
        if not auto_ack:
            channel.basic_ack(method.delivery_tag)
        count -= 1
        if count == 0:
            channel.stop_consuming()

    channel.basic_consume(queue, on_message, auto_ack)
    channel.start_consuming()


def subscribe(exchange, kind, *keys):
    channel.exchange_declare(exchange, kind)
    queue = channel.queue_declare("", exclusive=True).method.queue
    for key in keys:
        channel.queue_bind(queue, exchange, key)
    return queue


def double(channel, method, properties, body):
    reply = pika.BasicProperties(correlation_id=properties.correlation_id)
    channel.basic_publish("", properties.reply_to, str(2 * int(body)), reply)
    channel.basic_ack(method.delivery_tag)


# 1. Hello World
channel.queue_declare("hello")
channel.basic_publish("", "hello", "Hello World!")
receive("hello", 1)

# 2. Work queues
channel.queue_declare("task_queue", durable=True)
for task in ("first", "second"):
    channel.basic_publish("", "task_queue", task, pika.BasicProperties(delivery_mode=pika.DeliveryMode.Persistent))
channel.basic_qos(prefetch_count=1)
receive("task_queue", 2, auto_ack=False)

# 3. Publish and subscribe
queues = [subscribe("logs", "fanout", None) for _ in range(2)]
channel.basic_publish("logs", "", "to all")
for queue in queues:
    receive(queue, 1)

# 4. Routing
queue = subscribe("direct_logs", "direct", "error")
for key in ("info", "error"):
    channel.basic_publish("direct_logs", key, "log")
receive(queue, 1)

# 5. Topics
queue = subscribe("topic_logs", "topic", "kern.*", "#.critical")
for key in ("kern.info", "disk.info", "disk.critical"):
    channel.basic_publish("topic_logs", key, "log")
receive(queue, 2)

# 6. RPC
channel.queue_declare("rpc_queue")
channel.basic_consume("rpc_queue", double)
queue = channel.queue_declare("", exclusive=True).method.queue
channel.basic_publish("", "rpc_queue", "21", pika.BasicProperties(reply_to=queue, correlation_id="call-1"))
receive(queue, 1)

connection.close()
