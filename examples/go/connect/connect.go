// Package connect keeps the programs working that were written for it. New programs use the module in clients/go, which does its work.
package connect

import (
	"context"
	"fmt"
	"log"
	"strings"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/types/known/durationpb"

	"ticketrail.example/ticketrail"
	pb "ticketrail.example/ticketrail/v1"
)

// Lease is how long a message stays with us without another word.
var Lease = durationpb.New(30 * time.Second)

// Name is the name by which operators see this consumer. A program may set another one before it consumes.
var Name = ticketrail.DefaultName()

// The module has these under the same names, and Interrupted as SignalContext.
var (
	Key         = ticketrail.Key
	Batches     = ticketrail.Batches
	NewID       = ticketrail.NewID
	Interrupted = ticketrail.SignalContext
)

// Cluster connects to the nodes that TICKETRAIL_NODES or TICKETRAIL_ENDPOINTS names, or to those of `ticketrail dev`.
func Cluster() *grpc.ClientConn {
	return connect().Conn()
}

// Settle says how messages ended that Receive gave, up to 1,000 at a time; EXTEND keeps them for a Lease from now.
func Settle(consumer pb.ConsumerServiceClient, kind pb.SettleKind, deliveries ...*pb.Delivery) {
	SettleBecause(consumer, kind, nil, deliveries...)
}

// SettleBecause is Settle with the error that led to a NACK or a REJECT. Operators see its text with the message.
func SettleBecause(consumer pb.ConsumerServiceClient, kind pb.SettleKind, why error, deliveries ...*pb.Delivery) {
	if len(deliveries) == 0 {
		return // another worker was quicker
	}
	request := &pb.SettleRequest{}
	for _, delivery := range deliveries {
		item := &pb.SettleItem{Receipt: delivery.Receipt, Kind: kind}
		if kind == pb.SettleKind_SETTLE_KIND_EXTEND {
			item.LeaseDuration = Lease
		} else if why != nil && (kind == pb.SettleKind_SETTLE_KIND_NACK || kind == pb.SettleKind_SETTLE_KIND_REJECT) {
			item.FailureReason = strings.ToValidUTF8(fmt.Sprintf("%.256s", why.Error()), "") // the cluster keeps no more
		}
		request.Items = append(request.Items, item)
	}
	_, err := consumer.Settle(context.Background(), request)
	Must(err)
}

// SetAside rejects a message from Receive, tells the log and the cluster why, and never loses it. It becomes a dead letter. Where the
// queue would drop it instead, it counts as failed and is delivered again.
func SetAside(connection *grpc.ClientConn, queue string, delivery *pb.Delivery, why error) {
	answer, err := pb.NewTopologyServiceClient(connection).GetQueue(context.Background(), &pb.GetQueueRequest{Name: queue})
	Must(err)
	kind, fate := pb.SettleKind_SETTLE_KIND_REJECT, "is a dead letter"
	if settings := answer.Queue.Settings; settings.DeadLetter == nil && settings.OnReject != pb.RejectPolicy_REJECT_POLICY_PARK {
		kind, fate = pb.SettleKind_SETTLE_KIND_NACK, "is delivered again, since the queue has no dead-letter queue"
	}
	log.Printf("message %d of `%s` %s: %v", delivery.MessageId, queue, fate, why)
	SettleBecause(pb.NewConsumerServiceClient(connection), kind, why, delivery)
}

// Must ends the program on an error.
func Must(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func connect() *ticketrail.Cluster {
	cluster, err := ticketrail.Connect(ticketrail.Options{Name: Name})
	Must(err)
	return cluster
}
