package xatmi

import (
	"context"
	"errors"
	"sync"
	"time"

	"muster"
)

type txKey struct{}

// A Tx is a distributed transaction. Work joins it through the context that Begin returns, so to
// suspend it, use another context.
type Tx struct {
	client   *Client
	own      *muster.Tx // nil in a service that takes part in its caller's transaction
	token    string
	deadline time.Time
	decision chan error    // nil commits
	done     chan struct{} // closed once outcome is set
	outcome  error

	mutex   sync.Mutex // guards the fields below
	running int        // calls and queue operations
	failure error      // why it is abort-only
	isEnded bool
	onEnd   []func(isCommitted bool)
}

func txOf(ctx context.Context) *Tx {
	tx, _ := ctx.Value(txKey{}).(*Tx)
	return tx
}

// InTransaction reports whether calls with ctx join a transaction, like tpgetlev.
func InTransaction(ctx context.Context) bool { return txOf(ctx) != nil }

// WithoutTransaction returns a context whose calls stay outside ctx's transaction, like TPNOTRAN.
func WithoutTransaction(ctx context.Context) context.Context {
	return context.WithValue(muster.WithoutTransaction(ctx), txKey{}, nil)
}

// Begin begins a transaction, like tpbegin, and returns the context for its work. It aborts if ctx
// ends or the timeout passes before Commit. A timeout of 0 is the longest, one hour.
// In a server, muster.Enlist works with that context, and with JoinOwn so does muster.Branch.
func (c *Client) Begin(ctx context.Context, timeout time.Duration) (context.Context, *Tx, error) {
	return c.begin(ctx, timeout, c.joinsOwn)
}

func (c *Client) begin(ctx context.Context, timeout time.Duration, joins bool) (context.Context, *Tx, error) {
	if InTransaction(ctx) {
		return nil, nil, fail(TPEPROTO, "the context is in a transaction")
	}
	if timeout < 0 {
		return nil, nil, fail(TPEINVAL, "the timeout is negative")
	}
	if timeout == 0 || timeout > longestCall {
		timeout = longestCall
	}
	tx := &Tx{client: c, deadline: time.Now().Add(timeout), decision: make(chan error, 1), done: make(chan struct{})}
	begun := make(chan struct{})
	go func() {
		defer close(tx.done)
		_, tx.outcome = c.cluster.Transact(ctx, muster.TxOptions{Timeout: timeout}, func(own *muster.Tx) error {
			if tx.own, tx.token = own, own.Token; joins {
				if err := own.Join(ctx); err != nil {
					return err
				}
			}
			close(begun)
			return tx.awaitDecision(ctx)
		})
		for _, notify := range tx.onEnd {
			notify(tx.outcome == nil)
		}
	}()
	select {
	case <-begun:
		return context.WithValue(tx.own.Context(ctx), txKey{}, tx), tx, nil
	case <-tx.done:
		return nil, nil, systemError(tx.outcome, TPETRAN)
	}
}

func (tx *Tx) awaitDecision(ctx context.Context) (err error) {
	timer := time.NewTimer(time.Until(tx.deadline))
	defer timer.Stop()
	select {
	case err = <-tx.decision:
		return err
	case <-timer.C:
		err = errors.New("the transaction has timed out")
	case <-ctx.Done():
		err = ctx.Err()
	}
	tx.mutex.Lock()
	defer tx.mutex.Unlock()
	tx.failure = err
	return err
}

// Commit commits, like tpcommit. It fails with TPEABORT if the transaction was rolled back, and
// with TPEHAZARD if the outcome is unknown or a database has lost its branch.
func (tx *Tx) Commit() error {
	isFirst, objection := tx.end()
	if !isFirst {
		return fail(TPEPROTO, "the transaction has ended")
	}
	tx.decision <- objection
	<-tx.done
	switch {
	case tx.outcome == nil && tx.own.IsHazard():
		return fail(TPEHAZARD, "a database has lost its branch: see muster tx show %s", tx.own.ID)
	case tx.outcome == nil:
		return nil
	case objection == nil && muster.Code(tx.outcome) == "TX_UNKNOWN":
		return wrap(TPEHAZARD, tx.outcome)
	}
	return fail(TPEABORT, "%v", tx.outcome)
}

// Abort rolls back, like tpabort. After Commit it only returns TPEPROTO, so it can be deferred.
func (tx *Tx) Abort() error {
	if isFirst, _ := tx.end(); !isFirst {
		return fail(TPEPROTO, "the transaction has ended")
	}
	tx.decision <- errors.New("its program aborted it")
	<-tx.done
	return nil
}

// end refuses further work, and returns why the transaction must not commit.
func (tx *Tx) end() (isFirst bool, objection error) {
	tx.mutex.Lock()
	defer tx.mutex.Unlock()
	isFirst, tx.isEnded = !tx.isEnded, true
	if tx.failure == nil && tx.running > 0 {
		tx.failure = errors.New("a reply was outstanding")
	}
	return isFirst, tx.failure
}

// enter admits an operation, which must then leave. tx is nil outside a transaction.
func (tx *Tx) enter(c *Client) error {
	if tx == nil {
		return nil
	}
	tx.mutex.Lock()
	defer tx.mutex.Unlock()
	if tx.client != c {
		return fail(TPETRAN, "the transaction belongs to another client: use that, or WithoutTransaction")
	}
	err := tx.refusal()
	if err == nil {
		tx.running++
	}
	return err
}

// isAbortOnly reports whether tx is an open transaction of c that has failed.
func (tx *Tx) isAbortOnly(c *Client) bool {
	if tx == nil {
		return false
	}
	tx.mutex.Lock()
	defer tx.mutex.Unlock()
	return tx.client == c && !tx.isEnded && tx.failure != nil
}

// refusal needs the mutex.
func (tx *Tx) refusal() error {
	switch {
	case tx.isEnded:
		return fail(TPEPROTO, "the transaction has ended")
	case tx.own != nil && !time.Now().Before(tx.deadline):
		return fail(TPETIME, "the transaction has timed out")
	case tx.failure != nil:
		return fail(TPETRAN, "the transaction is abort-only: %v", tx.failure)
	}
	return nil
}

// leave makes the transaction abort-only after a failure, unless certainly no work was done.
func (tx *Tx) leave(err error) {
	if tx == nil {
		return
	}
	tx.mutex.Lock()
	defer tx.mutex.Unlock()
	tx.running--
	number := ErrnoOf(err)
	isUnsent := number == TPENOENT || number == TPEINVAL || number == TPEBLOCK
	if tx.failure == nil && (!isUnsent || muster.Code(err) == "TPESVCERR") { // A service may choose its error.
		tx.failure = err
	}
}

// add runs a change to the effects of the commit, unless it is too late for that.
func (tx *Tx) add(change func()) error {
	tx.mutex.Lock()
	defer tx.mutex.Unlock()
	err := tx.refusal()
	if err == nil {
		change()
	}
	return err
}
