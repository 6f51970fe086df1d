// Package muster offers the services of a Go program in a Muster cluster, and uses a cluster: see
// Client. Two files without dependencies, muster.go and muster_client.go: copy them into a folder
// muster of your module. A whole program, for "muster serve greet -- ./greeter":
//
//	muster.Serve(map[string]muster.Handler{
//		"greet": func(ctx context.Context, name json.RawMessage) (any, error) {
//			return map[string]any{"hello": name}, nil
//		},
//	})
//
// Go 1.18 or later. All that is sent is described in Muster's docs/reference/protocol.md.
package muster

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"regexp"
	"runtime/debug"
	"strconv"
	"strings"
	"sync"
	"time"
)

// messageBytes is the length of the longest message.
const messageBytes = 1_048_576

// byHand is what a person reads who starts a worker in a terminal.
const byHand = "This program waits for calls, as lines of JSON: run it with muster serve NAME -- CMD"

// lastWords is how long handlers may still run when the node has ended the input.
const lastWords = 500 * time.Millisecond

// A Handler serves the calls of one service: it gets the body of a call, and returns that of the
// reply. Its context ends when nobody waits for the answer any more.
type Handler func(ctx context.Context, body json.RawMessage) (any, error)

// An Error says what went wrong: match on its Code. A handler returns one to answer with that code.
type Error struct {
	Code      string `json:"code"`
	Message   string `json:"message"`
	Retryable bool   `json:"retryable"`
	Details   any    `json:"details"`
	Started   *bool  `json:"started"` // false: none of the handler has run; nil: nobody knows
	cause     error
}

func (e *Error) Error() string { return e.Code + ": " + e.Message }

// Unwrap gives that of the context which ended a call.
func (e *Error) Unwrap() error { return e.cause }

// A message is what the other side says.
type message struct {
	Type        string
	ID          uint64
	Services    []string
	Service     string
	Body        json.RawMessage
	TimeoutMs   int64 // absent: 5,000
	Traceparent string
	Error
	text json.RawMessage // all of it
}

// A peer is at the other end of a stream of messages: the node that runs this program, or a member
// that it is a client of. Either side may call the other.
type peer struct {
	write    func(text []byte) error
	handlers map[string]Handler
	closed   chan struct{} // when no answer comes any more; nil: the program ends with the stream
	running  sync.WaitGroup
	mutex    sync.Mutex // guards what is written, and what follows
	lastID   uint64
	asked    map[uint64]chan message
	served   map[uint64]context.CancelFunc
}

func newPeer(handlers map[string]Handler, write func(text []byte) error) *peer {
	return &peer{write: write, handlers: handlers,
		asked: map[uint64]chan message{}, served: map[uint64]context.CancelFunc{}}
}

// callKey finds the call that a handler serves in its context.
type callKey struct{}

type servedCall struct {
	peer        *peer
	id          uint64
	traceparent string
}

// Serve serves the calls that "muster serve" hands to this program, until that ends its input. As
// many handlers run at once as --concurrency says. What they print goes to the log.
func Serve(handlers map[string]Handler) error {
	if about, err := os.Stdin.Stat(); err == nil && about.Mode()&os.ModeCharDevice != 0 {
		fmt.Fprintln(os.Stderr, byHand)
	}
	input := bufio.NewReader(os.Stdin)
	output := os.Stdout
	n := newPeer(handlers, func(text []byte) error {
		_, err := output.Write(text)
		return err
	})
	// Neither handlers nor what they start may read or write between the node and us.
	os.Stdin, _ = os.Open(os.DevNull)
	os.Stdout = os.Stderr
	defer n.end()
	for {
		line, err := input.ReadBytes('\n')
		if err != nil {
			return nil // The node has ended the input, or is gone.
		}
		var m message
		if err := json.Unmarshal(line, &m); err != nil {
			return fmt.Errorf("muster: %q is no message: %w", line, err)
		}
		n.receive(m)
	}
}

// Call calls another service for the call that ctx belongs to, and returns the body of the reply.
// It ends with that call, or with ctx.
func Call(ctx context.Context, service string, body any) (json.RawMessage, error) {
	call, ok := ctx.Value(callKey{}).(servedCall)
	if !ok {
		return nil, errors.New("muster: Call needs the context of a handler")
	}
	request := map[string]any{"type": "call", "service": service, "body": body, "parent": call.id}
	if call.traceparent != "" {
		request["traceparent"] = call.traceparent
	}
	m, err := call.peer.ask(ctx, request)
	return m.Body, err
}

// ask sends a request, and waits for its answer until ctx ends.
func (n *peer) ask(ctx context.Context, request map[string]any) (message, error) {
	answer := make(chan message, 1)
	n.mutex.Lock()
	n.lastID++
	id := n.lastID
	n.asked[id] = answer
	n.mutex.Unlock()
	defer func() {
		n.mutex.Lock()
		delete(n.asked, id)
		n.mutex.Unlock()
	}()
	request["id"] = id
	if deadline, ok := ctx.Deadline(); ok {
		request["timeoutMs"] = time.Until(deadline).Milliseconds() + 1
	}
	if err := n.send(request); err != nil {
		return message{}, err
	}
	select {
	case m := <-answer:
		return m, m.failure()
	case <-n.closed:
		select {
		case m := <-answer: // It was the last.
			return m, m.failure()
		default:
			return message{}, lost("UNREACHABLE", "The link is over", nil)
		}
	case <-ctx.Done():
		_ = n.send(map[string]any{"type": "cancel", "id": id})
		if errors.Is(ctx.Err(), context.DeadlineExceeded) {
			return message{}, lost("TIMEOUT", "No answer in time", ctx.Err())
		}
		return message{}, lost("CANCELLED", "The caller gave up", ctx.Err())
	}
}

