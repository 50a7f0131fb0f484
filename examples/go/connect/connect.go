// Package connect is what programs made of stubs need each time: one connection to all nodes, calls that are repeated until they are done,
// and a worker.
package connect

import (
	"context"
	"crypto/rand"
	"encoding/hex"
	"fmt"
	"log"
	"os"
	"os/signal"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
	"google.golang.org/grpc/codes"
	_ "google.golang.org/grpc/health" // does what the service config says of it
	"google.golang.org/grpc/keepalive"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"

	ticketrail "ticketrail.example/ticketrail/v1"
)

// Lease is how long a message stays with us without another word.
var Lease = durationpb.New(30 * time.Second)

// The file name of this program, as one word. `ticketrail queue show` lists consumers by it.
var program = regexp.MustCompile(`[^A-Za-z0-9.+-]`).ReplaceAllString(fmt.Sprintf("%.50s", filepath.Base(os.Args[0])), "_")

// Name is the name by which operators see this consumer. A program may set another one before it consumes.
var Name = fmt.Sprintf("%s (%d)", program, os.Getpid())

// The cluster keeps no more of the reason of a failure.
const failureReasonBytesMax = 256

// Cluster connects to the nodes that TICKETRAIL_NODES or TICKETRAIL_ENDPOINTS names, or to those of `ticketrail dev`.
func Cluster() *grpc.ClientConn {
	nodes := os.Getenv("TICKETRAIL_NODES")
	if nodes == "" {
		nodes = os.Getenv("TICKETRAIL_ENDPOINTS")
	}
	if nodes == "" {
		nodes = "http://127.0.0.1:7400,7401,7402"
	}
	known, err := newNodes(nodes)
	Must(err)
	connection, err := grpc.Dial("nodes:///ticketrail", grpc.WithResolvers(known.resolver), grpc.WithInsecure(), grpc.WithUserAgent(program),
		grpc.WithDefaultServiceConfig(serviceConfig), grpc.WithUnaryInterceptor(repeat), grpc.WithStreamInterceptor(openInOurNamespace),
		// Else HTTPS_PROXY gets the connections.
		grpc.WithNoProxy(),
		// A frozen node is left after both times together; 10 s are the least that the first one may be.
		grpc.WithKeepaliveParams(keepalive.ClientParameters{Time: 10 * time.Second, Timeout: 3 * time.Second, PermitWithoutStream: true}),
		// A node that comes back after hours is used at once; unset, that takes up to two minutes.
		grpc.WithConnectParams(grpc.ConnectParams{MinConnectTimeout: 3 * time.Second,
			Backoff: backoff.Config{BaseDelay: 100 * time.Millisecond, Multiplier: 2, Jitter: 0.2, MaxDelay: 2 * time.Second}}),
		// For the largest message that there can be, and so that gRPC repeats requests over 256 KiB.
		grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(17<<20), grpc.MaxRetryRPCBufferSize(17<<20)))
	Must(err)
	go known.follow(connection)
	return connection
}

// repeat makes each call of a stub until it is done, or refused for good, or the deadline of its context is over. So a request must bear to come
// twice: a publish by its producer's sequence or its request id, a receive by its attempt id, a settlement by its receipts. The cluster forgets
// a request id after 5 minutes, so what may be stored under one is not sent for longer than 4. A call that would take newer messages the second time is
// repeated only where a node says that nothing was done.
func repeat(ctx context.Context, method string, request, answer interface{}, connection *grpc.ClientConn,
	call grpc.UnaryInvoker, options ...grpc.CallOption) error {
	request = inOurNamespace(request)
	// For one attempt: a node that has lost the others answers no sooner.
	patience := 10 * time.Second
	if receive, ok := request.(*ticketrail.ReceiveRequest); ok {
		patience += receive.Wait.AsDuration() + receive.MaxBatchWait.AsDuration()
	}
	once := false
	switch request.(type) {
	case *ticketrail.PurgeQueueRequest, *ticketrail.EndLeasesRequest, *ticketrail.DeleteDeadLettersRequest:
		// No attempt is spent while no node is there, and the one that is made has time for a large queue.
		once, patience, options = true, 10*time.Minute, append([]grpc.CallOption{grpc.WaitForReady(true)}, options...)
	}
	var forgotten <-chan time.Time
	for attempt := 1; ; attempt++ {
		var trailer metadata.MD
		limited, end := context.WithTimeout(ctx, patience)
		err := call(limited, method, request, answer, connection, append([]grpc.CallOption{grpc.Trailer(&trailer)}, options...)...)
		end()
		said := func(key string) string { return strings.Join(trailer.Get("ticketrail-"+key), "") }
		switch status.Code(err) {
		case codes.Unavailable, codes.DeadlineExceeded:
			nothingDone := said("reason") == "NO_LEADER" || said("reason") == "SHUTTING_DOWN"
			if once && !nothingDone {
				return err
			}
			publish, ok := request.(*ticketrail.PublishRequest)
			if ok && status.Code(err) == codes.DeadlineExceeded {
				patience *= 2 // it may be large, and the line slow
			}
			if ok && publish.RequestId != "" && forgotten == nil && !nothingDone {
				forgotten = time.After(4 * time.Minute)
			}
		case codes.ResourceExhausted:
			if said("reason") != "QUEUE_FULL" && said("reason") != "OVERLOADED" {
				return err
			}
		default:
			return err
		}
		pause, unsaid := time.ParseDuration(said("retry-after-ms") + "ms")
		if unsaid != nil {
			pause = 200 * time.Millisecond
		}
		select {
		case <-ctx.Done():
			return err
		case <-forgotten:
			return err
		case <-time.After(pause):
			if attempt == 1 {
				log.Print("once more, until it is done: ", err)
			}
		}
	}
}

