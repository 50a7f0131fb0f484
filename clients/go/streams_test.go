package ticketrail_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/fieldmaskpb"

	"ticketrail.example/ticketrail"
	pb "ticketrail.example/ticketrail/v1"
)

var (
	forever    = ticketrail.Retention{Forever: true}
	plainGroup = ticketrail.GroupSettings{}
)

// events creates that stream, with groups at its beginning.
func (f *fixture) events(keep ticketrail.Retention, groups ...string) {
	f.Helper()
	f.ok(f.CreateStream(f.ctx, "events", keep))
	for _, group := range groups {
		f.ok(f.CreateGroup(f.ctx, "events", group, ticketrail.Earliest(), plainGroup))
	}
}

func (f *fixture) receiveAll(group string) []*ticketrail.Delivery {
	f.Helper()
	deliveries, err := f.Receive(f.ctx, "events", ticketrail.ReceiveOptions{Group: group, MaxMessages: 100})
	f.ok(err)
	return deliveries
}

func (f *fixture) lags() map[string]uint64 {
	f.Helper()
	groups, err := f.Groups(f.ctx, "events")
	f.ok(err)
	lags := map[string]uint64{}
	for _, group := range groups {
		lags[group.Name] = group.Lag
	}
	return lags
}

func TestEachGroupGetsEveryMessageUnderItsOwnKey(t *testing.T) {
	f := newFixture(t)
	f.events(forever, "billing", "mails")
	f.publish("events", "a", "b")
	bills, mails := f.receiveAll("billing"), f.receiveAll("mails")
	f.equal([]any{len(bills), len(mails), bills[1].Offset(), bills[1].Group(), bills[1].Key() == mails[1].Key()}, []any{2, 2, uint64(1), "billing", false})
	f.ok(f.Ack(f.ctx, bills...))
	f.events(forever, "billing") // as at the next start
	f.equal(f.lags(), map[string]uint64{"billing": 0, "mails": 2})

	moved, err := f.SeekGroup(f.ctx, "events", "billing", ticketrail.AtTime(bills[0].PublishedAt()))
	f.ok(err)
	f.ok(f.PauseGroup(f.ctx, "events", "billing"))
	f.equal([]any{moved.Replayed, len(f.receiveAll("billing"))}, []any{uint64(2), 0})
	f.ok(f.ResumeGroup(f.ctx, "events", "billing"))
	f.equal(f.receiveAll("billing")[1].Key(), bills[1].Key())

	_, err = f.SeekGroup(f.ctx, "events", "mails", ticketrail.Latest())
	f.ok(err)
	f.fails(mails[0].Ack(f.ctx), ticketrail.ErrLeaseLost, "of group `mails` of `events`")
	f.ok(f.DeleteGroup(f.ctx, "events", "mails"))
	f.ok(f.DeleteGroup(f.ctx, "events", "mails"))
	f.equal(f.lags(), map[string]uint64{"billing": 2})
}

func TestMistakesWithStreamsNameTheWayOut(t *testing.T) {
	f := newFixture(t)
	f.events(forever, "billing")
	start := func(group string) error {
		return f.NewWorker(ticketrail.Consumer{Queue: "events", Group: group, Handler: newHolder().handle}).Start(f.ctx)
	}
	var refusal *ticketrail.Error
	f.equal(errors.As(start(""), &refusal) && refusal.Reason == "GROUP_REQUIRED", true)
	f.fails(start("biling"), ticketrail.ErrNotFound, "did you mean `billing`")
	f.fails(f.CreateStream(f.ctx, "all", ticketrail.Retention{}), ticketrail.ErrInvalid, "or Forever")
	f.fails(f.CreateStream(f.ctx, "events", ticketrail.Retention{MaxAge: time.Hour}), ticketrail.ErrAlreadyExists, "max_age")
	f.ok(f.CreateStream(f.ctx, "topic", ticketrail.Retention{Forever: true, Partitions: 3}))
	f.ok(f.CreateStream(f.ctx, "topic", ticketrail.Retention{Forever: true}))
	f.fails(f.CreateStream(f.ctx, "topic", ticketrail.Retention{Forever: true, Partitions: 4}), ticketrail.ErrAlreadyExists, "partitions")
	f.fails(f.CreateGroup(f.ctx, "events", "mails", ticketrail.Position{}, plainGroup), ticketrail.ErrInvalid, "start")
	f.fails(f.CreateGroup(f.ctx, "events", "mails", ticketrail.AtOffset(1), plainGroup), ticketrail.ErrOutOfRange, "offset 1")
	f.fails(f.PauseGroup(f.ctx, "events", ""), ticketrail.ErrInvalid, "is empty")
	f.equal(f.lags(), map[string]uint64{"billing": 0})
}

func TestReadingEndsWhereTheStreamEndedOrFollowsIt(t *testing.T) {
	f := newFixture(t)
	f.events(ticketrail.Retention{MaxMessages: 1500})
	f.publish("events", numbers(1500)...)
	reading := f.ReadStream("events", ticketrail.AtOffset(100), ticketrail.ReadOptions{})
	following := f.ReadStream("events", ticketrail.AtOffset(1499), ticketrail.ReadOptions{Follow: true})
	f.equal(reading.Next(f.ctx) && following.Next(f.ctx), true)
	f.equal(following.Next(over()), false)
	f.fails(following.Err(), context.Canceled, "")

	f.publish("events", "new")
	var read []string
	for reading.Next(f.ctx) {
		read = append(read, reading.Message().Text())
	}
	f.ok(reading.Err())
	f.equal(read, numbers(1500)[101:])
	f.equal(following.Next(f.ctx), true)
	f.equal([]any{following.Message().Text(), following.Message().Offset()}, []any{"new", uint64(1500)})

	f.publish("events", numbers(1501)...)
	f.equal(following.Next(f.ctx), false)
	f.fails(following.Err(), ticketrail.ErrOutOfRange, "1501")
}

