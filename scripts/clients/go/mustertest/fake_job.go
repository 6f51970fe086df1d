package mustertest

import (
	"encoding/json"
	"fmt"
	"math"
	"regexp"
	"sort"
	"strings"
	"sync"
	"time"
	"unicode/utf16"

	"muster"
)

const (
	maxRuns = 1000       // each replays all earlier ones, so an endless workflow must be stopped early
	dayMs   = 86_400_000 // the longest lease and run timeout
	never   = math.MaxInt64

	takePause = time.Millisecond // while children run; then the consumer asks again

	// The defaults of a queue.
	defaultAttempts = 5
	backoffMs       = 1000
	maxBackoffMs    = 3_600_000

	// The cluster's limits.
	maxSteps             = 10_000
	recordBytes          = 33_554_432
	recordOverheadBytes  = 64
	maxChildren          = 1000
	stepBytes            = 524_288
	resultBytes          = 65_536
	progressBytes        = 1024
	stepNameCharacters   = 1024
	signalNameCharacters = 64
)

var queueName = regexp.MustCompile(`^[A-Za-z0-9][\w.:-]{0,127}$`)

// A queueRequest is also one of its own settlements or writes.
type queueRequest struct {
	Op, Queue, Token, Name, Action, Error string
	Settle, Writes                        []queueRequest
	Steps, Waits                          []record
	Log                                   []string
	Jobs                                  []Enqueued
	Result, Checkpoint, Progress          json.RawMessage
	DelayMs                               int64
	Then                                  struct {
		Keys []KeyWrite
		Jobs []Enqueued
	}
}

// A record is a step, a wait or an outcome. A wait that is to be recorded has Ms or TimeoutMs.
type record struct {
	muster.StepRecord
	Ms, TimeoutMs *int64
}

type arrival struct {
	name  string
	value json.RawMessage
	at    int64
}

// A fakeJob is a queue engine with one job, which keeps history. It follows
// docs/reference/queue-protocol.md, except that time jumps to whatever ends the next wait.
type fakeJob struct {
	scenario Scenario
	member   *fakeMember
	ended    chan struct{}

	mutex                    sync.Mutex // guards the fields below
	run                      JobRun
	stuck                    string // why it cannot go on
	body, checkpoint         json.RawMessage
	mailbox                  []arrival // by time
	records                  []*record // by index; nil for an outcome that has not arrived
	parked                   []*record // the waits that it is parked on
	children                 map[int]Enqueued
	steps, bytes             int
	now                      int64
	running, over, cancelled bool
}

// answer answers a consumer's request. A take after the end of the job gets no answer.
func (j *fakeJob) answer(m fakeMessage) (any, error) {
	r, err := muster.As[queueRequest](m.Body, nil)
	if err != nil || r.Op == "heartbeat" || r.Op == "open" || r.Op == "close" {
		return muster.Fields{"consumer": "consumer", "leaseMs": dayMs}, err
	}
	if len(r.Settle) > 0 { // A take that settles does not wait, so it may deliver nothing.
		r.Op = "settle"
	}
	if r.Op != "take" {
		j.mutex.Lock()
	} else if !j.mutex.TryLock() {
		time.Sleep(takePause)
		return muster.Fields{}, nil
	}
	defer j.mutex.Unlock()
	if r.Op == "take" {
		if j.over {
			return nil, errNoAnswer
		}
		return muster.Fields{"jobs": j.deliver(), "cursor": j.run.Runs, "runTimeoutMs": dayMs}, nil
	}
	op := r.Op
	for _, part := range append(r.Settle, r.Writes...) {
		r = part
	}
	if !j.running || r.Token != fmt.Sprint(j.run.Runs) {
		return nil, &muster.Error{Code: "NOT_HELD", Message: "The job is no longer held"}
	}
	if err = r.check(); err != nil {
		return nil, err
	}
	index := 0
	switch op {
	case "settle":
		err = j.settle(r)
	case "complete":
		j.run.Keys = append(j.run.Keys, r.Then.Keys...)
		j.member.enqueue("", r.Then.Jobs)
		r.Action = "done"
		err = j.settle(r)
	case "spawn":
		index, err = j.spawn(r)
	default:
		err = j.write(r)
	}
	return muster.Fields{"index": index, "cursor": j.run.Runs}, err
}

