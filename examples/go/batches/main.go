// Puts messages into a database, many in one transaction: batches QUEUE DATABASE
//
// They are acknowledged after the commit. What was committed and not acknowledged, because something died in between, is delivered again and
// finds its row there, by its Key. A message whose row the database refuses is set aside.
package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"os"
	"time"

	"go.etcd.io/bbolt"

	"ticketrail.example/ticketrail"
)

func main() {
	if len(os.Args) != 3 {
		log.Fatal("usage: batches QUEUE DATABASE")
	}
	database, err := bbolt.Open(os.Args[2], 0o644, &bbolt.Options{Timeout: time.Second})
	if errors.Is(err, bbolt.ErrTimeout) {
		log.Fatalf("another program has opened %s: give each worker a file of its own", os.Args[2])
	}
	must(err)
	must(database.Update(func(transaction *bbolt.Tx) error {
		_, err := transaction.CreateBucketIfNotExists([]byte("messages"))
		return err
	}))
	cluster, err := ticketrail.Connect(ticketrail.Options{})
	must(err)
	ctx, wanted := context.Background(), ticketrail.ReceiveOptions{MaxMessages: 500, Wait: 2 * time.Second, BatchWait: time.Second}
	for interrupted := ticketrail.SignalContext(); interrupted.Err() == nil; {
		deliveries, err := cluster.Receive(ctx, os.Args[1], wanted)
		must(err)
		if len(deliveries) == 0 {
			continue // none came within the wait
		}
		store(ctx, cluster, database, deliveries)
		must(database.View(func(transaction *bbolt.Tx) error {
			fmt.Println(transaction.Bucket([]byte("messages")).Stats().KeyN, "rows")
			return nil
		}))
	}
}

// store makes one transaction for all of them. Where it is refused, one for each half, until the row at fault is alone.
func store(ctx context.Context, cluster *ticketrail.Cluster, database *bbolt.DB, deliveries []*ticketrail.Delivery) {
	var refused error
	err := database.Update(func(transaction *bbolt.Tx) error {
		for _, delivery := range deliveries {
			// Put fails only for its key or value. A disk fails at the commit.
			if refused = transaction.Bucket([]byte("messages")).Put([]byte(delivery.Key()), delivery.Body()); refused != nil {
				return refused
			}
		}
		return nil
	})
	switch half := len(deliveries) / 2; {
	case refused == nil:
		must(err) // such as a full disk: the messages are delivered again
		must(cluster.Ack(ctx, deliveries...))
	case half > 0:
		store(ctx, cluster, database, deliveries[:half])
		store(ctx, cluster, database, deliveries[half:])
	default:
		must(deliveries[0].SetAside(ctx, refused))
	}
}

func must(err error) {
	if errors.Is(err, ticketrail.ErrLeaseLost) {
		log.Print(err) // the next delivery finds its row
	} else if err != nil {
		log.Fatal(err)
	}
}
