package muster

import (
	"context"
	"encoding/json"
	"time"
)

// pollWait bounds how long a hung member can delay a watch.
const pollWait = 5 * time.Second

// A Change is a change to a key.
type Change struct {
	Type     string // "put" or "delete"
	Key      string
	Value    json.RawMessage // nil for a delete
	Revision int64
}

// A Watcher returns every change once, in order, across failovers. It is for one goroutine, and
// holds nothing that needs closing.
type Watcher struct {
	session *session
	query   Fields
	changes []Change
}

// WatchKey watches a key from a revision, or from now on if that is 0. ctx bounds only the start.
func (c *Client) WatchKey(ctx context.Context, key string, from int64) (*Watcher, error) {
	return c.session().watch(ctx, Fields{"key": key}, from)
}

// WatchPrefix is WatchKey for all keys with a prefix.
func (c *Client) WatchPrefix(ctx context.Context, prefix string, from int64) (*Watcher, error) {
	return c.session().watch(ctx, Fields{"prefix": prefix}, from)
}

func (s *session) watch(ctx context.Context, query Fields, from int64) (*Watcher, error) {
	if from != 0 {
		query["fromRevision"] = from
	}
	ctx, cancel := s.orDefault(ctx, stateTimeout)
	defer cancel()
	w := &Watcher{session: s, query: query}
	// This fixes the starting revision before the caller goes on.
	if err := w.poll(ctx, 0); err != nil {
		return nil, err
	}
	return w, nil
}

// Next waits for the next change. If ctx ends first, a later call continues without a gap.
func (w *Watcher) Next(ctx context.Context) (Change, error) {
	for len(w.changes) == 0 {
		if err := w.poll(ctx, pollWait); err != nil {
			return Change{}, err
		}
	}
	change := w.changes[0]
	w.changes = w.changes[1:]
	return change, nil
}

func (w *Watcher) poll(ctx context.Context, wait time.Duration) error {
	ctx, cancel := until(ctx, w.session.closing)
	defer cancel()
	request := stateRequest{service: "muster.kv", wait: wait,
		body: w.query.with(Fields{"op": "watch", "waitMs": wait.Milliseconds()})}
	answer, err := As[struct {
		Events             []Change
		NextRevision, Skip int64
	}](w.session.request(ctx, request))
	if err == nil {
		w.changes = answer.Events
		w.query["fromRevision"], w.query["skip"] = answer.NextRevision, answer.Skip
	}
	return err
}