// failure gives the error that a message is.
func (m *message) failure() error {
	if m.Type == "error" || m.Type == "refuse" {
		return &m.Error
	}
	return nil
}

// lost is the error of a request that was sent and has no answer: it may be done all the same.
func lost(code, text string, cause error) error {
	return &Error{Code: code, Message: text, Retryable: code != "CANCELLED", cause: cause,
		Details: map[string]any{"outcome": "unknown"}}
}

func (n *peer) receive(m message) {
	n.mutex.Lock()
	answer, cancel := n.asked[m.ID], n.served[m.ID]
	n.mutex.Unlock()
	switch {
	case m.Type == "hello":
		var known, ours []string
		for name := range n.handlers {
			ours = append(ours, name)
		}
		for _, name := range m.Services {
			if n.handlers[name] != nil {
				known = append(known, name)
			}
		}
		if known == nil {
			known = ours // The node refuses them, with the reason.
		}
		_ = n.send(map[string]any{"type": "ready", "services": known, "ping": true})
	case m.Type == "call":
		n.serve(m)
	case m.Type == "ping":
		_ = n.send(map[string]any{"type": "pong"})
	case m.Type == "cancel" && cancel != nil:
		cancel()
	case answer != nil:
		select {
		case answer <- m:
		default: // It has one already.
		}
	}
}

func (n *peer) serve(m message) {
	ctx := context.WithValue(context.Background(), callKey{}, servedCall{n, m.ID, m.Traceparent})
	if m.TimeoutMs == 0 {
		m.TimeoutMs = 5_000
	}
	ctx, cancel := context.WithTimeout(ctx, time.Duration(m.TimeoutMs)*time.Millisecond)
	n.mutex.Lock()
	n.served[m.ID] = cancel
	n.mutex.Unlock()
	n.running.Add(1)
	go func() {
		defer n.running.Done()
		defer cancel()
		if body, failure := n.run(ctx, m); failure != nil {
			n.fail(m.ID, failure)
		} else if err := n.send(map[string]any{"type": "reply", "id": m.ID, "body": body}); err != nil {
			n.fail(m.ID, errorOf(err))
		}
		n.mutex.Lock()
		delete(n.served, m.ID)
		n.mutex.Unlock()
	}()
}

// run runs a handler, whose panic is an error as any other.
func (n *peer) run(ctx context.Context, m message) (body any, failure *Error) {
	defer func() {
		if reason := recover(); reason != nil {
			fmt.Fprintf(os.Stderr, "panic: %v\n%s", reason, debug.Stack())
			failure = errorOf(fmt.Errorf("panic: %v", reason))
		}
	}()
	body, err := n.handlers[m.Service](ctx, m.Body)
	if err != nil {
		return nil, errorOf(err)
	}
	return body, nil
}

// errorOf gives the Error that err is or wraps, or makes one.
func errorOf(err error) *Error {
	failure := &Error{Code: "HANDLER_FAILED", Message: err.Error()}
	errors.As(err, &failure)
	return failure
}

func (n *peer) fail(id uint64, failure *Error) {
	err := n.send(map[string]any{"type": "error", "id": id, "code": failure.Code,
		"message": failure.Message, "retryable": failure.Retryable, "details": failure.Details})
	if err != nil && failure.Details != nil {
		n.fail(id, errorOf(err)) // The details are no JSON.
	}
}

func (n *peer) send(fields map[string]any) error {
	var line bytes.Buffer
	encoder := json.NewEncoder(&line) // ends with a newline
	encoder.SetEscapeHTML(false)
	if err := encoder.Encode(fields); err != nil {
		return err
	}
	if err := checkNumbers(line.Bytes()); err != nil {
		return err
	}
	if line.Len() > messageBytes {
		return &Error{Code: "TOO_LARGE",
			Message: fmt.Sprintf("%d bytes; a message has %d", line.Len(), messageBytes)}
	}
	n.mutex.Lock()
	defer n.mutex.Unlock()
	return n.write(line.Bytes())
}

// longNumber finds what a float64 may not keep.
var longNumber = regexp.MustCompile(`[0-9]{16}`)

// checkNumbers finds a whole number that would arrive as another: all are float64 there.
func checkNumbers(text []byte) error {
	if !longNumber.Match(text) {
		return nil
	}
	decoder := json.NewDecoder(bytes.NewReader(text))
	decoder.UseNumber()
	for {
		token, err := decoder.Token()
		if err != nil {
			return nil // The text is over.
		}
		number, ok := token.(json.Number)
		if digits := string(number); ok && !strings.ContainsAny(digits, ".eE") {
			float, _ := number.Float64()
			kept := strconv.FormatFloat(float, 'e', -1, 64)
			mantissa := strings.Replace(kept[:strings.IndexByte(kept+"e", 'e')], ".", "", 1)
			if strings.TrimRight(mantissa, "0") != strings.TrimRight(digits, "0") {
				return fmt.Errorf("%s would arrive as %s, for numbers are floats: send a text", digits, kept)
			}
		}
	}
}

// end tells the handlers that nobody waits any more, and waits for them a little.
func (n *peer) end() {
	n.mutex.Lock()
	for _, cancel := range n.served {
		cancel()
	}
	n.mutex.Unlock()
	done := make(chan struct{})
	go func() { n.running.Wait(); close(done) }()
	select {
	case <-done:
	case <-time.After(lastWords):
	}
}
