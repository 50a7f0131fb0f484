package ticketrail_test

import (
	"testing"
	"time"

	"ticketrail.example/ticketrail"
	pb "ticketrail.example/ticketrail/v1"
)

func TestAScheduleFromItsCreationToItsDeletion(t *testing.T) {
	f := newFixture(t)
	f.queue("reports", plain)
	yearly := ticketrail.ScheduleSettings{
		Cron: "0 2 29 2 *", Zone: "Europe/Zurich", Queue: "reports", Message: ticketrail.Message{JSON: 7}, OnMissed: ticketrail.SkipMissed, SkipOverlapping: true,
	}
	often := ticketrail.ScheduleSettings{Every: time.Second, Queue: "reports", Message: ticketrail.Message{Body: []byte("often")}}
	f.ok(f.CreateSchedule(f.ctx, "report", yearly))
	f.ok(f.CreateSchedule(f.ctx, "report", yearly))
	f.fails(f.CreateSchedule(f.ctx, "report", often), ticketrail.ErrAlreadyExists, "`report`")
	f.ok(f.PauseSchedule(f.ctx, "report"))
	schedule, err := f.Schedule(f.ctx, "report")
	f.ok(err)
	f.equal([]any{schedule.Paused, schedule.NextTimes[0].AsTime().Format("01-02 15:04"), schedule.Settings.OnMissed, schedule.Settings.SkipOverlapping},
		[]any{true, "02-29 01:00", pb.MissedPolicy_MISSED_POLICY_SKIP, true})

	id, err := f.RunSchedule(f.ctx, "report", ticketrail.RequestID("click"))
	f.ok(err)
	again, err := f.RunSchedule(f.ctx, "report", ticketrail.RequestID("click"))
	f.ok(err)
	manual := f.receive("reports")
	f.equal([]any{again, manual.ID(), manual.Text(), manual.Headers()["ticketrail-schedule"]}, []any{id, id, "7", "report"})

	f.ok(f.UpdateSchedule(f.ctx, "report", often))
	f.ok(f.ResumeSchedule(f.ctx, "report"))
	occurrence := f.receive("reports")
	due, isTime := occurrence.Headers()["ticketrail-scheduled-at"].(time.Time)
	f.equal([]any{occurrence.Text(), isTime, occurrence.PublishedAt().Before(due)}, []any{"often", true, false})

	for failing, count := range map[bool]int{false: 1, true: 0} {
		listed, err := f.Schedules(f.ctx, ticketrail.SchedulesOptions{Failing: failing})
		f.ok(err)
		f.equal(len(listed), count)
	}
	f.ok(f.DeleteSchedule(f.ctx, "report"))
	f.ok(f.DeleteSchedule(f.ctx, "report"))
	_, err = f.Schedule(f.ctx, "report")
	f.fails(err, ticketrail.ErrNotFound, "`report`")
}

func TestAWrongScheduleIsRefused(t *testing.T) {
	f := newFixture(t)
	f.queue("reports", plain)
	for words, settings := range map[string]ticketrail.ScheduleSettings{
		"Cron or Every":     {Queue: "reports"},
		"Queue or Exchange": {Cron: "@daily"},
		"RoutingKey":        {Cron: "@daily", Queue: "reports", RoutingKey: "all"},
		"all, once, skip":   {Cron: "@daily", Queue: "reports", OnMissed: "never"},
		"cron":              {Cron: "0 0 30 2 *", Queue: "reports"},
		"zone":              {Cron: "@daily", Zone: "Europe/Zorich", Queue: "reports"},
	} {
		f.fails(f.CreateSchedule(f.ctx, "report", settings), ticketrail.ErrInvalid, words)
	}
	f.fails(f.CreateSchedule(f.ctx, "report", ticketrail.ScheduleSettings{Cron: "@daily", Queue: "reprts"}), ticketrail.ErrNotFound, "did you mean `reports`")
	_, err := f.RunSchedule(f.ctx, "report", ticketrail.AllowUnroutable())
	f.fails(err, ticketrail.ErrInvalid, "RequestID")
}
