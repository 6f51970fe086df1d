package muster

import (
	"context"
	"encoding/json"
)

// An Entry is a key with its value and metadata.
type Entry struct {
	Key            string          `json:"key"`
	Value          json.RawMessage `json:"value"`
	CreateRevision int64           `json:"createRevision"`
	ModRevision    int64           `json:"modRevision"`
	Version        int64           `json:"version"`
	Lease          int64           `json:"lease,omitempty"`
}

// A ReadOption modifies Get or List.
type ReadOption func(Fields)

// AtRevision reads the store as it was at a revision.
func AtRevision(revision int64) ReadOption { return func(f Fields) { f["revision"] = revision } }

// Stale allows a read that needs no quorum and may be out of date.
func Stale() ReadOption { return func(f Fields) { f["stale"] = true } }

// A PutOption modifies a write.
type PutOption func(Fields)

// WithLease deletes the key when the lease ends.
func WithLease(id int64) PutOption { return func(f Fields) { f["lease"] = id } }

func withOptions[Option ~func(Fields)](fields Fields, options []Option) Fields {
	for _, option := range options {
		option(fields)
	}
	return fields
}

// Get returns the entry of a key, or nil if there is none.
func (c *Client) Get(ctx context.Context, key string, options ...ReadOption) (*Entry, error) {
	query := withOptions(Fields{"op": "get", "key": key}, options)
	reply, err := c.session().query(ctx, query)
	reply, values := lift(reply, "value", 3)
	answer, err := As[outcome[OpResult]](reply, err)
	if answer.Result.Entry != nil {
		values.restore(&answer.Result.Entry.Value)
	}
	return answer.Result.Entry, err
}

// List returns all entries with the prefix, in key order, as of one revision.
func (c *Client) List(ctx context.Context, prefix string, options ...ReadOption) ([]Entry, error) {
	type page struct {
		Entries []Entry
		More    bool
	}
	var entries []Entry
	s, query := c.session(), withOptions(Fields{"op": "list", "prefix": prefix}, options)
	for {
		reply, err := s.query(ctx, query)
		reply, values := lift(reply, "value", 4)
		answer, err := As[outcome[page]](reply, err)
		if err != nil {
			return nil, err
		}
		for at := range answer.Result.Entries {
			values.restore(&answer.Result.Entries[at].Value)
		}
		if entries = append(entries, answer.Result.Entries...); !answer.Result.More {
			return entries, nil
		}
		query = Fields{"revision": answer.Revision}.with(query)
		query["after"] = entries[len(entries)-1].Key
	}
}

// Put writes a key and returns the revision.
func (c *Client) Put(ctx context.Context, key string, value any, options ...PutOption) (int64, error) {
	answer, err := c.applyOp(ctx, OpPut(key, value, options...))
	return answer.Revision, err
}

// Delete deletes a key and returns how many keys that removed: 0 or 1.
func (c *Client) Delete(ctx context.Context, key string) (int, error) {
	answer, err := c.applyOp(ctx, OpDelete(key))
	return answer.Result.Deleted, err
}

// DeletePrefix deletes all keys with the prefix and returns how many there were.
func (c *Client) DeletePrefix(ctx context.Context, prefix string) (int, error) {
	answer, err := c.applyOp(ctx, OpDeletePrefix(prefix))
	return answer.Result.Deleted, err
}

// CompareAndSet writes a key if its ModRevision is revision (0: absent), and reports whether it did.
func (c *Client) CompareAndSet(
	ctx context.Context, key string, revision int64, value any, options ...PutOption,
) (bool, error) {
	command := Fields{"type": "cas", "key": key, "value": value, "expect": Fields{"revision": revision}}
	answer, err := As[outcome[TxnResult]](c.session().apply(ctx, withOptions(command, options)))
	return answer.Result.Succeeded, err
}

// KV sends one raw request of the protocol, without retries: KV(ctx, "get", Fields{"key": "color"}).
func (c *Client) KV(ctx context.Context, op string, fields Fields) (json.RawMessage, error) {
	reply, err := c.Call(ctx, "muster.kv", Fields{"op": op}.with(fields))
	if err != nil {
		return nil, err
	}
	return reply, refusalIn(reply)
}

func (c *Client) applyOp(ctx context.Context, op Op) (outcome[OpResult], error) {
	return As[outcome[OpResult]](c.session().apply(ctx, Fields(op)))
}
