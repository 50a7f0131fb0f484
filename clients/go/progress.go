package ticketrail

import (
	"bytes"
	"context"
	"fmt"
	"unicode/utf8"

	"google.golang.org/grpc/codes"

	pb "ticketrail.example/ticketrail/v1"
)

// Progress is how far the work on a message has come. In a report, a zero field keeps its earlier value.
type Progress struct {
	// Fraction is the finished share of the work: 0..1.
	Fraction float64
	// Note is up to 4 KiB of text, for people or for the next attempt to resume from.
	Note string
}

// Progress is the last that an earlier attempt reported. It is zero if none did.
func (d *Delivery) Progress() Progress { return progressOf(d.proto.Progress) }

// ReportProgress stores the progress for [Cluster.Status] and for the next attempt. It works in every work queue, and does not extend the
// lease. Each report is a write to the cluster, so make a few a second at most.
//
// Stop working after [ErrCancelled] or [ErrLeaseLost]. A zero Progress only asks for those two. In an outage it fails with [ErrUnavailable]
// after 10 s, and the work may continue.
func (d *Delivery) ReportProgress(ctx context.Context, progress Progress) error {
	if !utf8.ValidString(progress.Note) {
		return invalid("the Note is not UTF-8: encode binary data, such as with base64")
	}
	request := &pb.ReportProgressRequest{Receipt: d.receipt()}
	if progress != (Progress{}) {
		request.Progress = &pb.Progress{Fraction: optional(progress.Fraction), Note: optional(progress.Note)}
	}
	ctx, end := context.WithTimeout(ctx, attemptTimeout)
	defer end()
	answer, err := d.cluster.statuses.ReportProgress(ctx, request)
	// During the call, as after an outage, the message may have come to its worker again.
	for answer.GetLeaseLost() && !bytes.Equal(request.Receipt, d.receipt()) {
		request.Receipt = d.receipt()
		answer, err = d.cluster.statuses.ReportProgress(ctx, request)
	}
	if answer.GetCancelRequested() {
		d.isCancelled.Store(true)
	}
	switch {
	case d.CancelRequested(): // a worker's cancel may have ended the call
		return &Error{Code: codes.Canceled, Reason: "CANCELLED", Message: fmt.Sprintf("somebody has cancelled %v", d), contextErr: ctx.Err()}
	case answer.GetLeaseLost():
		d.leaseLost.Store(true)
		return errLeaseLost(d)
	}
	return err
}

func progressOf(sent *pb.Progress) Progress {
	return Progress{Fraction: sent.GetFraction(), Note: sent.GetNote()}
}
