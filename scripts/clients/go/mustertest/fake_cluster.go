package mustertest

import (
	"context"
	"encoding/json"
	"fmt"
	"sort"
	"testing"
	"time"

	"muster"
)

// runTimeout is the real time for a handler or a whole job: a hang must fail its test.
const runTimeout = 10 * time.Second

// A FakeCluster runs handlers and workflows in memory. The client code is the real one; only the
// member and the queue engine behind it are replaced.
//
// A run fails the test if it needs something that was not supplied, or does not end.
type FakeCluster struct {
	Client  *muster.Client // can call, publish and enqueue; pass it to the code under test
	Timeout time.Duration  // the real time that a handler or all runs of a job may take; at first 10 s

	t      testing.TB
	member *fakeMember
}

// A Scenario says what happens to a job while it runs. All fields are optional.
type Scenario struct {
	Signals  []Signal
	Children Supplied // their results, by queue; a child that fails is dead
	CancelAt string   // cancels the job when it parks on the sleep, wait, children or retrying step of this name
	Attempts int      // failures after which the job is dead; the default is 5

	Queue, Key, Group string // of the job; the default queue is "test"
}

// A Signal arrives After that much simulated time.
type Signal struct {
	Name  string
	Value any
	After time.Duration
}

// A JobRun is what a job did.
type JobRun struct {
	State    string          // "done", "dead" or "cancelled"
	Result   json.RawMessage // if it is done
	Errors   []string        // of each failed attempt
	Runs     int             // how often its handler was called
	Steps    []StepRun
	Sleeps   []Sleep
	Timeouts []string // the names of the waits that timed out
	Children []Enqueued
	Keys     []KeyWrite // of Job.Done, whose conditions are assumed to hold
	Log      []string
	Elapsed  time.Duration // the simulated time that sleeps, waits and backoffs took
}

// A StepRun is a step that has saved a value or an error.
type StepRun struct {
	Name     string
	Value    json.RawMessage
	Error    string
	Attempts int // counts its own retries
}

// A Sleep is one that a job began.
type Sleep struct {
	Name     string
	Duration time.Duration
}

// A KeyWrite has the Type "put" or "delete".
type KeyWrite struct {
	Type, Key string
	Value     json.RawMessage
}

// NewFakeCluster makes a fake whose calls get these replies, by service. It ends with the test.
func NewFakeCluster(t testing.TB, replies Supplied) *FakeCluster {
	t.Helper()
	replies.check(t)
	member := &fakeMember{replies: replies}
	client, _ := connect(nil, member.answer)
	t.Cleanup(client.Close)
	return &FakeCluster{Client: client, Timeout: runTimeout, t: t, member: member}
}

// Calls returns the calls and forwards so far.
func (f *FakeCluster) Calls() (calls []Call) {
	f.member.locked(func() { calls = append(calls, f.member.calls...) })
	return calls
}

// Events returns the events published so far.
func (f *FakeCluster) Events() (events []Event) {
	f.member.locked(func() { events = append(events, f.member.events...) })
	return events
}

// Jobs returns the jobs enqueued so far, apart from children. They do not run.
func (f *FakeCluster) Jobs() (jobs []Enqueued) {
	f.member.locked(func() { jobs = append(jobs, f.member.jobs...) })
	return jobs
}

// RunHandler calls a service's handler once, and returns what its caller gets.
func (f *FakeCluster) RunHandler(handler muster.Handler, body any) (json.RawMessage, error) {
	f.t.Helper()
	answers, check := make(chan fakeMessage, 1), f.checker()
	_, send := connect(map[string]muster.Handler{"test": handler}, func(m fakeMessage) (any, error) {
		if m.Type != "reply" && m.Type != "error" {
			return f.member.answer(m)
		}
		answers <- m
		return nil, errNoAnswer
	})
	ctx, cancel := context.WithTimeout(context.Background(), f.Timeout)
	defer cancel()
	// The handler's own deadline is later, so that a hang is always reported as one.
	send(muster.Fields{"type": "call", "id": 1, "service": "test", "body": f.encode(body),
		"timeoutMs": (f.Timeout + time.Second).Milliseconds()})
	var answer fakeMessage
	var err error
	select {
	case answer = <-answers:
	case <-ctx.Done():
		send(muster.Fields{"type": "cancel", "id": 1})
		check(f.late("handler"))
	}
	if answer.Type == "error" {
		err = &answer.Error
	} else if answer.Forward != "" {
		answer.Body, err = f.Client.Call(ctx, answer.Forward, answer.Body)
	}
	check("")
	return answer.Body, err
}

// RunJob runs a job to its end. Its handler runs again after each wait and failure, as in a cluster.
func (f *FakeCluster) RunJob(handler muster.JobHandler, body any, scenario Scenario) JobRun {
	f.t.Helper()
	scenario.Children.check(f.t)
	if scenario.Attempts == 0 {
		scenario.Attempts = defaultAttempts
	}
	if scenario.Queue == "" {
		scenario.Queue = "test"
	}
	job := &fakeJob{scenario: scenario, member: f.member, ended: make(chan struct{}),
		body: f.encode(body), children: map[int]Enqueued{}}
	for _, signal := range scenario.Signals {
		job.mailbox = append(job.mailbox, arrival{signal.Name, f.encode(signal.Value), signal.After.Milliseconds()})
	}
	sort.SliceStable(job.mailbox, func(a, b int) bool { return job.mailbox[a].at < job.mailbox[b].at })
	consumer, _ := connect(nil, job.answer)
	defer consumer.Close()
	ctx, cancel := context.WithTimeout(context.Background(), f.Timeout)
	defer cancel()
	stopped, check := make(chan error, 1), f.checker()
	options := muster.WorkOptions{Drain: f.Timeout, OnFailure: func(error, *muster.Job) {}}
	go func() { stopped <- consumer.Queue(scenario.Queue).Work(ctx, handler, options) }()
	select {
	case <-job.ended:
	case <-ctx.Done():
		check(f.late("job"))
	case err := <-stopped:
		if err != nil {
			check(err.Error())
		}
		check(f.late("job"))
	}
	cancel()
	<-stopped // A handler may go on after it has settled its job.
	job.mutex.Lock()
	defer job.mutex.Unlock()
	check(job.stuck)
	return job.run
}

// checker returns a function that fails the test with a reason, unless that is empty. What the test
// has not supplied comes first, since it is the cause of whatever else went wrong.
func (f *FakeCluster) checker() func(reason string) {
	var before int
	f.member.locked(func() { before = len(f.member.missing) })
	return func(reason string) {
		f.t.Helper()
		f.member.locked(func() {
			if len(f.member.missing) > before {
				reason = f.member.missing[before]
			}
		})
		if reason != "" {
			f.t.Fatal(reason)
		}
	}
}

func (f *FakeCluster) late(what string) string {
	return fmt.Sprintf("The %s has not ended after %v; if it is only slow, raise Timeout", what, f.Timeout)
}

func (f *FakeCluster) encode(value any) json.RawMessage {
	f.t.Helper()
	data, err := json.Marshal(value)
	if err != nil {
		f.t.Fatal(err)
	}
	return data
}
