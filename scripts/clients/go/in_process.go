package muster

import "context"

// InProcess connects handlers and a client to a stand-in for a node, as package mustertest does.
// They speak the worker protocol: send gets their messages, and receive takes those of the node.
func InProcess(handlers map[string]Handler, send func(message []byte)) (client *Client, receive func(message []byte) error) {
	node := newPeer(handlers, func(_ context.Context, data []byte) error {
		send(data)
		return nil
	})
	return &Client{worker: node}, func(data []byte) error {
		m, err := decode(data)
		if err == nil {
			node.receive(m)
		}
		return err
	}
}