func (r queueRequest) check() (err error) {
	size := func(field string, bytes, limit int) {
		if bytes > limit {
			err = &muster.Error{Code: "TOO_LARGE", Message: fmt.Sprintf("%q has %d bytes; the limit is %d", field, bytes, limit)}
		}
	}
	count := func(field, unit string, count, limit int) {
		if count > limit {
			err = badRequest(fmt.Sprintf("%q must have at most %d %s", field, limit, unit))
		}
	}
	text := func(field, text string, limit int) {
		count(field, "characters", len(utf16.Encode([]rune(text))), limit)
	}
	bodies := 0
	for _, job := range r.Jobs {
		bodies += len(job.Body)
	}
	size("result", len(r.Result), resultBytes)
	size("checkpoint", len(r.Checkpoint), resultBytes)
	size("progress", len(r.Progress), progressBytes)
	for _, job := range append(r.Then.Jobs, r.Jobs...) {
		size("body", len(job.Body), stepBytes)
		if job.Queue == "" {
			job.Queue = r.Queue
		}
		if !queueName.MatchString(job.Queue) {
			err = badRequest(fmt.Sprintf("%q is not a valid queue name", job.Queue))
		} else if job.Priority < 0 || job.Priority > 9 {
			err = badRequest(`"priority" must be an integer from 0 to 9`)
		}
	}
	if r.Op == "spawn" {
		size("jobs", bodies, stepBytes)
	}
	count("jobs", "items", len(r.Jobs), maxChildren)
	text("name", r.Name, stepNameCharacters)
	for _, each := range append(r.Steps, r.Waits...) {
		size("value", len(each.Value), stepBytes)
		text("name", each.Name, stepNameCharacters)
		text("signal", each.Signal, signalNameCharacters)
	}
	return err
}

func badRequest(message string) error {
	return &muster.Error{Code: "BAD_REQUEST", Message: message}
}

func (j *fakeJob) deliver() []muster.Fields {
	if j.running || j.parked != nil {
		return nil
	}
	if j.run.Runs == maxRuns {
		j.giveUp(fmt.Sprintf("The job has not ended after %d runs", maxRuns))
		return nil
	}
	j.running = true
	j.run.Runs++
	records := []muster.Fields{}
	for _, r := range j.records {
		if r != nil {
			records = append(records, r.fields())
		}
	}
	delivery := muster.Fields{"id": "job", "token": fmt.Sprint(j.run.Runs), "attempt": len(j.run.Errors) + 1,
		"body": j.body, "key": j.scenario.Key, "group": j.scenario.Group,
		"workflow": muster.Fields{"records": records, "cancelled": j.cancelled}}
	if j.checkpoint != nil {
		delivery["checkpoint"] = j.checkpoint
	}
	return []muster.Fields{delivery}
}

// fields has what a consumer reads of a record.
func (r *record) fields() muster.Fields {
	fields := muster.Fields{"index": r.Index, "type": r.Type, "name": r.Name, "value": r.Value, "error": r.Error}
	if r.Type == "children" || r.Type == "child" {
		fields["jobs"], fields["id"], fields["state"], fields["late"] = r.Jobs, r.ID, r.State, r.Late
	}
	if r.Result != nil {
		fields["result"] = r.Result
	}
	return fields
}

func (j *fakeJob) write(r queueRequest) error {
	if r.Checkpoint != nil {
		j.checkpoint = r.Checkpoint
	}
	for _, step := range r.Steps {
		if _, err := j.append(step, 0); err != nil {
			return err
		}
		if step.Type == "step" && !strings.HasSuffix(step.Name, "#0") { // Those are the library's notes.
			run := StepRun{Name: step.Name, Value: step.Value, Attempts: step.Attempts}
			if step.Error != nil {
				run.Error = step.Error.Message
			}
			if run.Attempts == 0 {
				run.Attempts = 1
			}
			j.run.Steps = append(j.run.Steps, run)
		}
	}
	j.run.Log = append(j.run.Log, r.Log...)
	return nil
}

