package mustertest

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"strings"
	"sync"
	"testing"

	"muster"
)

// Supplied has outcomes by name. Each is a value, an error to fail with, or a muster.Handler.
type Supplied map[string]any

// A Call is a call or forward to a service.
type Call struct {
	Service string
	Body    json.RawMessage
}

// An Event was published to a topic.
type Event struct {
	Topic string
	Body  json.RawMessage
}

// An eventRun has one Body, or the Bodies of consecutive events of its topic.
type eventRun struct {
	Event
	Bodies []json.RawMessage
}

// An Enqueued is a job that was put in a queue.
type Enqueued struct {
	Queue, ID, Key, Group string
	Body                  json.RawMessage
	Priority              int
	DelayMs, At, TTLMs    int64
}

// A fakeMessage is what a worker sends to its node.
type fakeMessage struct {
	Type, Service, Forward string
	ID                     uint64
	Body                   json.RawMessage
	Stream                 bool
	muster.Error
}

var topicName = regexp.MustCompile(`^[^\s*>.]+(\.[^\s*>.]+)*$`)

// errNoAnswer leaves a message unanswered.
var errNoAnswer = errors.New("no answer")

// A fakeMember answers calls with supplied replies, and records them.
type fakeMember struct {
	replies Supplied
	mutex   sync.Mutex // guards the fields below
	calls   []Call
	events  []Event
	jobs    []Enqueued
	missing []string // fails the test even if the handler ignores the error
}

// check fails the test for a value that cannot be sent, which would pass for a failure of the service.
func (s Supplied) check(t testing.TB) {
	t.Helper()
	for name, value := range s {
		switch value.(type) {
		case error, muster.Handler, func(context.Context, json.RawMessage) (any, error):
		default:
			if _, err := json.Marshal(value); err != nil {
				t.Fatal(fmt.Sprintf("Cannot supply %q: %v; wrap a function in muster.Typed", name, err))
			}
		}
	}
}

func (s Supplied) outcome(name string, body json.RawMessage) (data json.RawMessage, err error) {
	defer func() {
		if reason := recover(); reason != nil {
			err = fmt.Errorf("panic: %v", reason)
		}
	}()
	value := s[name]
	switch given := value.(type) {
	case error:
		err = given
	case muster.Handler:
		value, err = given(context.Background(), body)
	case func(context.Context, json.RawMessage) (any, error):
		value, err = given(context.Background(), body)
	}
	if err != nil {
		return nil, err
	}
	return json.Marshal(value)
}

// connect returns a real client whose messages go to answer, and the means to send it one.
func connect(handlers map[string]muster.Handler, answer func(fakeMessage) (any, error)) (*muster.Client, func(muster.Fields)) {
	var receive func([]byte) error
	send := func(message muster.Fields) {
		data, _ := json.Marshal(message)
		_ = receive(data)
	}
	respond := func(m fakeMessage) {
		body, err := answer(m)
		if err == nil {
			send(muster.Fields{"type": "reply", "id": m.ID, "body": body})
		} else if err != errNoAnswer {
			failure := &muster.Error{Code: "HANDLER_FAILED", Message: err.Error()}
			errors.As(err, &failure)
			send(muster.Fields{"type": "error", "id": m.ID, "code": failure.Code,
				"message": failure.Message, "retryable": failure.Retryable, "details": failure.Details})
		}
	}
	client, receive := muster.InProcess(handlers, func(data []byte) {
		if m, _ := muster.As[fakeMessage](data, nil); m.Type != "cancel" {
			go respond(m)
		}
	})
	return client, send
}

func (f *fakeMember) locked(change func()) {
	f.mutex.Lock()
	defer f.mutex.Unlock()
	change()
}

func (f *fakeMember) answer(m fakeMessage) (any, error) {
	switch {
	case m.Type != "call":
		return nil, f.unsupported(fmt.Sprintf("%q requests", m.Type))
	case m.Stream:
		return nil, f.unsupported("streams and subscriptions")
	case m.Service == "muster.publish":
		request, err := muster.As[struct{ Events []eventRun }](m.Body, nil)
		var events []Event
		for _, run := range request.Events {
			if !topicName.MatchString(run.Topic) {
				return nil, badRequest(fmt.Sprintf("Invalid topic %q", run.Topic))
			}
			if run.Bodies == nil {
				events = append(events, run.Event)
			}
			for _, body := range run.Bodies {
				events = append(events, Event{run.Topic, body})
			}
		}
		f.locked(func() { f.events = append(f.events, events...) })
		return muster.Fields{"deliveries": 0, "jobs": 0}, err
	case m.Service == "muster.queue":
		request, _ := muster.As[queueRequest](m.Body, nil)
		if request.Op != "put" {
			return nil, f.unsupported(fmt.Sprintf("the queue operation %q", request.Op))
		}
		if err := request.check(); err != nil {
			return nil, err
		}
		return muster.Fields{"jobs": f.enqueue(request.Queue, request.Jobs)}, nil
	case strings.HasPrefix(m.Service, "muster."):
		return nil, f.unsupported(m.Service)
	}
	f.locked(func() { f.calls = append(f.calls, Call{m.Service, m.Body}) })
	if _, ok := f.replies[m.Service]; ok {
		return f.replies.outcome(m.Service, m.Body)
	}
	return nil, f.lack("UNKNOWN_SERVICE", fmt.Sprintf("The test supplied no reply for the service %q", m.Service))
}

// enqueue records jobs. queue is for those that name none.
func (f *fakeMember) enqueue(queue string, jobs []Enqueued) (enqueued []muster.EnqueuedJob) {
	f.locked(func() {
		for _, job := range jobs {
			if job.Queue == "" {
				job.Queue = queue
			}
			f.jobs = append(f.jobs, job)
			enqueued = append(enqueued, muster.EnqueuedJob{ID: fmt.Sprint("job-", len(f.jobs))})
		}
	})
	return enqueued
}

func (f *fakeMember) unsupported(what string) error {
	return f.lack("NOT_SUPPORTED", "A fake cluster does not support "+what+": use StartCluster")
}

func (f *fakeMember) lack(code, message string) error {
	f.locked(func() { f.missing = append(f.missing, message) })
	return &muster.Error{Code: code, Message: message}
}
