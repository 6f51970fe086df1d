package xatmi

import (
	"context"
	"fmt"
	"hash/fnv"
	"log"
	"regexp"
	"strconv"
	"strings"

	"muster"
)

// broadcastTopics starts the topics of tpbroadcast, which are not events.
const broadcastTopics = "xatmi.broadcast."

var booleanOperator = regexp.MustCompile(`==|!=|%%|!%|&&|\|\||<=|>=`)

// A topic has "%XX" in place of each of these characters of an event's name.
var (
	notInTopics = regexp.MustCompile(`[\x01-\x20*>\x7f]`)
	topicEscape = regexp.MustCompile(`%(0[1-9A-F]|1[0-9A-F]|20|2A|3E|7F)`)
)

func topicOfEvent(name string) string {
	return notInTopics.ReplaceAllStringFunc(name, func(c string) string {
		return fmt.Sprintf("%%%02X", c)
	})
}

func (s *Subscription) matches(topic string) bool {
	name := topicEscape.ReplaceAllStringFunc(topic, func(code string) string {
		c, _ := strconv.ParseUint(code[1:], 16, 8)
		return string(rune(c))
	})
	// An expression with "%" may be meant for the topic as it is.
	return s.expression.FindString(name) == name ||
		strings.Contains(s.expression.String(), "%") && s.expression.FindString(topic) == topic
}

// Post publishes an event, like tppost. It returns the number of subscriptions and queues that
// got it, before their expressions and filters are applied. In a transaction it waits for the
// Transactional subscriptions, and an error other than a refusal makes that abort-only.
func (c *Client) Post(ctx context.Context, event string, data any) (_ int, err error) {
	b, err := c.outgoing(event, "an event", data)
	if err != nil {
		return 0, err
	}
	tx := txOf(ctx)
	open := tx
	if tx.isAbortOnly(c) { // Programs report a failure before they abort.
		open = nil
	}
	if err := open.enter(c); err != nil {
		return 0, err
	}
	defer func() {
		code := muster.Code(err)
		isRefused := code == "FORBIDDEN" || code == "BAD_REQUEST" || code == "TOO_LARGE" || code == "QUEUE_FULL"
		if err != nil && !isRefused { // whatever its number
			open.leave(wrap(TPETRAN, err))
		} else {
			open.leave(nil)
		}
	}()
	ctx, cancel := c.bounded(ctx)
	defer cancel()
	events := []muster.Fields{{"topic": topicOfEvent(event), "body": c.tables.stored(b, descriptor{})}}
	request := muster.Fields{"events": events, "wait": true}
	if tx != nil {
		request["tx"] = tx.token
	}
	counts, err := muster.As[struct{ Deliveries, Jobs int }](
		c.send(WithoutTransaction(ctx), "muster.publish", request, nil))
	return counts.Deliveries + counts.Jobs, systemError(err, TPESYSTEM)
}

// A Target says where a subscription's events go, like TPEVCTL. It needs a Service or a Queue.
type Target struct {
	Service, Queue string
	// Filter is optional. It is a regular expression that a STRING or JSON buffer must contain, or a
	// Boolean expression on a fielded buffer or a record.
	Filter string
	// Transactional is TPEVTRAN: the call or the message is part of the poster's transaction.
	Transactional bool
}

// A Subscription lives in this process. Equal ones, also in other processes, share the events.
type Subscription struct {
	client         *Client
	target         Target
	expression     *regexp.Regexp
	textFilter     *regexp.Regexp            // nil if the filter is not valid as such
	booleanFilters map[filterKey]*Expression // for the buffers that it is valid for
	cancel         context.CancelFunc
}

// A filterKey has either a type of fielded buffer or a view.
type filterKey struct{ kind, view string }

// Subscribe passes on the events whose whole name matches a regular expression, like tpsubscribe,
// until Unsubscribe or Close. ctx bounds only the subscribing.
func (c *Client) Subscribe(ctx context.Context, expression string, target Target) (*Subscription, error) {
	s := &Subscription{client: c, target: target}
	if err := s.compile(expression); err != nil {
		return nil, wrap(TPEINVAL, err)
	}
	hash := fnv.New64a()
	fmt.Fprintf(hash, "%s\n%s\n%s\n%s", expression, target.Filter, target.Service, target.Queue)
	group := muster.Fields{"group": fmt.Sprintf("xatmi-%016x", hash.Sum64())}
	if target.Transactional {
		group["transactional"] = true
	}

	ctx, cancel := c.bounded(ctx)
	defer cancel()
	var alive context.Context
	alive, s.cancel = context.WithCancel(context.Background())
	opened := make(chan error, 1)
	go func() {
		events, err := c.cluster.Subscribe(alive, patternFor(expression), group)
		if opened <- err; err == nil {
			s.run(alive, events)
		}
	}()
	var err error
	select {
	case err = <-opened:
		err = systemError(err, TPESYSTEM)
	case <-ctx.Done():
		err = wrap(TPETIME, ctx.Err())
	}
	if err != nil {
		s.cancel()
		return nil, err
	}
	return s, nil
}

