"""Answers the questions of ask.py, such as `6 * 7`: python answer.py QUEUE

Ctrl-C ends it.
"""

import re
import sys

import grpc
import ticketrail as tr

cluster = tr.Cluster()


def answer(delivery):
    question = delivery.message
    factors = re.fullmatch(rb"(-?[0-9]{1,9}) \* (-?[0-9]{1,9})\s*", question.body)
    if not factors or not question.properties.reply_to:
        raise tr.Reject("a question is such as `6 * 7`, and has a `reply_to`")
    properties = tr.Properties(correlation_id=question.properties.correlation_id)
    message = tr.Message(body=b"%d" % (int(factors[1]) * int(factors[2])), properties=properties)
    try:
        # With a timeout: one asker whose queue is full must not hold a thread for ever.
        cluster.publish(question.properties.reply_to, message, timeout=30)
    except grpc.RpcError as error:
        if tr.reason(error) != "UNROUTABLE":  # who asked is gone, and so is the queue
            raise


if __name__ == "__main__":
    if len(sys.argv) != 2:
        sys.exit(__doc__)
    tr.work(sys.argv[1], answer, threads=8, cluster=cluster)
