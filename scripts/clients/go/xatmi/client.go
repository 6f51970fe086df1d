package xatmi

import (
	"context"
	"encoding/json"
	"log"
	"os"
	"strconv"
	"sync"
	"sync/atomic"
	"time"
	"unicode/utf8"

	"muster"
)

// A Client makes XATMI calls. Goroutines may share it.
type Client struct {
	cluster  *muster.Client
	tables   tables
	timeout  time.Duration
	joinsOwn bool  // its server takes part in every transaction that it begins
	unread   int32 // atomic: 1 once ACall has sent something that the node may not have read
}

// A Reply is what a service returned. It also comes with TPESVCFAIL.
type Reply struct {
	Data any   // a buffer
	Code int64 // the user return code, tpurcode

	next *string // the service that Forward names
}

// Dial connects to a cluster, like tpinit. The zero Config takes everything from the environment.
// ctx bounds only the connecting.
func Dial(ctx context.Context, config muster.Config) (*Client, error) {
	t, err := LoadTables()
	if err != nil {
		return nil, err
	}
	return t.Dial(ctx, config)
}

// Dial is the function Dial with these tables.
func (t Tables) Dial(ctx context.Context, config muster.Config) (*Client, error) {
	c, err := t.newClient()
	if err != nil {
		return nil, err
	}
	ctx, cancel := c.bounded(ctx)
	defer cancel()
	if c.cluster, err = muster.Connect(ctx, config); err != nil {
		return nil, systemError(err, TPESYSTEM)
	}
	return c, nil
}

func (t Tables) newClient() (c *Client, err error) {
	c = &Client{tables: t.tables}
	c.timeout, err = secondsIn("XATMI_TIMEOUT", defaultTimeout)
	return c, err
}

// Timeout returns the blocking timeout, which applies to contexts without a deadline.
func (c *Client) Timeout() time.Duration { return c.timeout }

func secondsIn(variable string, otherwise time.Duration) (time.Duration, error) {
	text := os.Getenv(variable)
	if text == "" {
		return otherwise, nil
	}
	seconds, err := strconv.ParseUint(text, 10, 31)
	if err != nil || seconds == 0 {
		return 0, fail(TPEINVAL, "%s must be a positive number of seconds, not %q", variable, text)
	}
	return time.Duration(seconds) * time.Second, nil
}

// Close disconnects, like tpterm. Asynchronous calls still run, but their replies are discarded.
// End transactions before it: an open one keeps its locks until it times out.
func (c *Client) Close() {
	c.Flush()
	c.cluster.Close()
}

// Flush waits until this process could exit without losing an asynchronous call, or for the
// blocking timeout.
func (c *Client) Flush() {
	ctx, cancel := c.bounded(context.Background())
	defer cancel()
	if atomic.SwapInt32(&c.unread, 0) == 1 {
		_, _ = c.cluster.Call(ctx, "echo", nil) // The member reads calls in order.
	}
}

// bounded gives a ctx without a deadline the blocking timeout.
func (c *Client) bounded(ctx context.Context) (context.Context, context.CancelFunc) {
	if _, ok := ctx.Deadline(); ok {
		return context.WithCancel(ctx)
	}
	return context.WithTimeout(ctx, c.timeout)
}

type noBlockKey struct{}

// WithoutBlocking returns a context whose calls fail with TPEBLOCK if the service's queue is full,
// like TPNOBLOCK.
func WithoutBlocking(ctx context.Context) context.Context {
	return context.WithValue(ctx, noBlockKey{}, true)
}

func checkName(name, what string) error {
	if name == "" || len(name) > nameBytes || !utf8.ValidString(name) {
		return fail(TPEINVAL, "the name of %s must be 1 to %d bytes of UTF-8", what, nameBytes)
	}
	return nil
}

// outgoing checks a buffer and the name of its destination.
func (c *Client) outgoing(name, what string, data any) (buffer, error) {
	if err := checkName(name, what); err != nil {
		return buffer{}, err
	}
	return c.tables.check(data)
}

// Call calls a service and waits for its reply, like tpcall. A call that may have run is never
// repeated. In a transaction, a failure makes that abort-only unless the service did not run.
func (c *Client) Call(ctx context.Context, service string, data any) (Reply, error) {
	call, err := c.prepare(ctx, service, data, nil)
	if err != nil {
		return Reply{}, err
	}
	return call(ctx)
}

// A Pending is an asynchronous call.
type Pending struct {
	tx     *Tx
	cancel context.CancelFunc
	done   chan struct{} // closed once the fields below are set
	reply  Reply
	err    error
}