func TestAWorkerLogsWhatItsGroupHasLost(t *testing.T) {
	f := newFixture(t)
	f.events(ticketrail.Retention{MaxMessages: 2}, "billing")
	f.publish("events", numbers(5)...)
	f.start(f.Cluster, ticketrail.Consumer{Queue: "events", Group: "billing", Handler: newHolder().handle})
	f.logs("group `billing` of `events` has lost messages, which retention or a purge deleted before they were processed: 3 since it was created")
}

func TestAGroupFailsByItsOwnSettings(t *testing.T) {
	f := newFixture(t)
	f.events(forever)
	f.queue("dead", plain)
	f.ok(f.CreateGroup(f.ctx, "events", "billing", ticketrail.Latest(), ticketrail.GroupSettings{MaxDeliveries: 2, DeadLetter: "dead"}))
	f.publish("events", "a")
	fail := func(context.Context, *ticketrail.Delivery) error { return errors.New("no bank") }
	worker := f.start(f.Cluster, ticketrail.Consumer{Queue: "events", Group: "billing", Handler: fail})
	f.logs("of group `billing` of `events` failed (try 2 of 2, now a dead letter in `dead`): no bank")
	f.equal(f.receive("dead").Text(), "a")
	f.ok(f.DeleteGroup(f.ctx, "events", "billing"))
	f.fails(worker.Wait(), ticketrail.ErrNotFound, "the work on group `billing` of `events` has ended")
}

func TestAReplayIncludesTheMessageWhoseHandlerWasRunning(t *testing.T) {
	f := newFixture(t)
	f.events(forever, "totals")
	f.publish("events", "a", "slow", "b")
	holder := newHolder()
	f.start(f.Cluster, ticketrail.Consumer{Queue: "events", Group: "totals", Handler: holder.handle, Concurrency: 2, Prefetch: 10})
	f.until("all but the slow one", func() bool { return f.lags()["totals"] == 1 && holder.begun.count("slow") == 1 })
	_, err := f.SeekGroup(f.ctx, "events", "totals", ticketrail.Earliest())
	f.ok(err)
	f.until("its second handler", func() bool { return holder.begun.count("slow") == 2 })
	close(holder.letGo)
	f.until("no lag", func() bool { return f.lags()["totals"] == 0 })
	f.equal([]int{holder.begun.count("a"), holder.begun.count("slow"), holder.begun.count("b")}, []int{2, 2, 2})
}

func TestAStoredPositionFitsOnlyItsStream(t *testing.T) {
	f := newFixture(t)
	f.events(forever)
	f.publish("events", "a", "b")
	reader := f.ReadStream("events", ticketrail.Earliest(), ticketrail.ReadOptions{})
	f.equal(reader.Next(f.ctx), true)
	text := reader.NextPosition()
	f.equal(reader.Message().NextPosition(), text)
	_, err := ticketrail.ParsePosition(text[:len(text)-1])
	f.fails(err, ticketrail.ErrInvalid, "is not a position")
	stored, err := ticketrail.ParsePosition(text + "\n")
	f.ok(err)
	reader = f.ReadStream("events", stored, ticketrail.ReadOptions{})
	f.equal([]any{reader.Next(f.ctx), reader.Message().Text(), reader.NextPosition()}, []any{true, "b", "2" + text[1:]})
	f.ok(f.CreateGroup(f.ctx, "events", "totals", stored, plainGroup))

	f.ok(f.DeleteQueue(f.ctx, "events"))
	f.events(forever, "totals")
	f.publish("events", "c", "d")
	reader = f.ReadStream("events", stored, ticketrail.ReadOptions{})
	f.equal([]bool{reader.Next(f.ctx), reader.Next(f.ctx)}, []bool{false, false})
	_, err = f.SeekGroup(f.ctx, "events", "totals", stored)
	for _, err := range []error{reader.Err(), err, f.CreateGroup(f.ctx, "events", "mails", stored, plainGroup)} {
		f.fails(err, ticketrail.ErrOutOfRange, "")
	}
	f.ok(f.CreateGroup(f.ctx, "events", "totals", stored, plainGroup))
}

func TestATunedSettingStaysAndIsLoggedOnce(t *testing.T) {
	f := newFixture(t)
	declare := func() { f.queue("orders", plain); f.events(forever, "totals") }
	declare()
	five := uint32(5)
	settings, mask := &pb.QueueSettings{MaxDeliveries: &five}, &fieldmaskpb.FieldMask{Paths: []string{"max_deliveries"}}
	_, err := pb.NewTopologyServiceClient(f.Conn()).UpdateQueue(f.ctx, &pb.UpdateQueueRequest{Name: "orders", Settings: settings, UpdateMask: mask})
	f.ok(err)
	_, err = pb.NewStreamServiceClient(f.Conn()).UpdateGroup(f.ctx, &pb.UpdateGroupRequest{Stream: "events", Name: "totals", Settings: settings, UpdateMask: mask})
	f.ok(err)
	declare()
	declare()
	f.equal([]int{f.log.count("`max_deliveries` of `orders`"), f.log.count("`totals`"), f.log.count("to 5, and that value stays")}, []int{1, 1, 2})
}
