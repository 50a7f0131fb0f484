// Asks questions, many at once, and prints the answers: ask QUEUE COUNT
//
// The answers come to a queue of our own. It is deleted at the end, or by the cluster when nobody has used it for half
// a minute. A question that has no answer after ten seconds is gone from its queue, and asked again.
package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"os"
	"strconv"
	"time"

	"ticketrail.example/ticketrail"
)

const patience = 10 * time.Second

func main() {
	if len(os.Args) != 3 {
		log.Fatal("usage: ask QUEUE COUNT")
	}
	ctx, queue, answers := context.Background(), os.Args[1], "answers-"+ticketrail.NewID()
	count, err := strconv.Atoi(os.Args[2])
	must(err)
	cluster, err := ticketrail.Connect(ticketrail.Options{})
	must(err)

	open := map[string]bool{}
	for n := 1; n <= count; n++ {
		open[fmt.Sprint(n, " * 7")] = true
	}
	for len(open) > 0 {
		// Each time: the queue is deleted while this machine sleeps.
		must(cluster.CreateQueue(ctx, answers, ticketrail.QueueSettings{IdleExpiry: 30 * time.Second}))
		var questions []ticketrail.Message
		for question := range open {
			questions = append(questions, ticketrail.Message{Body: []byte(question), ReplyTo: answers, CorrelationID: question, TTL: patience})
		}
		_, err := cluster.PublishBatch(ctx, queue, questions)
		must(err)
		printAnswers(ctx, cluster, answers, open)
	}
	must(cluster.DeleteQueue(ctx, answers))
}

// printAnswers continues until each open question has one, or our patience is over.
func printAnswers(ctx context.Context, cluster *ticketrail.Cluster, queue string, open map[string]bool) {
	for begin := time.Now(); len(open) > 0 && time.Since(begin) < patience; {
		answers, err := cluster.Receive(ctx, queue, ticketrail.ReceiveOptions{MaxMessages: 1000, Wait: time.Second})
		if errors.Is(err, ticketrail.ErrNotFound) {
			return
		}
		must(err)
		for _, answer := range answers {
			if question := answer.CorrelationID(); open[question] { // else it was asked twice
				fmt.Println(question, "=", answer.Text())
				delete(open, question)
			}
		}
		if err := cluster.Ack(ctx, answers...); !errors.Is(err, ticketrail.ErrLeaseLost) {
			must(err)
		}
	}
}

func must(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
