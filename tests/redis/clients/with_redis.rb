require "redis"

r = Redis.new(url: ARGV[0])

puts r.lpush("jobs", ["resize 7", "resize 8"])
puts r.brpop("jobs", timeout: 1)[1]
puts r.blmove("jobs", "held", "RIGHT", "LEFT", timeout: 1)
puts r.multi { |both| both.lrem("held", 1, "resize 8"); both.llen("held") }.join(" ")

r.xgroup(:create, "orders", "billing", "$", mkstream: true)
begin
  r.xgroup(:create, "orders", "billing", "$")
rescue Redis::CommandError => error
  puts error.message.split.first
end
r.pipelined { |both| both.xadd("orders", { item: "keyboard" }); both.xlen("orders") }
id, fields = r.xreadgroup("billing", "ada", "orders", ">", block: 1000)["orders"].first
puts fields["item"]
puts r.xack("orders", "billing", id)
