package ticketrail

import (
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	pb "ticketrail.example/ticketrail/v1"
)

// Unlimited as MaxDeliveries makes a queue with a dead-letter queue try forever.
const Unlimited = -1

// NoBackoff as Backoff makes a queue retry without a wait.
const NoBackoff time.Duration = -1

// QueueSettings are explained in docs/queues.md. A zero field has its default.
type QueueSettings struct {
	// Lease is the time to settle or extend a delivery; by default 30 s.
	Lease time.Duration
	// MaxDeliveries is the number of failures after which a message's retries are exhausted. The default is 10 with a dead-letter target,
	// and [Unlimited] without one.
	MaxDeliveries int
	// A failed message is retried at once, then after Backoff (1 s), then BackoffFactor (2) times later each time, up to BackoffMax (1 min).
	// With [NoBackoff] it is always retried at once.
	Backoff       time.Duration
	BackoffFactor float64
	BackoffMax    time.Duration
	// DeadLetter is the queue for messages that fail permanently. With DeadLetterExchange it is their routing key.
	DeadLetter         string
	DeadLetterExchange string
	// ParkRejected keeps rejected messages in a queue without a dead-letter target. By default they are dropped.
	ParkRejected bool
	// MessageTTL is how long a message may wait.
	MessageTTL time.Duration
	// MaxMessages and MaxBytes limit the queue. Overflow says what happens then.
	MaxMessages uint64
	MaxBytes    uint64
	Overflow    Overflow
	// IdleExpiry deletes the queue when it has been unused for this long.
	IdleExpiry time.Duration
	// SingleActiveConsumer delivers to one consumer at a time.
	SingleActiveConsumer bool
	// MessagesPerSecond limits the deliveries to all consumers together.
	MessagesPerSecond float64
	// HoldFailedKeys parks a message with a GroupKey in its place when it is rejected or out of retries. Its ordering key is then blocked
	// until somebody redrives, replaces or deletes the message. By default the message is skipped.
	HoldFailedKeys bool
	// DeduplicationWindow is how long a DeduplicationID is remembered: 20 s to 7 days; by default 5 min.
	DeduplicationWindow time.Duration
	// DeduplicateUntilDone remembers it instead while its message waits or is worked on.
	DeduplicateUntilDone bool
	// AutoDelete deletes the queue, with its messages, when its last consumer leaves.
	AutoDelete bool
	// MaxPriority is the highest priority, 4 to 31. A higher one counts as this one, and one below 4 counts as 4.
	MaxPriority uint8
	// PriorityThreshold, 5 to 31, leaves only two priorities: messages with at least this one come first. MaxPriority overrides it.
	PriorityThreshold uint8
	// RabbitMQRules makes the queue behave like one that an AMQP client declares.
	RabbitMQRules bool
	// KeepResults is how long the queue remembers how each message ended, and its result: 1 s to 1 year. See [Cluster.Status].
	KeepResults time.Duration
	// DeliveryDelay delays each published message that has no delay or time of its own: 1 ms to 1 year.
	DeliveryDelay time.Duration
	// NoIsolation delivers no message alone, even if it may have crashed its workers.
	NoIsolation bool
	// IgnoreKeys takes the effect from ordering keys. It cannot be changed later.
	IgnoreKeys bool
	// DropExpired drops expired messages, although the queue has a dead-letter target.
	DropExpired bool
}

// Overflow is what a full queue does.
type Overflow string

// A full queue refuses new messages, which is the default. Or it drops its oldest ones, or dead-letters them.
const (
	RejectPublish  Overflow = "reject_publish"
	DropHead       Overflow = "drop_head"
	DeadLetterHead Overflow = "dead_letter_head"
)

// GroupSettings are those [QueueSettings] that a consumer group has. A zero field has its default.
type GroupSettings struct {
	Lease                time.Duration
	MaxDeliveries        int
	Backoff              time.Duration
	BackoffFactor        float64
	BackoffMax           time.Duration
	DeadLetter           string
	DeadLetterExchange   string
	ParkRejected         bool
	IdleExpiry           time.Duration
	SingleActiveConsumer bool
	MessagesPerSecond    float64
	HoldFailedKeys       bool
	NoIsolation          bool
}

// Retention limits what a stream keeps: set a limit, Compact or Forever. The stream deletes its oldest messages as soon as one limit is
// exceeded, whether its groups have read them or not.
type Retention struct {
	MaxAge      time.Duration
	MaxBytes    uint64
	MaxMessages uint64
	// Forever replaces all limits.
	Forever bool
	// DeduplicationWindow is as in [QueueSettings].
	DeduplicationWindow time.Duration
	// Partitions is the number that Kafka's clients see: up to 10,000; by default 1. Zero accepts an existing stream with any number.
	Partitions uint64
	// MaxPartitionBytes is the size that each partition keeps.
	MaxPartitionBytes uint64
	// Compact keeps only the last message of each GroupKey in each partition, and refuses messages without one. A [Tombstone] deletes a key.
	Compact bool
	// A message is safe from compaction for MinCompactionLag, and makes one due after MaxCompactionLag at the latest.
	MinCompactionLag time.Duration
	MaxCompactionLag time.Duration
	// TombstoneRetention is how long a tombstone outlasts the messages that it replaces; by default a day.
	TombstoneRetention time.Duration
}

