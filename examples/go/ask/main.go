// Asks questions, many at once, and prints the answers: ask QUEUE COUNT
//
// The answers come to a queue of our own. It is deleted at the end, or by the cluster when nobody has used it for half
// a minute. A question that has no answer after ten seconds is gone from its queue, and asked again.
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"strconv"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"

	"ticketrail.example/connect"
	ticketrail "ticketrail.example/ticketrail/v1"
)

const patience = 10 * time.Second

func main() {
	if len(os.Args) != 3 {
		log.Fatal("usage: ask QUEUE COUNT")
	}
	queue, answers := os.Args[1], "answers-"+connect.NewID()
	count, err := strconv.Atoi(os.Args[2])
	connect.Must(err)
	ctx, cluster := context.Background(), connect.Cluster()
	topology := ticketrail.NewTopologyServiceClient(cluster)
	settings := &ticketrail.QueueSettings{IdleExpiry: durationpb.New(30 * time.Second)}

	open := map[string]bool{}
	for n := 1; n <= count; n++ {
		open[fmt.Sprint(n, " * 7")] = true
	}
	for len(open) > 0 {
		// Each time: the queue is deleted while this machine sleeps.
		_, err = topology.CreateQueue(ctx, &ticketrail.CreateQueueRequest{Name: answers, Settings: settings})
		connect.Must(err)
		var questions []*ticketrail.PublishItem
		for question := range open {
			questions = append(questions, &ticketrail.PublishItem{RoutingKey: queue, Message: &ticketrail.Message{
				Body:       []byte(question),
				Properties: &ticketrail.Properties{ReplyTo: answers, CorrelationId: question, Ttl: durationpb.New(patience)},
			}})
		}
		for _, batch := range connect.Batches(questions) {
			_, err := ticketrail.NewPublisherServiceClient(cluster).Publish(ctx, &ticketrail.PublishRequest{
				Items: batch, RequestId: connect.NewID(),
			})
			connect.Must(err)
		}
		printAnswers(ticketrail.NewConsumerServiceClient(cluster), answers, open)
	}

	_, err = topology.DeleteQueue(ctx, &ticketrail.DeleteQueueRequest{Name: answers})
	if status.Code(err) != codes.NotFound { // the answer to a first call was lost
		connect.Must(err)
	}
}

// printAnswers goes on until each open question has one, or our patience is over.
func printAnswers(consumer ticketrail.ConsumerServiceClient, answers string, open map[string]bool) {
	for begin := time.Now(); len(open) > 0 && time.Since(begin) < patience; {
		received, err := consumer.Receive(context.Background(), &ticketrail.ReceiveRequest{
			Queue: answers, MaxMessages: proto.Uint32(1000), Wait: durationpb.New(time.Second), ReceiveAttemptId: connect.NewID(),
		})
		if status.Code(err) == codes.NotFound {
			return
		}
		connect.Must(err)
		for _, answer := range received.Deliveries {
			question := answer.Message.Properties.GetCorrelationId()
			if open[question] { // else it was asked twice
				fmt.Printf("%s = %s\n", question, answer.Message.Body)
				delete(open, question)
			}
		}
		connect.Settle(consumer, ticketrail.SettleKind_SETTLE_KIND_ACK, received.Deliveries...)
	}
}
