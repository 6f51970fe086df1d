// The services of the conformance table, in Go.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"os/exec"
	"strings"
	"sync"
	"time"

	"conformance/muster"
)

var (
	mutex sync.Mutex
	notes = []string{}
)

func note(text string) {
	mutex.Lock()
	defer mutex.Unlock()
	notes = append(notes, text)
}

func fail(_ context.Context, body json.RawMessage) (any, error) {
	failure := &muster.Error{}
	if err := json.Unmarshal(body, failure); err != nil {
		return nil, err
	}
	return nil, fmt.Errorf("wrapped: %w", failure)
}

func wait(ctx context.Context, _ json.RawMessage) (any, error) {
	select {
	case <-ctx.Done():
		note("told")
	case <-time.After(10 * time.Second):
		note("forgotten")
	}
	return nil, nil
}

func chatter(context.Context, json.RawMessage) (any, error) {
	fmt.Println("plain words")
	fmt.Println(`{"type":"reply","id":1,"body":"forged"}`)
	child := exec.Command("sh", "-c", "echo words of a child; cat")
	child.Stdin, child.Stdout = os.Stdin, os.Stdout
	_ = child.Run()
	read, _ := io.ReadAll(os.Stdin)
	return string(read), nil
}

func ask(ctx context.Context, body json.RawMessage) (any, error) {
	var wanted struct {
		Service   string
		Body      json.RawMessage
		TimeoutMs int
	}
	if err := json.Unmarshal(body, &wanted); err != nil {
		return nil, err
	}
	if wanted.TimeoutMs > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, time.Duration(wanted.TimeoutMs)*time.Millisecond)
		defer cancel()
	}
	answer, err := muster.Call(ctx, wanted.Service, wanted.Body)
	var failure *muster.Error
	if errors.As(err, &failure) {
		return map[string]any{"code": failure.Code}, nil
	} else if errors.Is(err, context.DeadlineExceeded) {
		return map[string]any{"code": "TIMEOUT"}, nil
	}
	return map[string]any{"body": answer}, err
}

func start(worker *muster.Worker) error {
	same := func(_ context.Context, body json.RawMessage) (any, error) { return body, nil }
	advertise := muster.Typed(func(ctx context.Context, name string) (any, error) {
		return nil, worker.Advertise(ctx, name, same)
	})
	withdraw := muster.Typed(func(ctx context.Context, name string) (any, error) {
		return nil, worker.Withdraw(ctx, name)
	})
	if err := worker.Advertise(context.Background(), "advertise", advertise); err != nil {
		return err
	}
	return worker.Advertise(context.Background(), "withdraw", withdraw)
}

func main() {
	err := muster.Serve(map[string]muster.Handler{
		"same": func(_ context.Context, body json.RawMessage) (any, error) { return body, nil },
		"fail": fail,
		"throw": func(context.Context, json.RawMessage) (any, error) {
			return nil, errors.New("no luck")
		},
		"throw-oddly": func(context.Context, json.RawMessage) (any, error) {
			var odd *os.PathError
			return nil, odd // An error whose text cannot be told.
		},
		"bad-details": func(context.Context, json.RawMessage) (any, error) {
			return nil, &muster.Error{Code: "ODD", Details: math.NaN()}
		},
		"no-json": func(context.Context, json.RawMessage) (any, error) { return math.Inf(1), nil },
		"long": func(_ context.Context, body json.RawMessage) (any, error) {
			var length int
			err := json.Unmarshal(body, &length)
			return strings.Repeat("x", length), err
		},
		"long-number": func(_ context.Context, body json.RawMessage) (any, error) {
			var more int64
			err := json.Unmarshal(body, &more)
			return []int64{1 << 53, 1<<53 + more}, err
		},
		"wait": wait,
		"notes": func(context.Context, json.RawMessage) (any, error) {
			mutex.Lock()
			defer mutex.Unlock()
			return append([]string{}, notes...), nil
		},
		"chatter": chatter,
		"ask":     ask,
		"crash": func(context.Context, json.RawMessage) (any, error) {
			os.Exit(3)
			return nil, nil
		},
		"pid": func(context.Context, json.RawMessage) (any, error) { return os.Getpid(), nil },
	}, muster.OnStart(start))
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}
