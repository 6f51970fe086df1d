package muster

import (
	"context"
	"log"
	"sync"
)

const (
	eventBytes      = 61_440     // of a body, as the protocol has it
	requestEvents   = 1000       // the most in one request
	eventBatchBytes = 60_000     // of a request with several events: what a member passes on in one piece
	backlogBytes    = 16_777_216 // of unanswered events: a burst of 100,000 small ones fits
)

// A publisher sends the events of PublishAsync. One request is in flight at a time, so that a change
// of member cannot reorder them, and what is published meanwhile shares the next.
type publisher struct {
	mutex   sync.Mutex    // guards the fields below
	batches []*eventBatch // unanswered, in order
	bytes   int
	failure *Error // the first since the last flush
	lost    int
}

type eventBatch struct {
	session  *session
	events   []queuedEvent
	bytes    int
	isSent   bool
	answered chan struct{}
}

type queuedEvent struct {
	topic string
	body  encoded
}

// PublishAsync queues an event and returns, so that a loop of events shares requests. Only Flush tells
// whether a member has it: call that, or Close, before the program ends. With 16 MiB queued, it waits
// for room until ctx ends.
func (c *Client) PublishAsync(ctx context.Context, topic string, body any) error {
	data, err := encodeValue(body, "event", eventBytes)
	if err != nil {
		return err
	}
	for ctx.Err() == nil {
		oldest := c.publisher.add(c.session(), queuedEvent{topic, encoded(data)})
		if oldest == nil {
			return nil
		}
		_ = oldest.wait(ctx)
	}
	return contextError(ctx)
}

// Flush returns once a member has the earlier events of PublishAsync, and bound queues have stored
// them. Otherwise it returns the first error since the last Flush, whose detail "lost" counts the
// events that have failed.
func (c *Client) Flush(ctx context.Context) error {
	p := &c.publisher
	if err := p.wait(ctx); err != nil {
		return findError(err).withDoubt()
	}
	p.mutex.Lock()
	defer p.mutex.Unlock()
	if p.failure == nil {
		return nil
	}
	failure := *p.failure
	details, _ := failure.Details.(map[string]any)
	failure.Details = map[string]any(Fields(details).with(Fields{"lost": float64(p.lost)}))
	p.failure, p.lost = nil, 0
	return &failure
}

// add queues an event, or returns the batch whose answer will make room.
func (p *publisher) add(s *session, event queuedEvent) *eventBatch {
	p.mutex.Lock()
	defer p.mutex.Unlock()
	if p.bytes >= backlogBytes {
		return p.batches[0]
	}
	bytes := len(`{"topic":"","bodies":[]},`) + len(event.topic) + len(event.body)
	last := p.last()
	if last == nil {
		go p.sendAll()
	}
	if last == nil || last.isSent || last.session != s || len(last.events) == requestEvents ||
		last.bytes+bytes > eventBatchBytes {
		last = &eventBatch{session: s, answered: make(chan struct{})}
		p.batches = append(p.batches, last)
	}
	last.events = append(last.events, event)
	last.bytes += bytes
	p.bytes += bytes
	return nil
}

func (p *publisher) last() *eventBatch {
	if len(p.batches) == 0 {
		return nil
	}
	return p.batches[len(p.batches)-1]
}

// wait waits for the answers to the events that are queued now.
func (p *publisher) wait(ctx context.Context) error {
	p.mutex.Lock()
	last := p.last()
	p.mutex.Unlock()
	if last == nil {
		return nil
	}
	return last.wait(ctx)
}

func (b *eventBatch) wait(ctx context.Context) error {
	select {
	case <-b.answered:
		return nil
	case <-ctx.Done():
		return contextError(ctx)
	}
}

func (p *publisher) sendAll() {
	p.mutex.Lock()
	defer p.mutex.Unlock()
	for len(p.batches) > 0 {
		batch := p.batches[0]
		batch.isSent = true
		p.mutex.Unlock()
		p.send(batch.session, batch.events)
		p.mutex.Lock()
		p.batches[0], p.batches = nil, p.batches[1:]
		p.bytes -= batch.bytes
		close(batch.answered)
	}
}

func (p *publisher) send(s *session, events []queuedEvent) {
	var runs, bodies []any
	for at, event := range events {
		if bodies = append(bodies, event.body); at+1 == len(events) || events[at+1].topic != event.topic {
			runs, bodies = append(runs, Fields{"topic": event.topic, "bodies": bodies}), nil
		}
	}
	ctx, cancel := s.orDefault(context.Background(), callTimeout)
	defer cancel()
	_, err := s.ask(ctx, Fields{"type": "call", "service": publishService, "body": Fields{"events": runs}}, nil)
	if err == nil {
		return
	}
	failure := &Error{Code: "BAD_REQUEST", Message: err.Error(), cause: err}
	if Code(err) != "" {
		failure = findError(err)
	}
	details, _ := failure.Details.(map[string]any)
	// The member has published none of them, because of one.
	if len(events) > 1 && details["deliveries"] == nil && (isInvalid(err) || failure.Code == "FORBIDDEN") {
		for at := range events {
			p.send(s, events[at:at+1])
		}
	} else if unstored, ok := details["unstored"].([]any); ok {
		if doubtful, _ := details["doubtful"].([]any); len(doubtful) == 0 {
			delete(details, "outcome") // It is about the request, whose other events are stored.
		}
		delete(details, "unstored")
		delete(details, "doubtful")
		p.fail(failure, len(unstored))
	} else {
		p.fail(failure, len(events))
	}
}

func (p *publisher) fail(failure *Error, count int) {
	p.mutex.Lock()
	defer p.mutex.Unlock()
	// The one error of a flush must not call a repeat safe unless it is for every event.
	if p.failure == nil || InDoubt(failure) && !InDoubt(p.failure) {
		p.failure = failure
	}
	p.lost += count
}

// closeWith calls disconnect once the queued events are answered, or have had their time, and logs a
// failure that no Flush has returned.
func (p *publisher) closeWith(disconnect func()) {
	patient, cancel := context.WithTimeout(context.Background(), stateTimeout)
	defer cancel()
	_ = p.wait(patient)
	disconnect()
	_ = p.wait(context.Background()) // The rest fails at once.
	p.mutex.Lock()
	defer p.mutex.Unlock()
	if p.failure != nil {
		log.Printf("muster: %d events of PublishAsync have failed: %v", p.lost, p.failure)
	}
}
