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

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"ticketrail.example/connect"
	ticketrail "ticketrail.example/ticketrail/v1"
)

func main() {
	if len(os.Args) != 2 {
		log.Fatal("usage: answer QUEUE")
	}
	publisher := ticketrail.NewPublisherServiceClient(connect.Cluster())
	// With a longest time: one asker whose queue is full must not hold a handler for ever.
	connect.Handle(os.Args[1], 50, connect.Within(30*time.Second, func(ctx context.Context, question *ticketrail.Delivery) (ticketrail.SettleKind, error) {
		var a, b int
		asked := question.Message.Properties
		if _, err := fmt.Sscanf(string(question.Message.Body), "%d * %d", &a, &b); err != nil || asked.GetReplyTo() == "" {
			why := errors.New("a question is such as `6 * 7`, and has a `reply_to`")
			log.Printf("message %d: %v", question.MessageId, why)
			return ticketrail.SettleKind_SETTLE_KIND_REJECT, why
		}
		answer := &ticketrail.PublishItem{RoutingKey: asked.GetReplyTo(), Message: &ticketrail.Message{
			Body:       []byte(fmt.Sprint(a * b)),
			Properties: &ticketrail.Properties{CorrelationId: asked.GetCorrelationId()},
		}}
		_, err := publisher.Publish(ctx, &ticketrail.PublishRequest{
			Items: []*ticketrail.PublishItem{answer}, RequestId: connect.NewID(),
		})
		if err != nil && status.Code(err) != codes.FailedPrecondition { // who asked is gone, and the queue too
			log.Printf("message %d will be retried: %v", question.MessageId, err)
			return ticketrail.SettleKind_SETTLE_KIND_NACK, err
		}
		return ticketrail.SettleKind_SETTLE_KIND_ACK, nil
	}))
}
