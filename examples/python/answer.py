"""Answers the questions of ask.py, such as `6 * 7`, until Ctrl-C: python answer.py QUEUE"""

import contextlib
import re
import sys

import ticketrail

cluster = ticketrail.Cluster()


def answer(question: ticketrail.ReceivedMessage) -> None:
    factors = re.fullmatch(rb"(-?[0-9]{1,9}) \* (-?[0-9]{1,9})\s*", question.body)
    if not factors or not question.reply_to:
        raise ticketrail.Reject("a question is such as `6 * 7`, and has a `reply_to`")
    product = int(factors[1]) * int(factors[2])
    with contextlib.suppress(ticketrail.Unroutable):  # the asker is gone, and so is its queue
        # With a timeout: one asker whose queue is full must not block a thread for ever.
        cluster.publish(question.reply_to, str(product), correlation_id=question.correlation_id, timeout=30)


if __name__ == "__main__":
    if len(sys.argv) != 2:
        sys.exit(__doc__)
    cluster.work(sys.argv[1], answer, threads=8).run()
