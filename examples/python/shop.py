"""Publishes each line of a growing list of orders once: python shop.py FILE QUEUE

Start it again whenever there are more, or when it was killed: it continues where it was. Another list under the same
name is refused. The name is FILE as you type it: `./orders.txt` is another list than `orders.txt`.
"""

import codecs
import sys
from pathlib import Path

import ticketrail

SENT_AGAIN = 50


def main(file: str, queue: str) -> None:
    text = Path(file).read_bytes().removeprefix(codecs.BOM_UTF8).replace(b"\r\n", b"\n")  # as Windows saves it
    lines = text.split(b"\n")[:-1]  # what is behind the last newline is still being written
    with ticketrail.Cluster() as cluster, cluster.producer(file) as producer:
        sent = producer.last_sequence
        if sent > len(lines):
            sys.exit(f"{sent} orders of {file} were sent, and now it has {len(lines)}")
        # Begins with some that were sent: the cluster recognises them, or this is another list.
        first = max(sent - SENT_AGAIN, 0)
        try:
            producer.publish(queue, *lines[first:], sequence=first + 1)
        except ticketrail.Error as error:
            sys.exit(f"{file} was refused from line {first + error.stored + 1} on: {error}")
    print(f"sent {len(lines) - sent} orders")


if __name__ == "__main__":
    if len(sys.argv) != 3:
        sys.exit(__doc__)
    main(*sys.argv[1:])