func (j *fakeJob) settle(r queueRequest) error {
	if r.Action == "fail" || r.Action == "dead" {
		j.run.Errors = append(j.run.Errors, r.Error)
	}
	switch failures := len(j.run.Errors); {
	case r.Action == "done" && j.has("cancelled"), r.Action == "dead" && j.cancelled:
		j.finish("cancelled")
	case r.Action == "done":
		j.run.Result = r.Result
		j.finish("done")
	case r.Action == "park":
		if err := j.park(r.Waits); err != nil {
			return err
		}
	case r.Action == "release":
		j.now += r.DelayMs
	case r.Action == "dead" || failures >= j.scenario.Attempts:
		j.finish("dead")
	default:
		j.now += int64(math.Min(math.Ldexp(backoffMs, failures-1), maxBackoffMs))
	}
	j.running = false
	return nil
}

func (j *fakeJob) finish(state string) {
	j.run.State, j.run.Elapsed, j.over = state, time.Duration(j.now)*time.Millisecond, true
	if j.stuck == "" {
		j.stuck = j.misspelling()
	}
	close(j.ended)
}

// misspelling reports a name in the scenario that had no effect, so that the test checks less than it says.
func (j *fakeJob) misspelling() string {
	supplied, awaited, unmet := map[string]bool{}, map[string]bool{}, ""
	for _, signal := range j.scenario.Signals {
		supplied[signal.Name] = true
	}
	for _, r := range j.records {
		if r != nil && r.Type == "wait" {
			if awaited[r.Signal] = true; !supplied[r.Signal] && unmet == "" {
				unmet = r.Signal
			}
		}
	}
	for _, signal := range j.scenario.Signals {
		if unmet != "" && !awaited[signal.Name] {
			return fmt.Sprintf("The test supplied the signal %q, but the job waited for %q", signal.Name, unmet)
		}
	}
	if j.scenario.CancelAt == "" || j.cancelled {
		return ""
	}
	return fmt.Sprintf("The job ended as %q without parking on %q to be cancelled", j.run.State, j.scenario.CancelAt)
}

func (j *fakeJob) giveUp(reason string) {
	j.stuck = reason
	j.finish("")
}

func (j *fakeJob) has(kind string) bool {
	for _, r := range j.records {
		if r != nil && r.Type == kind {
			return true
		}
	}
	return false
}

// append appends a step or wait, leaves room for its outcomes, and returns its index.
func (j *fakeJob) append(r record, outcomes int) (int, error) {
	data, _ := json.Marshal(r.fields())
	bytes := j.bytes + len(data) + recordOverheadBytes
	if j.steps == maxSteps {
		return 0, overLimit(maxSteps, "steps and waits")
	}
	if bytes > recordBytes {
		return 0, overLimit(recordBytes, "bytes of records")
	}
	r.Index, r.At = len(j.records), j.now
	j.steps, j.bytes = j.steps+1, bytes
	j.records = append(append(j.records, &r), make([]*record, outcomes)...)
	return r.Index, nil
}

func overLimit(limit int, unit string) error {
	return &muster.Error{Code: "TOO_LARGE", Message: fmt.Sprintf("A job may have at most %d %s", limit, unit)}
}

func (j *fakeJob) store(index int, outcome muster.StepRecord) {
	outcome.Index = index
	j.records[index] = &record{StepRecord: outcome}
}

func (j *fakeJob) spawn(r queueRequest) (int, error) {
	for _, child := range r.Jobs {
		if child.Key != "" && child.Key == j.scenario.Key && child.Queue == r.Queue {
			return 0, badRequest("A child with its parent's queue and key would never run")
		}
	}
	wait := muster.StepRecord{Type: "children", Name: r.Name, Jobs: make([]muster.JobReference, len(r.Jobs))}
	index, err := j.append(record{StepRecord: wait}, len(r.Jobs))
	if err != nil {
		return 0, err
	}
	for at, child := range r.Jobs {
		j.children[index+1+at] = child
	}
	j.run.Children = append(j.run.Children, r.Jobs...)
	return index, nil
}

func (j *fakeJob) park(waits []record) (err error) {
	parked, cancels := make([]*record, len(waits)), false
	for at, wait := range waits {
		if wait.Type != "recorded" {
			if wait.Index, err = j.begin(wait); err != nil {
				return err
			}
		}
		parked[at] = j.records[wait.Index]
		cancels = cancels || j.scenario.CancelAt != "" && parked[at].Name == j.scenario.CancelAt
	}
	if cancels && !j.cancelled {
		j.cancel()
		return nil
	}
	j.parked = parked
	go j.wake() // Children may take longer than a consumer waits for a reply.
	return nil
}

