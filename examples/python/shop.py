"""Publishes each line of a growing list of orders once: python shop.py FILE QUEUE

Start it again whenever there are more, or when it was killed: it goes on where it was. Another list under the same
name is refused. The name is FILE as you type it: `./orders.txt` is another list than `orders.txt`.
"""

import codecs
import sys

import grpc
import ticketrail as tr

SENT_AGAIN = 50


def main(file, queue):
    with open(file, "rb") as opened:
        text = opened.read().removeprefix(codecs.BOM_UTF8).replace(b"\r\n", b"\n")  # as Windows saves it
    lines = text.split(b"\n")[:-1]  # what is behind the last newline is still being written
    publisher = tr.Cluster().publisher
    producer = publisher.OpenProducer(tr.OpenProducerRequest(name=file))
    sent = producer.last_sequence
    if sent > len(lines):
        sys.exit(f"{sent} orders of {file} were sent, and now it has {len(lines)}")
    # Begins with some that were sent: they are known again, or this is another list.
    first = max(sent - SENT_AGAIN, 0)
    orders = (tr.PublishItem(routing_key=queue, message=tr.Message(body=line)) for line in lines[first:])
    for items in tr.batches(orders):
        sequence = tr.ProducerSequence(
            producer_id=producer.producer_id, epoch=producer.epoch, first_sequence=first + 1
        )
        try:
            publisher.Publish(tr.PublishRequest(items=items, producer=sequence))
        except grpc.RpcError as error:
            sys.exit(f"{file} was refused in lines {first + 1} to {first + len(items)}: {error.details()}")
        first += len(items)
    print(f"sent {len(lines) - sent} orders")


if __name__ == "__main__":
    if len(sys.argv) != 3:
        sys.exit(__doc__)
    main(*sys.argv[1:])
