package muster

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"runtime"
	"time"
)

const (
	stepBackoff            = time.Second // the pause after a step's first failure; it doubles each time
	maxStepBackoff         = time.Hour
	backoffErrorCharacters = 256  // many steps may fail at once, and park in one request
	stepNameCharacters     = 1024 // the cluster's limit for a record
	noRoomDelay            = 5 * time.Second
	writeRetryPause        = 250 * time.Millisecond
)

// jobSteps has the steps and waits of one run. It follows "What a library does" in
// docs/reference/queue-protocol.md.
//
// Steps go to the checkpoint, as in version 0.2.0, until the job needs records. Once the handler
// has used a wait or Attempts, a step returns its value, the application's error or CANCELLED, or its
// goroutine exits. History alone must not do that: a handler written for 0.2.0 expects an error.
type jobSteps struct {
	job        *Job
	run        *jobRun
	hasHandler bool     // a job from Take has none, so it cannot park
	passed     []string // keys in the checkpoint that this run has passed; the job's mutex guards it

	// The run's mutex guards the fields below.
	keys             stepKeys
	records          stepRecords
	recording        bool
	workflow         bool    // whether an interrupted step exits its goroutine
	replaysUntil     *string // the name in the latest record, until this run gets there
	hasRunStep       bool
	owesCancellation bool
	cancelling       []string // the steps and waits that get the owed cancellation
}

func newJobSteps(job *Job) *jobSteps {
	return &jobSteps{job: job, run: job.state, keys: stepKeys{map[string]int{}, map[string][]string{}}}
}

// load reads all records, before the handler starts.
func (s *jobSteps) load(workflow *stepPage) {
	if s.hasHandler = true; workflow == nil {
		return
	}
	records := workflow.Records
	for next := workflow.Next; next != nil; {
		page, err := As[stepPage](s.send(Fields{"op": "steps", "id": s.job.ID, "from": *next}))
		s.exitOnError("steps", err)
		records, next = append(records, page.Records...), page.Next
	}
	s.run.update(func() {
		s.recording, s.records = true, indexRecords(records)
		s.workflow, s.replaysUntil = s.records.hasWaits, s.records.lastName
		s.owesCancellation = workflow.Cancelled && len(s.records.cancelled) == 0
	})
}

func (s *jobSteps) holds(condition func() bool) bool {
	s.run.mutex.Lock()
	defer s.run.mutex.Unlock()
	return condition()
}

func (s *jobSteps) isRecording() bool { return s.holds(func() bool { return s.recording }) }

func (s *jobSteps) isWorkflow() bool { return s.holds(func() bool { return s.workflow }) }

func (s *jobSteps) isReplaying() bool {
	return s.holds(func() bool { return s.replaysUntil != nil && !s.hasRunStep })
}

func (s *jobSteps) isCompensating() bool {
	return s.holds(func() bool { return len(s.records.cancelled) > 0 })
}

func (s *jobSteps) step(name string, options StepOptions, action func() (any, error)) (value json.RawMessage, err error) {
	if options.Attempts < 0 || options.Backoff < 0 || options.Backoff > maxWait {
		return nil, fmt.Errorf("muster: step %q needs Attempts of at least 0, and a Backoff of 0 to 366 days", name)
	}
	if options.Attempts > 0 {
		if err := s.prepareWait(name); err != nil {
			return nil, err
		}
	}
	key, main, err := s.recall(name, "step")
	if err != nil {
		return nil, err
	}
	if main != nil && main.Error != nil {
		return nil, main.Error
	}
	if main != nil && main.Value == nil {
		return json.RawMessage("null"), nil
	}
	if main != nil {
		return main.Value, nil
	}
	if value, err = s.pass(key); value != nil || err != nil {
		return value, err
	}
	recorded := recordName(key)
	backoffs := s.records.backoffs[recorded]
	var pause Fields
	if len(backoffs) > 0 {
		last := backoffs[len(backoffs)-1]
		if outcomes, _ := s.records.outcomesOf(last); outcomes == nil {
			pause = Fields{"type": "recorded", "index": last.Index}
		}
	}
	// Before the end of the replay, this step has failed in an earlier run, which carried on.
	if s.holds(func() bool { return s.owesCancellation && (pause != nil || s.replaysUntil == nil) }) {
		return nil, s.cancel(recorded)
	}
	counts := false
	defer s.run.update(func() {
		if !counts {
			s.keys.giveBack(name, key)
		}
	})
	s.run.busy(func() Fields {
		if pause == nil {
			value, pause, err = s.attempt(key, len(backoffs)+1, options, action)
			counts = err == nil || options.Attempts > 0
		}
		return pause
	})
	return value, err
}

