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

	"ticketrail.example/ticketrail"
	pb "ticketrail.example/ticketrail/v1"
)

func main() {
	if len(os.Args) != 2 {
		log.Fatal("usage: letters QUEUE")
	}
	queue, ctx := os.Args[1], context.Background()
	cluster, err := ticketrail.Connect(ticketrail.Options{})
	must(err)
	letters := pb.NewDeadLetterServiceClient(cluster.Conn())

	groups := map[string]uint64{}
	for part := (&pb.SummarizeDeadLettersRequest{Queue: queue}); ; {
		summary, err := letters.SummarizeDeadLetters(ctx, part)
		must(err)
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

	reason := pb.DeathReason_DEATH_REASON_MAX_DELIVERIES
	fmt.Println("putting back", name(reason))
	begun, err := letters.RedriveDeadLetters(ctx, &pb.RedriveDeadLettersRequest{
		Queue: queue, Filter: &pb.MessageFilter{Reasons: []pb.DeathReason{reason}},
	})
	must(err)
	job := begun.Job
	for job.State == pb.JobState_JOB_STATE_RUNNING {
		time.Sleep(200 * time.Millisecond)
		now, err := letters.GetJob(ctx, &pb.GetJobRequest{JobId: job.Id})
		must(err)
		job = now.Job
		fmt.Println(job.Moved, "put back")
	}
	if job.Left > 0 {
		fmt.Println(job.Left, "left: a consumer holds them, or their queue is gone")
	}
	fmt.Println(strings.ToLower(strings.TrimPrefix(job.State.String(), "JOB_STATE_")))
}

func name(reason pb.DeathReason) string {
	return strings.ToLower(strings.TrimPrefix(reason.String(), "DEATH_REASON_"))
}

func must(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