// ACall sends a call, like tpacall. ctx bounds the wait for its reply. Outside a transaction, the
// call runs even if ctx ends.
func (c *Client) ACall(ctx context.Context, service string, data any) (*Pending, error) {
	call, err := c.prepare(ctx, service, data, true)
	if err != nil {
		return nil, err
	}
	var once sync.Once
	sent := make(chan struct{})
	ctx, cancel := context.WithCancel(muster.OnSent(ctx, func() { once.Do(func() { close(sent) }) }))
	p := &Pending{tx: txOf(ctx), cancel: cancel, done: make(chan struct{})}
	go func() {
		defer cancel()
		p.reply, p.err = call(ctx)
		if ctx.Err() == context.Canceled && isUnstarted(p.err) {
			log.Printf("xatmi: a call of %s whose reply was discarded did not run: %v", service, p.err)
		}
		close(p.done)
	}()
	select {
	case <-sent:
	case <-p.done:
	}
	atomic.StoreInt32(&c.unread, 1)
	return p, nil
}

// Reply waits for the reply, like tpgetrply.
func (p *Pending) Reply() (Reply, error) {
	<-p.done
	return p.reply, p.err
}

// Done is closed once Reply would not wait. Select on it for TPGETANY, TPNOBLOCK or a timeout.
func (p *Pending) Done() <-chan struct{} { return p.done }

// Cancel discards the reply, like tpcancel. In a transaction it fails with TPETRAN.
func (p *Pending) Cancel() error {
	if p.tx != nil {
		return fail(TPETRAN, "a call in a transaction cannot be cancelled")
	}
	p.cancel()
	return nil
}

// CallNoReply hands a call to the cluster, like tpacall with TPNOREPLY. While the service's queue is
// full, it waits until ctx ends. A later failure is logged.
func (c *Client) CallNoReply(ctx context.Context, service string, data any) error {
	b, err := c.outgoing(service, "a service", data)
	if err != nil {
		return err
	}
	if InTransaction(ctx) {
		return fail(TPEINVAL, "a call without a reply cannot join a transaction: use WithoutTransaction")
	}
	ctx, cancel := c.bounded(ctx)
	defer cancel()
	_, err = c.call(ctx, service, b, descriptor{NoReply: true}, "no-reply")
	return err
}

// prepare returns a call that must be made: its transaction already counts it as running.
func (c *Client) prepare(ctx context.Context, service string, data any, handoff any) (func(context.Context) (Reply, error), error) {
	b, err := c.outgoing(service, "a service", data)
	if err != nil {
		return nil, err
	}
	tx := txOf(ctx)
	if err := tx.enter(c); err != nil {
		return nil, err
	}
	return func(ctx context.Context) (Reply, error) {
		reply, err := c.call(ctx, service, b, descriptor{}, handoff)
		tx.leave(err)
		return reply, err
	}, nil
}

// call repeats a call while its queue is full. handoff is nil, or the value of meta.handoff.
func (c *Client) call(ctx context.Context, service string, b buffer, d descriptor, handoff any) (Reply, error) {
	ctx, cancel := c.bounded(ctx)
	defer cancel()
	body, meta := c.tables.request(b, d)
	if addPriority(ctx, meta); handoff != nil {
		meta["handoff"] = handoff
	}
	attempt := ctx
	if deadline, _ := ctx.Deadline(); handoff == "no-reply" {
		attempt, cancel = context.WithDeadline(endless{ctx}, deadline.Add(acceptTime))
		defer cancel()
	}
	for {
		answer, err := c.send(attempt, service, body, muster.Fields{"meta": meta})
		if muster.Code(err) != "OVERLOADED" || !isUnstarted(err) {
			return c.read(answer, err)
		}
		if ctx.Value(noBlockKey{}) != nil {
			return Reply{}, wrap(TPEBLOCK, err)
		}
		select {
		case <-time.After(fullQueuePause):
		case <-ctx.Done():
			return Reply{}, wrap(TPETIME, err)
		}
	}
}

func (c *Client) send(ctx context.Context, service string, body any, options muster.Fields) (json.RawMessage, error) {
	if tx := txOf(ctx); tx != nil && tx.own != nil {
		return tx.own.Call(ctx, service, body, options)
	}
	if c.isServing(ctx) {
		return muster.CallWith(ctx, service, body, options)
	}
	if tx := txOf(ctx); tx != nil { // that of an event
		return c.cluster.Call(ctx, service, body, options, muster.Fields{"tx": tx.token})
	}
	return c.cluster.Call(ctx, service, body, options)
}

// read turns the outcome of a call or stream into a reply.
func (c *Client) read(answer json.RawMessage, err error) (Reply, error) {
	var reply Reply
	if muster.Code(err) == "TPESVCFAIL" {
		answer = marshal(detail(err, "body"))
		reply.Code, _ = readLong(marshal(detail(err, "urcode")))
		err = wrap(TPESVCFAIL, err)
	} else if err != nil {
		return reply, wrap(numberOf(err), err)
	}
	b, d, unreadable := c.tables.open(answer)
	if unreadable != nil {
		return reply, wrap(TPEOTYPE, unreadable)
	}
	if reply.Data = c.tables.value(b); d.Urcode != nil {
		reply.Code = d.code()
	}
	return reply, err
}
