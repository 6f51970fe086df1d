package muster

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"sort"
	"strings"
	"time"
)

const (
	stepBackoff            = time.Second // the pause after a step's first failure; it doubles each time
	maxStepBackoff         = time.Hour
	backoffErrorCharacters = 256  // many steps may fail at once, and park in one request
	stepNameCharacters     = 1024 // the cluster's limit for a record
	writeNotes             = 16   // the most in one write: each may hold a long message
	noRoomDelay            = 5 * time.Second
	replayPatience         = time.Second // for the other branches of a replay to catch up
	writeRetryPause        = 250 * time.Millisecond
	stepsMark              = "muster.step:muster.steps#0" // tells the cluster that a checkpoint has steps
	recognizeErrors        = "test the error with errors.Is or errors.As"
)

// jobSteps has the steps and waits of one run. It follows "What a library does" in
// scripts/spec/workflows.md.
//
// Steps go to the checkpoint until the job needs records. Once the handler has used a wait or
// Attempts, a step returns its value, the application's error or CANCELLED, or its goroutine exits.
// History alone must not do that: a handler with only plain steps expects an error.
type jobSteps struct {
	job        *Job
	run        *jobRun
	hasHandler bool // a job from Take has none, so it cannot park

	// The job's mutex guards these.
	passed      []string                   // keys in the checkpoint that this run has passed
	decoded     map[string]json.RawMessage // the steps in decodedFrom
	decodedFrom []byte                     // a copy of the checkpoint, which a handler may change

	// The run's mutex guards the fields below.
	calls            stepCalls
	records          stepRecords
	recording        bool
	workflow         bool    // whether an interrupted step exits its goroutine
	replaysUntil     *string // the name in the latest record, until this run gets there
	hasRunStep       bool
	owesCancellation bool
	cancelling       []string // the steps and waits that get the owed cancellation
	cancelled        bool
	interrupted      error // set while the latest call returned CANCELLED after a step had failed
}

func newJobSteps(job *Job) *jobSteps {
	s := &jobSteps{job: job, run: job.state, calls: newStepCalls()}
	s.readCheckpointNotes()
	return s
}

func (s *jobSteps) readCheckpointNotes() {
	if !strings.Contains(string(s.job.Checkpoint), numberedStep) {
		return
	}
	saved, _ := As[map[string]json.RawMessage](s.job.Checkpoint, nil)
	for key, value := range saved {
		if isNote(recordName(key)) {
			s.calls.notes.add(recordName(key), stepNote{value: value, precedesWait: s.records.waitsEnd > 0, inCheckpoint: true})
		}
	}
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
		s.readCheckpointNotes()
		next := nextStepWork(records)
		for _, record := range s.records.notes {
			note := stepNote{value: record.Value, precedesWait: record.Index < s.records.waitsEnd, nextWork: next[record]}
			s.calls.notes.add(record.Name, note)
		}
		s.cancelled = workflow.Cancelled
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
	call, main, err := s.recall(name, "step")
	if err != nil {
		return nil, err
	}
	switch {
	case main == nil:
		if value, err = s.pass(call.key); err != nil {
			return nil, err
		}
	case main.Error != nil:
		err = main.Error
	case main.Value == nil:
		value = json.RawMessage("null")
	default:
		value = main.Value
	}
	if value != nil { // It may belong to a later call with this name.
		s.warnIfReplaced(call)
	}
	if value != nil || err != nil {
		if call.scope.outer != nil { // An earlier version may have saved it without a note.
			if err := s.saveNotesOrRefuse(); err != nil {
				return nil, err
			}
		}
		s.run.update(func() { call.scope.returned(call, err) })
		return value, err
	}
	if err := s.checkPath(); err != nil {
		return nil, err
	}
	backoffs := s.records.backoffs[call.recorded]
	var pause Fields
	if len(backoffs) > 0 {
		last := backoffs[len(backoffs)-1]
		if outcomes, _ := s.records.outcomesOf(last); outcomes == nil {
			pause = Fields{"type": "recorded", "index": last.Index}
		}
	}
	if s.holds(func() bool {
		handlesFailure := call.followsFailure || len(backoffs) > 0 && len(call.scope.failures) > 0
		// Before the end of the replay, this step has failed in an earlier run, which carried on.
		isDue := pause != nil || s.replaysUntil == nil
		return s.owesCancellation && isDue && !handlesFailure && call.scope.outer == nil
	}) {
		return nil, s.cancel(call, "step")
	}
	s.run.busy(func() Fields {
		if pause != nil {
			return pause
		}
		var saved *savedError
		counts := false
		defer s.run.update(func() {
			if !counts {
				s.calls.failures.save(call, err, saved)
			} else if pause == nil {
				call.scope.returned(call, err)
			}
		})
		value, pause, err = s.attempt(call, len(backoffs)+1, options, action)
		if counts = err == nil || options.Attempts > 0; !counts {
			failure := saveError(err)
			saved = &failure
		}
		return pause
	})
	if err == nil {
		s.warnIfReplaced(call)
	}
	return value, err
}

