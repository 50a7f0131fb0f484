"""The story of `support/kills.py`, with redis-py and a list."""

import redis
from redis.backoff import NoBackoff
from redis.retry import Retry
from support import PATIENCE_S
from support.kills import check_kills


class RedisPy:
    errors = (redis.RedisError,)

    def __init__(self, node, queue):
        options = {"retry": Retry(NoBackoff(), 0), "socket_timeout": PATIENCE_S, "decode_responses": True}
        self.redis, self.queue = redis.Redis(node.host, node.redis_port, **options), queue

    @staticmethod
    def create(node):
        return "jobs"  # The first push creates it.

    def publish(self, body):
        self.redis.rpush(self.queue, body)

    def take(self):
        self.head = self.redis.lindex(self.queue, 0)
        return self.head

    def finish(self):
        assert self.redis.lpop(self.queue) == self.head

    def remaining(self):
        return self.redis.lrange(self.queue, 0, -1)

    def close(self):
        self.redis.close()


def test_all_that_was_answered_survives_kills(new_cluster):
    check_kills(new_cluster, RedisPy)
