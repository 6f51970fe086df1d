package main

import (
	"context"
	"errors"
	"math"
	"runtime"
	"strings"
	"time"

	"muster"
)

// The operations of queue_cases.ts.
func init() {
	operations["enqueue"] = func(a arguments) (any, error) {
		return client.Queue(a.text(0)).Put(ctx, muster.NewJob{Body: a[1]})
	}
	operations["enqueue-with"] = func(a arguments) (any, error) {
		return client.Queue(a.text(0)).Put(muster.WithJobTrace(ctx, a.text(3)), muster.NewJob{
			ID: a.text(1), Key: a.text(1), Priority: 3, At: time.UnixMilli(a.integer(2)), TTL: time.Minute})
	}
	operations["result"] = func(a arguments) (any, error) {
		waiting, cancel := context.WithTimeout(ctx, a.duration(2))
		defer cancel()
		return client.Queue(a.text(0)).Result(waiting, a.text(1))
	}
	reported := make(chan string, 1000)
	operations["errors"] = func(arguments) (any, error) {
		messages := []string{}
		for len(reported) > 0 {
			messages = append(messages, <-reported)
		}
		return messages, nil
	}
	operations["work"] = func(a arguments) (any, error) {
		working, stop := context.WithCancel(ctx)
		held.Store(a[0], &stop)
		handler := handleJob
		if len(a) > 3 {
			handler = handleFlow
		}
		return nil, client.Queue(a.text(0)).Work(working, handler, muster.WorkOptions{
			Concurrency: int(a.integer(1)), Drain: a.duration(2),
			OnError: func(err error) {
				select {
				case reported <- err.Error():
				default:
				}
			},
			OnFailure: func(_ error, job *muster.Job) {
				if string(job.Body) == `"quit"` {
					runtime.Goexit()
				}
			}})
	}
	operations["stop"] = func(a arguments) (any, error) {
		(*find[context.CancelFunc](a[0]))()
		return nil, nil
	}
	operations["administer"] = administer
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func handleJob(running context.Context, job *muster.Job) (any, error) {
	attempt := func() (int, error) { return job.Attempt, nil }
	if names, _ := muster.As[[]string](job.Body, nil); len(names) > 0 {
		return repeatSteps(job, names)
	}
	switch must(muster.As[any](job.Body, nil)) {
	case "freeze":
		return client.Call(ctx, job.Queue, hasEndedAfterFreeze(running))
	case "odd":
		return nil, (*muster.Error)(nil)
	case "quit":
		runtime.Goexit()
	case "huge step":
		return muster.Step(job, "huge", func() (string, error) { return strings.Repeat("x", 600_000), nil })
	case "opaque":
		return muster.Fields{"files": []any{errors.New("lost")}}, nil
	case "unencodable":
		return muster.Fields{"files": []any{func() {}}}, nil
	case "fail":
		panic(strings.Repeat("boom", 500_000))
	case "reject":
		return nil, &muster.Error{Code: "REJECT", Message: "boom"}
	case "steps":
		first := must(muster.Step(job, "first", attempt))
		if job.Attempt == 1 {
			return nil, job.Fail(errors.New("again"))
		}
		return []int{first, must(muster.Step(job, "second", attempt))}, nil
	case "release":
		return nil, job.Release(time.Hour)
	case "then":
		return nil, job.Done("committed", muster.JobEffects{
			If:   []muster.Condition{muster.Compare(job.Queue, "version", "=", 0)},
			Keys: []muster.Op{muster.OpPut(job.Queue, job.ID)},
			Jobs: []muster.NewJob{{Body: "next", Delay: time.Hour}},
		})
	case "hang":
		must(0, job.Progress("hanging"))
		<-running.Done()
		fallthrough
	case "gate":
		waiting, cancel := context.WithTimeout(ctx, time.Minute)
		defer cancel()
		return client.Call(waiting, job.Queue, job.ID)
	case "huge":
		return strings.Repeat("x", 70_000), nil
	case "nan":
		return math.NaN(), nil
	}
	return job.Body, nil
}

func repeatSteps(job *muster.Job, names []string) (any, error) {
	isResumed, values := job.Checkpoint != nil, []any{}
	for position, name := range names {
		value, err := muster.Step(job, name, func() (any, error) { return nil, errors.New("once") })
		if err != nil {
			value = must(muster.Step(job, name, func() (any, error) { return []any{position, isResumed}, nil }))
		}
		values = append(values, value)
	}
	if !isResumed {
		return nil, job.Release(0)
	}
	return muster.Fields{"values": values, "checkpoint": job.Checkpoint}, nil
}

func administer(a arguments) (any, error) {
	q, s := client.Queue(a.text(0)), client.Schedule(a.text(0))
	created := must(q.Create(ctx, muster.Fields{"backoffMs": 1500 * time.Millisecond,
		"rate": muster.Fields{"limit": 2, "perMs": time.Second}})).Options
	jobs := make([]muster.NewJob, 1000)
	for n := range jobs {
		jobs[n] = muster.NewJob{Body: n, Delay: time.Hour}
	}
	must(q.PutMany(ctx, jobs))
	last := must(q.Put(ctx, muster.NewJob{Delay: time.Hour})).ID
	seen := []any{created["backoffMs"], created["rate"], must(q.Alter(ctx, muster.Fields{"rate": nil})).Options["rate"],
		must(q.Pause(ctx)).Paused, must(q.Resume(ctx)).Paused, must(q.Retry(ctx, muster.InState("delayed"))),
		must(q.Peek(ctx, "ready", 1, must(q.Peek(ctx, "ready", 2, "")).Next)).Jobs[0].Body,
		must(q.Move(ctx, a.text(1), muster.WithIDs(last))),
		must(q.Purge(ctx, muster.WithIDs())), must(q.Purge(ctx, muster.InState("ready"))),
		must(s.Set(ctx, muster.ScheduleOptions{Queue: q.Name, Every: time.Hour})).EveryMs}
	must(s.Set(ctx, muster.ScheduleOptions{Queue: q.Name, Body: 7, Cron: "0 3 29 2 *", TimeZone: "Europe/Riga"}))
	run := must(s.Run(ctx)).ID
	seen = append(seen, must(s.Show(ctx)).TimeZone, must(q.Job(ctx, run)).Body, must(q.Cancel(ctx, run)),
		must(s.Pause(ctx)).Paused, must(s.Resume(ctx)).Paused, len(must(client.Schedules(ctx))))
	must(0, s.Remove(ctx))
	queues := must(client.Queues(ctx))
	return append(seen, must(q.Show(ctx)).Totals.Put, must(q.Delete(ctx, false)), queues[len(queues)-1].Name), nil
}