// attempt runs a step's action, and stores its outcome or returns the pause before its next attempt.
func (s *jobSteps) attempt(key string, attempt int, options StepOptions, action func() (any, error)) (value json.RawMessage, pause Fields, err error) {
	s.job.consumer.checkLease() // After a stall, the timer that enforces it may be late.
	if s.isWorkflow() {
		s.run.exitUnlessLive()
	} else if s.run.live.Err() != nil {
		return nil, nil, contextError(s.run.live)
	} else if err := s.run.refused(); err != nil { // A handler must not compensate for it.
		return nil, nil, err
	}
	s.run.update(func() { s.hasRunStep = true })
	startedAt := time.Now()
	returned, err := callAction(action)
	record := Fields{"type": "step", "name": recordName(key), "durationMs": time.Since(startedAt).Milliseconds()}
	if attempt > 1 {
		record["attempts"] = attempt
	}
	if err != nil && s.isWorkflow() {
		s.job.consumer.checkLease()
		s.run.exitUnlessLive()
	}
	switch {
	case err == nil:
		returned = s.job.sendable("step", returned)
		s.run.update(func() {
			if s.owesCancellation { // This run may never reach the latest record now.
				s.replaysUntil = nil
			}
		})
		if value, err = s.save(key, returned); value != nil || err != nil {
			return value, nil, err
		}
		value, err = marshal(returned)
		record["value"] = value
		if s.isWorkflow() {
			s.exitOnError("step", err)
		} else if err != nil {
			s.job.mutex.Lock()
			defer s.job.mutex.Unlock()
			return nil, nil, s.job.refused("step", err)
		}
	case options.Attempts == 0:
		return nil, nil, err
	case attempt < options.Attempts && Code(err) != "REJECT":
		return nil, Fields{"type": "backoff", "name": record["name"], "ms": backoffMs(options.Backoff, attempt),
			"error": stepErrorOf(err, backoffErrorCharacters)}, nil
	default:
		failure := stepErrorOf(err, errorCharacters)
		record["error"], err = failure, failure
	}
	s.job.mutex.Lock()
	defer s.job.mutex.Unlock()
	if refusal := s.append(record); refusal != nil {
		return nil, nil, s.refuse(refusal)
	}
	return value, nil, err
}

// refuse ends a workflow's run after a step was not stored. In another run, no later step runs.
func (s *jobSteps) refuse(err error) error {
	ending := s.endingAfter("step", err)
	if s.isWorkflow() {
		s.run.exit(ending)
	}
	if ending.failure != nil {
		err = ending.failure
	}
	s.run.update(func() { s.run.refusal = err })
	return err
}

func (s *jobSteps) wait(name string, wait Fields) ([]*StepRecord, error) {
	if err := s.prepareWait(name); err != nil {
		return nil, err
	}
	key, main, err := s.recall(name, wait["type"].(string))
	if err != nil {
		return nil, err
	}
	isOwed := s.holds(func() bool { return s.owesCancellation })
	if main != nil {
		if outcomes, hasLate := s.records.outcomesOf(main); outcomes != nil && !(isOwed && hasLate) {
			return outcomes, nil
		}
	}
	if isOwed {
		return nil, s.cancel(recordName(key))
	}
	s.run.busy(func() Fields {
		s.run.exitUnlessLive()
		switch {
		case main != nil:
			return Fields{"type": "recorded", "index": main.Index}
		case wait["type"] == "children":
			return Fields{"type": "recorded", "index": s.spawn(recordName(key), wait["jobs"])}
		}
		return wait.with(Fields{"name": recordName(key)})
	})
	panic("muster: a blocked wait returned")
}

func (s *jobSteps) prepareWait(name string) error {
	if !s.hasHandler {
		return fmt.Errorf("muster: %q cannot wait: only a job in Work can", name)
	}
	if isInAction() {
		return fmt.Errorf("muster: a step cannot wait: move %q out of it", name)
	}
	s.run.update(func() { s.recording, s.workflow = true, true })
	return nil
}

