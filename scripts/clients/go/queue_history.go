package muster

import (
	"context"
	"time"
)

// A JobSignal is sent to a job, and waits in its mailbox for a WaitFor.
type JobSignal struct {
	Name  string
	Value any    // up to 64 KiB of JSON
	ID    string // optional: a signal whose ID the job has seen is a duplicate
}

// A JobReference names a job.
type JobReference struct{ Queue, ID string }

// A JobTimeline says what happened to a job, apart from its records, and what it waits for. Times are
// in milliseconds since 1970.
type JobTimeline struct {
	ID       string
	Attempts []struct {
		StartedAt, EndedAt               int64
		Outcome, Consumer, Member, Error string
	}
	Log []struct {
		At      int64
		Message string
	}
	Signals []struct { // the mailbox
		At                int64
		Signal, Principal string
	}
	Waits     []int                         // the indexes of the records that it is parked on
	Obstacle  *struct{ Reason, Job string } // why it does not start, if it is ready
	Cancelled bool
	Parent    *JobReference
}

// PeekOptions select the jobs of PeekWith. All fields are optional.
type PeekOptions struct {
	State   string    // the default is "ready"
	Limit   int       // the default is 20
	After   string    // the Next of the previous page
	Since   time.Time // omits jobs with an earlier At, except for ready and waiting ones
	Reverse bool      // begins at the end
}

// PeekWith is Peek with more options.
func (q Queue) PeekWith(ctx context.Context, options PeekOptions) (JobPage, error) {
	return As[JobPage](q.ask(ctx, "peek", inMilliseconds(withoutZero(Fields{"state": options.State,
		"limit": options.Limit, "after": options.After, "since": options.Since, "reverse": options.Reverse}))))
}

// Signal sends a signal to a job that has not finished.
func (q Queue) Signal(ctx context.Context, id string, signal JobSignal) (EnqueuedJob, error) {
	fields := Fields{"id": id, "name": signal.Name, "value": signal.Value}
	return As[EnqueuedJob](q.ask(ctx, "signal", fields.with(withoutZero(Fields{"signalId": signal.ID}))))
}

// Kill is Cancel without compensation.
func (q Queue) Kill(ctx context.Context, id string) (string, error) {
	job, err := As[JobInfo](q.ask(ctx, "cancel", Fields{"id": id, "kill": true}))
	return job.State, err
}

// Rerun runs a job again from a step, or from its start if that is "", and returns its id.
func (q Queue) Rerun(ctx context.Context, id, from string) (string, error) {
	job, err := As[JobInfo](q.ask(ctx, "rerun", Fields{"id": id}.with(withoutZero(Fields{"from": from}))))
	return job.ID, err
}

// Steps returns all records of a job's steps and waits, in order.
func (q Queue) Steps(ctx context.Context, id string) ([]StepRecord, error) {
	records := []StepRecord{}
	for next := new(int); next != nil; {
		page, err := As[stepPage](q.ask(ctx, "steps", Fields{"id": id, "from": *next}))
		if err != nil {
			return nil, err
		}
		records, next = append(records, page.Records...), page.Next
	}
	return records, nil
}

// Timeline returns a job's attempts, log and mailbox, and why it is not running.
func (q Queue) Timeline(ctx context.Context, id string) (JobTimeline, error) {
	return As[JobTimeline](q.ask(ctx, "timeline", Fields{"id": id}))
}
