// The calls of RabbitMQ's six tutorials with amqp091-go. The argument is the broker's URL.
package main

import (
	"context"
	"fmt"
	"os"
	"strconv"

	amqp "github.com/rabbitmq/amqp091-go"
)

var channel *amqp.Channel

func main() {
	connection := must(amqp.Dial(os.Args[1]))
	channel = must(connection.Channel())

	// 1. Hello World
	must(channel.QueueDeclare("hello", false, false, false, false, nil))
	publish("", "hello", "Hello World!", amqp.Publishing{})
	receive("hello", 1, true)

	// 2. Work queues
	must(channel.QueueDeclare("task_queue", true, false, false, false, nil))
	for _, task := range []string{"first", "second"} {
		publish("", "task_queue", task, amqp.Publishing{DeliveryMode: amqp.Persistent})
	}
	check(channel.Qos(1, 0, false))
	receive("task_queue", 2, false)

	// 3. Publish and subscribe
	queues := []string{subscribe("logs", "fanout", ""), subscribe("logs", "fanout", "")}
	publish("logs", "", "to all", amqp.Publishing{})
	for _, queue := range queues {
		receive(queue, 1, true)
	}

	// 4. Routing
	queue := subscribe("direct_logs", "direct", "error")
	for _, key := range []string{"info", "error"} {
		publish("direct_logs", key, "log", amqp.Publishing{})
	}
	receive(queue, 1, true)

	// 5. Topics
	queue = subscribe("topic_logs", "topic", "kern.*", "#.critical")
	for _, key := range []string{"kern.info", "disk.info", "disk.critical"} {
		publish("topic_logs", key, "log", amqp.Publishing{})
	}
	receive(queue, 2, true)

	// 6. RPC
	must(channel.QueueDeclare("rpc_queue", false, false, false, false, nil))
	calls := must(channel.Consume("rpc_queue", "", false, false, false, false, nil))
	queue = exclusiveQueue()
	publish("", "rpc_queue", "21", amqp.Publishing{CorrelationId: "call-1", ReplyTo: queue})
	call := <-calls
	doubled := 2 * must(strconv.Atoi(string(call.Body)))
	publish("", call.ReplyTo, strconv.Itoa(doubled), amqp.Publishing{CorrelationId: call.CorrelationId})
	check(call.Ack(false))
	receive(queue, 1, true)

	check(channel.Close())
	check(connection.Close())
}

func publish(exchange, key, body string, message amqp.Publishing) {
	message.ContentType, message.Body = "text/plain", []byte(body)
	check(channel.PublishWithContext(context.Background(), exchange, key, false, false, message))
}

func receive(queue string, count int, autoAck bool) {
	messages := must(channel.Consume(queue, "", autoAck, false, false, false, nil))
	for ; count > 0; count-- {
		message := <-messages
		label := message.CorrelationId
		if label == "" {
			label = message.RoutingKey
		}
		fmt.Printf("%s: %s\n", label, message.Body)
		if !autoAck {
			check(message.Ack(false))
		}
	}
}

func subscribe(exchange, kind string, keys ...string) string {
	check(channel.ExchangeDeclare(exchange, kind, true, false, false, false, nil))
	queue := exclusiveQueue()
	for _, key := range keys {
		check(channel.QueueBind(queue, key, exchange, false, nil))
	}
	return queue
}

func exclusiveQueue() string {
	return must(channel.QueueDeclare("", false, false, true, false, nil)).Name
}

func must[T any](value T, err error) T {
	check(err)
	return value
}

func check(err error) {
	if err != nil {
		panic(err)
	}
}
