package muster

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"runtime/debug"
	"sync"
	"time"
)

const jobErrorCharacters = 4096 // what the cluster keeps of an error

// A JobHandler runs a job and returns its result. An error fails the attempt; with the code REJECT
// the job is dead. ctx ends on cancellation, run timeout, loss of the lease or shutdown, and after
// that returning no longer finishes the job.
type JobHandler func(ctx context.Context, job *Job) (any, error)

// A Job is held by this process. Its methods retry until they are confirmed or the worker stops, so
// they also work after the handler's context has ended. Once the job is settled or lost they fail
// with NOT_HELD.
type Job struct {
	JobPayload
	ID, Token, Queue string
	Attempt          int
	Checkpoint       json.RawMessage // the last one saved, or nil

	consumer *consumer
	running  context.Context
	mutex    sync.Mutex // orders saves and settlements; guards Checkpoint and the fields below
	saves    int
	settled  bool
}

// JobEffects commit atomically with a job's completion, if all conditions of If hold.
type JobEffects struct {
	If   []Condition
	Keys []Op // of OpPut and OpDelete
	Jobs []NewJob
}

// Step runs action unless an earlier attempt did, and saves its value in the checkpoint.
func Step[T any](job *Job, name string, action func() (T, error)) (T, error) {
	job.mutex.Lock()
	steps, err := job.steps()
	job.mutex.Unlock()
	if saved, ok := steps[name]; ok || err != nil {
		return As[T](saved, err)
	}
	if job.running.Err() != nil {
		return As[T](nil, contextError(job.running))
	}
	value, err := action()
	if err != nil {
		return value, err
	}
	job.mutex.Lock()
	defer job.mutex.Unlock()
	if steps, err = job.steps(); err != nil {
		return value, err
	}
	if steps[name], err = json.Marshal(value); err != nil {
		return value, err
	}
	return As[T](steps[name], job.save("checkpoint", steps))
}

// Save replaces the checkpoint, which later attempts receive.
func (j *Job) Save(checkpoint any) error {
	j.mutex.Lock()
	defer j.mutex.Unlock()
	return j.save("checkpoint", checkpoint)
}

// Progress reports progress, for Queue.Job to show.
func (j *Job) Progress(progress any) error {
	j.mutex.Lock()
	defer j.mutex.Unlock()
	return j.save("progress", progress)
}

// Done finishes the job together with its effects. After an error it is still held.
func (j *Job) Done(result any, then JobEffects) error {
	return j.end(Fields{"op": "complete", "token": j.Token, "result": result, "then": Fields{
		"if": append([]Condition{}, then.If...), "keys": append([]Op{}, then.Keys...),
		"jobs": jobFields(then.Jobs, Fields{"queue": j.Queue})}})
}

// Fail fails this attempt.
func (j *Job) Fail(cause error) error { return j.settle("fail", errorField(cause)) }

// Dead gives up without further attempts.
func (j *Job) Dead(cause error) error { return j.settle("dead", errorField(cause)) }

// Release returns the job to the queue without counting an attempt.
func (j *Job) Release(delay time.Duration) error {
	return j.settle("release", Fields{"delayMs": delay.Milliseconds()})
}

// run calls the handler, and settles the job unless the handler did.
func (j *Job) run(handler JobHandler) error {
	err := j.attempt(handler)
	j.mutex.Lock()
	settled := j.settled
	j.mutex.Unlock()
	switch {
	case settled:
		return nil
	case errors.Is(j.running.Err(), context.DeadlineExceeded):
		return j.Fail(errors.New("the job ran longer than its run timeout"))
	case j.running.Err() != nil:
		return j.Release(0)
	case Code(err) == "REJECT":
		return j.Dead(err)
	}
	return j.Fail(err)
}

func (j *Job) attempt(handler JobHandler) (err error) {
	defer func() {
		if reason := recover(); reason != nil {
			err = fmt.Errorf("panic: %v\n%s", reason, debug.Stack())
		}
	}()
	result, err := handler(j.running, j)
	if err != nil || j.running.Err() != nil {
		return err
	}
	return j.settle("done", Fields{"result": result})
}

func (j *Job) steps() (map[string]json.RawMessage, error) {
	if j.Checkpoint == nil || string(j.Checkpoint) == "null" {
		return map[string]json.RawMessage{}, nil
	}
	return As[map[string]json.RawMessage](j.Checkpoint, nil)
}

func (j *Job) save(field string, value any) error {
	data, err := json.Marshal(value)
	if err != nil {
		return err
	}
	j.saves++
	request := Fields{"op": "save", "token": j.Token, "version": j.saves, field: json.RawMessage(data)}
	if _, err = j.consumer.send(j.consumer.open, request); err == nil && field == "checkpoint" {
		j.Checkpoint = data
	}
	return err
}

func (j *Job) settle(action string, fields Fields) error {
	return j.end(Fields{"op": "settle", "settle": []Fields{fields.with(Fields{"token": j.Token, "action": action})}})
}

func (j *Job) end(request Fields) error {
	j.mutex.Lock()
	defer j.mutex.Unlock()
	if j.settled {
		return &Error{Code: "NOT_HELD", Message: "Job " + j.ID + " was already settled"}
	}
	ctx := WithJobTrace(j.consumer.open, j.Traceparent)
	reply, err := As[struct{ Refused map[string]*Error }](j.consumer.send(ctx, request))
	if refusal := reply.Refused[j.Token]; refusal != nil {
		err = refusal
	}
	// "settled" means that an attempt whose reply was lost took effect.
	if details, _ := findError(err).Details.(map[string]any); details["settled"] == true {
		err = nil
	}
	j.settled = err == nil
	return err
}

func errorField(cause error) Fields {
	return Fields{"error": fmt.Sprintf("%.*s", jobErrorCharacters, fmt.Sprint(cause))}
}
