package ticketrail

import (
	"context"
	"errors"
	"time"

	"google.golang.org/protobuf/proto"

	pb "ticketrail.example/ticketrail/v1"
)

// ScheduleSettings are explained in docs/schedules.md. Set either Cron or Every, and either Queue or Exchange.
type ScheduleSettings struct {
	// Cron is an expression such as "0 2 * * MON-FRI" or "@daily". A sixth field before the others gives the second.
	Cron string
	// Zone is the time zone of Cron, such as "Europe/Zurich"; by default UTC.
	Zone string
	// Every is an interval of 1 s to 1 year. The first occurrence is one interval after the creation.
	Every time.Duration
	// Queue is a queue or a stream.
	Queue      string
	Exchange   string
	RoutingKey string
	// Message is up to 64 KiB, without At or DeduplicationID. Each copy gets the headers "ticketrail-schedule", with the schedule's name, and
	// "ticketrail-scheduled-at", with the time.Time of the occurrence.
	Message Message
	// OnMissed is for occurrences that an outage has delayed by more than a minute; by default [PublishMissedOnce].
	OnMissed MissedPolicy
	// SkipOverlapping skips an occurrence while the previous message is not done.
	SkipOverlapping bool
}

// MissedPolicy is what a schedule does after an outage.
type MissedPolicy string

// A schedule publishes the last missed occurrence, none of them, or the last 1,000 at ten a second.
const (
	PublishMissedOnce MissedPolicy = "once"
	SkipMissed        MissedPolicy = "skip"
	PublishAllMissed  MissedPolicy = "all"
)

// SchedulesOptions select the schedules to list.
type SchedulesOptions struct {
	// Failing lists only those whose last attempt to publish has failed.
	Failing bool
}

// CreateSchedule makes the cluster publish a message at recurring times. Each occurrence is published exactly once, or recorded as skipped.
// It succeeds if the schedule exists with these settings, so a program may call it at each start. It fails with [ErrAlreadyExists] if they
// differ: see UpdateSchedule.
func (c *Cluster) CreateSchedule(ctx context.Context, name string, settings ScheduleSettings) error {
	wanted, err := settings.proto()
	if err == nil {
		_, err = c.schedules.CreateSchedule(ctx, &pb.CreateScheduleRequest{Name: name, Settings: wanted})
	}
	return c.withNearestQueue(ctx, settings.Queue, err)
}

// Schedule returns a schedule with its five NextTimes, the counts Published and Skipped, and the History of its latest occurrences.
func (c *Cluster) Schedule(ctx context.Context, name string) (*pb.Schedule, error) {
	answer, err := c.schedules.GetSchedule(ctx, &pb.GetScheduleRequest{Name: name})
	return answer.GetSchedule(), err
}

// Schedules lists the schedules by name, without their messages.
func (c *Cluster) Schedules(ctx context.Context, options SchedulesOptions) ([]*pb.Schedule, error) {
	var schedules []*pb.Schedule
	for request := (&pb.ListSchedulesRequest{FailingOnly: options.Failing, PageSize: optional[uint32](pageItemsMax)}); ; {
		page, err := c.schedules.ListSchedules(ctx, request)
		if err != nil {
			return nil, err
		}
		schedules = append(schedules, page.Schedules...)
		if request.PageToken = page.NextPageToken; request.PageToken == "" {
			return schedules, nil
		}
	}
}

// UpdateSchedule replaces all settings of a schedule. It keeps its history, and stays paused if it was. A new Cron, Zone or Every counts from
// now.
func (c *Cluster) UpdateSchedule(ctx context.Context, name string, settings ScheduleSettings) error {
	wanted, err := settings.proto()
	if err == nil {
		_, err = c.schedules.UpdateSchedule(ctx, &pb.UpdateScheduleRequest{Name: name, Settings: wanted})
	}
	return c.withNearestQueue(ctx, settings.Queue, err)
}

// PauseSchedule stops a schedule until ResumeSchedule.
func (c *Cluster) PauseSchedule(ctx context.Context, name string) error {
	_, err := c.schedules.PauseSchedule(ctx, &pb.PauseScheduleRequest{Name: name})
	return err
}

// ResumeSchedule lets a schedule publish again. The occurrences of the pause are recorded as skipped.
func (c *Cluster) ResumeSchedule(ctx context.Context, name string) error {
	_, err := c.schedules.ResumeSchedule(ctx, &pb.ResumeScheduleRequest{Name: name})
	return err
}

// RunSchedule publishes a schedule's message now, even if the schedule is paused, and returns its id. The occurrences do not change. It
// waits as [Cluster.Publish] does, and accepts the option [RequestID].
func (c *Cluster) RunSchedule(ctx context.Context, name string, options ...PublishOption) (uint64, error) {
	run := publication{mandatory: true}.with(options)
	if !run.mandatory || run.requestID == "" {
		return 0, invalid("the only option of RunSchedule is a RequestID that is not empty")
	}
	answer, err := c.schedules.RunSchedule(ctx, &pb.RunScheduleRequest{Name: name, RequestId: run.requestID})
	return answer.GetMessageId(), err
}

// DeleteSchedule deletes a schedule. The messages that it has published stay. It succeeds if there is none, since its own first attempt may
// have deleted it.
func (c *Cluster) DeleteSchedule(ctx context.Context, name string) error {
	_, err := c.schedules.DeleteSchedule(ctx, &pb.DeleteScheduleRequest{Name: name})
	if refusal := (*Error)(nil); errors.As(err, &refusal) && refusal.Reason == "SCHEDULE_NOT_FOUND" {
		return nil
	}
	return err
}

func (s ScheduleSettings) proto() (*pb.ScheduleSettings, error) {
	switch {
	case (s.Cron == "") == (s.Every == 0):
		return nil, invalid("a schedule has one recurrence: set either Cron or Every")
	case (s.Queue == "") == (s.Exchange == ""):
		return nil, invalid("a schedule has one target: set either Queue or Exchange")
	case s.Queue != "" && s.RoutingKey != "":
		return nil, invalid("a RoutingKey needs an Exchange: leave it out for a Queue")
	}
	onMissed, err := enumValue("OnMissed", firstSet(string(s.OnMissed), string(PublishMissedOnce)), "MISSED_POLICY_", pb.MissedPolicy_value)
	if err != nil {
		return nil, err
	}
	message, err := s.Message.proto()
	if err != nil {
		return nil, err
	}
	if proto.Size(message.Properties) == 0 {
		message.Properties = nil // so that a schedule is the same whoever declares it
	}
	return &pb.ScheduleSettings{
		Cron: s.Cron, Zone: s.Zone, Every: duration(s.Every), Exchange: s.Exchange, RoutingKey: firstSet(s.Queue, s.RoutingKey),
		Message: message, OnMissed: pb.MissedPolicy(onMissed), SkipOverlapping: s.SkipOverlapping,
	}, nil
}