// attempt runs a step's action, and stores its outcome or returns the pause before its next attempt.
func (s *jobSteps) attempt(call *stepCall, attempt int, options StepOptions, action func() (any, error)) (value json.RawMessage, pause Fields, err error) {
	if err := s.saveNotesOrRefuse(); err != nil {
		return nil, nil, err
	}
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
	var returned any
	scope := newStepScope(call)
	s.inScope(scope, func() { returned, err = action() })
	if err != nil {
		s.run.update(func() { s.calls.failures.retract(scope, err, false) })
	}
	record := Fields{"type": "step", "name": call.recorded, "durationMs": time.Since(startedAt).Milliseconds()}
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
		if value, err = s.save(call.key, returned); value != nil || err != nil {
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
		failure := saveError(err).stepError()
		record["error"], err = failure, failure
	}
	s.job.mutex.Lock()
	defer s.job.mutex.Unlock()
	if refusal := s.append(record); refusal != nil {
		return nil, nil, s.refuse(refusal)
	}
	return value, nil, err
}

// divergence returns the failure of a handler that has left its earlier path after a replayed error, as
// when it compared the copy with ==. From the next attempt on, that step runs again instead.
func (s *jobSteps) divergence() error {
	var call *stepCall
	isFollowed := func() bool { call = s.calls.divergence.unfollowed(false); return call == nil }
	if s.holds(isFollowed) {
		return nil
	}
	patience, stop := context.WithTimeout(s.run.live, replayPatience)
	defer stop()
	if s.run.waitUntil(patience, isFollowed); call == nil {
		return nil
	}
	return s.leftPathAfter(call)
}

// parkedDivergence is divergence for a run that is about to park, so that no branch can catch up.
func (s *jobSteps) parkedDivergence() error {
	var call *stepCall
	if s.run.update(func() { call = s.calls.divergence.unfollowed(true) }); call != nil {
		return s.leftPathAfter(call)
	}
	return nil
}

func (s *jobSteps) leftPathAfter(call *stepCall) error {
	s.run.update(func() { s.calls.divergence.rerun(call) })
	if err := s.saveNotes(); err != nil {
		s.job.consumer.OnError(err)
	}
	return fmt.Errorf("muster: the replay took another path after the saved error of step %q, so that step "+
		"will run again: %s", call.name, recognizeErrors)
}

func (s *jobSteps) warnIfReplaced(call *stepCall) {
	if s.holds(func() bool { return s.calls.divergence.claimWarning(call) }) {
		s.job.consumer.OnError(&Error{Code: "BAD_REQUEST", Message: fmt.Sprintf("Step %q of job %s in queue %s has "+
			"succeeded, but an earlier run caught its error and did other work. Check whether work was done twice. "+
			"The handler did not recognize the saved error: %s", call.name, s.job.ID, s.job.Queue, recognizeErrors)})
	}
}

// checkPath ends a run that has diverged, before it begins anything new.
func (s *jobSteps) checkPath() error {
	err := s.divergence()
	if err == nil {
		return nil
	}
	if s.isWorkflow() {
		s.run.exit(runEnding{failure: err})
	}
	s.run.update(func() { s.run.refusal = err })
	return err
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
	call, main, err := s.recall(name, wait["type"].(string))
	if err != nil {
		return nil, err
	}
	isOwed := s.holds(func() bool { return s.owesCancellation })
	if main != nil {
		if outcomes, hasLate := s.records.outcomesOf(main); outcomes != nil && !(isOwed && hasLate) {
			if main.Type != "sleep" {
				s.run.update(func() { call.scope.waited(call) })
			}
			return outcomes, nil
		}
	}
	if err := s.checkPath(); err != nil {
		return nil, err
	}
	if isOwed {
		return nil, s.cancel(call, wait["type"].(string))
	}
	s.run.busy(func() Fields {
		s.run.exitUnlessLive()
		switch {
		case main != nil:
			return Fields{"type": "recorded", "index": main.Index}
		case wait["type"] == "children":
			return Fields{"type": "recorded", "index": s.spawn(call.recorded, wait["jobs"])}
		}
		return wait.with(Fields{"name": call.recorded})
	})
	panic("muster: a blocked wait returned")
}

