package muster

import (
	"context"
	"encoding/json"
)

// Members returns the members of the cluster.
func (c *Client) Members(ctx context.Context) ([]json.RawMessage, error) {
	var all []json.RawMessage
	request := Fields{"type": "members"}
	for {
		m, err := c.ask(ctx, request)
		page, err := As[struct {
			Members []json.RawMessage
			Next    string
		}](m.raw, err)
		all = append(all, page.Members...)
		if err != nil || page.Next == "" {
			return all, err
		}
		request["after"] = page.Next
	}
}

// Watch passes the members and then each cluster event to handle, until ctx ends or handle returns
// an error. For keys, use WatchKey or WatchPrefix.
func (c *Client) Watch(ctx context.Context, handle func(message json.RawMessage) error) error {
	member, err := c.session().dial(ctx, nil)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	go func() { <-ctx.Done(); member.close() }()
	member.notify(Fields{"type": "watch", "id": 1})
	for {
		m, err := member.read()
		switch {
		case ctx.Err() != nil:
			return ctx.Err()
		case err != nil:
			return connectionLost(err)
		case m.failure() != nil:
			return m.failure()
		case m.Type == "ping":
			member.notify(Fields{"type": "pong"})
		case m.Type != "pong":
			if err := handle(m.raw); err != nil {
				return err
			}
		}
	}
}