// recall returns the key of the next step or wait with that name, and its record.
func (s *jobSteps) recall(name, kind string) (key string, main *StepRecord, err error) {
	if s.isWorkflow() {
		s.run.exitIfOver()
	}
	s.run.update(func() {
		key = s.keys.take(name)
		recorded := recordName(key)
		if s.replaysUntil != nil && *s.replaysUntil == recorded {
			s.replaysUntil = nil
		}
		if main = s.records.main[recorded]; s.records.cancelled[recorded] {
			err = jobCancelled()
		}
	})
	if err == nil && main != nil && main.Type != kind {
		s.run.exit(runEnding{failure: fmt.Errorf("%q is recorded as %s, not as %s: rename it", main.Name, main.Type, kind)})
	}
	return key, main, err
}

// cancel returns the owed cancellation, in all branches together.
func (s *jobSteps) cancel(name string) error {
	s.run.busy(func() Fields {
		s.run.update(func() { s.cancelling = append(s.cancelling, name) })
		// Another branch may never arrive, as when this one holds a semaphore that it needs.
		meeting, stop := context.WithTimeout(s.run.live, defaultDrain)
		defer stop()
		s.run.waitUntil(meeting, func() bool {
			return len(s.cancelling) >= s.run.branches || !s.owesCancellation || isClosed(s.run.over)
		})
		s.job.mutex.Lock()
		defer s.job.mutex.Unlock()
		s.run.exitUnlessLive()
		var records []Fields
		s.run.update(func() {
			for _, name := range s.cancelling {
				if !s.records.cancelled[name] {
					s.records.cancelled[name] = true
					records = append(records, Fields{"type": "cancelled", "name": name})
				}
			}
		})
		s.exitOnError("step", s.append(records...))
		s.run.update(func() { s.owesCancellation, s.hasRunStep = false, true })
		return nil
	})
	return jobCancelled()
}

// saved returns the steps in the checkpoint. The caller holds the job's mutex.
func (s *jobSteps) saved() (map[string]json.RawMessage, error) {
	if s.job.Checkpoint == nil || string(s.job.Checkpoint) == "null" {
		return map[string]json.RawMessage{}, nil
	}
	steps, err := As[map[string]json.RawMessage](s.job.Checkpoint, nil)
	if err != nil && s.isRecording() {
		return map[string]json.RawMessage{}, nil
	}
	return steps, err
}

// pass returns a step's value if the checkpoint has it.
func (s *jobSteps) pass(key string) (json.RawMessage, error) {
	s.job.mutex.Lock()
	defer s.job.mutex.Unlock()
	steps, err := s.saved()
	if steps[key] != nil {
		s.passed = append(s.passed, key)
	}
	return steps[key], err
}

// save stores a step in the checkpoint. It returns neither value nor error if a record is needed.
func (s *jobSteps) save(key string, value any) (json.RawMessage, error) {
	if s.isRecording() {
		return nil, nil
	}
	s.job.mutex.Lock()
	defer s.job.mutex.Unlock()
	steps, err := s.saved()
	if err != nil {
		return nil, err
	}
	if steps[key], err = marshal(value); err != nil {
		return nil, s.job.refused("checkpoint", err)
	}
	if err = s.job.save("checkpoint", steps); err == nil {
		s.passed = append(s.passed, key)
		return steps[key], nil
	}
	if err != s.job.unstorable {
		s.run.update(func() { s.run.refusal = err })
	}
	if Code(err) != "TOO_LARGE" || !s.hasHandler || !s.job.consumer.hasWorkflows() {
		return nil, err
	}
	s.run.update(func() { s.recording = true })
	return nil, nil
}

// append stores records, after moving the steps that this run has passed out of the checkpoint. The
// caller holds the job's mutex.
func (s *jobSteps) append(records ...Fields) error {
	for len(s.passed) > 0 {
		rest, _ := s.saved()
		var moved []Fields
		for ; len(s.passed) > 0 && len(moved) < batchJobs; s.passed = s.passed[1:] {
			key := s.passed[0]
			if name := recordName(key); rest[key] != nil && clip(name, stepNameCharacters) == name {
				moved = append(moved, Fields{"type": "step", "name": name, "value": rest[key]})
				delete(rest, key)
			}
		}
		if moved == nil {
			break
		}
		checkpoint, err := json.Marshal(rest)
		if err == nil {
			err = s.write(Fields{"steps": moved, "checkpoint": json.RawMessage(checkpoint)})
		}
		if err != nil {
			return err
		}
		s.job.Checkpoint = checkpoint
	}
	if len(records) == 0 {
		return nil
	}
	return s.write(Fields{"steps": records})
}

