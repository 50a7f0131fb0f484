"""Counts the dead letters in QUEUE and redrives some to their source queues: python letters.py QUEUE

Those that failed again and again go back, say because a database was away. Those that a worker rejected stay. The
cluster does it, whichever process dies.
"""

import sys
from collections import Counter

import ticketrail


def main(queue: str) -> None:
    cluster = ticketrail.Cluster()
    # Every call of the gRPC API is on the stubs. This one counts without reading the letters.
    counts: Counter[str] = Counter()
    request = ticketrail.SummarizeDeadLettersRequest(queue=queue)
    while True:
        page = cluster.dead_letters.SummarizeDeadLetters(request)
        for group in page.groups:
            reason = ticketrail.DeathReason.Name(group.reason).removeprefix("DEATH_REASON_").lower()
            counts[f"{reason} from {group.source_queue}"] += group.count
        request.page_token = page.next_page_token
        if not request.page_token:
            break
    for what, count in sorted(counts.items()):
        print(count, what, flush=True)

    print("putting back max_deliveries", flush=True)
    job = cluster.redrive(queue, reasons=["max_deliveries"])
    print(job.moved, "put back")
    if job.left:
        print(job.left, "left: a consumer has leased them, or their queue is gone")
    print(ticketrail.JobState.Name(job.state).removeprefix("JOB_STATE_").lower())


if __name__ == "__main__":
    if len(sys.argv) != 2:
        sys.exit(__doc__)
    main(sys.argv[1])
