// The Go driver of library_cases.ts.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"math"
	"os"
	"sync"
	"syscall"
	"time"

	"muster"
)

type arguments []any

func (a arguments) text(at int) string   { return a[at].(string) }
func (a arguments) integer(at int) int64 { return int64(a[at].(float64)) }
func (a arguments) duration(at int) time.Duration {
	return time.Duration(a.integer(at)) * time.Millisecond
}

var (
	ctx    = context.Background()
	client = muster.NewClient(os.Args[1:]...)
	held   sync.Map // leases by id, locks by name
)

func find[T any](key any) *T {
	value, _ := held.Load(key)
	return value.(*T)
}

var operations = map[string]func(a arguments) (any, error){
	"call":   func(a arguments) (any, error) { return client.Call(ctx, a.text(0), a[1]) },
	"get":    func(a arguments) (any, error) { return client.Get(ctx, a.text(0)) },
	"delete": func(a arguments) (any, error) { return client.Delete(ctx, a.text(0)) },
	"call-with": func(a arguments) (any, error) {
		return client.Call(ctx, a.text(0), nil, a[1].(map[string]any))
	},
	"delete-prefix": func(a arguments) (any, error) { return client.DeletePrefix(ctx, a.text(0)) },
	"put": func(a arguments) (any, error) {
		if len(a) > 2 {
			return client.Put(ctx, a.text(0), a[1], muster.WithLease(a.integer(2)))
		}
		return client.Put(ctx, a.text(0), a[1])
	},
	"list": func(a arguments) (any, error) {
		entries, err := client.List(ctx, a.text(0))
		keys := []string{}
		for _, entry := range entries {
			keys = append(keys, entry.Key)
		}
		return keys, err
	},
	"cas": func(a arguments) (any, error) {
		return client.CompareAndSet(ctx, a.text(0), a.integer(1), a[2])
	},
	"transaction": func(a arguments) (any, error) {
		result, err := client.Txn(ctx, muster.Txn{
			If:   []muster.Condition{muster.Compare(a.text(0), "value", "=", a[1])},
			Then: []muster.Op{muster.OpPut(a.text(0), a[2])},
			Else: []muster.Op{muster.OpGet(a.text(0))},
		})
		return result.Succeeded, err
	},
	"changes": func(a arguments) (any, error) {
		var changes []any
		watcher, err := client.WatchPrefix(ctx, a.text(0), a.integer(1))
		for err == nil && int64(len(changes)) < a.integer(2) {
			var change muster.Change
			change, err = watcher.Next(ctx)
			changes = append(changes, []any{change.Type, change.Key, change.Value})
		}
		return changes, err
	},
	"lease": func(a arguments) (any, error) {
		lease, err := client.Lease(ctx, a.duration(0))
		if err != nil {
			return nil, err
		}
		held.Store(lease.ID, lease)
		return lease.ID, nil
	},
	"revoke": func(a arguments) (any, error) { return nil, find[muster.Lease](a.integer(0)).Revoke(ctx) },
	"lock": func(a arguments) (any, error) {
		acquire, patience := client.Lock, time.Hour
		if len(a) > 2 && a.integer(2) == 0 {
			acquire = client.TryLock
		} else if len(a) > 2 {
			patience = a.duration(2)
		}
		waiting, cancel := context.WithTimeout(ctx, patience)
		defer cancel()
		lock, err := acquire(waiting, a.text(0), a.duration(1))
		if err != nil {
			return nil, err
		}
		held.Store(lock.Name, lock)
		return muster.Fields{"token": lock.Token, "lease": lock.Lease.ID}, nil
	},
	"lost": func(a arguments) (any, error) {
		lock := find[muster.Lock](a[0])
		if <-lock.Context().Done(); lock.Err() == nil {
			return nil, errors.New("the lock was released, not lost")
		}
		return nil, nil
	},
	"freeze": func(a arguments) (any, error) { return hasEndedAfterFreeze(find[muster.Lock](a[0]).Context()), nil },
	"unlock": func(a arguments) (any, error) { return nil, find[muster.Lock](a[0]).Unlock(ctx) },
	"unsendable": func(a arguments) (any, error) {
		values := muster.Fields{"nan": math.NaN(), "huge": int64(1<<53 + 1)}
		return client.Put(ctx, "unsendable", values[a.text(0)])
	},
	"publish": func(a arguments) (any, error) { return nil, client.Publish(ctx, a.text(0), a[1]) },
	"publish-and-exit": func(a arguments) (any, error) {
		for number := int64(0); number < a.integer(1); number++ {
			if err := client.Publish(ctx, a.text(0), number); err != nil {
				return nil, err
			}
		}
		os.Exit(0)
		return nil, nil
	},
	"publish-queued": func(a arguments) (any, error) {
		events := a[0].([]any)
		for at, event := range events {
			pair := arguments(event.([]any))
			if at == len(events)-1 && a[1] == "publish" {
				return nil, client.Publish(ctx, pair.text(0), pair[1])
			} else if err := client.PublishAsync(ctx, pair.text(0), pair[1]); err != nil {
				return nil, err
			}
		}
		if a[1] == "close" {
			client.Close()
			os.Exit(0)
		}
		return nil, client.Flush(ctx)
	},
	"close": func(arguments) (any, error) { client.Close(); return nil, nil },
}

// hasEndedAfterFreeze spins until it sees the gap, since the signal may take effect a little later.
func hasEndedAfterFreeze(watched context.Context) bool {
	since := time.Now()
	_ = syscall.Kill(os.Getpid(), syscall.SIGSTOP)
	for time.Since(since) < 100*time.Millisecond {
	}
	return watched.Err() != nil
}

func main() {
	for input := json.NewDecoder(os.Stdin); ; {
		var request struct {
			ID        int
			Do        string
			Arguments arguments
		}
		if input.Decode(&request) != nil {
			return
		}
		go func() {
			result, err := operations[request.Do](request.Arguments)
			answer := muster.Fields{"id": request.ID, "result": result}
			if err != nil {
				failure := &muster.Error{Code: "NATIVE", Message: err.Error()}
				errors.As(err, &failure)
				answer["error"] = failure
			}
			_ = json.NewEncoder(os.Stdout).Encode(answer)
		}()
	}
}
