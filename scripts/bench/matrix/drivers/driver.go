// The matrix's driver in Go. driver.mjs describes the protocol.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log"
	"os"
	"reflect"
	"sync"
	"sync/atomic"
	"time"

	"muster"
)

const batchTimeout = time.Minute

type order struct {
	ID    string `json:"id"`
	Note  string `json:"note"`
	Items []struct {
		SKU      string   `json:"sku"`
		Name     string   `json:"name"`
		Price    float64  `json:"price"`
		Quantity int      `json:"quantity"`
		Gift     bool     `json:"gift"`
		Tags     []string `json:"tags"`
		Origin   struct {
			City string `json:"city"`
			Zip  string `json:"zip"`
		} `json:"origin"`
	} `json:"items"`
}

type chunksRequest struct {
	Count int64 `json:"count"`
	Value order `json:"value"`
}

// A batch is a request, which counts and checks the values that it receives.
type batch struct {
	Op, Name string
	Count    int64
	InFlight int
	Value    order

	mutex    sync.Mutex
	received int64
	last     order
	endedAt  time.Time
	end      context.CancelFunc // called with the last value
}

func (b *batch) add(value order, err error) error {
	if err != nil {
		return err
	}
	if value.ID != b.Value.ID {
		return errors.New("received a wrong value")
	}
	b.mutex.Lock()
	defer b.mutex.Unlock()
	b.last = value
	b.received++
	if b.received == b.Count {
		b.endedAt = time.Now()
		b.end()
	}
	return nil
}

func (b *batch) check() error {
	switch b.Op {
	case "write", "put", "events", "locks", "serve":
		b.endedAt = time.Now()
		return nil
	}
	if b.received != b.Count {
		return fmt.Errorf("received %d values", b.received)
	}
	if !reflect.DeepEqual(b.last, b.Value) {
		return errors.New("received a changed value")
	}
	return nil
}

// repeat runs an action Count times, in InFlight goroutines that each have a key of their own.
func (b *batch) repeat(action func(slot int, key string) error) (err error) {
	left := b.Count
	results := make(chan error)
	for slot := 0; slot < b.InFlight; slot++ {
		go func(slot int) {
			key := fmt.Sprintf("%s/%d", b.Name, slot)
			var err error
			for err == nil && atomic.AddInt64(&left, -1) >= 0 {
				err = action(slot, key)
			}
			results <- err
		}(slot)
	}
	for slot := 0; slot < b.InFlight; slot++ {
		if result := <-results; result != nil {
			err = result
		}
	}
	return err
}

func (b *batch) run(ctx context.Context, c *muster.Client) error {
	var incomplete context.Context
	incomplete, b.end = context.WithCancel(ctx)
	defer b.end()
	switch b.Op {
	case "write":
		return b.repeat(func(_ int, key string) error {
			_, err := c.Put(ctx, key, b.Value)
			return err
		})
	case "read":
		return b.repeat(func(_ int, key string) error {
			entry, err := c.Get(ctx, key)
			if entry == nil {
				return fmt.Errorf("cannot read %s: %v", key, err)
			}
			return b.add(muster.As[order](entry.Value, err))
		})
	case "call":
		return b.repeat(func(int, string) error {
			return b.add(muster.As[order](c.Call(ctx, b.Name+".echo", b.Value)))
		})
	case "put":
		queue := c.Queue(b.Name)
		return b.repeat(func(int, string) error {
			_, err := queue.Put(ctx, muster.NewJob{Body: b.Value})
			return err
		})
	case "jobs":
		return b.work(incomplete, c)
	case "workflows":
		return b.work(incomplete, c, "reserve", "charge", "ship")
	case "events":
		return b.publish(ctx, c)
	case "locks":
		return b.lock(ctx, c)
	case "watch":
		return b.watch(ctx, c)
	case "streams":
		return b.stream(ctx, c)
	case "serve":
		go b.serve(c)
		return nil
	}
	return fmt.Errorf("unknown operation %s", b.Op)
}

