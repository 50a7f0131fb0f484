package ticketrail

import (
	"context"
	"io"
	"log"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"

	pb "ticketrail.example/ticketrail/v1"
)

// troubledNode refuses each output, and delivers a message again during its first report of progress.
type troubledNode struct {
	pb.StatusServiceClient
	pb.ConsumerServiceClient
	delivery *Delivery
}

var errOverloaded = &Error{Code: codes.ResourceExhausted, Reason: "OVERLOADED"}

func (troubledNode) SettleWithOutput(_ context.Context, request *pb.SettleWithOutputRequest, _ ...grpc.CallOption) (*pb.SettleWithOutputResponse, error) {
	if request.GetResultDropped() != "" {
		// As a node of release 0.4.0 does.
		return nil, &Error{Code: codes.InvalidArgument, Reason: "INVALID_FIELD"}
	}
	return nil, errOverloaded
}

func (troubledNode) Settle(context.Context, *pb.SettleRequest, ...grpc.CallOption) (*pb.SettleResponse, error) {
	return &pb.SettleResponse{Results: []*pb.SettleResult{{Outcome: pb.SettleOutcome_SETTLE_OUTCOME_OK}}}, nil
}

func (n troubledNode) ReportProgress(_ context.Context, request *pb.ReportProgressRequest, _ ...grpc.CallOption) (*pb.ReportProgressResponse, error) {
	newer := []byte("new")
	n.delivery.newerReceipt.Store(&newer)
	return &pb.ReportProgressResponse{LeaseLost: string(request.Receipt) != "new"}, nil
}

func troubledDelivery() *Delivery {
	delivery := &Delivery{StoredMessage: StoredMessage{proto: &pb.Delivery{Receipt: []byte("old"), KeepsResult: true}}, isInWorker: true}
	node := troubledNode{delivery: delivery}
	delivery.cluster = &Cluster{statuses: node, consumer: node, options: Options{Logger: log.New(io.Discard, "", 0)}}
	return delivery
}

func TestALargeResultIsLeftOutInALongShortage(t *testing.T) {
	result, now := &pb.JobResult{Body: make([]byte, 20_000)}, time.Now()
	request := &pb.SettleWithOutputRequest{Output: &pb.SettleWithOutputRequest_Result{Result: result}}
	var watched shortage
	if watched.lasts(request, errOverloaded, now) || !watched.lasts(request, errOverloaded, now.Add(time.Minute)) {
		t.Error("only a shortage that lasts may end the call")
	}
	delivery := troubledDelivery()
	settled, _, err := delivery.cluster.settleAlone(context.Background(), delivery, delivery.receipt(), outcome{kind: ack, result: result})
	if settled != pb.SettleOutcome_SETTLE_OUTCOME_OK {
		t.Error(settled, err)
	}
}

func TestAReportWithAnOldReceiptDoesNotLoseTheNewLease(t *testing.T) {
	delivery := troubledDelivery()
	if err := delivery.ReportProgress(context.Background(), Progress{Fraction: 0.5}); err != nil || delivery.LeaseLost() {
		t.Error(err, delivery.LeaseLost())
	}
}
