"""Counts the dead letters in QUEUE and puts some back to where they came from: python letters.py QUEUE

Those that failed again and again go back, say because a database was away. What a worker rejected stays. The
cluster does it, whoever dies.
"""

import sys
import time
from collections import Counter

import ticketrail as tr

FAILED = tr.DEATH_REASON_MAX_DELIVERIES


def word(reason):
    return tr.DeathReason.Name(reason).removeprefix("DEATH_REASON_").lower()


def main(queue):
    letters = tr.Cluster().dead_letters
    counts, part = Counter(), tr.SummarizeDeadLettersRequest(queue=queue)
    while True:
        answer = letters.SummarizeDeadLetters(part)
        for group in answer.groups:
            counts[word(group.reason), group.source_queue] += group.count
        part.page_token = answer.next_page_token
        if not part.page_token:
            break
    for (reason, source), count in sorted(counts.items()):
        print(f"{count} {reason} from {source}", flush=True)

    print("putting back", word(FAILED), flush=True)
    redrive = tr.RedriveDeadLettersRequest(queue=queue, filter=tr.MessageFilter(reasons=[FAILED]))
    job = letters.RedriveDeadLetters(redrive).job
    while job.state == tr.JOB_STATE_RUNNING:
        time.sleep(0.2)
        job = letters.GetJob(tr.GetJobRequest(job_id=job.id)).job
        print(job.moved, "put back", flush=True)
    if job.left:
        print(job.left, "left: a consumer holds them, or their queue is gone")
    print(tr.JobState.Name(job.state).removeprefix("JOB_STATE_").lower())


if __name__ == "__main__":
    if len(sys.argv) != 2:
        sys.exit(__doc__)
    main(sys.argv[1])
