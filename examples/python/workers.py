"""A pool of workers: python workers.py QUEUE THREADS

A message is `MILLISECONDS NAME`, such as `50 ann`; any other text takes no time. Ctrl-C ends it, when what was begun
is done.
"""

import re
import sys
import time

import ticketrail


def work(message: ticketrail.ReceivedMessage) -> None:
    text = message.body.decode(errors="replace")
    job = re.fullmatch(r"([0-9]{1,9}) (.*)", text, re.DOTALL)
    milliseconds, name = job.groups() if job else ("0", text)
    time.sleep(int(milliseconds) / 1_000)
    print(f"done {name}\n", end="", flush=True)  # in one piece, since others print, too


if __name__ == "__main__":
    if len(sys.argv) != 3:
        sys.exit(__doc__)
    ticketrail.Cluster().work(sys.argv[1], work, threads=int(sys.argv[2])).run()
