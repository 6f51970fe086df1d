package muster

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"sync"
	"time"
)

const (
	stateTimeout   = 10 * time.Second        // by default, outlast a hung member and an election
	attemptTimeout = 2500 * time.Millisecond // then the next member is tried
	minBackoff     = 20 * time.Millisecond
	maxBackoff     = 500 * time.Millisecond
	cleanupTimeout = 3 * time.Second // to give back a lease or session, which otherwise expires
	sessionTTL     = time.Minute
	sessionWindow  = 512 // writes in flight: half of the results that the cluster remembers
)

// A session is what a Client holds from its first use until it is closed. It retries requests to
// the replicated state, and numbers writes so that each applies exactly once.
type session struct {
	connector
	closing           chan struct{}
	leases            sync.Map // the keys are the *Lease values that are held
	consumers         sync.Map // the keys are the *consumer values that are open
	endedTransactions sync.Map // the keys are ids, of which each later begin acknowledges one
	numbering         gate     // guards sequences
	sequences         *sequences
	stall             stallMeter
	routes            routes
	puts              sharedPuts
}

// A stateRequest is safe to repeat.
type stateRequest struct {
	service     string
	body        Fields
	wait        time.Duration // how long the member may hold it
	traceparent string        // optional
}

// An outcome is the answer to a read or a command.
type outcome[Result any] struct {
	Revision int64
	Result   Result
}

// doubtKey is the context key of a *bool, which request sets if an attempt goes unanswered.
type doubtKey struct{}

// request sends r until a member answers it or ctx ends.
func (s *session) request(ctx context.Context, r stateRequest) (json.RawMessage, error) {
	inDoubt := false
	for backoff := minBackoff; ; backoff = clamp(2*backoff, minBackoff, maxBackoff) {
		reply, err := s.attempt(ctx, r)
		if err == nil && r.service == queueService {
			return reply, nil // An "error" in these replies is a job's.
		}
		if err == nil {
			if err = refusalIn(reply); inDoubt && isForgotten(err) {
				err = connectionLost(err).withDoubt()
			}
			return reply, err
		}
		if Code(err) == "" {
			return nil, err // The request could not be encoded.
		}
		inDoubt = inDoubt || InDoubt(err)
		if wasInDoubt, ok := ctx.Value(doubtKey{}).(*bool); ok {
			*wasInDoubt = inDoubt
		}
		failure := findError(err)
		if failure.Retryable {
			if sleep(ctx, backoff) {
				continue
			}
			if failure.cause = ctx.Err(); errors.Is(ctx.Err(), context.Canceled) {
				failure = contextError(ctx)
			}
		}
		if inDoubt {
			failure = failure.withDoubt()
		}
		return nil, failure
	}
}

func (s *session) attempt(ctx context.Context, r stateRequest) (json.RawMessage, error) {
	whole := attemptTimeout + r.wait
	ctx, cancel := context.WithTimeout(ctx, whole)
	defer cancel()
	var used *connection
	var sentAt time.Time
	call := Fields{"type": "call", "service": r.service, "body": r.body}
	if r.traceparent != "" {
		call["traceparent"] = r.traceparent
	}
	m, err := s.ask(ctx, call, func(member *connection) { used, sentAt = member, time.Now() })
	failure, now := findError(err), time.Now()
	if used == nil || isClosed(used.retired) || (err != nil && !failure.Retryable) {
		return m.Body, err
	}
	if err == nil && r.body["stale"] == true { // A member that is cut off answers those too.
		return m.Body, nil
	}
	deadline, _ := ctx.Deadline()
	isOutOfTime := failure.Code == "TIMEOUT" && deadline.Sub(now) < minBackoff
	if isOutOfTime && !s.stall.isStalledAfter(sentAt, now, whole) {
		return m.Body, err
	}
	s.stall.reset(now)
	if err != nil {
		used.retire() // The member may be cut off from the majority.
	}
	return m.Body, err
}

// query sends a request to the key-value service, with the default timeout.
func (s *session) query(ctx context.Context, body Fields) (json.RawMessage, error) {
	ctx, cancel := s.orDefault(ctx, stateTimeout)
	defer cancel()
	return s.request(ctx, stateRequest{service: "muster.kv", body: body})
}

func (s *session) applyIdempotent(ctx context.Context, command Fields) (json.RawMessage, error) {
	return s.query(ctx, Fields{"op": "apply", "command": command})
}

// apply numbers a command, so that the cluster applies it once however often it is sent.
func (s *session) apply(ctx context.Context, command Fields) (json.RawMessage, error) {
	ctx, cancel := s.orDefault(ctx, stateTimeout)
	defer cancel()
	for {
		numbers, sequence, err := s.reserve(ctx)
		if err != nil {
			return nil, err
		}
		reply, err := s.applyIdempotent(ctx, command.with(numbers.stamp(sequence)))
		numbers.release(sequence, err)
		if !isForgotten(err) {
			return reply, err
		}
	}
}

func (s *session) reserve(ctx context.Context) (*sequences, int64, error) {
	if err := s.numbering.enter(ctx); err != nil {
		return nil, 0, err
	}
	defer s.numbering.leave()
	if s.sequences == nil || !s.sequences.isUsable() {
		open := Fields{"type": "session-open", "ttlMs": sessionTTL.Milliseconds()}
		opened, err := As[outcome[struct{ Session int64 }]](s.applyIdempotent(ctx, open))
		if InDoubt(err) {
			findError(err).Details = nil // The caller's write was never sent.
		}
		if err != nil {
			return nil, 0, err
		}
		s.sequences = newSequences(opened.Result.Session)
	}
	for {
		if sequence, ok := s.sequences.take(); ok {
			return s.sequences, sequence, nil
		}
		if !sleep(ctx, minBackoff) {
			return nil, 0, contextError(ctx)
		}
	}
}

func (s *session) close() {
	close(s.closing)
	s.routes.close()
	defer s.stop()
	ctx, cancel := context.WithTimeout(context.Background(), cleanupTimeout)
	defer cancel()
	s.consumers.Range(func(key, _ any) bool {
		key.(*consumer).close(ctx)
		return true
	})
	s.leases.Range(func(key, _ any) bool {
		lease := key.(*Lease)
		lease.lose("the client was closed")
		_ = lease.sendRevoke(ctx)
		return true
	})
	if s.numbering.enter(ctx) != nil {
		return
	}
	defer s.numbering.leave()
	if s.sequences != nil {
		_, _ = s.applyIdempotent(ctx, Fields{"type": "session-close", "session": s.sequences.session})
	}
}

// refusalIn returns the error of a reply with "ok": false.
func refusalIn(reply json.RawMessage) error {
	if bytes.HasPrefix(reply, []byte(`{"ok":true`)) {
		return nil
	}
	answer, err := As[struct{ Error *Error }](reply, nil)
	if answer.Error != nil {
		return answer.Error
	}
	return err
}

// isForgotten reports whether a write was certainly not applied, and needs a new session.
func isForgotten(err error) bool {
	code := Code(err)
	return (code == "SESSION_EXPIRED" || code == "STALE_SEQUENCE") && !InDoubt(err)
}
