package muster

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"
)

const numberedStep = "muster.step:" // begins the key of a step that cannot be stored under its name

// A JobHandler runs a job and returns its result. An error fails the attempt; with the code REJECT
// the job is dead, as it is if its result or checkpoint cannot be stored. ctx ends on cancellation,
// run timeout, loss of the lease or shutdown, and after that returning no longer finishes the job.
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

	unstorable  error               // the last refusal that every attempt would meet
	stepCounts  map[string]int      // by name
	failedSteps map[string][]string // keys that the next steps of a name reuse
}

// JobEffects commit atomically with a job's completion, if all conditions of If hold.
type JobEffects struct {
	If   []Condition
	Keys []Op // of OpPut and OpDelete
	Jobs []NewJob
}

// Step runs action unless an earlier attempt did, and saves its value in the checkpoint. Steps with
// one name are matched in the order of their calls; one that fails does not count.
func Step[T any](job *Job, name string, action func() (T, error)) (T, error) {
	job.mutex.Lock()
	key := job.stepKey(name)
	steps, err := job.steps()
	job.mutex.Unlock()
	if saved, ok := steps[key]; ok || err != nil {
		return As[T](saved, err)
	}
	isSaved := false
	defer func() {
		job.mutex.Lock()
		defer job.mutex.Unlock()
		if !isSaved {
			job.failedSteps[name] = append(job.failedSteps[name], key)
		}
	}()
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
	if steps[key], err = marshal(value); err != nil {
		return value, job.refused("checkpoint", err)
	}
	err = job.save("checkpoint", steps)
	isSaved = err == nil
	return As[T](steps[key], err)
}

// stepKey returns the next step's key in the checkpoint; see docs/reference/queue-protocol.md.
func (j *Job) stepKey(name string) string {
	if j.stepCounts == nil {
		j.stepCounts, j.failedSteps = map[string]int{}, map[string][]string{}
	}
	if failed := j.failedSteps[name]; len(failed) > 0 {
		j.failedSteps[name] = failed[1:]
		return failed[0]
	}
	j.stepCounts[name]++
	if j.stepCounts[name] == 1 && name != "__proto__" && !strings.HasPrefix(name, numberedStep) {
		return name
	}
	return fmt.Sprintf("%s%s#%d", numberedStep, name, j.stepCounts[name])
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
	return j.end(true, Fields{"op": "complete", "token": j.Token, "result": result, "then": Fields{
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
	isFinal := false
	err := isolate(func() error {
		result, err := handler(j.running, j)
		if err == nil && j.running.Err() == nil {
			err = j.settle("done", Fields{"result": result})
		}
		if err != nil {
			_ = err.Error() // A nil pointer in an error panics here, where that is recovered.
			j.mutex.Lock()
			defer j.mutex.Unlock()
			isFinal = Code(err) == "REJECT" || j.unstorable != nil && errors.Is(err, j.unstorable)
		}
		return err
	})
	j.mutex.Lock()
	settled := j.settled
	j.mutex.Unlock()
	switch {
	case settled:
		return nil
	case errors.Is(j.running.Err(), context.DeadlineExceeded):
		err, isFinal = errors.New("the job ran longer than its run timeout"), false
	case j.running.Err() != nil:
		return j.Release(0)
	}
	callBack("OnFailure", func() { j.consumer.OnFailure(err, j) })
	if isFinal {
		return j.Dead(err)
	}
	return j.Fail(err)
}

// refused notes an error that every attempt would meet: if the handler returns it, the job is dead.
func (j *Job) refused(what string, err error) error {
	if code := Code(err); err == nil || code != "" && code != "TOO_LARGE" && code != "BAD_REQUEST" {
		return err
	}
	j.unstorable = fmt.Errorf("the %s cannot be stored: %w", what, err)
	return j.unstorable
}

func (j *Job) steps() (map[string]json.RawMessage, error) {
	if j.Checkpoint == nil || string(j.Checkpoint) == "null" {
		return map[string]json.RawMessage{}, nil
	}
	return As[map[string]json.RawMessage](j.Checkpoint, nil)
}

func (j *Job) save(field string, value any) error {
	data, err := marshal(value)
	if err != nil {
		return j.refused(field, err)
	}
	j.saves++
	request := Fields{"op": "save", "token": j.Token, "version": j.saves, field: json.RawMessage(data)}
	if _, err = j.consumer.send(j.consumer.open, request); err == nil && field == "checkpoint" {
		j.Checkpoint = data
	}
	return j.refused(field, err)
}

func (j *Job) settle(action string, fields Fields) error {
	return j.end(action == "done", Fields{"op": "settle", "settle": []Fields{fields.with(Fields{"token": j.Token, "action": action})}})
}

func (j *Job) end(hasResult bool, request Fields) error {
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
	if hasResult {
		return j.refused("result", err)
	}
	return err
}

func errorField(cause error) Fields {
	return Fields{"error": errorText(fmt.Sprint(cause))}
}
