package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"time"

	"muster"
)

// The operations of workflow_cases.ts.
func init() {
	operations["signal"] = func(a arguments) (any, error) {
		return client.Queue(a.text(0)).Signal(ctx, a.text(1), muster.JobSignal{Name: a.text(2), Value: a[3]})
	}
	operations["rerun"] = func(a arguments) (any, error) {
		return client.Queue(a.text(0)).Rerun(ctx, a.text(1), a.text(2))
	}
	operations["kill"] = func(a arguments) (any, error) {
		return client.Queue(a.text(0)).Kill(ctx, a.text(1))
	}
	operations["steps"] = func(a arguments) (any, error) {
		types := []string{}
		for _, record := range must(client.Queue(a.text(0)).Steps(ctx, a.text(1))) {
			types = append(types, record.Type)
		}
		return types, nil
	}
	operations["administer-flows"] = administerFlows
}

func administerFlows(a arguments) (any, error) {
	q := client.Queue(a.text(0))
	options := must(q.Create(ctx, muster.Fields{"historyMs": time.Minute, "historyBytes": 1_000_000,
		"groupConcurrency": 2, "groupRate": muster.Fields{"limit": 3, "perMs": time.Second}})).Options
	put := func(reuseID bool) muster.EnqueuedJob {
		return must(q.Put(ctx, muster.NewJob{ID: "order", Group: "tenant", ReuseID: reuseID}))
	}
	signal := func() bool { return must(q.Signal(ctx, "order", muster.JobSignal{Name: "go", ID: "s"})).Duplicate }
	id := put(false).ID
	return []any{
		[]any{options["historyMs"], options["historyBytes"], options["groupConcurrency"], options["groupRate"]},
		[]any{must(q.Job(ctx, "order")).Group, signal(), signal()},
		must(q.Timeline(ctx, "order")).Obstacle.Reason,
		[]any{must(q.Cancel(ctx, "order")), put(false).Duplicate, put(true).Duplicate},
		must(q.Cancel(ctx, "order")),
		must(q.PeekWith(ctx, muster.PeekOptions{State: "cancelled", Reverse: true})).Jobs[1].ID == id,
		len(must(q.PeekWith(ctx, muster.PeekOptions{State: "cancelled", Since: time.Now().Add(time.Hour)})).Jobs),
	}, nil
}

var errOverLimit = errors.New("Over the limit")

type declined struct {
	Status, Code int
	cause        error
}

func (*declined) Error() string   { return "Declined" }
func (d *declined) Unwrap() error { return d.cause }

func handleFlow(running context.Context, job *muster.Job) (any, error) {
	return runFlow(running, job, job.Body)
}

func runFlow(running context.Context, job *muster.Job, flow json.RawMessage) (any, error) {
	values := []any{}
	for _, instruction := range must(muster.As[[][]json.RawMessage](flow, nil)) {
		value, err := follow(running, job, must(muster.As[string](instruction[0], nil)), instruction[1:])
		if err != nil {
			return nil, err
		}
		values = append(values, value)
	}
	return values, nil
}

