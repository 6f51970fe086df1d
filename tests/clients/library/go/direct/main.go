// The worker and the client of tests/hosting/workers/direct: see ../../direct.c.
package main

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/signal"
	"runtime/debug"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	"muster"
)

var (
	running int32
	worker  atomic.Value
)

func work(ctx context.Context, body json.RawMessage) (any, error) {
	if most, err := muster.As[int32](body, nil); err == nil {
		defer atomic.AddInt32(&running, -1)
		if atomic.AddInt32(&running, 1) > most {
			return nil, &muster.Error{Code: "CROWDED", Message: "Too many"}
		}
		_ = syscall.Nanosleep(&syscall.Timespec{Nsec: 100_000}, nil)
		return os.Getpid(), nil
	}
	if !bytes.Contains(debug.Stack(), []byte("(*tickets).run")) {
		return "node", nil
	}
	switch op, _ := muster.As[string](body, nil); op {
	case "pid":
		return os.Getpid(), nil
	case "fail":
		return nil, &muster.Error{Code: "NO_LUCK", Message: "No luck"}
	case "forward":
		return muster.Forward("other", body)
	case "nest":
		return muster.Call(ctx, "other", body)
	case "long":
		return strings.Repeat("x", 100_000), nil
	case "stop":
		return body, worker.Load().(*muster.Worker).Drain()
	case "crash":
		time.Sleep(8 * time.Millisecond)
		fallthrough
	case "die":
		fmt.Println("dying")
		_ = syscall.Kill(os.Getpid(), syscall.SIGKILL)
		fallthrough
	case "hang":
		time.Sleep(10 * time.Minute)
	case "wait":
		fmt.Println("waiting")
		<-ctx.Done()
		fmt.Println("cancelled")
		return nil, &muster.Error{Code: "TIMEOUT", Message: "Cancelled"}
	}
	return body, nil
}

func main() {
	if len(os.Args) == 1 {
		_ = muster.Serve(map[string]muster.Handler{"work": work}, muster.OnStart(func(w *muster.Worker) error {
			worker.Store(w)
			return nil
		}))
		return
	}
	client := muster.NewClient()
	defer client.Close()
	interrupted, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()
	for {
		var count, timeoutMs int
		var body, reply []byte
		_, err := fmt.Scan(&count, &timeoutMs, &body)
		if err != nil {
			return
		}
		options := muster.Fields{}
		if string(body) == `"traced"` {
			options["traceparent"] = "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01"
		}
		for ; err == nil && count > 0; count-- {
			ctx, cancel := context.WithTimeout(interrupted, time.Duration(timeoutMs)*time.Millisecond)
			reply, err = client.Call(ctx, "work", json.RawMessage(body), options)
			cancel()
		}
		if err != nil {
			reply, _ = json.Marshal(muster.Code(err) + map[bool]string{true: " unknown"}[muster.InDoubt(err)])
		}
		fmt.Println(string(reply))
	}
}
