package muster

import (
	"encoding/json"
	"fmt"
	"time"
)

const (
	maxWait           = 366 * 24 * time.Hour // the cluster's limit
	logLineCharacters = 2048                 // the cluster's limit
)

// StepOptions say how a step is retried.
type StepOptions struct {
	Attempts int           // its own attempts; the last error is recorded, and returned as a *StepError
	Backoff  time.Duration // the pause after its first failure, which doubles up to 1 h; the default is 1 s
}

// WaitOptions say what WaitFor waits for.
type WaitOptions struct {
	Signal  string        // the default is the name of the wait
	Timeout time.Duration // the default is no limit; a negative one has passed already
}

// A ChildOutcome says how a child ended.
type ChildOutcome struct {
	ID     string
	State  string          // "done", "dead" or "cancelled"
	Result json.RawMessage // if it is done
	Error  string          // why it is not done, if that is known
}

// Step runs action unless an earlier attempt did, and stores its value. Steps with one name are
// matched in the order of their calls; one that fails does not count, and returns the zero value.
func Step[T any](job *Job, name string, action func() (T, error)) (T, error) {
	return StepWith(job, name, StepOptions{}, action)
}

// StepWith is Step with options. Between its attempts the job is parked, as by Job.Sleep.
func StepWith[T any](job *Job, name string, options StepOptions, action func() (T, error)) (T, error) {
	data, err := job.steps.step(name, options, func() (any, error) { return action() })
	value, decodeErr := As[T](storedJSON(data), err)
	if err == nil && decodeErr != nil && job.steps.isWorkflow() {
		job.state.exit(runEnding{failure: fmt.Errorf("step %q has a value of another type: %w", name, decodeErr)})
	}
	return value, decodeErr
}

// Sleep waits for up to 366 days.
//
// Sleep, WaitFor and Children park the job. They then do not return, but end the goroutine with
// runtime.Goexit, as they and all later steps also do on shutdown, a lost lease or a storage
// error. The handler later runs again from the top, where they and finished steps return at once.
// Their error is CANCELLED, or says that an argument is invalid.
func (j *Job) Sleep(name string, duration time.Duration) error {
	ms, err := waitMs(duration)
	if err == nil {
		_, err = j.steps.wait(name, Fields{"type": "sleep", "ms": ms})
	}
	return err
}

// WaitFor waits for a signal, which may have arrived already, and decodes its value. After a timeout,
// received is false. See Job.Sleep.
func WaitFor[T any](job *Job, name string, options WaitOptions) (value T, received bool, err error) {
	wait := Fields{"type": "wait", "signal": name}.with(withoutZero(Fields{"signal": options.Signal}))
	if options.Timeout != 0 {
		if wait["timeoutMs"], err = waitMs(options.Timeout); err != nil {
			return value, false, err
		}
	}
	outcomes, err := job.steps.wait(name, wait)
	if err != nil || outcomes[0].Type != "signal" {
		return value, false, err
	}
	value, err = As[T](outcomes[0].Value, nil)
	return value, true, err
}

// Children enqueues up to 1,000 jobs once, waits until all have ended, and returns their outcomes in
// the same order. See Job.Sleep.
func (j *Job) Children(name string, jobs []NewJob) ([]ChildOutcome, error) {
	outcomes := make([]ChildOutcome, 0, len(jobs))
	if len(jobs) == 0 {
		return outcomes, nil
	}
	ended, err := j.steps.wait(name, Fields{"type": "children", "jobs": jobFields(jobs, Fields{"queue": j.Queue})})
	for _, child := range ended {
		outcome := ChildOutcome{ID: child.ID, State: child.State, Result: child.Result}
		if child.Error != nil {
			outcome.Error = child.Error.Message
		}
		outcomes = append(outcomes, outcome)
	}
	return outcomes, err
}

// Parallel calls each function in a goroutine. The job parks only when all have returned or wait; if
// one has failed by then, Parallel returns its error instead. A panic fails the attempt.
//
// Use it in place of an errgroup or a channel, which cannot tell that a goroutine has exited.
// Steps that another goroutine calls from inside a step are not known to be inside it.
func (j *Job) Parallel(branches ...func() error) error {
	scope, scoped := j.steps.scope(), make([]func() error, len(branches))
	started, parent := map[string]bool{}, ""
	j.state.update(func() { parent = j.steps.calls.branches.current() })
	defer j.state.update(func() { j.steps.calls.divergence.join(started) })
	for i, branch := range branches {
		branch := branch
		scoped[i] = func() (err error) {
			id := goroutineID()
			j.state.update(func() { started[id], j.steps.calls.branches.parents[id] = true, parent })
			j.steps.inScope(scope, func() { err = branch() })
			return err
		}
	}
	return j.state.parallel(scoped)
}

// Log adds a line to the job's log, which keeps the last 16 KiB. It does nothing during replay.
func (j *Job) Log(message string) {
	if j.steps.isReplaying() || isClosed(j.state.over) {
		return
	}
	j.mutex.Lock()
	err := j.steps.write(Fields{"log": []string{clip(message, logLineCharacters)}})
	j.mutex.Unlock()
	if err != nil {
		j.consumer.OnError(err)
	}
}

// waitMs rounds up. A time that has passed counts as 0, so that time.Until(deadline) is valid.
func waitMs(duration time.Duration) (int64, error) {
	if duration > maxWait {
		return 0, fmt.Errorf("muster: invalid duration %v: expected at most 366 days", duration)
	}
	return (clamp(duration, 0, maxWait) + time.Millisecond - 1).Milliseconds(), nil
}
