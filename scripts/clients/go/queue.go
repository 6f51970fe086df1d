package muster

import (
	"context"
	"crypto/rand"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"math"
	"strings"
	"time"
)

const (
	queueService = "muster.queue"
	batchJobs    = 1000             // the most in one request, and that one consumer holds
	maxRetry     = 30 * time.Second // half of the time for which the cluster remembers a request id
	resultWait   = 20 * time.Second // the protocol's longest poll
)

// A Queue holds jobs durably. Requests are retried across failovers, and take effect once.
// A job is named by its own id, or by the ID that its producer gave it.
type Queue struct {
	Name   string
	client *Client
}

// Queue returns a handle for a queue. Nothing is sent yet.
func (c *Client) Queue(name string) Queue { return Queue{name, c} }

// Queues describes all queues.
func (c *Client) Queues(ctx context.Context) ([]QueueInfo, error) {
	listed, err := readListing[json.RawMessage](ctx, c, "list")
	queues := make([]QueueInfo, len(listed))
	for i, data := range listed {
		queues[i], err = queueInfo(data, err)
	}
	if err != nil {
		return nil, err
	}
	return queues, nil
}

// readListing asks for one page after another.
func readListing[T any](ctx context.Context, c *Client, op string) ([]T, error) {
	all := []T{}
	for after := ""; ; {
		page, err := As[struct {
			Queues, Schedules []T
			Next              string
		}](c.askQueues(ctx, op, Fields{"after": after}))
		if err != nil {
			return nil, err
		}
		all = append(append(all, page.Queues...), page.Schedules...)
		if page.Next == "" {
			return all, nil
		}
		after = page.Next
	}
}

// Create creates the queue unless it exists with these options, which may be nil. A time.Duration
// is converted: Fields{"attempts": 3, "backoffMs": time.Minute}.
func (q Queue) Create(ctx context.Context, options Fields) (QueueInfo, error) {
	return queueInfo(q.ask(ctx, "create", Fields{"options": inMilliseconds(options)}))
}

// Alter changes the given options. nil removes a limit such as "rate", "historyMs" or "to".
func (q Queue) Alter(ctx context.Context, options Fields) (QueueInfo, error) {
	return queueInfo(q.ask(ctx, "alter", Fields{"options": inMilliseconds(options)}))
}

// Show returns the queue's settings and statistics.
func (q Queue) Show(ctx context.Context) (QueueInfo, error) {
	return queueInfo(q.ask(ctx, "show", nil))
}

// Pause stops deliveries. Puts still succeed.
func (q Queue) Pause(ctx context.Context) (QueueInfo, error) {
	return queueInfo(q.ask(ctx, "pause", nil))
}

// Resume resumes deliveries.
func (q Queue) Resume(ctx context.Context) (QueueInfo, error) {
	return queueInfo(q.ask(ctx, "resume", nil))
}

// Delete deletes the queue, with its jobs only if forced, and returns their number.
func (q Queue) Delete(ctx context.Context, force bool) (int, error) {
	reply, err := As[struct{ Count int }](q.ask(ctx, "delete", Fields{"force": force}))
	return reply.Count, err
}

// Put enqueues a job. With a handler's context, the job continues its trace.
func (q Queue) Put(ctx context.Context, job NewJob) (EnqueuedJob, error) {
	fields := jobFields([]NewJob{job}, nil)[0]
	if job.ID != "" { // In PostgreSQL it may wait for a transaction, and would hold up the others.
		return q.putOne(ctx, fields)
	}
	data, err := marshal(fields)
	if err != nil {
		return EnqueuedJob{}, err
	}
	return q.client.session().puts.put(ctx, q, data)
}

func (q Queue) putOne(ctx context.Context, job any) (EnqueuedJob, error) {
	reply, err := As[struct{ Jobs [1]EnqueuedJob }](q.ask(ctx, "put", Fields{"jobs": []any{job}}))
	return reply.Jobs[0], err
}

// PutMany enqueues up to 1,000 jobs: all of them or none.
func (q Queue) PutMany(ctx context.Context, jobs []NewJob) ([]EnqueuedJob, error) {
	reply, err := As[struct{ Jobs []EnqueuedJob }](q.ask(ctx, "put", Fields{"jobs": jobFields(jobs, nil)}))
	return reply.Jobs, err
}

