"""redis-py, with a list."""

import redis
from redis.backoff import NoBackoff
from redis.retry import Retry

from adapters.client import BATCH_MAX, WAIT_S, Client, new_name


class Redis(Client):
    name = "redis"
    proxy_setting = "redis.proxy_protocol_from"
    publish_method = "redis/rpush"
    receive_method = "redis/blmpop"
    program = "mailer"

    errors = (redis.RedisError,)
    at_full_quota = "OutOfMemoryError.*quota"
    at_short_disk = "BusyLoadingError"
    without_right = "NoPermissionError"
    without_tls = "rediss://"

    answers_in_one_piece = False

    def __init__(self, access, queue):
        super().__init__(access, queue)
        self.redis = redis.Redis(
            self.node.host,
            self.port,
            password=access.token or None,
            ssl=bool(access.ca),
            ssl_ca_certs=access.ca,
            client_name=self.program,
            retry=Retry(NoBackoff(), 0),
            socket_timeout=access.timeout_s,
            socket_connect_timeout=access.timeout_s,
            decode_responses=True,
        )

    @staticmethod
    def port_of(node):
        return node.redis_port

    @classmethod
    def leave_audit_entry(cls, access):
        # Lists come and go without one.
        with cls(access, new_name(access.user or "events")) as client:
            client.redis.xgroup_create(client.queue, "billing", mkstream=True)

    def declare(self):
        # The first push creates a list, and an empty one stays for a minute.
        self.publish("")
        self.redis.lpop(self.queue)

    def publish(self, body):
        self.redis.rpush(self.queue, body)

    def receive(self):
        answer = self.redis.blmpop(WAIT_S, 1, self.queue, direction="LEFT", count=BATCH_MAX)
        return answer[1] if answer else []

    def take(self):
        # A pop is final.
        self.head = self.redis.lindex(self.queue, 0)
        return self.head

    def finish(self):
        assert self.redis.lpop(self.queue) == self.head

    def remaining(self):
        return self.redis.lrange(self.queue, 0, -1)

    def close(self):
        self.redis.close()
