package muster

import (
	"context"
	"encoding/json"
	"time"
)

// A Schedule enqueues a job at each occurrence of a cron expression or an interval.
type Schedule struct {
	Name   string
	client *Client
}

// ScheduleOptions say what a schedule enqueues, and when. They need Queue, and Cron or Every.
type ScheduleOptions struct {
	Queue    string
	Body     any
	Cron     string // five fields, or six with seconds first
	TimeZone string // of Cron; the default is UTC
	Every    time.Duration
	Missed   string // after downtime: "once" (default), "skip" or "all"
	Overlap  string // while the previous job is unfinished: "skip" (default) or "allow"
	Priority int
}

// A ScheduleInfo has a schedule's definition and history. Times are milliseconds since 1970.
type ScheduleInfo struct {
	Name, Queue, Cron, TimeZone string
	Missed, Overlap             string
	Body                        json.RawMessage
	Priority                    int
	Paused                      bool
	Problem                     string // why it enqueues nothing, if its token has lost the right
	EveryMs, Next, Runs, Misses int64
	LastRun, LastMiss           *struct {
		At         int64
		ID, Reason string // of a run, and of a miss
	}
}

// Schedule returns a handle for a schedule. Nothing is sent yet.
func (c *Client) Schedule(name string) Schedule { return Schedule{name, c} }

// Schedules describes all schedules, without their bodies.
func (c *Client) Schedules(ctx context.Context) ([]ScheduleInfo, error) {
	return readListing[ScheduleInfo](ctx, c, "schedule-list")
}

// Set creates or replaces the schedule. Setting the same timing again keeps its next run.
func (s Schedule) Set(ctx context.Context, o ScheduleOptions) (ScheduleInfo, error) {
	options := inMilliseconds(withoutZero(Fields{"queue": o.Queue, "cron": o.Cron, "timeZone": o.TimeZone,
		"everyMs": o.Every, "missed": o.Missed, "overlap": o.Overlap, "priority": o.Priority}))
	options["body"] = o.Body
	return As[ScheduleInfo](s.ask(ctx, "set", Fields{"options": options}))
}

// Show describes the schedule.
func (s Schedule) Show(ctx context.Context) (ScheduleInfo, error) {
	return As[ScheduleInfo](s.ask(ctx, "show", nil))
}

// Run enqueues the schedule's job now.
func (s Schedule) Run(ctx context.Context) (EnqueuedJob, error) {
	return As[EnqueuedJob](s.ask(ctx, "run", nil))
}

// Pause stops the schedule.
func (s Schedule) Pause(ctx context.Context) (ScheduleInfo, error) {
	return As[ScheduleInfo](s.ask(ctx, "pause", nil))
}

// Resume restarts the schedule from now.
func (s Schedule) Resume(ctx context.Context) (ScheduleInfo, error) {
	return As[ScheduleInfo](s.ask(ctx, "resume", nil))
}

// Remove deletes the schedule.
func (s Schedule) Remove(ctx context.Context) error {
	_, err := s.ask(ctx, "remove", nil)
	return err
}

func (s Schedule) ask(ctx context.Context, op string, fields Fields) (json.RawMessage, error) {
	return s.client.askQueues(ctx, "schedule-"+op, fields.with(Fields{"name": s.Name}))
}
