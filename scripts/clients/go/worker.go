package muster

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"os"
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
	node := newPeer(handlers, func(_ context.Context, line []byte) error {
		_, err := output.Write(line) // A File serializes whole writes.
		return err
	})
	recovered, err := node.configure(options)
	if err != nil {
		return err
	}
	ready := Fields{"type": "ready", "ping": true, "capabilities": capabilities}.with(recovered)
	if node.participant != nil {
		ready["capabilities"] = transactionalCapabilities
	}
	defer func() {
		node.abort()
		node.participant.disconnect()
		select {
		case <-node.drained:
		case <-time.After(exitGrace):
		}
	}()
	for {
		line, err := input.ReadBytes('\n')
		if err != nil {
			return nil // The node has closed the input, or is gone.
		}
		m, err := decode(line)
		if err != nil {
			return fmt.Errorf("muster: %q is not a message: %w", line, err)
		}
		if m.Type == "hello" {
			_ = json.Unmarshal(m.raw, &node.greeting)
			node.notify(ready.with(Fields{"services": offered(handlers, m.Services)}))
		} else {
			node.receive(m)
		}
	}
}

func offered(handlers map[string]Handler, wanted []string) []string {
	var names []string
	for _, name := range wanted {
		if handlers[name] != nil {
			names = append(names, name)
		}
	}
	if names == nil {
		return serviceNames(handlers) // The node rejects them and reports why.
	}
	return names
}
