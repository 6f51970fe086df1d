// The workflow and service of tests/testing/fake_program.ts, on a fake cluster. It takes a JSON
// array of cases, and prints their reports.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log"
	"os"
	"strings"
	"testing"
	"time"

	"muster"
	"muster/mustertest"
)

type tripBody struct{ Hotel, Queue, Key, Fault string }

type testCase struct {
	Trip      *tripBody
	Call      string
	CancelAt  string
	Key       string
	Attempts  int
	TimeoutMs time.Duration
	Signals   []struct {
		Name    string
		Value   any
		AfterMs time.Duration
	}
}

// fatal is what a failed test panics with.
type fatal string

type panickingTest struct{ testing.TB }

func (panickingTest) Helper()             {}
func (panickingTest) Cleanup(func())      {}
func (panickingTest) Fatal(reason ...any) { panic(fatal(fmt.Sprint(reason...))) }

func book(_ context.Context, what string) (string, error) {
	if what == "Ritz" {
		return "", &muster.Error{Code: "BAD_REQUEST", Message: "No rooms"}
	}
	return "booked " + what, nil
}

func ticket(_ context.Context, seat int) (int, error) {
	if seat == 2 {
		return 0, errors.New("Sold out")
	}
	return seat * 10, nil
}

func trip(ctx context.Context, job *muster.Job, client *muster.Client) (any, error) {
	body, _ := muster.As[tripBody](job.Body, nil)
	call := func(service string, body any) func() (json.RawMessage, error) {
		return func() (json.RawMessage, error) { return client.Call(ctx, service, body) }
	}
	service := "book"
	switch body.Fault {
	case "endless":
		return nil, job.Release(0)
	case "hang":
		<-ctx.Done()
	case "kv":
		_, _ = client.Get(ctx, "key")
	case "unknown":
		service = "boko"
	}
	job.Log(fmt.Sprint("attempt ", job.Attempt))
	flight, err := muster.Step(job, "flight", call(service, "flight"))
	for at := 1; at <= 2 && err == nil; at++ {
		_, err = muster.Step(job, "note", func() (int, error) { return at, nil })
	}
	if body.Fault == "broken" || body.Fault == "flaky" && job.Attempt == 1 {
		err = errors.New("Broken")
	}
	if err != nil {
		return nil, err
	}
	retries := muster.StepOptions{Attempts: 3, Backoff: 2 * time.Millisecond}
	var result any
	if _, err = muster.StepWith(job, "hotel", retries, call("book", body.Hotel)); err == nil {
		result, err = stay(job, body)
	}
	if err == nil {
		return result, nil
	}
	if body.Fault == "refund" {
		if _, err := muster.StepWith(job, "undo", muster.StepOptions{Attempts: 2}, call("book", body.Hotel)); err != nil {
			return nil, err
		}
	}
	if _, err := muster.Step(job, "refund", call("refund", flight)); err != nil {
		return nil, err
	}
	job.Log("refunded")
	return nil, job.Dead(err)
}

func stay(job *muster.Job, body tripBody) (any, error) {
	if err := job.Sleep("rest", 5*time.Millisecond); err != nil {
		return nil, err
	}
	switch body.Fault {
	case "step":
		return muster.Step(job, "large", func() (string, error) { return strings.Repeat("x", 600_000), nil })
	case "result":
		return strings.Repeat("x", 70_000), nil
	}
	approval, received, err := muster.WaitFor[any](job, "approval", muster.WaitOptions{Timeout: 10 * time.Millisecond})
	if err == nil && !received {
		approval, _, err = muster.WaitFor[any](job, "approval", muster.WaitOptions{})
	}
	if err != nil {
		return nil, err
	}
	if body.Queue == "" {
		body.Queue = "tickets"
	}
	tickets, err := job.Children("tickets", []muster.NewJob{{Queue: body.Queue, Key: body.Key, Body: 1}, {Queue: body.Queue, Body: 2}})
	if err != nil {
		return nil, err
	}
	return nil, job.Done([]any{approval, tickets[0].Result, tickets[1].State}, muster.JobEffects{
		Keys: []muster.Op{muster.OpPut("trip", body.Hotel)}, Jobs: []muster.NewJob{{Queue: "mail", Body: body.Hotel}}})
}