func (b *batch) work(ctx context.Context, c *muster.Client, steps ...string) error {
	handle := func(_ context.Context, job *muster.Job) (any, error) {
		body, err := muster.As[order](job.Body, nil)
		for _, step := range steps {
			if err == nil {
				body.ID, err = muster.Step(job, step, func() (string, error) { return body.ID, nil })
			}
		}
		return nil, b.add(body, err)
	}
	err := c.Queue(b.Name).Work(ctx, handle, muster.WorkOptions{Concurrency: b.InFlight})
	if ctx.Err() != nil {
		return nil
	}
	return err
}

func (b *batch) publish(ctx context.Context, c *muster.Client) (err error) {
	// The library of an older revision can only wait for each event.
	queued, canQueue := any(c).(interface {
		PublishAsync(context.Context, string, any) error
		Flush(context.Context) error
	})
	publish := c.Publish
	if canQueue {
		publish = queued.PublishAsync
	}
	for sent := int64(0); sent < b.Count && err == nil; sent++ {
		err = publish(ctx, b.Name, b.Value)
	}
	if canQueue && err == nil {
		err = queued.Flush(ctx)
	}
	return err
}

func (b *batch) lock(ctx context.Context, c *muster.Client) error {
	tokens := make([]int64, b.InFlight)
	return b.repeat(func(slot int, key string) error {
		lock, err := c.Lock(ctx, key, 0)
		if err != nil {
			return err
		}
		if lock.Token <= tokens[slot] {
			return errors.New("the fencing token did not grow")
		}
		tokens[slot] = lock.Token
		return lock.Unlock(ctx)
	})
}

func (b *batch) watch(ctx context.Context, c *muster.Client) error {
	watcher, err := c.WatchPrefix(ctx, b.Name, 0)
	if err == nil {
		say(muster.Fields{})
	}
	for err == nil && b.received < b.Count {
		var change muster.Change
		change, err = watcher.Next(ctx)
		err = b.add(muster.As[order](change.Value, err))
	}
	return err
}

func (b *batch) stream(ctx context.Context, c *muster.Client) error {
	stream, err := c.Stream(ctx, b.Name+".chunks", chunksRequest{b.Count, b.Value})
	for err == nil && b.received < b.Count {
		err = b.add(muster.As[order](stream.Recv()))
	}
	if err == nil {
		_, err = stream.Result()
	}
	return err
}

func (b *batch) serve(c *muster.Client) {
	echo := func(_ context.Context, body order) (order, error) { return body, nil }
	chunks := func(_ context.Context, in chunksRequest, out *muster.ServerStream) (_ any, err error) {
		for sent := int64(0); sent < in.Count && err == nil; sent++ {
			err = out.Send(in.Value)
		}
		return nil, err
	}
	handlers := map[string]muster.Handler{
		b.Name + ".echo":   muster.Typed(echo),
		b.Name + ".chunks": muster.Streaming(chunks),
	}
	log.Fatal(c.Serve(context.Background(), handlers, b.InFlight))
}

func say(reply muster.Fields) {
	line, _ := json.Marshal(reply)
	fmt.Printf("%s\n", line)
}

func main() {
	c, err := muster.Connect(context.Background(), muster.Config{})
	if err != nil {
		log.Fatal(err)
	}
	defer c.Close()
	say(muster.Fields{})
	for input := json.NewDecoder(os.Stdin); ; {
		b := new(batch)
		if input.Decode(b) != nil {
			return
		}
		ctx, cancel := context.WithTimeout(context.Background(), batchTimeout)
		startedAt := time.Now()
		err := b.run(ctx, c)
		cancel()
		if err == nil {
			err = b.check()
		}
		if err != nil {
			say(muster.Fields{"error": err.Error()})
		} else {
			say(muster.Fields{"startedAt": startedAt.UnixMilli(), "endedAt": b.endedAt.UnixMilli()})
		}
	}
}
