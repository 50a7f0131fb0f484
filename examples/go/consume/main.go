// Consumes a queue through a subscription: consume QUEUE
//
// The node pushes while fewer than Prefetch messages are unsettled; acknowledgements go back on the same
// stream, each as soon as its message is done: that renews the leases of those behind it. gRPC repeats calls
// but not streams that broke: the loop in main opens the next one, and SessionId takes the leases along.
// Messages may come twice then. Ends with Ctrl-C.
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"ticketrail.example/ticketrail"
	pb "ticketrail.example/ticketrail/v1"
)

func main() {
	if len(os.Args) != 2 {
		log.Fatal("usage: consume QUEUE")
	}
	cluster, err := ticketrail.Connect(ticketrail.Options{})
	if err != nil {
		log.Fatal(err)
	}
	consumer := pb.NewConsumerServiceClient(cluster.Conn())
	open := &pb.ConsumeOpen{Queue: os.Args[1], Prefetch: proto.Uint32(50), ConsumerName: ticketrail.DefaultName()}
	for {
		err := consume(consumer, open)
		switch {
		case err == nil:
			continue // the node stops; the leases go along to the next
		case status.Code(err) == codes.NotFound && len(open.SessionId) > 0:
			open.SessionId = nil // away for too long: what was leased is delivered again by itself
		case status.Code(err) != codes.Unavailable && status.Code(err) != codes.Aborted:
			log.Fatal(err)
		}
		log.Print("the stream broke; once more: ", err)
		time.Sleep(100 * time.Millisecond)
	}
}

// Processes the deliveries of one subscription until it breaks.
func consume(consumer pb.ConsumerServiceClient, open *pb.ConsumeOpen) error {
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	stream, err := consumer.Consume(ctx)
	if err != nil {
		return err
	}
	// An error of Send is io.EOF only: Recv tells what it was.
	_ = stream.Send(&pb.ConsumeRequest{Frame: &pb.ConsumeRequest_Open{Open: open}})
	for {
		received, err := stream.Recv()
		if err != nil {
			return err
		}
		switch frame := received.Frame.(type) {
		case *pb.ConsumeResponse_Opened:
			open.SessionId = frame.Opened.SessionId
		case *pb.ConsumeResponse_Deliveries:
			for _, delivery := range frame.Deliveries.Deliveries {
				fmt.Printf("worked on %s\n", delivery.Message.Body)
				done := &pb.SettleRange{
					FirstDeliveryId: delivery.DeliveryId,
					Kind:            pb.SettleKind_SETTLE_KIND_ACK,
				}
				settlement := &pb.ConsumeSettlement{Ranges: []*pb.SettleRange{done}}
				_ = stream.Send(&pb.ConsumeRequest{Frame: &pb.ConsumeRequest_Settlement{Settlement: settlement}})
			}
		case *pb.ConsumeResponse_GoAway:
			return nil
		}
	}
}
