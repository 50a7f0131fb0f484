"""Random commands on two lists and two streams, within what the port promises to do as Redis does."""

import random
from collections.abc import Iterator

# `Dice` fills in the braces. The number says how often a command comes.
TEMPLATES = {
    "{push} {list} {values}": 12,
    "{push}X {list} {values}": 2,
    "{pop} {list} {maybe_count}": 5,
    "B{pop} {list} {other_list} 0.001": 1,
    "LMPOP 2 {list} {other_list} {side} {counted}": 1,
    "BLMPOP 0.001 1 {list} {side} {counted}": 1,
    "LMOVE {other_list} {list} {side} {side}": 2,
    "BLMOVE {other_list} {list} {side} {side} 0.001": 1,
    "RPOPLPUSH {other_list} {list}": 2,
    "BRPOPLPUSH {other_list} {list} 0.001": 1,
    "LLEN {list}": 1,
    "LRANGE {list} {index} {index}": 3,
    "LINDEX {list} {index}": 1,
    "LPOS {list} {value} {rank} {counted}": 1,
    "LREM {list} {index} {value}": 2,
    "LTRIM {list} {index} {index}": 1,
    "XADD {stream} * {fields}": 14,
    "XADD {stream} NOMKSTREAM {trim} * {fields}": 2,
    "XTRIM {stream} {trim}": 1,
    "XDEL {stream} {entry} {entry}": 2,
    "XLEN {stream}": 1,
    "XRANGE {stream} {start} {end} {counted}": 2,
    "XREVRANGE {stream} {end} {start} {counted}": 2,
    "XREAD {counted} {block} STREAMS {stream} {other_stream} {position} {entry}": 2,
    "XGROUP CREATE {stream} {group} {position} {mkstream}": 5,
    "XGROUP DESTROY {stream} {group}": 1,
    "XGROUP SETID {stream} {group} {position}": 1,
    "XGROUP CREATECONSUMER {stream} {group} {consumer}": 1,
    "XGROUP DELCONSUMER {stream} {group} {consumer}": 1,
    "XREADGROUP GROUP {group} {consumer} {counted} {block} {noack} STREAMS {stream} >": 8,
    "XREADGROUP GROUP {group} {consumer} {counted} STREAMS {stream} {entry}": 2,
    "XREADGROUP GROUP {group} {consumer} {counted} STREAMS {stream} {other_stream} 0 >": 1,
    "XACK {stream} {group} {entry} {entry}": 3,
    "XPENDING {stream} {group}": 2,
    "XPENDING {stream} {group} IDLE {idle} {start} {end} {count} {maybe_consumer}": 3,
    "XCLAIM {stream} {group} {consumer} {idle} {entry} {entry} {claim_option} {justid}": 3,
    "XAUTOCLAIM {stream} {group} {consumer} {idle} {start} {counted} {justid}": 3,
    "XINFO STREAM {stream}": 1,
    "XINFO GROUPS {stream}": 1,
    "XINFO CONSUMERS {stream} {group}": 1,
    "TYPE {key}": 1,
    "EXISTS {key} {key}": 1,
    "DEL {key}": 1,
    "EXPIRE {key} {seconds} {condition}": 1,
    "PERSIST {key}": 1,
    "TTL {key}": 1,
}

# Words that depend on nothing else. Times are zero or hours, so that the clock decides no answer.
WORDS = {
    "push": ["LPUSH", "RPUSH"],
    "pop": ["LPOP", "RPOP"],
    "side": ["LEFT", "RIGHT"],
    "value": ["a", "b", "c", "7"],
    "index": [-9, -3, -2, -1, -1, 0, 0, 1, 2, 9],
    "count": [0, 1, 2, 9],
    "maybe_count": ["", "", 0, 1, 3],
    "counted": ["", "", "COUNT 0", "COUNT 1", "COUNT 1", "COUNT 3"],
    "rank": ["", "RANK 2", "RANK -1", "MAXLEN 2"],
    "fields": ["n 1", "body x", "a 1 b 2", "z 1 body 2 a 3"],
    "group": ["billing", "billing", "billing", "shipping"],
    "consumer": ["ada", "bob"],
    "maybe_consumer": ["", "", "ada", "nobody"],
    "mkstream": ["", "MKSTREAM"],
    "block": ["", "", "BLOCK 1"],
    "noack": ["", "", "", "NOACK"],
    "justid": ["", "", "JUSTID"],
    "idle": [0, 0, 3_600_000],
    # No entry can be idle for longer than the cluster has run.
    "claim_option": ["", "IDLE 1000", "RETRYCOUNT 5"],
    "seconds": [100_000, 200_000, 300_000, -1],
    "condition": ["", "", "NX", "XX"],
}


