package muster

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"sync"
	"time"
)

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
	freeSlot func() bool // lets the worker start another job
	state    *jobRun
	steps    *jobSteps
	mutex    sync.Mutex // orders writes and settlements; guards Checkpoint and the fields below
	version  int
	settled  bool

	unstorable error // the last refusal that every attempt would meet
}

// JobEffects commit atomically with a job's completion, if all conditions of If hold.
type JobEffects struct {
	If   []Condition
	Keys []Op // of OpPut and OpDelete
	Jobs []NewJob
}

// A delivery is a job as a take returns it.
type delivery struct {
	*Job
	Workflow *stepPage
}

// hold prepares a delivered job for a run, which must stop when running ends.
func (j *Job) hold(c *consumer, running context.Context) {
	j.Queue, j.consumer, j.state = c.queue, c, newJobRun(c.checked(running))
	j.steps = newJobSteps(j)
}

// Save replaces the checkpoint, which later attempts receive.
func (j *Job) Save(checkpoint any) error {
	j.state.exitIfEnded()
	j.mutex.Lock()
	defer j.mutex.Unlock()
	return j.save("checkpoint", checkpoint)
}

// Progress reports progress, for Queue.Job to show.
func (j *Job) Progress(progress any) error {
	j.state.exitIfEnded()
	j.mutex.Lock()
	defer j.mutex.Unlock()
	return j.save("progress", progress)
}

// Done finishes the job together with its effects. After an error it is still held.
func (j *Job) Done(result any, then JobEffects) error {
	j.state.exitIfEnded()
	request := Fields{"op": "complete", "token": j.Token, "result": j.sendable("job", result), "then": Fields{
		"if": append([]Condition{}, then.If...), "keys": append([]Op{}, then.Keys...),
		"jobs": jobFields(then.Jobs, Fields{"queue": j.Queue})}}
	return j.end(true, func() error {
		_, err := j.consumer.send(j.tracing(), request)
		return err
	})
}

// Fail fails this attempt.
func (j *Job) Fail(cause error) error {
	j.state.exitIfEnded()
	j.steps.retractFailures(cause)
	return j.settle("fail", errorField(cause))
}

// Dead gives up without further attempts.
func (j *Job) Dead(cause error) error {
	j.state.exitIfEnded()
	j.steps.retractFailures(cause)
	if j.steps.holds(func() bool { return j.steps.cancelled && j.steps.calls.root.hasJustFailed }) {
		return j.settle("fail", errorField(cause))
	}
	return j.settle("dead", errorField(cause))
}

// Release returns the job to the queue without counting an attempt.
func (j *Job) Release(delay time.Duration) error {
	j.state.exitIfEnded()
	j.steps.retractFailures(nil)
	return j.settle("release", Fields{"delayMs": delay.Milliseconds()})
}

// run calls the handler, and settles the job unless the handler did.
func (j *Job) run(handler JobHandler, workflow *stepPage) error {
	running := j.state.live
	ctx, cancel := context.WithCancel(running)
	defer cancel()
	var result any
	err := j.state.supervise(func() (err error) {
		j.steps.load(workflow)
		if result, err = handler(j.consumer.checked(ctx), j); err != nil {
			_, _ = err.Error(), Code(err) // A nil pointer in an error panics here, where that is recovered.
		}
		if diverged := j.steps.divergence(); diverged != nil {
			return diverged
		}
		return err
	}, cancel)
	if err != nil && j.steps.isRecording() {
		j.state.drain()
	}
	j.steps.finish()
	switch ending := j.state.close(); {
	case running.Err() != nil:
	case ending != nil && ending.failure != nil:
		err = ending.failure
	case ending != nil:
		if err = nil; ending.action == "park" {
			if err = j.steps.parkedDivergence(); err != nil {
				break
			}
			err = j.steps.saveNotes()
		}
		if err == nil {
			err = j.conclude(ending.action, ending.fields)
		}
		if err != nil {
			if ending := j.steps.endingAfter("waits", err); ending.failure != nil {
				err = ending.failure
			}
		}
	case err == nil && result == nil:
		err = j.conclude("done", Fields{"result": encoded("null")})
	case err == nil:
		// Encoding the result runs the program's own methods.
		err = isolate(func() error { return j.conclude("done", Fields{"result": j.sendable("job", result)}) })
	case Code(err) == "CANCELLED" && j.steps.isCompensating():
		if err = j.steps.unfinishedCompensation(); err == nil {
			err = j.conclude("done", nil)
		}
	}
	j.mutex.Lock()
	settled := j.settled
	isFinal := Code(err) == "REJECT" || j.unstorable != nil && errors.Is(err, j.unstorable)
	j.mutex.Unlock()
	switch {
	case settled:
		return nil
	case errors.Is(running.Err(), context.DeadlineExceeded):
		err, isFinal = errors.New("the job ran longer than its run timeout"), false
	case running.Err() != nil:
		return j.settle("release", nil)
	}
	callBack("OnFailure", func() { j.consumer.OnFailure(err, j) })
	j.steps.retractFailures(err)
	// The engine would turn dead into cancelled, which hides that compensation has failed.
	if isFinal && !j.steps.holds(func() bool { return j.steps.cancelled }) {
		return j.conclude("dead", errorField(err))
	}
	return j.conclude("fail", errorField(err))
}

// refused notes an error that every attempt would meet: if the handler returns it, the job is dead.
func (j *Job) refused(what string, err error) error {
	if code := Code(err); err == nil || code != "" && code != "TOO_LARGE" && code != "BAD_REQUEST" {
		return err
	}
	j.unstorable = fmt.Errorf("the %s cannot be stored: %w", what, err)
	return j.unstorable
}

// sendable is sendableResult for the result of a "job" or a "step".
func (j *Job) sendable(of string, result any) any {
	return sendableResult("the result of a "+of+` of queue "`+j.Queue+`"`, result)
}

// nextWrite numbers a save, record or spawn. The caller holds the mutex until that is answered.
func (j *Job) nextWrite() Fields {
	j.version++
	return Fields{"token": j.Token, "version": j.version}
}

func (j *Job) tracing() context.Context { return WithJobTrace(j.consumer.open, j.Traceparent) }

func (j *Job) save(field string, value any) error {
	data, err := marshal(value)
	if err != nil {
		return j.refused(field, err)
	}
	request := j.nextWrite().with(Fields{"op": "save", field: encoded(data)})
	if _, err = j.consumer.send(j.consumer.open, request); err == nil && field == "checkpoint" {
		j.Checkpoint = data
	}
	return j.refused(field, err)
}

func (j *Job) settle(action string, fields Fields) error { return j.settleWith(action, fields, nil) }

// conclude is settle for a job whose handler has ended, and so needs its slot no longer.
func (j *Job) conclude(action string, fields Fields) error {
	return j.settleWith(action, fields, j.freeSlot)
}

func (j *Job) settleWith(action string, fields Fields, freeSlot func() bool) error {
	return j.end(action == "done", func() error {
		return j.consumer.settle(fields.with(Fields{"token": j.Token, "action": action}), freeSlot)
	})
}

func (j *Job) end(hasResult bool, send func() error) error {
	j.mutex.Lock()
	defer j.mutex.Unlock()
	if j.settled {
		return &Error{Code: "NOT_HELD", Message: "Job " + j.ID + " was already settled"}
	}
	err := send()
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