// Unsubscribe ends the subscription, like tpunsubscribe.
func (s *Subscription) Unsubscribe() { s.cancel() }

func (s *Subscription) compile(expression string) (err error) {
	switch t := s.target; {
	case expression == "" || len(expression) > expressionBytes || len(t.Filter) > expressionBytes:
		return fmt.Errorf("an expression has 1 to %d bytes", expressionBytes)
	case t.Service != "" && t.Queue != "" || checkName(t.Service+t.Queue, "") != nil:
		return fmt.Errorf("a target needs either a Service or a Queue, of up to %d bytes", nameBytes)
	}
	if s.expression, err = regexp.Compile(expression); err != nil {
		return err
	}
	s.expression.Longest()
	filter := s.target.Filter
	s.booleanFilters, err = s.client.tables.compileFilter(filter)
	if len(s.booleanFilters) == 0 && booleanOperator.MatchString(filter) {
		return err // As a regular expression, it would silently match nothing.
	}
	if s.textFilter, err = regexp.Compile("(?s)" + filter); len(s.booleanFilters) > 0 {
		return nil
	}
	return err
}

// compileFilter compiles a filter for each kind of buffer that it can. The error is that for FML32.
func (t tables) compileFilter(filter string) (map[filterKey]*Expression, error) {
	compiled := map[filterKey]*Expression{}
	add := func(key filterKey, names tables) error {
		expression, err := Tables{names}.Compile(filter, ExpressionOptions{EnduroX: key.kind == "UBF"})
		if err == nil {
			compiled[key] = expression
		}
		return err
	}
	for view, layout := range t.views {
		_ = add(filterKey{view: view}, layout.asFields())
	}
	_ = add(filterKey{kind: "UBF"}, t)
	return compiled, add(filterKey{kind: "FML32"}, t)
}

func (s *Subscription) passes(b buffer) (bool, error) {
	switch {
	case s.target.Filter == "" || b.kind == "":
		return s.target.Filter == "", nil
	case (b.kind == "STRING" || b.kind == "JSON") && s.textFilter != nil:
		return s.textFilter.Match(b.data), nil
	}
	key, fields := filterKey{kind: b.kind}, fieldsOf[UBF](s.client.tables, b.fields)
	if b.record != nil {
		key, fields = filterKey{view: b.record.layout.Name}, b.record.members
	}
	if filter := s.booleanFilters[key]; filter != nil {
		holds, _, err := filter.Evaluate(fields)
		return holds, err
	}
	return false, fail(TPEITYPE, "the filter is not valid for a %s buffer", b.kind)
}

// patternFor returns the narrowest topic pattern that covers a regular expression: its literal
// start, up to a dot.
func patternFor(expression string) string {
	unanchored, err := regexp.Compile(strings.TrimSuffix(strings.TrimPrefix(expression, "^"), "$"))
	if err != nil {
		return ">"
	}
	prefix, isComplete := unanchored.LiteralPrefix()
	prefix = topicOfEvent(prefix)
	if isComplete {
		return prefix
	}
	return prefix[:strings.LastIndex(prefix, ".")+1] + ">"
}

func (s *Subscription) run(alive context.Context, events *muster.Subscription) {
	name := s.target.Service + s.target.Queue
	for {
		event, err := events.Next()
		switch {
		case alive.Err() != nil || muster.Code(err) == "CANCELLED":
			return
		case err != nil:
			log.Printf("xatmi: the subscription for %s has ended: %v", name, err)
			return
		case event.Lost != 0:
			log.Printf("xatmi: events for %s may have been lost", name)
		case event.Tx != "": // It may hold what an earlier event waits for.
			go s.passOnInTransaction(event)
		default:
			if err := s.passOn(context.Background(), event); err != nil && ErrnoOf(err) != TPESVCFAIL {
				log.Printf("xatmi: event %s did not reach %s: %v", event.Topic, name, err)
			}
		}
	}
}

func (s *Subscription) passOnInTransaction(event muster.TopicEvent) {
	ctx := context.Background()
	err := s.passOn(context.WithValue(ctx, txKey{}, &Tx{client: s.client, token: event.Tx}), event)
	_ = s.client.cluster.EventDone(ctx, event, err) // Otherwise the poster times out.
}

// passOn waits for the service, which keeps events in order.
func (s *Subscription) passOn(ctx context.Context, event muster.TopicEvent) error {
	if strings.HasPrefix(event.Topic, broadcastTopics) || !s.matches(event.Topic) {
		return nil
	}
	c := s.client
	b, _, err := c.tables.open(event.Body)
	if err != nil {
		return err
	}
	if passes, err := s.passes(b); !passes {
		return err
	}
	if s.target.Queue != "" {
		_, err = c.Enqueue(ctx, s.target.Queue, Message{Data: c.tables.value(b)})
	} else {
		_, err = c.call(ctx, s.target.Service, b, descriptor{}, nil)
	}
	return err
}
