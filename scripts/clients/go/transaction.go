package muster

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"sync"
	"time"
)

const (
	decisionTimeout    = 30 * time.Second // for the reply to a commit
	txReasonCharacters = 500              // what the cluster keeps of the reason for an abort
)

// TxOptions say how a distributed transaction runs. All fields are optional.
type TxOptions struct {
	Timeout       time.Duration // it aborts unless it is decided by then; 30 s by default
	IdempotencyID string        // of one owner's transactions with this id, one commits in 10 minutes
}

// Committed describes a committed distributed transaction.
type Committed struct {
	ID        string
	Finished  bool // every database shows the commit already
	Duplicate bool // it committed earlier, so its function did not run
}

// A Tx is an open distributed transaction. Key and job operations are buffered, and applied with
// the decision; one that cannot be encoded aborts the transaction. Goroutines may share it.
type Tx struct {
	ID    string
	Token string // the "tx" option of its calls: whoever has it can add work

	client       *Client
	traceparent  string
	calls        callTracker
	mutex        sync.Mutex // guards effects
	effects      map[string][]json.RawMessage
	joining      sync.Mutex // guards branch
	branch       *branch    // set by Join
	settleBranch func()
	isHazard     bool
}

type txReply struct {
	ID, Tx, Outcome  string
	Finished, Hazard bool
	Reason           Error
}

// Transact runs work in a distributed transaction, which commits if work returns nil. The error is
// that of work, TX_ABORTED or TX_UNKNOWN. After any error but TX_UNKNOWN, nothing was committed.
func (c *Client) Transact(ctx context.Context, options TxOptions, work func(*Tx) error) (Committed, error) {
	call, _ := ctx.Value(callKey{}).(servedCall)
	tx := &Tx{client: c, traceparent: call.traceparent, effects: map[string][]json.RawMessage{}}
	s := c.session()
	begin := withoutZero(Fields{"op": "begin", "timeoutMs": options.Timeout, "idempotencyId": options.IdempotencyID})
	s.endedTransactions.Range(func(id, _ any) bool {
		_, isOurs := s.endedTransactions.LoadAndDelete(id)
		begin["acknowledged"] = []any{id}
		return !isOurs
	})
	reply, err := tx.ask(ctx, s, stateTimeout, inMilliseconds(begin))
	if err != nil || reply.Tx == "" {
		return Committed{reply.ID, reply.Finished, err == nil}, err
	}
	tx.ID, tx.Token = reply.ID, reply.Tx
	defer func() { tx.settleBranch() }()
	if err := tx.run(s, work); err != nil {
		return Committed{}, err
	}
	reply, err = tx.ask(ctx, s, decisionTimeout, Fields{"op": "commit", "id": tx.ID, "effects": tx.effects})
	if err != nil {
		reply, err = tx.abort(s, err)
	}
	if err != nil || reply.Outcome == "unknown" {
		return Committed{}, &Error{Code: "TX_UNKNOWN", cause: err,
			Message: "Transaction " + tx.ID + " may or may not have committed: see muster tx show " + tx.ID,
			Details: map[string]any{"outcome": "unknown", "transaction": tx.ID}}
	}
	s.endedTransactions.Store(tx.ID, nil)
	if reply.Outcome != "committed" {
		return Committed{}, tx.aborted(reply.Reason.Code, reply.Reason.Message)
	}
	tx.isHazard = reply.Hazard
	return Committed{ID: tx.ID, Finished: reply.Finished}, nil
}

// IsHazard reports, after Transact, whether a database is known to have lost its branch.
func (tx *Tx) IsHazard() bool { return tx.isHazard }

// Call is like Client.Call. If a call starts and fails, the transaction cannot commit.
func (tx *Tx) Call(
	ctx context.Context, service string, body any, options ...Fields,
) (reply json.RawMessage, err error) {
	defaults := Fields(withoutZero(Fields{"tx": tx.Token, "traceparent": tx.traceparent}))
	err = tx.calls.track(service, func() error {
		reply, err = tx.client.Call(ctx, service, body, defaults.with(options...))
		return err
	})
	return reply, err
}

// If commits only if the condition on a key holds at the decision.
func (tx *Tx) If(condition Condition) { tx.add("if", Fields(condition)) }

// Put writes a key.
func (tx *Tx) Put(key string, value any) { tx.add("keys", Fields(OpPut(key, value))) }

// Delete deletes a key.
func (tx *Tx) Delete(key string) { tx.add("keys", Fields(OpDelete(key))) }

// Enqueue enqueues a job.
func (tx *Tx) Enqueue(queue string, job NewJob) {
	job.Queue = queue
	tx.add("jobs", jobFields([]NewJob{job}, nil)[0])
}

// Done marks a job done, and commits only if this delivery still holds it.
func (tx *Tx) Done(job *Job, result any) {
	tx.add("done", Fields{"queue": job.Queue, "token": job.Token, "result": job.sendable("job", result)})
}

func (tx *Tx) add(kind string, operation Fields) {
	err := tx.calls.track(kind, func() error {
		data, err := encode(operation)
		tx.mutex.Lock()
		defer tx.mutex.Unlock()
		tx.effects[kind] = append(tx.effects[kind], data)
		return err
	})
	if errors.Is(err, errTransactionEnded) {
		panic("muster: a Tx was used after its function returned")
	}
}

// run aborts the transaction unless work leaves it fit to commit.
func (tx *Tx) run(s *session, work func(*Tx) error) (err error) {
	err = errors.New("its function panicked")
	defer func() {
		if objection := tx.calls.close(); err == nil && objection != "" {
			err = tx.aborted("CALL_FAILED", objection)
		}
		tx.settleBranch = tx.leaveBranch()
		if err != nil {
			_, _ = tx.abort(s, err) // Should this fail too, the timeout aborts it.
			s.endedTransactions.Store(tx.ID, nil)
		}
	}()
	return work(tx)
}

// abort changes no decision, so its reply also tells what became of a failed commit request.
func (tx *Tx) abort(s *session, cause error) (txReply, error) {
	reason := errorText(fmt.Sprintf("%.*s", txReasonCharacters, cause))
	return tx.ask(context.Background(), s, stateTimeout, Fields{"op": "abort", "id": tx.ID, "reason": reason})
}

func (tx *Tx) ask(ctx context.Context, s *session, timeout time.Duration, body Fields) (txReply, error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	return As[txReply](s.request(ctx, stateRequest{service: "muster.tx", body: body, traceparent: tx.traceparent}))
}

func (tx *Tx) aborted(code, message string) error {
	return &Error{Code: "TX_ABORTED", Message: "Transaction " + tx.ID + " was aborted: " + message,
		Details: map[string]any{"transaction": tx.ID, "reason": code}}
}
