package muster

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"os"
	"sync"
	"time"
)

const byHand = "This program waits for calls, as lines of JSON: run it with muster serve NAME -- CMD"

// exitGrace is how long handlers may still run after the input has ended.
const exitGrace = 500 * time.Millisecond

// Serve serves calls from "muster serve" until the node closes standard input. Up to --concurrency
// handlers run at once. What they print goes to the node's log.
func Serve(handlers map[string]Handler, options ...ServeOption) error {
	if info, err := os.Stdin.Stat(); err == nil && info.Mode()&os.ModeCharDevice != 0 {
		fmt.Fprintln(os.Stderr, byHand)
	}
	input, output := bufio.NewReader(os.Stdin), os.Stdout
	// Handlers and their child processes must not touch the protocol stream.
	os.Stdin, _ = os.Open(os.DevNull)
	os.Stdout = os.Stderr
	own := map[string]Handler{} // A Worker changes it.
	for name, handler := range handlers {
		own[name] = handler
	}
	node := newPeer(own, func(_ context.Context, line []byte) error {
		_, err := output.Write(line) // A File serializes whole writes.
		return err
	})
	recovered, err := node.configure(options)
	if err != nil {
		return err
	}
	listed := capabilities
	if node.participant != nil {
		listed = transactionalCapabilities
	}
	if node.hasTxStreams {
		listed = append([]string{joiningCapability}, listed...)
	}
	ready := Fields{"type": "ready", "ping": true, "ahead": true, "pause": true,
		"capabilities": withMeta(listed, options)}.with(recovered)
	if node.finishTime > 0 {
		ready["finishMs"] = clamp(node.finishTime, time.Millisecond, maxCallTimeout).Milliseconds()
	}
	node.tickets = &tickets{node: node, all: map[uint64]*ticket{}}
	if mode := directMode(); mode == "always" {
		ready["direct"] = mode
	} else if mode != "off" {
		ready["direct"] = true
	}
	defer func() {
		node.tickets.each(node.tickets.revoke)
		node.abort()
		node.participant.disconnect()
		select {
		case <-node.drained:
		case <-time.After(exitGrace):
		}
	}()
	ended := make(chan error, 2)
	onHello := func(wanted []string) {
		if node.onStart != nil {
			if err := node.onStart(&Worker{node: node}); err != nil {
				ended <- err
				return
			}
		}
		node.update(func() { ready["services"] = offered(own, handlers, wanted) })
		node.notify(ready)
	}
	go func() { ended <- readLines(input, node, onHello) }()
	return <-ended
}

func readLines(input *bufio.Reader, node *peer, onHello func(services []string)) error {
	for {
		line, err := input.ReadBytes('\n')
		if err != nil {
			return nil // The node has closed the input, or is gone.
		}
		m, err := decode(line)
		if err != nil {
			return fmt.Errorf("muster: %q is not a message: %w", line, err)
		}
		if m.Type != "hello" {
			node.receive(m)
			continue
		}
		var hello greeting
		_ = json.Unmarshal(m.raw, &hello)
		if err := hello.checkVersion(); err != nil {
			return err
		}
		node.slots.limit = hello.Concurrency
		if node.onStart == nil {
			onHello(m.Services)
		} else {
			go onHello(m.Services) // It waits for answers that this loop reads.
		}
	}
}

func offered(handlers, initial map[string]Handler, wanted []string) []string {
	names := []string{}
	for _, name := range wanted {
		if handlers[name] != nil {
			names = append(names, name)
		}
	}
	if len(names) > 0 {
		return names
	}
	for name := range initial { // The node rejects them and reports why.
		if handlers[name] != nil {
			names = append(names, name)
		}
	}
	return names
}

// A Worker changes the services of the process that runs Serve. Goroutines may keep and share it.
type Worker struct {
	node     *peer
	changing sync.Mutex // keeps the handlers in step with what the node was told
}

// OnStart makes Serve call start before the first call. An error ends Serve.
func OnStart(start func(*Worker) error) ServeOption {
	return func(p *peer) { p.onStart = start }
}

// FinishCalls says that handlers run to their end. The node gives each that long (at most an hour)
// whatever its caller's deadline. Outside the caller's transaction, a handler's own calls then end
// only with the context that it passes.
func FinishCalls(within time.Duration) ServeOption {
	return func(p *peer) { p.finishTime = within }
}

// Advertise makes this worker offer a service, or replaces its handler.
func (w *Worker) Advertise(ctx context.Context, service string, handler Handler) error {
	if handler == nil {
		return &Error{Code: "BAD_REQUEST", Message: "The handler is nil"}
	}
	w.changing.Lock()
	defer w.changing.Unlock()
	var previous Handler
	// A call may arrive before the node's answer.
	w.node.update(func() { previous, w.node.handlers[service] = w.node.handlers[service], handler })
	err := w.ask(ctx, "advertise", service)
	if err != nil && previous == nil && !InDoubt(err) {
		w.node.update(func() { delete(w.node.handlers, service) })
	}
	return err
}

// Withdraw stops new calls of a service to this worker.
func (w *Worker) Withdraw(ctx context.Context, service string) error {
	w.changing.Lock()
	defer w.changing.Unlock()
	err := w.ask(ctx, "withdraw", service)
	if err == nil {
		w.node.update(func() { delete(w.node.handlers, service) })
	}
	return err
}

// Drain asks the node to end this worker once its calls are answered, and to start another.
func (w *Worker) Drain() error {
	w.node.tickets.each(w.node.tickets.revoke)
	return w.node.send(context.Background(), Fields{"type": "drain"})
}

func (w *Worker) ask(ctx context.Context, request, service string) error {
	_, err := w.node.ask(ctx, Fields{"type": request, "services": []string{service}})
	return err
}
