package muster

import (
	"context"
	"fmt"
	"time"
)

// A Lock is held until it is unlocked or lost.
type Lock struct {
	Name  string
	Token int64 // the fencing token: greater than that of every earlier holder
	Lease *Lease
}

// Lock acquires a lock, in order of arrival. ctx bounds only the waiting; ttl is as for Lease.
func (c *Client) Lock(ctx context.Context, name string, ttl time.Duration) (*Lock, error) {
	return c.acquire(ctx, name, ttl, true)
}

// TryLock is like Lock, but fails with LOCKED if the lock is held.
func (c *Client) TryLock(ctx context.Context, name string, ttl time.Duration) (*Lock, error) {
	return c.acquire(ctx, name, ttl, false)
}

// Context returns a context that ends when the lock is lost or unlocked.
func (l *Lock) Context() context.Context { return l.Lease.Context() }

// Err returns LEASE_NOT_FOUND once the lock is lost, and otherwise nil.
func (l *Lock) Err() error { return l.Lease.Err() }

// Unlock releases the lock, or returns Err if it was lost. After any other error it expires.
func (l *Lock) Unlock(ctx context.Context) error { return l.Lease.Revoke(ctx) }

func (c *Client) acquire(ctx context.Context, name string, ttl time.Duration, wait bool) (*Lock, error) {
	lease, err := c.Lease(ctx, ttl)
	if err != nil {
		return nil, err
	}
	token, err := lease.claim(ctx, name, wait)
	if loss := lease.Err(); loss != nil {
		return nil, loss
	}
	if err != nil {
		cleanup, cancel := context.WithTimeout(context.Background(), cleanupTimeout)
		defer cancel()
		_ = lease.Revoke(cleanup) // Gives up the place in the queue.
		return nil, err
	}
	return &Lock{Name: name, Token: token, Lease: lease}, nil
}

func (l *Lease) claim(ctx context.Context, name string, wait bool) (int64, error) {
	type claim struct {
		State, Key string
		Token      int64
		Holder     any
	}
	ctx, cancel := until(ctx, l.alive.Done())
	defer cancel()
	command := Fields{"type": "lock-acquire", "name": name, "lease": l.ID, "wait": wait}
	for {
		answer, err := As[outcome[claim]](l.session.apply(ctx, command))
		if err != nil || answer.Result.State == "held" {
			return answer.Result.Token, err
		}
		if answer.Result.State == "none" {
			return 0, &Error{Code: "LOCKED", Message: fmt.Sprintf("The lock %q is held", name),
				Retryable: true, Details: map[string]any{"holder": answer.Result.Holder}}
		}
		turn := Watcher{session: l.session,
			query: Fields{"key": answer.Result.Key, "fromRevision": answer.Revision + 1}}
		if _, err := turn.Next(ctx); err != nil && Code(err) != "COMPACTED" {
			return 0, err
		}
	}
}
