// Answers questions such as `6 * 7`: answer QUEUE
//
// Where the answer goes, and what ties it to its question, the question says.
package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"os"
	"time"

	"ticketrail.example/ticketrail"
)

func main() {
	if len(os.Args) != 2 {
		log.Fatal("usage: answer QUEUE")
	}
	cluster, err := ticketrail.Connect(ticketrail.Options{})
	if err != nil {
		log.Fatal(err)
	}
	answer := func(ctx context.Context, question *ticketrail.Delivery) error {
		var a, b int
		if _, err := fmt.Sscanf(question.Text(), "%d * %d", &a, &b); err != nil || question.ReplyTo() == "" {
			return ticketrail.Reject(errors.New("a question is such as `6 * 7`, and has a `reply_to`"))
		}
		_, err := cluster.Publish(ctx, question.ReplyTo(), ticketrail.Message{Body: []byte(fmt.Sprint(a * b)), CorrelationID: question.CorrelationID()})
		if errors.Is(err, ticketrail.ErrNotFound) {
			return nil // who asked is gone, and the queue too
		}
		return err
	}
	// With a timeout: one asker whose queue is full must not hold a handler for ever.
	worker := cluster.NewWorker(ticketrail.Consumer{Queue: os.Args[1], Handler: answer, Concurrency: 50, Timeout: 30 * time.Second})
	if err := worker.Run(ticketrail.SignalContext()); err != nil {
		log.Fatal(err)
	}
}
