"""What four clients send when they connect, with a database and a name. Nobody ran them: this is from their sources.

ioredis    `getHandshakeCommands` and `connectHandler`
Lettuce    `RedisHandshake`
Jedis      `Connection.initializeFromClientConfig`
go-redis   `baseClient.initConn`
"""

import pytest
from resp import Client, Error, as_map

# The commands of one line are sent at once. The client overlooks an error for those that begin with `?`.
IOREDIS = "select {}, ?client setname mailer, ?client SETINFO LIB-VER 5.8.2, ?client SETINFO LIB-NAME ioredis"
JEDIS = "?CLIENT SETNAME mailer, ?CLIENT SETINFO LIB-NAME jedis, ?CLIENT SETINFO LIB-VER 7.0.0"
GREETINGS = {
    "ioredis": [IOREDIS, "info"],
    "ioredis-resp3": [f"hello 3, {IOREDIS}", "info"],
    "lettuce": [
        "HELLO 3 SETNAME mailer",
        "SELECT {}",
        "?CLIENT SETINFO lib-name Lettuce, ?CLIENT SETINFO lib-ver 7.0.0.RELEASE/0600271",
        "?CLIENT MAINT_NOTIFICATIONS on moving-endpoint-type internal-ip",
    ],
    "jedis": [JEDIS, "SELECT {}"],
    "jedis-resp3": ["HELLO 3", JEDIS, "SELECT {}"],
    "go-redis": [
        "hello 3 setname mailer",
        "select {}, client setname mailer",
        "?client maint_notifications on moving-endpoint-type internal-ip",
        "?client setinfo LIB-NAME go-redis(,go1.24.0), ?client setinfo LIB-VER 9.16.0",
    ],
}


@pytest.mark.parametrize("name", GREETINGS)
def test_a_greeting_is_understood(node, database, name):
    with Client(node) as r:
        for line in GREETINGS[name]:
            commands = line.format(database).split(", ")
            answers = r.pipeline(*(command.removeprefix("?") for command in commands))
            for command, answer in zip(commands, answers, strict=True):
                assert command.startswith("?") or not isinstance(answer, Error), command
        assert r.pipeline("CLIENT GETNAME", "LPUSH jobs a") == ["mailer", 1]


def test_hello_and_info_have_what_clients_read(r):
    hello = as_map(r("HELLO"))
    info = dict(line.split(":", 1) for line in r("INFO").split("\r\n") if ":" in line)
    assert hello.keys() == {"server", "version", "proto", "id", "mode", "role", "modules"}
    assert hello["id"] == r("CLIENT ID")
    assert hello["version"] == info["redis_version"] and hello["version"].startswith("7.0.")
    assert [info[name] for name in ("loading", "role", "cluster_enabled", "arch_bits")] == ["0", "master", "0", "64"]


def test_what_tools_ask_besides_is_answered(r):
    answers = r.pipeline("COMMAND", "COMMAND DOCS", "CONFIG GET databases", "CONFIG GET nonsense")
    assert all(isinstance(answer, list | dict) for answer in answers), answers
