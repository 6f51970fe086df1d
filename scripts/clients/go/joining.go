package muster

import "context"

// Context returns a context in which Enlist and Branch refer to this transaction. The first Enlist
// calls Join.
func (tx *Tx) Context(ctx context.Context) context.Context {
	return context.WithValue(ctx, ownTxKey{}, tx)
}

// Join makes the transactional Worker whose client began the transaction a participant of it.
func (tx *Tx) Join(ctx context.Context) error {
	node := tx.client.worker
	if node == nil || node.participant == nil {
		return &Error{Code: "BAD_REQUEST", Message: "Only a transactional worker can join its own transaction"}
	}
	tx.joining.Lock()
	defer tx.joining.Unlock()
	return tx.calls.track("join", func() error {
		if tx.branch != nil {
			return nil
		}
		joined, err := As[message](tx.client.Call(ctx, "muster.join-tx", tx.Token))
		if err == nil {
			tx.branch = node.participant.enter(joined)
			tx.branch.isOwn.Store(true)
		}
		return err
	})
}

func (tx *Tx) worker() *peer { return tx.client.worker }

func (tx *Tx) fail(reason string) { tx.calls.fail(reason) }

func (tx *Tx) ownBranch() *branch {
	tx.joining.Lock()
	defer tx.joining.Unlock()
	return tx.branch
}

// leaveBranch lets the node end the worker's own branch. It returns a function that rolls that
// back unless it has voted, for when the node was not told of an abort.
func (tx *Tx) leaveBranch() func() {
	b := tx.ownBranch()
	if b == nil {
		return func() {}
	}
	p := tx.client.worker.participant
	_, _ = p.leave(b)
	return func() {
		p.mutex.Lock()
		isOpen := b.ending == "" && !b.voted
		if isOpen {
			b.calls.fail("it was rolled back")
			b.users++
			b.ending = "abort"
		}
		p.mutex.Unlock()
		if isOpen {
			_, _ = p.leave(b)
		}
	}
}

// EnqueueIn enqueues a job when another program's transaction commits. If the error is retryable
// or in doubt, the caller must keep that from committing.
func (c *Client) EnqueueIn(ctx context.Context, token, queue string, job NewJob) error {
	job.Queue = queue
	return c.stage(ctx, token, "jobs", jobFields([]NewJob{job}, nil)[0])
}

// DoneIn is Tx.Done for the transaction that a handler was called in. Unless it fails, as EnqueueIn
// does, ended is called once the job need not be held any more.
func (c *Client) DoneIn(ctx context.Context, job *Job, ended func(isCommitted bool)) error {
	call, _ := ctx.Value(callKey{}).(servedCall)
	if call.branch == nil {
		return &Error{Code: "BAD_REQUEST", Message: "DoneIn needs a call in a transaction"}
	}
	call.branch.mutex.Lock()
	defer call.branch.mutex.Unlock()
	return call.branch.calls.track("done", func() error {
		err := c.stage(ctx, call.tx, "done", Fields{"queue": job.Queue, "token": job.Token})
		if err == nil {
			call.branch.onEnd = append(call.branch.onEnd, ended)
		}
		return err
	})
}

func (c *Client) stage(ctx context.Context, token, kind string, effect Fields) error {
	_, err := c.Call(ctx, "muster.tx", Fields{"op": "stage", "tx": token, "effects": Fields{kind: []Fields{effect}}})
	return err
}

// EventDone tells the publisher of an event with a Tx whether that transaction may commit.
func (c *Client) EventDone(ctx context.Context, event TopicEvent, failure error) error {
	outcome := Fields{"receipt": event.Receipt}
	if failure != nil {
		outcome["error"] = errorText(failure.Error())
	}
	_, err := c.Call(ctx, "muster.events-done", outcome)
	return err
}
