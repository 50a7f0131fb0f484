# The calls of RabbitMQ's six tutorials with bunny. The argument is the broker's URL.
require 'bunny'

def receive(queue, count, manual_ack: false)
  lines = Thread::Queue.new
  queue.subscribe(manual_ack: manual_ack) do |delivery, properties, body|
    queue.channel.ack(delivery.delivery_tag) if manual_ack
    lines << "#{properties.correlation_id || delivery.routing_key}: #{body}"
  end
  count.times { puts lines.pop }
end

def subscribe(exchange, *keys)
  queue = exchange.channel.queue('', exclusive: true)
  keys.each { |key| queue.bind(exchange, routing_key: key) }
  queue
end

connection = Bunny.new(ARGV[0]).start
channel = connection.create_channel

# 1. Hello World
queue = channel.queue('hello')
channel.default_exchange.publish('Hello World!', routing_key: 'hello')
receive(queue, 1)

# 2. Work queues
queue = channel.queue('task_queue', durable: true)
%w[first second].each { |task| queue.publish(task, persistent: true) }
channel.prefetch(1)
receive(queue, 2, manual_ack: true)

# 3. Publish and subscribe
exchange = channel.fanout('logs')
queues = Array.new(2) { subscribe(exchange, nil) }
exchange.publish('to all')
queues.each { |one| receive(one, 1) }

# 4. Routing
exchange = channel.direct('direct_logs')
queue = subscribe(exchange, 'error')
%w[info error].each { |key| exchange.publish('log', routing_key: key) }
receive(queue, 1)

# 5. Topics
exchange = channel.topic('topic_logs')
queue = subscribe(exchange, 'kern.*', '#.critical')
%w[kern.info disk.info disk.critical].each { |key| exchange.publish('log', routing_key: key) }
receive(queue, 2)

# 6. RPC
exchange = channel.default_exchange
channel.queue('rpc_queue').subscribe do |_delivery, call, body|
  exchange.publish((2 * body.to_i).to_s, routing_key: call.reply_to, correlation_id: call.correlation_id)
end
queue = channel.queue('', exclusive: true)
exchange.publish('21', routing_key: 'rpc_queue', correlation_id: 'call-1', reply_to: queue.name)
receive(queue, 1)

connection.close
