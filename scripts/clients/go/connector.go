package muster

import (
	"context"
	"errors"
	"fmt"
	"strings"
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
	dialing gate // guards the fields below
	current *connection
	stopped bool
}

// ask delivers a request at most once. check, if given, sees the connection first.
func (c *connector) ask(
	ctx context.Context, request Fields, check func(*connection) error,
) (message, error) {
	for {
		member, err := c.shared(ctx)
		if err == nil && check != nil {
			err = check(member)
		}
		if err != nil {
			return message{}, err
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

func (c *connector) shared(ctx context.Context) (*connection, error) {
	if err := c.dialing.enter(ctx); err != nil {
		return nil, err
	}
	defer c.dialing.leave()
	if c.stopped {
		return nil, &Error{Code: "CANCELLED", Message: "The client was closed", Started: new(bool)}
	}
	if c.worker != nil {
		if isClosed(c.worker.retired) {
			return nil, &Error{Code: "UNREACHABLE", Message: "The node has stopped this worker", Started: new(bool)}
		}
		return &connection{peer: c.worker}, nil
	}
	if c.current == nil || isClosed(c.current.retired) {
		member, err := c.dial(ctx, nil)
		if err != nil {
			return nil, err
		}
		c.current = member
		member.start(c.book.discover)
	}
	return c.current, nil
}

// dial connects to the next member that answers.
func (c *connector) dial(ctx context.Context, handlers map[string]Handler, options ...ServeOption) (*connection, error) {
	if c.worker != nil {
		return nil, &Error{Code: "NOT_SUPPORTED", Message: "A worker's client cannot open connections", Started: new(bool)}
	}
	if c.invalid != nil {
		return nil, c.invalid
	}
	var failures, refusals []string
	candidates := c.book.candidates(c.addresses)
	for _, candidate := range candidates {
		if ctx.Err() != nil {
			break
		}
		c.book.markTried(candidate.address)
		member, err := openConnection(ctx, candidate, c.credentials, handlers, options)
		if err == nil {
			return member, nil
		}
		failures = append(failures, fmt.Sprintf("%s (%v)", candidate.address, err))
		if refusal := findError(err); refusal.Code != "" && !refusal.Retryable {
			refusals = append(refusals, refusal.Code)
		}
	}
	if failures == nil || errors.Is(ctx.Err(), context.Canceled) {
		return nil, contextError(ctx)
	}
	failure := &Error{Code: "NO_CLUSTER", Retryable: true, Started: new(bool), cause: ctx.Err(),
		Message: "Cannot connect to " + strings.Join(failures, ", ")}
	if len(refusals) == len(candidates) {
		failure.Code, failure.Retryable = refusals[0], false
	}
	return nil, failure
}

func (c *connector) stop() {
	_ = c.dialing.enter(context.Background())
	defer c.dialing.leave()
	c.stopped = true
	if c.current != nil {
		c.current.close()
	}
}