func (s *jobSteps) prepareWait(name string) error {
	if !s.hasHandler {
		return fmt.Errorf("muster: %q cannot wait: only a job in Work can", name)
	}
	if outer := s.scope().outer; outer != nil {
		return fmt.Errorf("muster: a step cannot wait: move %q out of %q", name, outer.name)
	}
	s.run.update(func() { s.recording, s.workflow = true, true })
	return nil
}

// recall numbers the next step or wait with that name, and returns its record too.
func (s *jobSteps) recall(name, kind string) (call *stepCall, main *StepRecord, err error) {
	if s.isWorkflow() {
		s.run.exitIfOver()
	}
	s.run.update(func() {
		if call = s.calls.begin(name); kind == "step" {
			s.interrupted = nil
			if err = s.calls.failures.replay(call); err != nil {
				return
			}
		}
		recorded := call.recorded
		if s.replaysUntil != nil && *s.replaysUntil == recorded {
			s.replaysUntil = nil
		}
		if main = s.records.main[recorded]; s.records.cancelled[recorded] {
			err = s.cancellation(call, kind)
		}
	})
	if err == nil && main != nil && main.Type != kind {
		s.run.exit(runEnding{failure: fmt.Errorf("%q is recorded as %s, not as %s: rename it", main.Name, main.Type, kind)})
	}
	return call, main, err
}

