package muster

import (
	"bufio"
	"context"
	"crypto/rand"
	"encoding/hex"
	"errors"
	"fmt"
	"net"
	"os"
	"strings"
	"sync"
	"syscall"
	"time"
)

const (
	maxRoutes     = 32 // the tickets that a node grants one client
	busyCalls     = 64 // within busyPeriod, before a client asks: a ticket costs about three calls
	busyPeriod    = time.Second
	ticketTimeout = 250 * time.Millisecond // and at most half of the call's time
	cancelCheck   = 10 * time.Millisecond  // cheaper than a goroutine that watches each context
)

// routes are a client's end of the direct path. A goroutine takes a route for one call.
type routes struct {
	mutex     sync.Mutex // guards the fields below, and isTaken of each route
	all       [maxRoutes]route
	unawaited int // counts the client's asynchronous calls
	isClosed  bool
}

// A route is the calls of one service with one inbox, and their ticket if they have one.
type route struct {
	service, inbox, mode string
	isTaken              bool
	usedAt, countedFrom  time.Time
	calls                int // through the node, since countedFrom
	orderedAfter         int // unawaited, before the last such call
	grant                grant
	socket               *net.UnixConn // nil without a ticket
	reader               *bufio.Reader
}

type grant struct{ Key, Proof, Node string }

// take returns nil for a call that needs the node, or if all routes are in use.
func (rs *routes) take(ctx context.Context, request Fields) (found *route, unawaited int) {
	rs.mutex.Lock()
	defer rs.mutex.Unlock()
	if request.meta()["handoff"] != nil || ctx.Value(sentKey{}) != nil {
		rs.unawaited++
		return nil, 0
	}
	service, _ := request["service"].(string)
	inbox, _ := request["inbox"].(string)
	if service == "" || strings.HasPrefix(service, "muster.") || !request.isPlainCall() || ctx.Err() != nil {
		return nil, 0
	}
	now := time.Now()
	for i := range rs.all {
		if r := &rs.all[i]; !r.isTaken && r.service == service && r.inbox == inbox {
			r.isTaken, r.usedAt = true, now
			return r, rs.unawaited
		} else if !r.isTaken && found == nil && now.Sub(r.usedAt) > busyPeriod {
			found = r
		}
	}
	if found != nil {
		found.drop()
		*found = route{service: service, inbox: inbox, mode: directMode(), isTaken: true, usedAt: now}
	}
	return found, rs.unawaited
}

func (f Fields) isPlainCall() bool {
	for name := range f {
		if name != "type" && name != "service" && name != "body" && name != "inbox" && name != "meta" {
			return false
		}
	}
	return f["type"] == "call" && (f["meta"] == nil || f.meta() != nil) && f.meta()["priority"] == nil
}

func (rs *routes) release(r *route) {
	rs.mutex.Lock()
	defer rs.mutex.Unlock()
	if r.isTaken = false; rs.isClosed {
		r.drop()
	}
}

func (rs *routes) close() {
	rs.mutex.Lock()
	defer rs.mutex.Unlock()
	rs.isClosed = true
	for i := range rs.all {
		if !rs.all[i].isTaken {
			rs.all[i].drop()
		}
	}
}

func (r *route) drop() {
	if r.socket != nil {
		r.socket.Close()
	}
	r.socket, r.reader = nil, nil
}

// isBusy counts a call without a ticket, and reports whether to ask for one.
func (r *route) isBusy() bool {
	if r.usedAt.Sub(r.countedFrom) > busyPeriod || r.calls > busyCalls {
		r.countedFrom, r.calls = r.usedAt, 0
	}
	r.calls++
	return r.mode == "always" || (r.mode != "off" && r.calls > busyCalls)
}

// askDirectly delivers a request at most once, on the better path.
func (s *session) askDirectly(ctx context.Context, request Fields) (message, error) {
	r, unawaited := s.routes.take(ctx, request)
	if r == nil {
		return s.ask(ctx, request, nil)
	}
	defer s.routes.release(r)
	// A call must not overtake the client's asynchronous ones, so one queues behind them first.
	if r.orderedAfter == unawaited && (r.socket != nil || r.isBusy() && s.askForTicket(ctx, r)) {
		if m, err := s.callWorker(ctx, r, request); err == nil {
			return m, m.failureOf(request.isXatmi())
		} else if err != errNotSent {
			return m, err
		}
	}
	m, err := s.ask(ctx, request, nil)
	if err == nil {
		r.orderedAfter = unawaited
	}
	return m, err
}

