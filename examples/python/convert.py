"""Long jobs, one at a time: python convert.py QUEUE

A message is `MILLISECONDS NAME`, such as `600000 film`; any other text takes no time. However long it takes, it
stays ours: also when nodes die or freeze. Ctrl-C ends it, when what was begun is done.
"""

import re
import sys
import time

import ticketrail


def convert(message: ticketrail.ReceivedMessage) -> None:
    text = message.body.decode(errors="replace")
    job = re.fullmatch(r"([0-9]{1,9}) (.*)", text, re.DOTALL)
    milliseconds, name = job.groups() if job else ("0", text)
    print("began", name, flush=True)
    time.sleep(int(milliseconds) / 1_000)
    print("converted", name, flush=True)


if __name__ == "__main__":
    if len(sys.argv) != 2:
        sys.exit(__doc__)
    ticketrail.Cluster().work(sys.argv[1], convert).run()
