package muster

import (
	"context"
	"crypto/rand"
	"encoding/hex"
	"encoding/json"
	"time"
)

const resubscribePause = 500 * time.Millisecond

// A TopicEvent is an event, or stands in for missed ones if Lost is not 0.
type TopicEvent struct {
	Topic       string
	Body        json.RawMessage
	Traceparent string
	Lost        int64 // -1 after a reconnect, when the number is unknown

	// With the option "transactional", an event in a transaction has its token. Answer with EventDone.
	Tx, Receipt string
}

// A Subscription is read by one goroutine. It moves to another member when its own is gone.
type Subscription struct {
	session *session
	ctx     context.Context
	cancel  context.CancelFunc
	request Fields
	pattern string // as the member confirmed it
	stream  *Stream
	events  []TopicEvent
}

// Publish returns once a member has the event, and bound queues have stored it. A subscriber that
// is too far behind loses it.
func (c *Client) Publish(ctx context.Context, topic string, body any) error {
	return c.publish(ctx, publication(topic, body, false))
}

// PublishAndWait also waits until subscribers have room.
func (c *Client) PublishAndWait(ctx context.Context, topic string, body any) error {
	return c.publish(ctx, publication(topic, body, true))
}

func (c *Client) publish(ctx context.Context, request Fields) error {
	ctx, cancel := c.session().orDefault(ctx, callTimeout)
	defer cancel()
	if err := c.publisher.wait(ctx); err != nil { // It must not overtake those of PublishAsync.
		return err
	}
	_, err := c.Call(ctx, publishService, request)
	return err
}

// Subscribe subscribes until ctx ends. Subscribers with the same option "group" share the events.
func (c *Client) Subscribe(ctx context.Context, pattern string, options ...Fields) (*Subscription, error) {
	return c.session().subscribe(ctx, Fields{"pattern": pattern}.with(options...))
}

// Notifications subscribes to what the handlers of this client's later calls send to it.
func (c *Client) Notifications(ctx context.Context) (*Subscription, error) {
	id := make([]byte, 16)
	if _, err := rand.Read(id); err != nil {
		return nil, err
	}
	s, err := c.session().subscribe(ctx, Fields{"inbox": hex.EncodeToString(id)})
	if err == nil {
		c.inbox.Store(s.pattern)
	}
	return s, err
}

func (s *session) subscribe(ctx context.Context, request Fields) (*Subscription, error) {
	ctx, cancel := until(ctx, s.closing)
	subscription := &Subscription{session: s, ctx: ctx, cancel: cancel, request: request}
	if err := subscription.open(); err != nil {
		cancel()
		return nil, err
	}
	return subscription, nil
}

// Next waits for the next event. An error ends the subscription.
func (s *Subscription) Next() (TopicEvent, error) {
	for len(s.events) == 0 {
		err := s.read()
		if err == nil {
			continue
		}
		for pause := time.Duration(0); findError(err).Retryable; pause = resubscribePause {
			if s.ctx.Err() != nil || !sleep(s.ctx, pause) {
				return TopicEvent{}, contextError(s.ctx)
			}
			if err = s.open(); err == nil {
				return TopicEvent{Lost: -1}, nil
			}
		}
		s.Close()
		return TopicEvent{}, err
	}
	event := s.events[0]
	s.events = s.events[1:]
	return event, nil
}

// Close ends the subscription, from any goroutine.
func (s *Subscription) Close() { s.cancel() }

func (s *Subscription) read() error {
	chunk, err := s.stream.Recv()
	chunk, arrays := lift(chunk, "bodies", 2)
	runs, err := As[[]struct {
		TopicEvent
		Bodies json.RawMessage
	}](chunk, err)
	for _, run := range runs {
		if run.Lost != 0 {
			s.events = append(s.events, run.TopicEvent)
		}
		arrays.restore(&run.Bodies)
		for _, run.Body = range itemsOf(run.Bodies) {
			s.events = append(s.events, run.TopicEvent)
		}
	}
	return err
}

func (s *Subscription) open() error {
	call := Fields{"type": "call", "service": "muster.subscribe", "body": s.request, "idleMs": 0}
	stream, err := s.session.stream(s.ctx, call)
	if err != nil {
		return err
	}
	first, err := As[struct{ Subscribed string }](stream.Recv())
	s.stream, s.pattern = stream, first.Subscribed
	return err
}

// All iterates over the events, and lastly over the error that ends them. Leaving the loop closes
// the subscription. From Go 1.23 on:
//
//	for event, err := range subscription.All() { ... }
func (s *Subscription) All() func(yield func(TopicEvent, error) bool) {
	return func(yield func(TopicEvent, error) bool) {
		defer s.Close()
		for {
			if event, err := s.Next(); !yield(event, err) || err != nil {
				return
			}
		}
	}
}