func follow(running context.Context, job *muster.Job, what string, given []json.RawMessage) (any, error) {
	text := func(at int) string { return must(muster.As[string](given[at], nil)) }
	number := func(at int) int {
		if at >= len(given) {
			return 0
		}
		return must(muster.As[int](given[at], nil))
	}
	switch what {
	case "step":
		return muster.StepWith(job, text(0), muster.StepOptions{Attempts: number(1), Backoff: time.Millisecond},
			func() (json.RawMessage, error) { return client.Call(running, job.Queue, text(0)) })
	case "outer":
		return muster.StepWith(job, text(0), muster.StepOptions{Attempts: number(2), Backoff: time.Millisecond},
			func() (any, error) {
				if _, err := client.Call(running, job.Queue, text(0)); err != nil {
					return nil, err
				}
				return runFlow(running, job, given[1])
			})
	case "send":
		return muster.Step(job, text(0), func() (json.RawMessage, error) { return client.Call(running, job.Queue, text(1)) })
	case "declined":
		_, err := muster.StepWith(job, text(0), muster.StepOptions{Attempts: number(1)}, func() (any, error) {
			must(client.Call(running, job.Queue, text(0)))
			return nil, fmt.Errorf("paying: %w", &declined{402, 51, errOverLimit})
		})
		if found := (*declined)(nil); errors.As(err, &found) && errors.Is(err, errOverLimit) {
			return []any{found.Status, found.Code, errOverLimit.Error()}, nil
		}
		return nil, err
	case "original":
		value, err := muster.Step(job, "card", func() (json.RawMessage, error) {
			if value, err := client.Call(running, job.Queue, text(0)); err == nil {
				return muster.Step(job, "receipt", func() (json.RawMessage, error) { return value, nil })
			}
			return nil, errOverLimit
		})
		if err == errOverLimit {
			_, err = runFlow(running, job, given[1])
			return "caught", err
		}
		if text(0) == "bad branch" {
			return muster.Step(job, "alert", func() (string, error) { return "missed", nil })
		}
		return value, err
	case "awkward":
		value, err := muster.Step(job, text(0), func() (json.RawMessage, error) {
			return json.RawMessage(`{"z":[20.0,-0,1E3,1e21,1e-7,"<\u00e9\u2028>"],"907":95,"15":{"b":1,"a":2,"b":3},"01":true}`), nil
		})
		if err != nil {
			return nil, err
		}
		_, err = muster.Step(job, "declined", func() (any, error) { return nil, &declined{1<<62 + 1, 51, errOverLimit} })
		found := &declined{}
		errors.As(err, &found)
		_, err = client.Call(running, job.Queue, fmt.Sprint(string(value), found.Status))
		return nil, err
	case "hang":
		return muster.Step(job, text(0), func() (any, error) {
			must(client.Call(ctx, job.Queue, text(0)))
			<-running.Done()
			return nil, running.Err()
		})
	case "throw":
		return nil, errors.New("Given up")
	case "big":
		value, err := muster.Step(job, text(0), func() (string, error) { return strings.Repeat("x", number(1)), nil })
		return len(value), err
	case "forget":
		saved, err := muster.As[map[string]json.RawMessage](job.Checkpoint, nil)
		delete(saved, text(0))
		job.Checkpoint, _ = json.Marshal(saved)
		return nil, err
	case "clear":
		return nil, job.Save(map[string]any{})
	case "sleep":
		return nil, job.Sleep(text(0), time.Duration(number(1))*time.Millisecond)
	case "wait":
		value, received, err := muster.WaitFor[any](job, text(0),
			muster.WaitOptions{Signal: text(1), Timeout: time.Duration(number(2)) * time.Millisecond})
		if !received {
			return nil, err
		}
		return muster.Fields{"value": value}, err
	case "children":
		jobs, values := []muster.NewJob{}, []any{}
		for _, body := range given[1:] {
			jobs = append(jobs, muster.NewJob{Body: body})
		}
		ended, err := job.Children(text(0), jobs)
		for _, child := range ended {
			values = append(values, []any{child.State, child.Result})
		}
		return values, err
	case "log":
		job.Log(text(0))
		return nil, nil
	case "call":
		return client.Call(ctx, job.Queue, text(0))
	case "signalled":
		<-running.Done()
		return nil, nil
	case "all":
		branches, values := make([]func() error, len(given)), make([]any, len(given))
		for i := range given {
			i := i
			branches[i] = func() (err error) {
				values[i], err = runFlow(running, job, given[i])
				return err
			}
		}
		return values, job.Parallel(branches...)
	case "try":
		values, err := runFlow(running, job, given[0])
		if err == nil {
			return values, nil
		}
		if _, err := runFlow(running, job, given[1]); err != nil {
			return nil, err
		}
		if muster.Code(err) == "CANCELLED" {
			return nil, err
		}
		return muster.Code(err), nil
	case "finally":
		defer func() { must(runFlow(running, job, given[1])) }()
		return runFlow(running, job, given[0])
	}
	return muster.Step(job, "outer", func() (any, error) { return nil, job.Sleep("inner", 0) })
}