// finish stores what remains to be stored once the handler has ended.
func (s *jobSteps) finish() {
	s.job.mutex.Lock()
	defer s.job.mutex.Unlock()
	if s.isRecording() && !s.job.settled {
		if err := s.append(); err != nil {
			s.run.end(s.endingAfter("step", err))
		}
	}
}

func (s *jobSteps) spawn(name string, jobs any) int {
	s.job.mutex.Lock()
	defer s.job.mutex.Unlock()
	s.exitOnError("step", s.append())
	reply, err := As[struct{ Index int }](s.send(s.job.nextWrite().with(Fields{"op": "spawn", "name": name, "jobs": jobs})))
	s.exitOnError("children", err)
	return reply.Index
}

// write needs the job's mutex.
func (s *jobSteps) write(fields Fields) error {
	_, err := s.send(Fields{"op": "record", "writes": []Fields{s.job.nextWrite().with(fields)}})
	return err
}

// send repeats a request through an outage: giving up would make the next run repeat a step.
func (s *jobSteps) send(request Fields) (json.RawMessage, error) {
	for {
		data, err := s.job.consumer.send(s.job.tracing(), request)
		reply, err := As[struct{ Refused map[string]*Error }](data, err)
		refusal := reply.Refused[s.job.Token]
		if refusal == nil {
			return data, err
		}
		if !refusal.Retryable || hasOldVoter(refusal) || !sleep(s.run.live, writeRetryPause) {
			return nil, refusal
		}
	}
}

// exitOnError ends the run after an error of storage, which must never reach the handler.
func (s *jobSteps) exitOnError(what string, err error) {
	if err != nil {
		s.run.exit(s.endingAfter(what, err))
	}
}

func (s *jobSteps) endingAfter(what string, err error) runEnding {
	switch code := Code(err); {
	case code == "QUEUE_FULL":
		s.job.consumer.OnError(err)
		return runEnding{action: "release", fields: Fields{"delayMs": noRoomDelay.Milliseconds()}}
	case code == "CANCELLED" || code == "NOT_HELD" || errors.Is(err, context.Canceled):
		return runEnding{action: "release"}
	case code == "TOO_LARGE" || code == "":
		err = &Error{Code: "REJECT", Message: fmt.Sprintf("The %s cannot be stored: %v", what, err)}
	case code == "BAD_REQUEST" && !s.job.consumer.hasWorkflows():
		err = &Error{Code: "NOT_READY", Message: fmt.Sprintf("Workflows need Muster 0.3.0 on every member: %v", err)}
	}
	return runEnding{failure: err}
}

func hasOldVoter(err error) bool {
	details, _ := findError(err).Details.(map[string]any)
	return Code(err) == "NOT_READY" && details["missing"] != nil
}

func jobCancelled() error { return &Error{Code: "CANCELLED", Message: "The job was cancelled"} }

func backoffMs(first time.Duration, attempt int) int64 {
	if first == 0 {
		first = stepBackoff
	}
	pause := first
	for ; attempt > 1 && pause < maxStepBackoff; attempt-- {
		pause = clamp(2*pause, 0, maxStepBackoff)
	}
	ms, _ := waitMs(pause)
	return ms
}

// callAction marks the stack for isInAction.
//
//go:noinline
func callAction(action func() (any, error)) (any, error) { return action() }

// isInAction reports whether a step's action is on this goroutine's stack. A wait there would keep
// its step running, and so could never park.
func isInAction() bool {
	marker := runtime.FuncForPC(reflect.ValueOf(callAction).Pointer()).Name()
	var callers [64]uintptr
	frames := runtime.CallersFrames(callers[:runtime.Callers(0, callers[:])])
	for {
		if frame, more := frames.Next(); frame.Function == marker || !more {
			return frame.Function == marker
		}
	}
}