// Result waits for a job's result until ctx ends. A dead or cancelled job is the error JOB_FAILED.
func (q Queue) Result(ctx context.Context, id string) (json.RawMessage, error) {
	poll := stateRequest{service: queueService, wait: resultWait,
		body: Fields{"op": "result", "queue": q.Name, "id": id, "waitMs": resultWait.Milliseconds()}}
	for session := q.client.session(); ; {
		job, err := As[JobInfo](session.request(ctx, poll))
		if err != nil || job.State == "done" {
			return job.Result, err
		}
		if job.State == "dead" || job.State == "cancelled" {
			text := fmt.Sprintf("Job %s is %s: %s: %s", id, job.State, job.Reason, job.Error)
			return nil, &Error{Code: "JOB_FAILED", Message: strings.TrimRight(text, ": "),
				Details: withoutZero(Fields{"id": id, "state": job.State, "reason": job.Reason})}
		}
		// Just before the deadline, the master answers without waiting.
		if !sleep(ctx, minBackoff) {
			return nil, contextError(ctx)
		}
	}
}

// Job describes a job.
func (q Queue) Job(ctx context.Context, id string) (JobInfo, error) {
	return As[JobInfo](q.ask(ctx, "job", Fields{"id": id}))
}

// Peek lists jobs in a state without taking them. after is "", or the Next of the previous page.
func (q Queue) Peek(ctx context.Context, state string, limit int, after string) (JobPage, error) {
	return q.PeekWith(ctx, PeekOptions{State: state, Limit: limit, After: after})
}

// Cancel cancels a job and returns its state. A running job is signalled, and never retried.
// One with a step or wait runs again, gets one CANCELLED error, and may compensate.
func (q Queue) Cancel(ctx context.Context, id string) (string, error) {
	job, err := As[JobInfo](q.ask(ctx, "cancel", Fields{"id": id}))
	return job.State, err
}

// A JobFilter selects jobs. It is made by InState or WithIDs.
type JobFilter Fields

// InState selects the jobs that are "ready", "delayed", "waiting" or "dead".
func InState(state string) JobFilter { return JobFilter{"state": state} }

// WithIDs selects up to 1,000 jobs by id.
func WithIDs(ids ...string) JobFilter { return JobFilter{"ids": append([]string{}, ids...)} }

// Retry makes dead or delayed jobs ready now, and returns their number.
func (q Queue) Retry(ctx context.Context, jobs JobFilter) (int, error) {
	return q.inBatches(ctx, "retry", Fields(jobs))
}

// Move moves jobs to another queue, and returns their number.
func (q Queue) Move(ctx context.Context, to string, jobs JobFilter) (int, error) {
	return q.inBatches(ctx, "move", Fields(jobs).with(Fields{"to": to}))
}

// Purge deletes jobs, and returns their number.
func (q Queue) Purge(ctx context.Context, jobs JobFilter) (int, error) {
	return q.inBatches(ctx, "purge", Fields(jobs))
}

// inBatches stops at the number of jobs that it found at first, so it ends while producers go on.
func (q Queue) inBatches(ctx context.Context, op string, fields Fields) (int, error) {
	count := 0
	for left := math.MaxInt; left > 0; {
		if left < batchJobs {
			fields = fields.with(Fields{"limit": left})
		}
		batch, err := As[struct{ Count, Remaining int }](q.ask(ctx, op, fields))
		if err != nil {
			return count, err
		}
		count += batch.Count
		if left -= batch.Count; batch.Remaining < left {
			left = batch.Remaining
		}
	}
	return count, nil
}

func (q Queue) ask(ctx context.Context, op string, fields Fields) (json.RawMessage, error) {
	return q.client.askQueues(ctx, op, fields.with(Fields{"queue": q.Name}))
}

func (c *Client) askQueues(ctx context.Context, op string, fields Fields) (json.RawMessage, error) {
	ctx, cancelDefault := orTimeout(ctx, stateTimeout)
	defer cancelDefault()
	ctx, cancel := context.WithTimeout(ctx, maxRetry)
	defer cancel()
	body := fields.with(Fields{"op": op})
	switch op {
	case "put", "retry", "move", "purge", "signal", "rerun", "schedule-run":
		var id [16]byte
		if _, err := rand.Read(id[:]); err != nil {
			return nil, err
		}
		body["requestId"] = hex.EncodeToString(id[:])
	}
	return c.session().request(ctx, stateRequest{service: queueService, body: body, traceparent: jobTrace(ctx)})
}

type jobTraceKey struct{}

// WithJobTrace returns a context whose jobs are enqueued as part of a W3C trace.
func WithJobTrace(ctx context.Context, traceparent string) context.Context {
	return context.WithValue(ctx, jobTraceKey{}, traceparent)
}

func jobTrace(ctx context.Context) string {
	if traceparent, ok := ctx.Value(jobTraceKey{}).(string); ok {
		return traceparent
	}
	call, _ := ctx.Value(callKey{}).(servedCall)
	return call.traceparent
}