func desk(ctx context.Context, what string, client *muster.Client) (any, error) {
	switch what {
	case "forward":
		return muster.Forward("book", "elsewhere")
	case "hang":
		<-ctx.Done()
		return nil, nil
	case "unknown":
		_, _ = muster.Call(ctx, "boko", nil)
		return "ignored", nil
	}
	booking, err := muster.Call(ctx, "book", what)
	if err == nil && what == "wildcard" {
		err = muster.Publish(ctx, "booked.*", what)
	} else if err == nil {
		err = muster.Publish(ctx, "booked", what)
	}
	if err == nil {
		_, err = client.Queue("mail").Put(ctx, muster.NewJob{Body: what})
	}
	return booking, err
}

func rows[T any](items []T, row func(T) []any) [][]any {
	all := [][]any{}
	for _, item := range items {
		all = append(all, row(item))
	}
	return all
}

func jobRow(job mustertest.Enqueued) []any { return []any{job.Queue, job.Body} }

func stepRow(step mustertest.StepRun) []any {
	if step.Error != "" {
		return []any{step.Name, step.Error, step.Attempts}
	}
	return []any{step.Name, step.Value, step.Attempts}
}

func report(c testCase) (fields muster.Fields) {
	defer func() {
		if reason := recover(); reason != nil {
			fields = muster.Fields{"failure": reason.(fatal)}
		}
	}()
	fake := mustertest.NewFakeCluster(panickingTest{}, mustertest.Supplied{"book": muster.Typed(book), "refund": "refunded"})
	if fake.Timeout = time.Minute; c.TimeoutMs > 0 {
		fake.Timeout = c.TimeoutMs * time.Millisecond
	}
	if c.Trip == nil {
		handler := func(ctx context.Context, what string) (any, error) { return desk(ctx, what, fake.Client) }
		result, err := fake.RunHandler(muster.Typed(handler), c.Call)
		fields = muster.Fields{"result": result, "code": muster.Code(err)}
	} else {
		scenario := mustertest.Scenario{CancelAt: c.CancelAt, Attempts: c.Attempts, Key: c.Key,
			Children: mustertest.Supplied{"tickets": muster.Typed(ticket)}}
		for _, s := range c.Signals {
			scenario.Signals = append(scenario.Signals, mustertest.Signal{Name: s.Name, Value: s.Value, After: s.AfterMs * time.Millisecond})
		}
		handler := func(ctx context.Context, job *muster.Job) (any, error) { return trip(ctx, job, fake.Client) }
		run := fake.RunJob(handler, c.Trip, scenario)
		fields = muster.Fields{"state": run.State, "result": run.Result, "errors": len(run.Errors), "runs": run.Runs,
			"steps": rows(run.Steps, stepRow), "children": rows(run.Children, jobRow),
			"sleeps":   rows(run.Sleeps, func(s mustertest.Sleep) []any { return []any{s.Name, s.Duration.Milliseconds()} }),
			"keys":     rows(run.Keys, func(k mustertest.KeyWrite) []any { return []any{k.Key, k.Value} }),
			"timeouts": append([]string{}, run.Timeouts...), "log": run.Log, "elapsedMs": run.Elapsed.Milliseconds()}
	}
	fields["calls"] = rows(fake.Calls(), func(c mustertest.Call) []any { return []any{c.Service, c.Body} })
	fields["events"] = rows(fake.Events(), func(e mustertest.Event) []any { return []any{e.Topic, e.Body} })
	fields["jobs"] = rows(fake.Jobs(), jobRow)
	return fields
}

func main() {
	cases, err := muster.As[[]testCase]([]byte(os.Args[1]), nil)
	var reports []muster.Fields
	for _, c := range cases {
		reports = append(reports, report(c))
	}
	if err == nil {
		err = json.NewEncoder(os.Stdout).Encode(reports)
	}
	if err != nil {
		log.Fatal(err)
	}
}