class Dice:
    """`ids` has the ids that each stream has given out since it was created. Whoever sends the commands keeps it.

    `transactions` is the share of the steps that are transactions.
    """

    def __init__(self, seed: str, transactions: float) -> None:
        self.transactions = transactions
        self.random = random.Random(seed)
        self.lists, self.streams = ["list-a", "list-b"], ["stream-a", "stream-b"]
        self.keys = self.lists + self.streams
        self.ids: dict[str, list[str]] = {key: [] for key in self.keys}

    def forget(self, key: str) -> None:
        """The key does not exist."""
        self.ids[key].clear()

    def step(self) -> list[str]:
        """A command, a command without its last word, or a transaction."""
        chance = self.random.random()
        if chance < 0.02:
            return [self.command().rpartition(" ")[0]]
        if chance < 1 - self.transactions:
            return [self.command()]
        return ["MULTI", *self.transaction(), "EXEC"]

    def transaction(self) -> Iterator[str]:
        named: set[str] = set()
        for _ in range(self.random.randrange(7)):
            words = self.command().split()
            # The port refuses such a search, and such a read takes from one stream even if the other lacks the group.
            differs = words[1] in named if words[0] in ("LREM", "LPOS") else words[-2:] == ["0", ">"]
            # It also refuses a time in the past that has a condition.
            differs |= words[0] == "EXPIRE" and words[2] == "-1" and len(words) > 3
            # Redis needs more commands to follow a `SETID`.
            if "SETID" not in words and not differs:
                named.update(words)
                yield " ".join(words)
                if words[0] in ("DEL", "EXPIRE"):
                    self.ids[words[1]].clear()

    def command(self) -> str:
        (template,) = self.random.choices(list(TEMPLATES), list(TEMPLATES.values()))
        # Now and then a command meets the other type.
        self.queue, self.stream = (self.pick(own, self.keys, 0.03) for own in (self.lists, self.streams))
        return " ".join(template.format_map(self).split())

    def pick(self, usual: list[str], rare: list[str], chance: float) -> str:
        return self.random.choice(rare if self.random.random() < chance else usual)

    def __getitem__(self, name: str) -> object:
        choice, newest = self.random.choice, self.ids[self.stream][-6:] or ["0-0"]
        match name:
            case "list":
                return self.queue
            case "stream":
                return self.stream
            case "key":
                return choice(self.keys)
            case "other_list":
                return self.pick(self.lists, self.keys, 0.03)
            case "other_stream":
                return choice([stream for stream in self.streams if stream != self.stream])
            case "values":
                return " ".join(self.random.choices(WORDS["value"], k=choice([1, 1, 2, 4])))
            case "position":
                return choice(["0", "$", choice(newest)])
            case "entry":
                # An id with the right offset and the wrong time names no entry.
                offset = choice(newest).split("-")[1]
                return self.pick(newest, [f"1-{offset}", f"9999999999999-{offset}"], 0.1)
            case "start" | "end":
                entry = self["entry"]
                return choice(["-" if name == "start" else "+"] * 3 + [entry, f"({entry}"])
            case "trim":
                return choice(["MAXLEN 0", "MAXLEN 3", "MAXLEN = 6", "MAXLEN 20", f"MINID {choice(newest)}"])
        return choice(WORDS[name])
