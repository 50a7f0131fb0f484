import sys

import redis

r = redis.Redis.from_url(sys.argv[1], decode_responses=True)

print(r.lpush("jobs", "resize 7", "resize 8"))
print(r.brpop(["jobs"], 1)[1])
print(r.blmove("jobs", "held", 1, "RIGHT", "LEFT"))
print(*r.pipeline().lrem("held", 1, "resize 8").exists("held").execute())

r.xgroup_create("orders", "billing", mkstream=True)
try:
    r.xgroup_create("orders", "billing")
except redis.ResponseError as error:
    print(str(error).split()[0])
r.pipeline(transaction=False).xadd("orders", {"item": "keyboard"}).xlen("orders").execute()
((entry, fields),) = dict(r.xreadgroup("billing", "ada", {"orders": ">"}, block=1000))["orders"]
print(fields["item"])
print(r.xack("orders", "billing", entry))