func (j *fakeJob) wake() {
	j.mutex.Lock()
	defer j.mutex.Unlock()
	j.runChildren()
	next, needs := int64(never), []string{}
	for _, wait := range j.parked {
		if end := j.endOf(wait); end < next {
			next = end
		} else if child, ok := j.childOf(wait); ok {
			needs = append(needs, fmt.Sprintf("children in the queue %q", child.Queue))
		} else {
			needs = append(needs, fmt.Sprintf("the signal %q", wait.Signal))
		}
	}
	if next == never {
		j.giveUp("The job waits for " + strings.Join(needs, " and ") + ", which the test did not supply")
		return
	}
	if next > j.now {
		j.now = next
	}
	for _, wait := range j.parked {
		j.resolve(wait)
	}
	j.parked = nil
}

// begin records a new wait, and returns its index.
func (j *fakeJob) begin(wait record) (int, error) {
	wait.Until = never
	for _, ms := range []*int64{wait.Ms, wait.TimeoutMs} {
		if ms != nil {
			wait.Until = j.now + *ms
		}
	}
	index, err := j.append(wait, 1)
	if err == nil && wait.Type == "sleep" {
		j.run.Sleeps = append(j.run.Sleeps, Sleep{wait.Name, time.Duration(*wait.Ms) * time.Millisecond})
	}
	return index, err
}

func (j *fakeJob) cancel() {
	j.cancelled = true
	for index := range j.children {
		j.endChild(index, muster.StepRecord{State: "cancelled", Late: true})
	}
}

func (j *fakeJob) runChildren() {
	var indexes []int
	for index, child := range j.children {
		if _, ok := j.scenario.Children[child.Queue]; ok {
			indexes = append(indexes, index)
		}
	}
	sort.Ints(indexes)
	for _, index := range indexes {
		result, err := j.scenario.Children.outcome(j.children[index].Queue, j.children[index].Body)
		if err != nil {
			j.endChild(index, muster.StepRecord{State: "dead", Error: &muster.StepError{Message: err.Error()}})
		} else {
			j.endChild(index, muster.StepRecord{State: "done", Result: result})
		}
	}
}

func (j *fakeJob) endChild(index int, outcome muster.StepRecord) {
	outcome.Type, outcome.ID = "child", fmt.Sprint("child-", index)
	j.store(index, outcome)
	delete(j.children, index)
}

// signalFor returns the position in the mailbox of the signal that a wait will consume, or -1.
func (j *fakeJob) signalFor(wait *record) int {
	for at, signal := range j.mailbox {
		if wait.Type == "wait" && signal.name == wait.Signal && (signal.at < wait.Until || signal.at <= wait.At) {
			return at
		}
	}
	return -1
}

// childOf returns a child of a wait that has no outcome.
func (j *fakeJob) childOf(wait *record) (Enqueued, bool) {
	for at := range wait.Jobs {
		if child, ok := j.children[wait.Index+1+at]; ok {
			return child, true
		}
	}
	return Enqueued{}, false
}

// endOf returns when a wait is over, if nothing else happens.
func (j *fakeJob) endOf(wait *record) int64 {
	if _, ok := j.childOf(wait); ok {
		return never
	}
	if j.records[wait.Index+1] != nil {
		return 0
	}
	if at := j.signalFor(wait); at >= 0 {
		return j.mailbox[at].at
	}
	return wait.Until
}

func (j *fakeJob) resolve(wait *record) {
	index := wait.Index + 1
	if j.records[index] != nil || j.endOf(wait) > j.now {
		return
	}
	if at := j.signalFor(wait); at >= 0 {
		j.store(index, muster.StepRecord{Type: "signal", Value: j.mailbox[at].value})
		j.mailbox = append(j.mailbox[:at], j.mailbox[at+1:]...)
		return
	}
	j.store(index, muster.StepRecord{Type: "elapsed"})
	if wait.Type == "wait" {
		j.run.Timeouts = append(j.run.Timeouts, wait.Name)
	}
}
