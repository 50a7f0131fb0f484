package ticketrail

import (
	"context"
	"errors"
	"math"
	"sort"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"

	pb "ticketrail.example/ticketrail/v1"
)

// ExchangeType decides which bindings of an exchange match a message.
type ExchangeType string

// A binding matches by an equal key, always, by a pattern such as "order.*", or by headers.
const (
	DirectExchange  ExchangeType = "direct"
	FanoutExchange  ExchangeType = "fanout"
	TopicExchange   ExchangeType = "topic"
	HeadersExchange ExchangeType = "headers"
)

// ExchangeSettings are explained in docs/exchanges.md.
type ExchangeSettings struct {
	// Type is required.
	Type ExchangeType
	// Alternate is the exchange for messages that match no binding.
	Alternate string
	// AutoDelete deletes the exchange with its last binding.
	AutoDelete bool
	// RabbitMQRules makes the exchange behave like one that an AMQP client declares.
	RabbitMQRules bool
}

// Binding routes messages from Exchange to Queue, or to ToExchange.
type Binding struct {
	Exchange   string
	Queue      string
	ToExchange string
	// Key is the binding key on a direct exchange, and the pattern on a topic exchange.
	Key string
	// Headers are what a message must have on a headers exchange: all of them, or one with MatchAny. A nil value matches any value.
	Headers  Headers
	MatchAny bool
	// Filter is a condition that a message must meet, too, on any type of exchange, such as "region = 'eu' AND body.total > 100".
	Filter string
}

// CreateQueue succeeds if the queue exists with these settings, so a program may call it at each start. It fails with
// [ErrAlreadyExists] if the settings differ. A setting that an operator has changed since keeps the operator's value, and the
// difference is logged once.
func (c *Cluster) CreateQueue(ctx context.Context, name string, settings QueueSettings) error {
	wanted, err := settings.proto()
	if err == nil && settings.needsRelease040() {
		err = c.checkUpgraded(ctx)
	}
	if err == nil && (settings.PriorityThreshold != 0 || settings.IgnoreKeys || settings.DropExpired) {
		err = c.checkRelease050(ctx, "PriorityThreshold, IgnoreKeys and DropExpired")
	}
	if err == nil {
		_, err = c.topology.CreateQueue(ctx, &pb.CreateQueueRequest{Name: name, Settings: wanted})
	}
	return err
}

// DeleteQueue deletes a queue or a stream, with its messages and groups. It succeeds if there is none, since its own first attempt may
// have deleted it.
func (c *Cluster) DeleteQueue(ctx context.Context, name string) error {
	_, err := c.topology.DeleteQueue(ctx, &pb.DeleteQueueRequest{Name: name})
	if refusal := (*Error)(nil); errors.As(err, &refusal) && refusal.Reason == "QUEUE_NOT_FOUND" {
		return nil
	}
	return err
}

// Stats counts the messages of a queue, such as Ready, InFlight and Acknowledged.
func (c *Cluster) Stats(ctx context.Context, queue string) (*pb.QueueStats, error) {
	answer, err := c.queues.GetQueueStats(ctx, &pb.GetQueueStatsRequest{Queue: queue})
	return answer.GetStats(), c.withNearestQueue(ctx, queue, err)
}

// CreateExchange succeeds if the exchange exists with these settings. It fails with [ErrAlreadyExists] if they differ.
func (c *Cluster) CreateExchange(ctx context.Context, name string, settings ExchangeSettings) error {
	kind, err := enumValue("Type", string(settings.Type), "EXCHANGE_TYPE_", pb.ExchangeType_value)
	if err == nil && (settings.AutoDelete || settings.RabbitMQRules) {
		err = c.checkUpgraded(ctx)
	}
	if err == nil {
		wanted := &pb.ExchangeSettings{
			Type: pb.ExchangeType(kind), AlternateExchange: settings.Alternate, AutoDelete: settings.AutoDelete, RabbitmqRules: settings.RabbitMQRules,
		}
		_, err = c.topology.CreateExchange(ctx, &pb.CreateExchangeRequest{Name: name, Settings: wanted})
	}
	return err
}

