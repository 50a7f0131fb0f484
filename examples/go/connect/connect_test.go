package connect_test

import (
	"context"
	"errors"
	"os"
	"syscall"
	"testing"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"ticketrail.example/connect"
	pb "ticketrail.example/ticketrail/v1"
)

// As the programs of earlier releases do it, on the cluster of TICKETRAIL_ENDPOINTS.
func TestOldProgramsKeepWorking(t *testing.T) {
	if os.Getenv("TICKETRAIL_ENDPOINTS") == "" {
		t.Fatal("set TICKETRAIL_ENDPOINTS to a node for tests")
	}
	ctx, cluster, queue := context.Background(), connect.Cluster(), connect.NewID()
	topology, consumer := pb.NewTopologyServiceClient(cluster), pb.NewConsumerServiceClient(cluster)
	if _, err := topology.GetQueue(ctx, &pb.GetQueueRequest{Name: queue}); status.Code(err) != codes.NotFound {
		t.Fatal(err)
	}
	settings := &pb.QueueSettings{MaxDeliveries: proto.Uint32(1), OnReject: pb.RejectPolicy_REJECT_POLICY_PARK}
	_, err := topology.CreateQueue(ctx, &pb.CreateQueueRequest{Name: queue, Settings: settings})
	connect.Must(err)
	var items []*pb.PublishItem
	for _, body := range []string{"ACK", "NACK", "aside", "ACK", "NACK", "REJECT", "hangs", "last"} {
		items = append(items, &pb.PublishItem{RoutingKey: queue, Message: &pb.Message{Body: []byte(body)}})
	}
	_, err = pb.NewPublisherServiceClient(cluster).Publish(ctx, &pb.PublishRequest{Items: connect.Batches(items)[0], RequestId: connect.NewID()})
	connect.Must(err)

	received, err := consumer.Receive(ctx, &pb.ReceiveRequest{Queue: queue, MaxMessages: proto.Uint32(3), LeaseDuration: connect.Lease, ConsumerName: connect.Name})
	connect.Must(err)
	connect.Settle(consumer, pb.SettleKind_SETTLE_KIND_EXTEND, received.Deliveries...)
	connect.Settle(consumer, pb.SettleKind_SETTLE_KIND_ACK, received.Deliveries[0])
	connect.SettleBecause(consumer, pb.SettleKind_SETTLE_KIND_NACK, errors.New("\xff"), received.Deliveries[1])
	connect.SetAside(cluster, queue, received.Deliveries[2], errors.New(connect.Key(queue, received.Deliveries[2])))

	hangs := connect.Within(time.Millisecond, func(context.Context, *pb.Delivery) (pb.SettleKind, error) { select {} })
	connect.Work(queue, 1, func(delivery *pb.Delivery) pb.SettleKind {
		switch string(delivery.Message.Body) {
		case "hangs":
			kind, _ := hangs(delivery)
			return kind
		case "last":
			connect.Must(syscall.Kill(os.Getpid(), syscall.SIGTERM))
			return pb.SettleKind_SETTLE_KIND_ACK
		}
		return pb.SettleKind(pb.SettleKind_value["SETTLE_KIND_"+string(delivery.Message.Body)])
	})

	answer, err := pb.NewQueueAdminServiceClient(cluster).GetQueueStats(ctx, &pb.GetQueueStatsRequest{Queue: queue})
	connect.Must(err)
	if stats := answer.Stats; stats.Acknowledged != 3 || stats.Parked != 5 {
		t.Error(stats)
	}
}