func timeLeft(ctx context.Context) time.Duration {
	if deadline, ok := ctx.Deadline(); ok {
		return clamp(time.Until(deadline)+time.Millisecond, time.Millisecond, maxCallTimeout)
	}
	return callTimeout
}

func (s *session) askForTicket(ctx context.Context, r *route) bool {
	ctx, cancel := context.WithTimeout(ctx, clamp(timeLeft(ctx)/2, 0, ticketTimeout))
	defer cancel()
	random := make([]byte, 16)
	if _, err := rand.Read(random); err != nil {
		return false
	}
	name := "muster-" + hex.EncodeToString(random)
	listener, err := net.ListenUnix("unix", abstractAddress(name))
	if err != nil {
		return false
	}
	defer listener.Close()
	request := Fields{"type": "call", "service": "muster.direct", "inbox": r.inbox,
		"body": Fields{"op": "ticket", "service": r.service, "socket": name, "resends": true}}
	m, err := s.ask(ctx, request, nil)
	if r.grant, err = As[grant](m.Body, err); err != nil || r.grant.Key == "" {
		return false
	}
	// The worker has connected before the node answers. Anyone else may have too, hence the proof.
	deadline, _ := ctx.Deadline()
	_ = listener.SetDeadline(deadline)
	if r.socket, err = listener.AcceptUnix(); err != nil {
		return false
	}
	_ = r.socket.SetReadDeadline(deadline)
	r.reader = bufio.NewReaderSize(r.socket, directBytes)
	if !readsSecret(r.reader, r.grant.Proof) || !sendAtOnce(r.socket, []byte(r.grant.Key)) {
		r.drop()
	}
	return r.socket != nil
}

// callWorker returns errNotSent itself if the call has certainly not started.
func (s *session) callWorker(ctx context.Context, r *route, request Fields) (message, error) {
	fields := Fields{"body": request["body"]}
	if request.meta() != nil {
		fields["meta"] = request.meta()
	}
	data, err := encode(fields)
	line := append([]byte(fmt.Sprintf("%d %d ", timeLeft(ctx).Milliseconds(), time.Now().UnixMicro())), data...)
	if err != nil || len(line) > directBytes {
		return message{}, errNotSent
	}
	if !sendAtOnce(r.socket, line) {
		r.drop()
		return message{}, errNotSent
	}
	if line, err = s.readAnswer(ctx, r); err == nil && string(line) != "bye" && string(line) != "moved" {
		return message{Type: "reply", Body: withPlainNumbers(line)}, nil
	}
	r.drop()
	if err != nil {
		return message{}, err
	} else if string(line) == "bye" {
		return message{}, errNotSent
	}
	m, err := s.ask(ctx, Fields{"type": "call", "service": "muster.direct", "node": r.grant.Node,
		"body": Fields{"op": "collect", "service": r.service, "key": r.grant.Key}}, nil)
	if failure := findError(err); failure.Started != nil && !*failure.Started {
		err = failure.withDoubt() // The call itself has started.
	}
	return m, err
}

func (s *session) readAnswer(ctx context.Context, r *route) (line []byte, _ error) {
	for {
		_ = r.socket.SetReadDeadline(time.Now().Add(clamp(timeLeft(ctx), 0, cancelCheck)))
		part, err := r.reader.ReadSlice('\n')
		switch line = append(line, part...); {
		case err == nil:
			return line[:len(line)-1], nil
		case len(line) == 0 && errors.Is(err, syscall.ECONNRESET):
			return nil, errNotSent // Linux reports this only if the worker left the call unread.
		case ctx.Err() != nil:
			return nil, contextError(ctx).withDoubt()
		case isClosed(s.closing):
			return nil, connectionLost(nil).withDoubt()
		case !errors.Is(err, os.ErrDeadlineExceeded) || len(line) > directBytes:
			return nil, (&Error{Code: "WORKER_LOST", Message: "The worker is gone", Retryable: true}).withDoubt()
		}
	}
}
