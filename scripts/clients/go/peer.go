package muster

import (
	"context"
	"log"
	"sync"
	"time"
)

const (
	callTimeout      = 5 * time.Second    // of a call without a deadline
	maxCallTimeout   = time.Hour          // the longest that the protocol allows
	maxStreamTimeout = 87_600 * time.Hour // the same for a stream
)

// capabilities are the protocol extensions that this library supports.
var capabilities = []string{"streams", "forward"}

// transactionalCapabilities are those of clients and of Transactional workers.
var transactionalCapabilities = append([]string{"transactions", "one-phase"}, capabilities...)

// A peer is the node at the other end of a message stream. Either side may call the other.
type peer struct {
	hasTxStreams bool // see StreamsInTransactions

	// write sends a whole message, or returns an error if the node cannot have received it.
	write       func(ctx context.Context, data []byte) error
	onStart     func(*Worker) error
	readsMeta   bool
	finishTime  time.Duration // see FinishCalls
	slots       slots
	tickets     *tickets      // nil unless this is a worker
	participant *participant  // nil unless the handlers take part in transactions
	retired     chan struct{} // closed once new requests must go elsewhere
	drained     chan struct{} // closed once it is retired and nothing is in flight
	closed      chan struct{} // closed once no answer can arrive

	mutex          sync.Mutex // guards the fields below, and closing the channels above
	handlers       map[string]Handler
	lastID         uint64
	pending        map[uint64]chan message
	serving        map[uint64]context.CancelFunc
	opened, served map[uint64]*streamEnd // the streams among pending and serving
	silentSince    time.Time             // the first request since the last message received, or zero
}

func newPeer(handlers map[string]Handler, write func(context.Context, []byte) error) *peer {
	return &peer{write: write, handlers: handlers,
		retired: make(chan struct{}), drained: make(chan struct{}), closed: make(chan struct{}),
		pending: map[uint64]chan message{}, serving: map[uint64]context.CancelFunc{},
		opened: map[uint64]*streamEnd{}, served: map[uint64]*streamEnd{}}
}

func (p *peer) send(ctx context.Context, fields Fields) error {
	data, err := encode(fields)
	if err != nil {
		return err
	}
	return p.write(ctx, data)
}

// notify sends a message whose loss matters only if the connection is lost anyway.
func (p *peer) notify(fields Fields) { _ = p.send(context.Background(), fields) }

// ask sends a request once and waits for its answer.
func (p *peer) ask(ctx context.Context, request Fields) (message, error) {
	id, answer := p.register()
	defer p.unregister(id)
	if err := p.sendRequest(ctx, id, request, maxCallTimeout); err != nil {
		return message{}, err
	}
	if sent, ok := ctx.Value(sentKey{}).(func()); ok {
		sent()
	}
	return p.await(ctx, id, request.isXatmi(), answer)
}

type sentKey struct{}

// OnSent returns a context whose calls run sent once they are written, before their answer arrives.
func OnSent(ctx context.Context, sent func()) context.Context {
	return context.WithValue(ctx, sentKey{}, sent)
}

func (p *peer) register() (id uint64, answer chan message) {
	answer = make(chan message, 1)
	p.update(func() {
		p.lastID++
		id = p.lastID
		p.pending[id] = answer
	})
	return id, answer
}

func (p *peer) unregister(id uint64) {
	p.update(func() {
		delete(p.pending, id)
		delete(p.opened, id)
	})
}

func (p *peer) sendRequest(ctx context.Context, id uint64, request Fields, longest time.Duration) error {
	if ctx.Err() != nil {
		return contextError(ctx)
	}
	p.update(func() {
		if p.silentSince.IsZero() {
			p.silentSince = time.Now()
		}
	})
	if isClosed(p.drained) || isClosed(p.closed) {
		return connectionLost(errNotSent)
	}
	if p.tickets != nil { // The node must know the parent, and that this worker is not free.
		p.tickets.each(p.tickets.move)
	}
	request["id"] = id
	if deadline, ok := ctx.Deadline(); ok {
		timeout := clamp(time.Until(deadline)+time.Millisecond, time.Millisecond, longest)
		request["timeoutMs"] = timeout.Milliseconds()
	}
	return p.send(ctx, request)
}

func (p *peer) await(ctx context.Context, id uint64, isXatmi bool, answer chan message) (message, error) {
	select {
	case m := <-answer:
		return m, m.failureOf(isXatmi)
	case <-p.closed:
		if len(answer) == 0 {
			return message{}, connectionLost(nil).withDoubt()
		}
		m := <-answer
		return m, m.failureOf(isXatmi)
	case <-ctx.Done():
		go p.notify(Fields{"type": "cancel", "id": id})
		return message{}, contextError(ctx).withDoubt()
	}
}

func (p *peer) receive(m message) {
	if m.Type == "pong" {
		return // A member that answers only pings still counts as stalled.
	}
	p.mutex.Lock()
	p.silentSince = time.Time{}
	answer, cancel := p.pending[m.ID], p.serving[m.ID]
	opened, served := p.opened[m.ID], p.served[m.ID]
	p.mutex.Unlock()
	switch {
	case m.Type == "call":
		p.serve(m)
	case m.Type == "cancel":
		if cancel != nil {
			cancel()
		}
	case m.Type == "chunk" || m.Type == "input-credit":
		opened.put(m)
	case m.Type == "input" || m.Type == "end" || m.Type == "credit":
		served.put(m)
	case p.tickets != nil && (m.Type == "ticket" || m.Type == "revoke" || m.Type == "renew"):
		p.tickets.receive(m)
	case m.Type == "pause":
		id := m.ID
		p.slots.pause(func(running int) {
			p.notify(Fields{"type": "paused", "id": id, "running": running})
		})
	case m.Type == "resume":
		p.slots.pause(nil)
	case m.Type == "ping":
		go p.notify(Fields{"type": "pong"})
	case m.Type == "recall":
		p.returnCalls()
	case m.Type == "bye":
		p.retire()
	case m.Type == "withdraw" && m.Code != "":
		log.Printf("muster: services withdrawn: %s", m.Message)
	case answer != nil && len(answer) == 0:
		answer <- m
	}
}

// update changes the guarded fields, and notices when the peer has drained.
func (p *peer) update(change func()) {
	p.mutex.Lock()
	defer p.mutex.Unlock()
	change()
	if isClosed(p.retired) && len(p.pending)+len(p.serving) == 0 {
		closeOnce(p.drained)
	}
}

func (p *peer) retire() { p.update(func() { closeOnce(p.retired) }) }

// abort fails the pending requests and cancels the running handlers.
func (p *peer) abort() {
	p.update(func() {
		closeOnce(p.retired)
		closeOnce(p.closed)
		for _, cancel := range p.serving {
			cancel()
		}
	})
}

func (p *peer) isSilentFor(duration time.Duration) bool {
	p.mutex.Lock()
	defer p.mutex.Unlock()
	return !p.silentSince.IsZero() && time.Since(p.silentSince) > duration
}
