package muster

import (
	"context"
	"fmt"
	"sync"
	"time"
)

const (
	defaultTTL  = 10 * time.Second
	leaseMargin = 200 * time.Millisecond // the most that a jump of the master's clock takes away
)

// A Lease is renewed in the background until it is revoked or lost; then its keys are deleted.
//
// The TTL counts from when a renewal was sent. The master counts from when it was applied, which is
// later, so the holder gives up first.
type Lease struct {
	ID  int64
	TTL time.Duration

	session *session
	alive   context.Context
	end     context.CancelFunc

	mutex     sync.Mutex // guards the fields below
	expiresAt time.Time
	loss      error
}

// Lease grants a lease that outlives this process by at most ttl: 500 ms to a day, or 0 for 10 s.
// ctx bounds only the grant.
func (c *Client) Lease(ctx context.Context, ttl time.Duration) (*Lease, error) {
	if ttl == 0 {
		ttl = defaultTTL
	}
	if ttl < 500*time.Millisecond || ttl > 24*time.Hour {
		return nil, fmt.Errorf("muster: invalid TTL %v: it must be 500ms to 24h", ttl)
	}
	sentAt := time.Now()
	l := &Lease{TTL: ttl, session: c.session(), expiresAt: sentAt.Add(ttl - leaseMargin)}
	ctx, cancelDefault := l.session.orDefault(ctx, stateTimeout)
	defer cancelDefault()
	ctx, cancel := context.WithDeadline(ctx, l.expiresAt)
	defer cancel()
	grant := Fields{"type": "lease-grant", "ttlMs": ttl.Milliseconds()}
	granted, err := As[outcome[struct{ Lease int64 }]](l.session.apply(ctx, grant))
	if err != nil {
		return nil, err
	}
	l.ID = granted.Result.Lease
	l.alive, l.end = context.WithCancel(context.Background())
	l.session.leases.Store(l, nil)
	go l.keepAlive(sentAt)
	return l, nil
}

// Context returns a context that ends when the lease is lost or revoked.
func (l *Lease) Context() context.Context { return checkedContext{l.alive, func() { _ = l.Err() }} }

// A checkedContext calls check before it answers, since the goroutine that ends it may be late.
type checkedContext struct {
	context.Context
	check func()
}

func (c checkedContext) Done() <-chan struct{} {
	c.check()
	return c.Context.Done()
}

func (c checkedContext) Err() error {
	c.check()
	return c.Context.Err()
}

// Err returns LEASE_NOT_FOUND once the lease is lost, even if the background goroutine is late.
// It returns nil while the lease is held, and after Revoke.
func (l *Lease) Err() error {
	if time.Now().After(l.expiry()) {
		l.lose("it was not renewed in time")
	}
	l.mutex.Lock()
	defer l.mutex.Unlock()
	return l.loss
}

// Revoke ends the lease, or returns Err if it was lost. After any other error it expires by itself.
func (l *Lease) Revoke(ctx context.Context) error {
	if l.Err() != nil || !l.finish(nil) {
		return l.Err()
	}
	return l.sendRevoke(ctx)
}

func (l *Lease) sendRevoke(ctx context.Context) error {
	_, err := l.session.apply(ctx, Fields{"type": "lease-revoke", "lease": l.ID})
	return err
}

func (l *Lease) expiry() time.Time {
	l.mutex.Lock()
	defer l.mutex.Unlock()
	return l.expiresAt
}

func (l *Lease) lose(reason string) {
	l.finish(&Error{Code: "LEASE_NOT_FOUND", Message: fmt.Sprintf("Lease %d is lost: %s", l.ID, reason)})
}

// finish ends the lease locally, and reports whether it was still alive.
func (l *Lease) finish(loss error) bool {
	l.mutex.Lock()
	defer l.mutex.Unlock()
	if l.alive.Err() != nil {
		return false
	}
	l.loss = loss
	l.end()
	l.session.leases.Delete(l)
	return true
}

func (l *Lease) keepAlive(sentAt time.Time) {
	type renewal struct{ Lost struct{ Leases []int64 } }
	command := Fields{"type": "keep-alive", "leases": []int64{l.ID}}
	for sleep(l.alive, time.Until(sentAt.Add(l.TTL/3))) {
		sentAt = time.Now()
		ctx, cancel := context.WithDeadline(l.alive, l.expiry())
		answer, err := As[outcome[renewal]](l.session.applyIdempotent(ctx, command))
		cancel()
		switch {
		case err != nil:
			l.lose(fmt.Sprintf("it could not be renewed (%v)", err))
		case len(answer.Result.Lost.Leases) > 0:
			l.lose("it has ended in the cluster")
		default:
			l.mutex.Lock()
			l.expiresAt = sentAt.Add(l.TTL - leaseMargin)
			l.mutex.Unlock()
		}
	}
}