// Settle says how messages ended that Receive gave, up to 1,000 at a time; EXTEND keeps them for a Lease from now.
func Settle(consumer ticketrail.ConsumerServiceClient, kind ticketrail.SettleKind, deliveries ...*ticketrail.Delivery) {
	SettleBecause(consumer, kind, nil, deliveries...)
}

// SettleBecause is Settle with the error that led to a NACK or a REJECT. Operators see its text with the message.
func SettleBecause(consumer ticketrail.ConsumerServiceClient, kind ticketrail.SettleKind, why error, deliveries ...*ticketrail.Delivery) {
	if len(deliveries) == 0 {
		return // another worker was quicker
	}
	request := &ticketrail.SettleRequest{}
	for _, delivery := range deliveries {
		request.Items = append(request.Items, settlement(delivery.Receipt, kind, why))
	}
	_, err := consumer.Settle(context.Background(), request)
	Must(err)
}

// SetAside gives up a message that Receive gave, tells the log and the cluster why, and never loses it. It becomes a dead letter. Where the
// queue would drop it instead, it counts as failed and is delivered again.
func SetAside(connection *grpc.ClientConn, queue string, delivery *ticketrail.Delivery, why error) {
	kept, err := keepsRejected(context.Background(), connection, queue)
	Must(err)
	kind, fate := ticketrail.SettleKind_SETTLE_KIND_REJECT, "is a dead letter"
	if !kept {
		kind, fate = ticketrail.SettleKind_SETTLE_KIND_NACK, "is delivered again, since the queue has no dead-letter queue"
	}
	log.Printf("message %d of `%s` %s: %v", delivery.MessageId, queue, fate, why)
	SettleBecause(ticketrail.NewConsumerServiceClient(connection), kind, why, delivery)
}

// keepsRejected says whether a message that is rejected there becomes a dead letter. Otherwise it is dropped.
func keepsRejected(ctx context.Context, connection *grpc.ClientConn, queue string) (bool, error) {
	answer, err := ticketrail.NewTopologyServiceClient(connection).GetQueue(ctx, &ticketrail.GetQueueRequest{Name: queue})
	settings := answer.GetQueue().GetSettings()
	return settings.GetDeadLetter() != nil || settings.GetOnReject() == ticketrail.RejectPolicy_REJECT_POLICY_PARK, err
}

// Key is the same each time this message is delivered from this queue, and names no other message. The id alone is not enough: copies of a
// message share it, also as dead letters in one queue. Ids and offsets begin again in a new cluster, so the time of the publish is a part of it.
func Key(queue string, delivery *ticketrail.Delivery) string {
	return fmt.Sprintf("%s/%d/%d/%d", queue, delivery.Offset, delivery.MessageId, delivery.PublishedAt.AsTime().UnixMilli())
}

// Batches has the items in their order, in lists that one Publish takes: up to 100 messages and 4 MiB.
func Batches(items []*ticketrail.PublishItem) (batches [][]*ticketrail.PublishItem) {
	first, size := 0, 0
	for next, item := range items {
		if next > first && (next-first == 100 || size+proto.Size(item) > 4<<20) {
			batches, first, size = append(batches, items[first:next]), next, 0
		}
		size += proto.Size(item)
	}
	if first < len(items) {
		batches = append(batches, items[first:])
	}
	return batches
}

func settlement(receipt []byte, kind ticketrail.SettleKind, why error) *ticketrail.SettleItem {
	item := &ticketrail.SettleItem{Receipt: receipt, Kind: kind}
	if kind == ticketrail.SettleKind_SETTLE_KIND_EXTEND {
		item.LeaseDuration = Lease
	}
	if why != nil && (kind == ticketrail.SettleKind_SETTLE_KIND_NACK || kind == ticketrail.SettleKind_SETTLE_KIND_REJECT) {
		text := why.Error()
		if len(text) > failureReasonBytesMax {
			text = text[:failureReasonBytesMax]
		}
		item.FailureReason = strings.ToValidUTF8(text, "") // protobuf sends nothing else
	}
	return item
}

// Interrupted is over after Ctrl-C or SIGTERM; another one ends the program at once.
func Interrupted() context.Context {
	interrupted, restore := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	go func() { <-interrupted.Done(); restore() }()
	return interrupted
}

// NewID is an id that nobody else has: for a request, a receive attempt or a queue.
func NewID() string {
	id := make([]byte, 16)
	_, err := rand.Read(id)
	Must(err)
	return hex.EncodeToString(id)
}

// Must ends the program on an error.
func Must(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