func (s QueueSettings) proto() (*pb.QueueSettings, error) {
	overflow, err := enumValue("Overflow", firstSet(string(s.Overflow), string(RejectPublish)), "OVERFLOW_POLICY_", pb.OverflowPolicy_value)
	if err != nil {
		return nil, err
	}
	settings := &pb.QueueSettings{
		LeaseDuration: duration(s.Lease), MessageTtl: duration(s.MessageTTL), IdleExpiry: duration(s.IdleExpiry),
		MaxMessages: optional(s.MaxMessages), MaxBytes: optional(s.MaxBytes), Overflow: pb.OverflowPolicy(overflow),
		SingleActiveConsumer: s.SingleActiveConsumer, MessagesPerSecond: optional(s.MessagesPerSecond), RetryBackoff: s.backoff(),
		DeduplicationWindow: duration(s.DeduplicationWindow), AutoDelete: s.AutoDelete, MaxPriority: optional(uint64(s.MaxPriority)),
		RabbitmqRules: s.RabbitMQRules, KeepResults: duration(s.KeepResults), DeliveryDelay: duration(s.DeliveryDelay), NoIsolation: s.NoIsolation,
		PriorityThreshold: optional(uint64(s.PriorityThreshold)), IgnoreKeys: s.IgnoreKeys, DropExpired: s.DropExpired,
	}
	if settings.MaxDeliveries, err = count("MaxDeliveries", s.MaxDeliveries); err != nil {
		return nil, err
	}
	if s.DeadLetter != "" || s.DeadLetterExchange != "" {
		settings.DeadLetter = &pb.DeadLetterTarget{Exchange: s.DeadLetterExchange, RoutingKey: optional(s.DeadLetter)}
	}
	if s.HoldFailedKeys {
		settings.OnKeyFailure = pb.KeyFailurePolicy_KEY_FAILURE_POLICY_HOLD
	}
	if s.DeduplicateUntilDone {
		settings.Deduplication = pb.DeduplicationMode_DEDUPLICATION_MODE_UNTIL_DONE
	}
	if s.ParkRejected {
		settings.OnReject = pb.RejectPolicy_REJECT_POLICY_PARK
	}
	return settings, nil
}

// needsRelease040 reports whether a node of release 0.3.0 would ignore one of the settings.
func (s QueueSettings) needsRelease040() bool {
	return s.AutoDelete || s.MaxPriority != 0 || s.RabbitMQRules || s.KeepResults != 0 || s.DeliveryDelay != 0 || s.NoIsolation
}

// backoff has the defaults of the command line, so that a queue is the same whoever declares it. Those of the protos differ.
func (s QueueSettings) backoff() *pb.RetryBackoff {
	backoff := &pb.RetryBackoff{Factor: optional(s.BackoffFactor), Max: duration(s.BackoffMax)}
	switch {
	case s.Backoff == NoBackoff:
		backoff.Base = durationpb.New(0)
		return backoff
	case s.Backoff == 0 && s.BackoffFactor == 0 && s.BackoffMax == 0:
		return nil
	case s.Backoff == 0:
		s.Backoff = time.Second
	}
	backoff.Base, backoff.FirstAtOnce = durationpb.New(s.Backoff), true
	if backoff.Max == nil {
		backoff.Max = durationpb.New(clamp(s.Backoff, time.Minute, delayMax))
	}
	return backoff
}

func (s GroupSettings) proto() (*pb.QueueSettings, error) {
	settings, err := QueueSettings{
		Lease: s.Lease, MaxDeliveries: s.MaxDeliveries, Backoff: s.Backoff, BackoffFactor: s.BackoffFactor, BackoffMax: s.BackoffMax,
		DeadLetter: s.DeadLetter, DeadLetterExchange: s.DeadLetterExchange, ParkRejected: s.ParkRejected, IdleExpiry: s.IdleExpiry,
		SingleActiveConsumer: s.SingleActiveConsumer, MessagesPerSecond: s.MessagesPerSecond, HoldFailedKeys: s.HoldFailedKeys,
		NoIsolation: s.NoIsolation,
	}.proto()
	if err == nil {
		settings.Overflow = pb.OverflowPolicy_OVERFLOW_POLICY_UNSPECIFIED // a group has none
	}
	return settings, err
}

// isEmpty reports whether the retention has no limit, and neither Compact nor Forever.
func (r Retention) isEmpty() bool {
	return r.MaxAge == 0 && r.MaxBytes == 0 && r.MaxMessages == 0 && r.MaxPartitionBytes == 0 && !r.Compact && !r.Forever
}

// needsRelease050 reports whether a node of release 0.4.0 would ignore one of the settings.
func (r Retention) needsRelease050() bool {
	return r.MaxPartitionBytes != 0 || r.Compact || r.MinCompactionLag != 0 || r.MaxCompactionLag != 0 || r.TombstoneRetention != 0
}

func (r Retention) proto() *pb.QueueSettings {
	return &pb.QueueSettings{
		Kind:   pb.QueueKind_QUEUE_KIND_STREAM,
		MaxAge: duration(r.MaxAge), MaxBytes: optional(r.MaxBytes), MaxMessages: optional(r.MaxMessages), KeepForever: r.Forever,
		DeduplicationWindow: duration(r.DeduplicationWindow), Partitions: optional(r.Partitions),
		MaxPartitionBytes: optional(r.MaxPartitionBytes), Compact: r.Compact, TombstoneRetention: duration(r.TombstoneRetention),
		MinCompactionLag: duration(r.MinCompactionLag), MaxCompactionLag: duration(r.MaxCompactionLag),
	}
}
