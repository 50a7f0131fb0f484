// Puts messages into a database, many in one transaction: batches QUEUE DATABASE
//
// They are acknowledged after the commit. What was committed and not acknowledged, because something died in between, is delivered again and
// finds its row there, by connect.Key. A message whose row the database refuses is set aside.
package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"os"
	"time"

	"go.etcd.io/bbolt"
	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"

	"ticketrail.example/connect"
	ticketrail "ticketrail.example/ticketrail/v1"
)

func main() {
	if len(os.Args) != 3 {
		log.Fatal("usage: batches QUEUE DATABASE")
	}
	queue := os.Args[1]
	database, err := bbolt.Open(os.Args[2], 0o644, &bbolt.Options{Timeout: time.Second})
	if errors.Is(err, bbolt.ErrTimeout) {
		log.Fatalf("another program has opened %s: give each worker a file of its own", os.Args[2])
	}
	connect.Must(err)
	connect.Must(database.Update(func(transaction *bbolt.Tx) error {
		_, err := transaction.CreateBucketIfNotExists([]byte("messages"))
		return err
	}))
	cluster := connect.Cluster()
	consumer := ticketrail.NewConsumerServiceClient(cluster)
	for interrupted := connect.Interrupted(); interrupted.Err() == nil; {
		received, err := consumer.Receive(context.Background(), &ticketrail.ReceiveRequest{
			Queue: queue, MaxMessages: proto.Uint32(500), ReceiveAttemptId: connect.NewID(), ConsumerName: connect.Name,
			Wait: durationpb.New(2 * time.Second), MaxBatchWait: durationpb.New(time.Second),
		})
		connect.Must(err)
		if len(received.Deliveries) == 0 {
			continue // none came within the wait
		}

		store(cluster, database, queue, received.Deliveries)
		connect.Must(database.View(func(transaction *bbolt.Tx) error {
			fmt.Println(transaction.Bucket([]byte("messages")).Stats().KeyN, "rows")
			return nil
		}))
	}
}

// store makes one transaction for all of them. Where it is refused, one for each half, until the row at fault is alone.
func store(cluster *grpc.ClientConn, database *bbolt.DB, queue string, deliveries []*ticketrail.Delivery) {
	var refused error
	err := database.Update(func(transaction *bbolt.Tx) error {
		rows := transaction.Bucket([]byte("messages"))
		for _, delivery := range deliveries {
			// Put fails only for its key or value. A disk fails at the commit.
			if refused = rows.Put([]byte(connect.Key(queue, delivery)), delivery.Message.Body); refused != nil {
				return refused
			}
		}
		return nil
	})
	switch half := len(deliveries) / 2; {
	case refused == nil:
		connect.Must(err) // such as a full disk: the messages are delivered again
		connect.Settle(ticketrail.NewConsumerServiceClient(cluster), ticketrail.SettleKind_SETTLE_KIND_ACK, deliveries...)
	case half > 0:
		store(cluster, database, queue, deliveries[:half])
		store(cluster, database, queue, deliveries[half:])
	default:
		connect.SetAside(cluster, queue, deliveries[0], refused)
	}
}
