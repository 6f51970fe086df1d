package interop

import (
	"context"
	"fmt"
	"os"
	"time"

	"muster"
	x "muster/xatmi"
)

func debit(ctx context.Context, r *x.Request) {
	must(r.Server.Call(ctx, "gate", r.Data))
	time.Sleep(300 * time.Millisecond)
}

func credit(ctx context.Context, r *x.Request) (x.Reply, error) {
	return r.Server.Call(ctx, "note", r.Data)
}

// runWorker behaves like worker.c.
func runWorker() error {
	err := x.Serve(map[string]x.Service{
		"CREDIT": credit,
		"TRANSFER": func(ctx context.Context, r *x.Request) (x.Reply, error) {
			debit(ctx, r)
			return credit(ctx, r)
		},
		"PASS": func(ctx context.Context, r *x.Request) (x.Reply, error) {
			debit(ctx, r)
			return x.Forward("CREDIT", r.Data)
		},
		"LOOP": func(_ context.Context, r *x.Request) (x.Reply, error) {
			return x.Forward(r.Data.(string), r.Data)
		},
	}, x.ServeOptions{})
	if name := os.Getenv("DONE_FILE"); name != "" && err == nil {
		time.Sleep(2500 * time.Millisecond)
		err = os.WriteFile(name, nil, 0o600)
	}
	return err
}

// runCaller behaves like caller.c.
func runCaller(mode, service, text string) {
	c := must(x.Dial(ctx, muster.Config{}))
	within := func(limit time.Duration, call func(context.Context) error) error {
		ctx, cancel := context.WithTimeout(ctx, limit)
		defer cancel()
		return call(ctx)
	}
	switch mode {
	case "flood":
		for i := 0; i < 100; i++ {
			fails(c.CallNoReply(ctx, service, fmt.Sprint(text, " ", i)), nil)
		}
		return
	case "fill":
		send := func(ctx context.Context) error { return c.CallNoReply(ctx, service, text) }
		for count := 0; ; count++ {
			check(count < 1000)
			if err := within(500*time.Millisecond, send); err != nil {
				fails(err, x.TPETIME)
				fmt.Println(count)
				break
			}
		}
	case "timeout":
		call := func(ctx context.Context) error { return errorOf(c.Call(ctx, service, text)) }
		fails(within(200*time.Millisecond, call), x.TPETIME)
	default:
		for i := 0; i < 20; i++ {
			if pending := must(c.ACall(ctx, service, text)); mode == "cancel" {
				fails(pending.Cancel(), nil)
			}
		}
	}
	c.Close()
}
