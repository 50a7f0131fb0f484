<?php
// The calls of RabbitMQ's six tutorials with php-amqplib. The argument is the broker's URL.

require_once 'PhpAmqpLib/autoload.php';

use PhpAmqpLib\Channel\AMQPChannel;
use PhpAmqpLib\Connection\AMQPStreamConnection;
use PhpAmqpLib\Message\AMQPMessage;

function receive(AMQPChannel $channel, string $queue, int $count, bool $noAck = true): void
{
    $channel->basic_consume($queue, no_ack: $noAck, callback: function (AMQPMessage $message) use (&$count, $noAck) {
        echo $message->get_properties()['correlation_id'] ?? $message->getRoutingKey(), ": {$message->getBody()}\n";
        if (!$noAck) {
            $message->ack();
        }
        $count--;
    });
    while ($count > 0) {
        $channel->wait();
    }
}

function subscribe(AMQPChannel $channel, string $exchange, string $kind, string ...$keys): string
{
    $channel->exchange_declare($exchange, $kind, auto_delete: false);
    [$queue] = $channel->queue_declare('', exclusive: true, auto_delete: false);
    foreach ($keys as $key) {
        $channel->queue_bind($queue, $exchange, $key);
    }
    return $queue;
}

$url = parse_url($argv[1]);
$connection = new AMQPStreamConnection($url['host'], $url['port'], $url['user'], $url['pass'], substr($url['path'], 1));
$channel = $connection->channel();

// 1. Hello World
$channel->queue_declare('hello', auto_delete: false);
$channel->basic_publish(new AMQPMessage('Hello World!'), '', 'hello');
receive($channel, 'hello', 1);

// 2. Work queues
$channel->queue_declare('task_queue', durable: true, auto_delete: false);
foreach (['first', 'second'] as $task) {
    $message = new AMQPMessage($task, ['delivery_mode' => AMQPMessage::DELIVERY_MODE_PERSISTENT]);
    $channel->basic_publish($message, '', 'task_queue');
}
$channel->basic_qos(0, 1, false);
receive($channel, 'task_queue', 2, noAck: false);

// 3. Publish and subscribe
$queues = [subscribe($channel, 'logs', 'fanout', ''), subscribe($channel, 'logs', 'fanout', '')];
$channel->basic_publish(new AMQPMessage('to all'), 'logs');
foreach ($queues as $queue) {
    receive($channel, $queue, 1);
}

// 4. Routing
$queue = subscribe($channel, 'direct_logs', 'direct', 'error');
foreach (['info', 'error'] as $key) {
    $channel->basic_publish(new AMQPMessage('log'), 'direct_logs', $key);
}
receive($channel, $queue, 1);

// 5. Topics
$queue = subscribe($channel, 'topic_logs', 'topic', 'kern.*', '#.critical');
foreach (['kern.info', 'disk.info', 'disk.critical'] as $key) {
    $channel->basic_publish(new AMQPMessage('log'), 'topic_logs', $key);
}
receive($channel, $queue, 2);

// 6. RPC
$channel->queue_declare('rpc_queue', auto_delete: false);
$channel->basic_consume('rpc_queue', callback: function (AMQPMessage $call) {
    $reply = new AMQPMessage((string) (2 * (int) $call->getBody()), ['correlation_id' => $call->get('correlation_id')]);
    $call->getChannel()->basic_publish($reply, '', $call->get('reply_to'));
    $call->ack();
});
[$queue] = $channel->queue_declare('', exclusive: true, auto_delete: false);
$channel->basic_publish(new AMQPMessage('21', ['correlation_id' => 'call-1', 'reply_to' => $queue]), '', 'rpc_queue');
receive($channel, $queue, 1);

$channel->close();
$connection->close();