// checkUpgraded fails on a cluster of release 0.3.0, whose nodes would ignore the newer settings.
func (c *Cluster) checkUpgraded(ctx context.Context) error {
	const stateVersionOfRelease030 = 3
	answer, err := pb.NewClusterServiceClient(c.conn).GetCluster(ctx, &pb.GetClusterRequest{})
	if answer.GetStateMachineVersion() == stateVersionOfRelease030 {
		return notYet("AutoDelete, DeliveryDelay, KeepResults, MaxPriority, NoIsolation, Partitions and RabbitMQRules")
	}
	return err
}

// checkRelease050 fails on a cluster of release 0.3.0 or 0.4.0, whose nodes would ignore these settings.
func (c *Cluster) checkRelease050(ctx context.Context, settings string) error {
	answer, err := pb.NewClusterServiceClient(c.conn).GetCluster(ctx, &pb.GetClusterRequest{})
	if version := answer.GetStateMachineVersion(); version == 3 || version == 4 {
		return notYetBefore("0.5.0", settings)
	}
	return err
}

// Bind creates a binding. It succeeds if the binding exists.
func (c *Cluster) Bind(ctx context.Context, binding Binding) error {
	wanted, err := binding.proto()
	if err == nil && binding.Filter != "" {
		err = c.checkRelease050(ctx, "Filter")
	}
	if err == nil {
		_, err = c.topology.CreateBinding(ctx, &pb.CreateBindingRequest{Binding: wanted})
	}
	return c.withNearestQueue(ctx, binding.Queue, err)
}

func (b Binding) proto() (*pb.Binding, error) {
	if (b.Queue == "") == (b.ToExchange == "") {
		return nil, invalid("a binding has one destination: set either Queue or ToExchange")
	}
	binding := &pb.Binding{Exchange: b.Exchange, RoutingKey: b.Key, Filter: b.Filter, Destination: &pb.Binding_Queue{Queue: b.Queue}}
	if b.ToExchange != "" {
		binding.Destination = &pb.Binding_ToExchange{ToExchange: b.ToExchange}
	}
	if b.MatchAny {
		binding.Match = pb.HeadersMatch_HEADERS_MATCH_ANY
	}
	for _, key := range b.Headers.keys() {
		match := &pb.HeaderMatch{Key: key}
		if value := b.Headers[key]; value != nil {
			var err error
			if match.Value, err = headerValue(key, value); err != nil {
				return nil, err
			}
		}
		binding.Headers = append(binding.Headers, match)
	}
	return binding, nil
}

// enumValue finds a word in an enum of the protos.
func enumValue(field, word, prefix string, values map[string]int32) (int32, error) {
	if value := values[prefix+strings.ToUpper(word)]; value != 0 {
		return value, nil
	}
	var words []string
	for name, value := range values {
		if value != 0 {
			words = append(words, strings.ToLower(strings.TrimPrefix(name, prefix)))
		}
	}
	sort.Strings(words)
	return 0, invalid("%s is `%s`: use one of %s", field, word, strings.Join(words, ", "))
}

// count is a number whose zero in Go means the default, so that -1 stands for the zero of the protos.
func count(field string, value int) (*uint32, error) {
	switch {
	case value == -1:
		return proto.Uint32(0), nil
	case value < 0 || int64(value) > math.MaxUint32:
		return nil, invalid("%s is %d: use a positive number that fits 32 bits, or 0 for the default", field, value)
	}
	return optional(uint32(value)), nil
}

// optional leaves a zero unset.
func optional[T comparable](value T) *T {
	var zero T
	if value == zero {
		return nil
	}
	return &value
}

// duration leaves a zero unset.
func duration(value time.Duration) *durationpb.Duration {
	if value == 0 {
		return nil
	}
	return durationpb.New(value)
}
