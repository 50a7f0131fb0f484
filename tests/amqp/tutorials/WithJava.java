import com.rabbitmq.client.AMQP.BasicProperties;
import com.rabbitmq.client.Channel;
import com.rabbitmq.client.ConnectionFactory;
import com.rabbitmq.client.Delivery;
import com.rabbitmq.client.MessageProperties;
import java.util.List;
import java.util.Objects;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.LinkedBlockingQueue;

/** The calls of RabbitMQ's six tutorials with its Java client. The argument is the broker's URL. */
public record WithJava(Channel channel) {
    public static void main(String[] arguments) throws Exception {
        var factory = new ConnectionFactory();
        factory.setUri(arguments[0]);
        try (var connection = factory.newConnection(); var channel = connection.createChannel()) {
            new WithJava(channel).run();
        }
    }

    void run() throws Exception {
        // 1. Hello World
        channel.queueDeclare("hello", false, false, false, null);
        channel.basicPublish("", "hello", null, "Hello World!".getBytes());
        receive("hello", 1, true);

        // 2. Work queues
        channel.queueDeclare("task_queue", true, false, false, null);
        for (var task : List.of("first", "second")) {
            channel.basicPublish("", "task_queue", MessageProperties.PERSISTENT_TEXT_PLAIN, task.getBytes());
        }
        channel.basicQos(1);
        receive("task_queue", 2, false);

        // 3. Publish and subscribe
        var queues = List.of(subscribe("logs", "fanout", ""), subscribe("logs", "fanout", ""));
        channel.basicPublish("logs", "", null, "to all".getBytes());
        for (var queue : queues) {
            receive(queue, 1, true);
        }

        // 4. Routing
        var queue = subscribe("direct_logs", "direct", "error");
        for (var key : List.of("info", "error")) {
            channel.basicPublish("direct_logs", key, null, "log".getBytes());
        }
        receive(queue, 1, true);

        // 5. Topics
        queue = subscribe("topic_logs", "topic", "kern.*", "#.critical");
        for (var key : List.of("kern.info", "disk.info", "disk.critical")) {
            channel.basicPublish("topic_logs", key, null, "log".getBytes());
        }
        receive(queue, 2, true);

        // 6. RPC
        channel.queueDeclare("rpc_queue", false, false, false, null);
        channel.queuePurge("rpc_queue");
        var calls = consume("rpc_queue", false);
        queue = channel.queueDeclare().getQueue();
        var request = new BasicProperties.Builder().correlationId("call-1").replyTo(queue).build();
        channel.basicPublish("", "rpc_queue", request, "21".getBytes());
        var call = calls.take();
        var reply = new BasicProperties.Builder().correlationId(call.getProperties().getCorrelationId()).build();
        var doubled = 2 * Integer.parseInt(new String(call.getBody()));
        channel.basicPublish("", call.getProperties().getReplyTo(), reply, String.valueOf(doubled).getBytes());
        channel.basicAck(call.getEnvelope().getDeliveryTag(), false);
        receive(queue, 1, true);
    }

    void receive(String queue, int count, boolean autoAck) throws Exception {
        var messages = consume(queue, autoAck);
        for (; count > 0; count--) {
            var message = messages.take();
            var envelope = message.getEnvelope();
            var label = Objects.toString(message.getProperties().getCorrelationId(), envelope.getRoutingKey());
            System.out.println(label + ": " + new String(message.getBody()));
            if (!autoAck) {
                channel.basicAck(envelope.getDeliveryTag(), false);
            }
        }
    }

    BlockingQueue<Delivery> consume(String queue, boolean autoAck) throws Exception {
        var messages = new LinkedBlockingQueue<Delivery>();
        channel.basicConsume(queue, autoAck, (tag, message) -> messages.add(message), tag -> {});
        return messages;
    }

    String subscribe(String exchange, String kind, String... keys) throws Exception {
        channel.exchangeDeclare(exchange, kind);
        var queue = channel.queueDeclare().getQueue();
        for (var key : keys) {
            channel.queueBind(queue, exchange, key);
        }
        return queue;
    }
}
