// Counts the dead letters of a queue, and puts those back that died because something was away: letters QUEUE
//
// Those are the ones that were tried until there were no deliveries left. What a consumer rejected, or what expired, would end so once more.
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"strings"
	"time"

	"ticketrail.example/connect"
	ticketrail "ticketrail.example/ticketrail/v1"
)

func main() {
	if len(os.Args) != 2 {
		log.Fatal("usage: letters QUEUE")
	}
	queue, ctx := os.Args[1], context.Background()
	letters := ticketrail.NewDeadLetterServiceClient(connect.Cluster())

	groups := map[string]uint64{}
	for part := (&ticketrail.SummarizeDeadLettersRequest{Queue: queue}); ; {
		summary, err := letters.SummarizeDeadLetters(ctx, part)
		connect.Must(err)
		for _, group := range summary.Groups {
			groups[name(group.Reason)+" from "+group.SourceQueue] += group.Count
		}
		if part.PageToken = summary.NextPageToken; part.PageToken == "" {
			break
		}
	}
	for group, count := range groups {
		fmt.Println(count, group)
	}

	reason := ticketrail.DeathReason_DEATH_REASON_MAX_DELIVERIES
	fmt.Println("putting back", name(reason))
	begun, err := letters.RedriveDeadLetters(ctx, &ticketrail.RedriveDeadLettersRequest{
		Queue: queue, Filter: &ticketrail.MessageFilter{Reasons: []ticketrail.DeathReason{reason}},
	})
	connect.Must(err)
	job := begun.Job
	for job.State == ticketrail.JobState_JOB_STATE_RUNNING {
		time.Sleep(200 * time.Millisecond)
		now, err := letters.GetJob(ctx, &ticketrail.GetJobRequest{JobId: job.Id})
		connect.Must(err)
		job = now.Job
		fmt.Println(job.Moved, "put back")
	}
	if job.Left > 0 {
		fmt.Println(job.Left, "left: a consumer holds them, or their queue is gone")
	}
	fmt.Println(strings.ToLower(strings.TrimPrefix(job.State.String(), "JOB_STATE_")))
}

func name(reason ticketrail.DeathReason) string {
	return strings.ToLower(strings.TrimPrefix(reason.String(), "DEATH_REASON_"))
}
