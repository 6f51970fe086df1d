package muster

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"
)

// A member that is silent for stallTimeout after a request gets no further ones.
const stallTimeout = 2 * time.Second

// A connector fails over between addresses. It keeps one shared connection, and opens dedicated
// ones on request.
type connector struct {
	endpoints
	invalid error // why the Config cannot be used
	worker  *peer // if set, every request goes to this worker's node
	book    addressBook
	mutex   sync.Mutex // guards the fields below
	current *connection
	dialing *sharedDial
	stopped bool
}

// A sharedDial opens the shared connection, free of any request's deadline. In a backlog, the
// request whose turn it is has the least time left, and might never get a connection.
type sharedDial struct {
	cancel context.CancelFunc
	done   chan struct{} // closed once member or err is set
	member *connection
	err    error
}

// ask delivers a request at most once. onMember, if given, sees the connection first.
func (c *connector) ask(
	ctx context.Context, request Fields, onMember func(*connection),
) (message, error) {
	for {
		member, err := c.shared(ctx)
		if err != nil {
			return message{}, err
		}
		if onMember != nil {
			onMember(member)
		}
		m, err := member.ask(ctx, request)
		if err != nil && member.isSilentFor(stallTimeout) {
			member.retire()
		}
		if !errors.Is(err, errNotSent) {
			return m, err
		}
	}
}

// shared returns the shared connection, and waits for a new one if there is none.
func (c *connector) shared(ctx context.Context) (*connection, error) {
	member, dial, err := c.currentOrDial()
	if dial == nil {
		return member, err
	}
	if ctx.Err() != nil {
		return nil, contextError(ctx)
	}
	select {
	case <-dial.done:
	case <-ctx.Done():
		return nil, unreachable(ctx, strings.Join(c.addresses, ", ")+" (no answer in time)")
	}
	if dial.err != nil {
		failure := *findError(dial.err) // Each waiter may change its own copy.
		return nil, &failure
	}
	return dial.member, nil
}

func (c *connector) currentOrDial() (*connection, *sharedDial, error) {
	c.mutex.Lock()
	defer c.mutex.Unlock()
	switch {
	case c.stopped:
		return nil, nil, &Error{Code: "CANCELLED", Message: "The client was closed", Started: new(bool)}
	case c.worker != nil && isClosed(c.worker.retired):
		return nil, nil, &Error{Code: "UNREACHABLE", Message: "The node has stopped this worker", Started: new(bool)}
	case c.worker != nil:
		return &connection{peer: c.worker}, nil, nil
	case c.invalid != nil:
		return nil, nil, c.invalid
	case c.current != nil && c.current.isUsable():
		return c.current, nil, nil
	case c.dialing == nil:
		ctx, cancel := context.WithCancel(context.Background())
		c.dialing = &sharedDial{cancel: cancel, done: make(chan struct{})}
		go c.dialShared(ctx, c.dialing)
	}
	return nil, c.dialing, nil
}

func (c *connector) dialShared(ctx context.Context, dial *sharedDial) {
	defer close(dial.done)
	defer dial.cancel()
	dial.member, dial.err = c.dial(ctx, nil)
	if dial.err == nil {
		dial.member.start(c.book.discover)
	}
	c.mutex.Lock()
	defer c.mutex.Unlock()
	c.current, c.dialing = dial.member, nil
}

// dial connects to the next member that answers.
func (c *connector) dial(ctx context.Context, handlers map[string]Handler, options ...ServeOption) (*connection, error) {
	if c.worker != nil {
		return nil, &Error{Code: "NOT_SUPPORTED", Message: "A worker's client cannot open connections", Started: new(bool)}
	}
	if c.invalid != nil {
		return nil, c.invalid
	}
	for giveUpAt := time.Now().Add(patience); ; {
		pause, hasFailed := c.book.nextDial()
		if pause > 0 {
			sleep(ctx, pause)
		}
		member, err := c.dialEach(ctx, hasFailed, handlers, options)
		c.book.dialed(err)
		if Code(err) != "NOT_A_MEMBER" || time.Now().After(giveUpAt) {
			return member, err
		}
	}
}

func (c *connector) dialEach(
	ctx context.Context, isPatient bool, handlers map[string]Handler, options []ServeOption,
) (*connection, error) {
	var failures []string
	var refusals []*Error
	isJoining := false
	candidates := c.book.candidates(c.addresses)
	for index, address := range candidates {
		// A busy node queues handshakes, and giving one up wastes its work. But a hung one must not
		// hold up the addresses after it.
		timeout := dialTimeout
		if index == len(candidates)-1 && (isPatient || index == 0) {
			timeout = patience
		}
		if ctx.Err() != nil {
			break
		}
		c.book.markTried(address)
		attempt, cancel := context.WithTimeout(ctx, timeout)
		member, err := c.open(attempt, address, handlers, options)
		cancel()
		if err == nil {
			return member, nil
		}
		failures = append(failures, fmt.Sprintf("%s (%v)", address, err))
		isJoining = isJoining || Code(err) == "NOT_A_MEMBER"
		if refusal := findError(err); refusal.Code != "" && !refusal.Retryable {
			refusals = append(refusals, refusal)
		}
	}
	if failures == nil {
		return nil, contextError(ctx)
	}
	for _, refusal := range refusals {
		if isFinalRefusal(refusal) {
			return nil, &Error{Code: refusal.Code, Message: refusal.Message, Started: new(bool)}
		}
	}
	failure := unreachable(ctx, strings.Join(failures, ", "))
	if failure.Retryable && len(refusals) == len(candidates) {
		failure.Code, failure.Retryable = refusals[0].Code, false
	} else if failure.Retryable && isJoining {
		failure.Code = "NOT_A_MEMBER"
	}
	return nil, failure
}

// isFinalRefusal reports whether waiting for the other members would not help.
func isFinalRefusal(err error) bool {
	return Code(err) == "PROTOCOL_MISMATCH" || Code(err) == "OTHER_CLUSTER"
}

func unreachable(ctx context.Context, addresses string) *Error {
	if errors.Is(ctx.Err(), context.Canceled) {
		return contextError(ctx)
	}
	return &Error{Code: "NO_CLUSTER", Retryable: true, Started: new(bool), cause: ctx.Err(),
		Message: "Cannot connect to " + addresses}
}

func (c *connector) stop() {
	c.mutex.Lock()
	c.stopped = true
	dial := c.dialing
	c.mutex.Unlock()
	if dial != nil {
		dial.cancel()
		<-dial.done
	}
	if c.current != nil { // Nothing changes it any more.
		c.current.close()
	}
}
