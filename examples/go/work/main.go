// Takes messages and acknowledges them, the simplest way: work QUEUE
//
// A lease is an answer of Receive and its receipt settles it, on any node. What is not settled before its
// lease ends is delivered again, so the work must be idempotent; slow work should take one message at a
// time, since the leases of an answer all begin with it. Ends with Ctrl-C.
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
		log.Fatal("usage: work QUEUE")
	}
	cluster, err := ticketrail.Connect(ticketrail.Options{})
	must(err)
	for ctx := context.Background(); ; {
		deliveries, err := cluster.Receive(ctx, os.Args[1], ticketrail.ReceiveOptions{MaxMessages: 10, Wait: 10 * time.Second})
		must(err)
		for _, delivery := range deliveries {
			// If the work fails, delivery.Nack gives the message back, and delivery.Reject gives it up.
			fmt.Println("worked on", delivery.Text())
		}
		if err := cluster.Ack(ctx, deliveries...); !errors.Is(err, ticketrail.ErrLeaseLost) {
			must(err)
		}
		for _, delivery := range deliveries {
			if delivery.LeaseLost() {
				fmt.Println("will be retried:", delivery.Text())
			} else {
				fmt.Println("acknowledged", delivery.Text())
			}
		}
	}
}

func must(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