// cancel returns the owed cancellation, in all branches together.
func (s *jobSteps) cancel(call *stepCall, kind string) (err error) {
	s.run.busy(func() Fields {
		s.run.update(func() { s.cancelling = append(s.cancelling, call.recorded) })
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
	s.run.update(func() { err = s.cancellation(call, kind) })
	return err
}

// cancellation needs the run's mutex.
func (s *jobSteps) cancellation(call *stepCall, kind string) error {
	s.interrupted = nil
	for _, failure := range s.calls.root.failures {
		// A wait after the failure of a step without Attempts usually follows an optional step.
		if kind == "step" || failure.note == "" {
			s.interrupted = &Error{Code: "CANCELLED", Message: fmt.Sprintf("Cancelled at %q after step %q had failed, so "+
				"compensation may be unfinished; to continue it: muster queue retry %s %s --from %s",
				call.recorded, failure.call.recorded, s.job.Queue, s.job.ID, call.recorded)}
		}
	}
	return &Error{Code: "CANCELLED", Message: "The job was cancelled"}
}

// unfinishedCompensation returns the error of a handler that ends with CANCELLED, unless that is its proper end.
func (s *jobSteps) unfinishedCompensation() (err error) {
	s.run.update(func() { err = s.interrupted })
	return err
}

func (s *jobSteps) scope() (scope *stepScope) {
	s.run.update(func() { scope = s.calls.branches.scope() })
	return scope
}

// inScope makes the steps that work calls in this goroutine belong to scope.
func (s *jobSteps) inScope(scope *stepScope, work func()) {
	id := goroutineID()
	var outer *stepScope
	s.run.update(func() { outer, s.calls.branches.scopes[id] = s.calls.branches.scopes[id], scope })
	defer s.run.update(func() {
		if s.calls.branches.scopes[id] = outer; outer == nil {
			delete(s.calls.branches.scopes, id)
		}
	})
	work()
}

// retractFailures lets the next attempt retry the steps that this one has failed on.
func (s *jobSteps) retractFailures(err error) {
	s.run.update(func() {
		switch {
		case s.run.ending != nil:
			s.calls.notes.unsaved = map[string]any{}
		case !s.cancelled:
			s.calls.failures.retract(s.calls.root, err, s.replaysUntil != nil)
		case s.interrupted == nil:
			s.calls.failures.retractLatest(s.calls.root)
		}
	})
	// If this is lost, the next attempt fails in the same way and tries again.
	if err := s.saveNotes(); err != nil {
		s.job.consumer.OnError(err)
	}
}

func (s *jobSteps) saveNotesOrRefuse() error {
	if err := s.saveNotes(); err != nil {
		return s.refuse(err)
	}
	return nil
}

// saveNotes stores the new notes. After an abort there are none to keep: it may have caused a failure.
func (s *jobSteps) saveNotes() error {
	if s.holds(func() bool { return len(s.calls.notes.unsaved) == 0 }) {
		return nil
	}
	s.job.mutex.Lock()
	defer s.job.mutex.Unlock()
	var notes map[string]any
	s.run.update(func() { notes, s.calls.notes.unsaved = s.calls.notes.unsaved, map[string]any{} })
	if s.job.settled || s.run.live.Err() != nil || s.run.refused() != nil {
		return nil
	}
	var keys []string
	for name := range notes {
		keys = append(keys, numberedStep+name)
	}
	sort.Strings(keys)
	steps, err := s.edited()
	if err != nil {
		return err
	}
	var records []Fields
	for _, key := range keys {
		note := notes[recordName(key)]
		if steps[key], _ = json.Marshal(note); note == nil {
			delete(steps, key)
		}
		records = append(records, Fields{"type": "step", "name": recordName(key), "value": note})
	}
	if !s.isRecording() {
		if isSaved, err := s.saveCheckpoint(steps, keys...); isSaved || err != nil {
			return err
		}
	}
	for ; len(records) > writeNotes && err == nil; records = records[writeNotes:] {
		err = s.append(records[:writeNotes]...)
	}
	if err != nil {
		return err
	}
	return s.append(records...)
}

// saved returns the steps in the checkpoint. The caller holds the job's mutex.
func (s *jobSteps) saved() (map[string]json.RawMessage, error) {
	if s.job.Checkpoint == nil || string(s.job.Checkpoint) == "null" {
		return map[string]json.RawMessage{}, nil
	}
	if s.decoded != nil && bytes.Equal(s.job.Checkpoint, s.decodedFrom) {
		return s.decoded, nil
	}
	steps, err := As[map[string]json.RawMessage](s.job.Checkpoint, nil)
	if err == nil {
		s.remember(steps)
	} else if s.isRecording() {
		return map[string]json.RawMessage{}, nil
	}
	return steps, err
}

// edited is saved for a caller that changes the steps.
func (s *jobSteps) edited() (map[string]json.RawMessage, error) {
	steps, err := s.saved()
	s.decoded = nil
	return steps, err
}

// remember notes that the checkpoint has these steps, so that no step decodes all the others.
func (s *jobSteps) remember(steps map[string]json.RawMessage) {
	s.decoded, s.decodedFrom = steps, append(s.decodedFrom[:0], s.job.Checkpoint...)
}

// pass returns a step's value if the checkpoint has it.
func (s *jobSteps) pass(key string) (json.RawMessage, error) {
	s.job.mutex.Lock()
	defer s.job.mutex.Unlock()
	steps, err := s.saved()
	if steps[key] != nil {
		s.passed = append(s.passed, key)
	}
	return append(json.RawMessage(nil), steps[key]...), err
}

// save stores a step in the checkpoint. It returns neither value nor error if a record is needed.
func (s *jobSteps) save(key string, value any) (json.RawMessage, error) {
	if s.isRecording() {
		return nil, nil
	}
	s.job.mutex.Lock()
	defer s.job.mutex.Unlock()
	steps, err := s.edited()
	if err != nil {
		return nil, err
	}
	if steps[key], err = marshal(value); err != nil {
		return nil, s.job.refused("checkpoint", err)
	}
	if s.hasHandler { // A job from Take cannot learn of its cancellation, and so cannot compensate.
		steps[stepsMark] = json.RawMessage("true")
	}
	if isSaved, err := s.saveCheckpoint(steps, key); !isSaved {
		return nil, err
	}
	return append(json.RawMessage(nil), steps[key]...), nil
}

// saveCheckpoint returns false without an error if records are needed. It needs the job's mutex.
func (s *jobSteps) saveCheckpoint(steps map[string]json.RawMessage, added ...string) (bool, error) {
	checkpoint := make(Fields, len(steps))
	for key, value := range steps {
		checkpoint[key] = encoded(value)
	}
	err := s.job.save("checkpoint", checkpoint)
	if err == nil {
		s.remember(steps)
		s.passed = append(s.passed, added...)
		return true, nil
	}
	if err != s.job.unstorable {
		s.run.update(func() { s.run.refusal = err })
	}
	if Code(err) != "TOO_LARGE" || !s.hasHandler {
		return false, err
	}
	s.run.update(func() { s.recording = true })
	return false, nil
}

// append stores records, after moving the steps that this run has passed out of the checkpoint. The
// caller holds the job's mutex.
func (s *jobSteps) append(records ...Fields) error {
	s.run.update(func() {
		s.passed, s.calls.notes.used = append(s.calls.notes.used, s.passed...), nil
	})
	for len(s.passed) > 0 {
		rest, _ := s.edited()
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
		delete(rest, stepsMark)
		checkpoint, err := marshal(rest)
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
	s.exitOnError("step", s.saveNotes())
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
		if !refusal.Retryable || !sleep(s.run.live, writeRetryPause) {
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
	}
	return runEnding{failure: err}
}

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
