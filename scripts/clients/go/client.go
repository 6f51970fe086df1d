package muster

import (
	"context"
	"encoding/json"
	"errors"
	"sync"
	"sync/atomic"
)

// A Client uses a cluster through one member at a time. Goroutines may share it.
type Client struct {
	inbox     atomic.Value // the topic of its notifications
	worker    *peer        // nil unless it belongs to a Worker
	publisher publisher

	mutex   sync.Mutex // guards the fields below
	config  Config
	current *session
}

// Connect returns a client that has reached a member. ctx bounds only the connecting.
func Connect(ctx context.Context, config Config) (*Client, error) {
	c := &Client{config: config}
	if _, err := c.session().shared(ctx); err != nil {
		return nil, err
	}
	return c, nil
}

// NewClient returns a client that connects on first use, with the defaults of Config.
func NewClient(addresses ...string) *Client {
	return &Client{config: Config{Addresses: append([]string{}, addresses...)}}
}

// Client returns a client that uses the worker's own node and rights, so it needs no address or
// token. It has calls, streams, keys, transactions, queues and events, but no Serve or watches.
// Each call returns a new one, whose Flush knows only its own events.
func (w *Worker) Client() *Client { return &Client{worker: w.node} }

// Secure sets Config.Token and Config.Authority, which may be nil. Call it before the first use.
func (c *Client) Secure(token string, authority []byte) error {
	if _, err := newCredentials(token, authority); err != nil {
		return err
	}
	c.mutex.Lock()
	c.config.Token, c.config.Authority = token, authority
	c.mutex.Unlock()
	c.Close()
	return nil
}

// Close sends the events of PublishAsync, for up to 10 s. Then it ends operations in flight, releases
// locks and leases, and disconnects. Later use reconnects.
func (c *Client) Close() { c.publisher.closeWith(c.disconnect) }

func (c *Client) disconnect() {
	c.mutex.Lock()
	closing := c.current
	c.current = nil
	c.mutex.Unlock()
	if closing != nil {
		closing.close()
	}
}

// Call calls a service and returns the reply. The client never sends a call twice.
//
// Options are "node", the member to serve it; "key", which routes equal keys to one member;
// "idempotent", to let the cluster retry it; and "meta", the Fields that a handler reads with Meta.
func (c *Client) Call(
	ctx context.Context, service string, body any, options ...Fields,
) (json.RawMessage, error) {
	if err := checkCallOptions(false, options...); err != nil {
		return nil, err
	}
	m, err := c.ask(ctx, c.callRequest(service, body).with(options...))
	return m.Body, err
}

// Stream calls a service as a stream, which ends with ctx at the latest. It takes the options of
// Call, and "idleMs": the time without a chunk after which it fails (default 30,000; 0 for no limit).
func (c *Client) Stream(
	ctx context.Context, service string, body any, options ...Fields,
) (*Stream, error) {
	if err := checkCallOptions(true, options...); err != nil {
		return nil, err
	}
	return c.session().stream(ctx, c.callRequest(service, body).with(options...))
}

func (c *Client) callRequest(service string, body any) Fields {
	request := Fields{"type": "call", "service": service, "body": body}
	if inbox := c.inbox.Load(); inbox != nil {
		request["inbox"] = inbox
	}
	return request
}

func (s *session) stream(ctx context.Context, request Fields) (*Stream, error) {
	for {
		member, err := s.shared(ctx)
		if err != nil {
			return nil, err
		}
		if stream, err := member.openStream(ctx, request); !errors.Is(err, errNotSent) {
			return stream, err
		}
	}
}

func (c *Client) ask(ctx context.Context, request Fields) (message, error) {
	session := c.session()
	ctx, cancel := session.orDefault(ctx, callTimeout)
	defer cancel()
	if c.worker != nil {
		return session.ask(ctx, request, nil)
	}
	return session.askDirectly(ctx, request)
}

func (c *Client) session() *session {
	c.mutex.Lock()
	defer c.mutex.Unlock()
	if c.current == nil || c.current.invalid != nil {
		var resolved endpoints
		var err error
		if c.worker == nil {
			resolved, err = c.config.resolve()
		}
		c.current = &session{closing: make(chan struct{}), numbering: newGate(),
			connector: connector{endpoints: resolved, invalid: err, worker: c.worker}}
	}
	return c.current
}
