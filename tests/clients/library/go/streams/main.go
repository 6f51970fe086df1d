// The services of stream_cases.ts. The argument is a member's address.
package main

import (
	"context"
	"encoding/json"
	"log"
	"muster"
	"os"
	"strings"
	"sync/atomic"
)

type target struct {
	Service string
	Body    any
}

var chunks, running int64

func count(_ context.Context, n int, out *muster.ServerStream) (any, error) {
	for i := 0; i < n; i++ {
		if err := out.Send(i); err != nil {
			return nil, err
		}
	}
	return "done", nil
}

func endless(_ context.Context, _ any, out *muster.ServerStream) (any, error) {
	atomic.StoreInt64(&chunks, 1)
	atomic.StoreInt64(&running, 1)
	defer atomic.StoreInt64(&running, 0)
	for out.Send(strings.Repeat("é", 511)) == nil {
		atomic.AddInt64(&chunks, 1)
	}
	return nil, nil // The library must still report the failure.
}

func progress(context.Context, json.RawMessage) (any, error) {
	return muster.Fields{"chunks": atomic.LoadInt64(&chunks), "running": atomic.LoadInt64(&running) == 1}, nil
}

func broken(_ context.Context, how string, out *muster.ServerStream) (any, error) {
	_ = out.Send(1)
	if how == "large" {
		return nil, out.Send(strings.Repeat("x", 65_536))
	}
	return nil, &muster.Error{Code: "SOLD_OUT", Message: "No more"}
}

func handover(_ context.Context, to target) (any, error) { return muster.Forward(to.Service, to.Body) }

func copyAll(all func(func(json.RawMessage, error) bool), out *muster.ServerStream) (failure error) {
	all(func(chunk json.RawMessage, err error) bool {
		if failure = err; err == nil {
			failure = out.Send(chunk)
		}
		return failure == nil
	})
	return failure
}

func mirror(_ context.Context, _ any, stream *muster.ServerStream) (any, error) {
	return nil, copyAll(stream.All(), stream)
}

func nested(ctx context.Context, to target, out *muster.ServerStream) (any, error) {
	body, err := muster.Call(ctx, "echo", to.Body)
	if err != nil {
		return nil, err
	}
	stream, err := muster.OpenStream(ctx, to.Service, body)
	if err != nil {
		return nil, err
	}
	defer stream.Close()
	if err := copyAll(stream.All(), out); err != nil {
		return nil, err
	}
	return stream.Result()
}

func converse(ctx context.Context, n int) (total int, err error) {
	client := muster.NewClient(os.Args[1])
	defer client.Close()
	stream, err := client.Stream(ctx, "mirror", nil)
	if err != nil {
		return 0, err
	}
	defer stream.Close()
	for ; n > 0 && stream.Send(strings.Repeat("x", 30_000)) == nil; n-- {
		text, _ := muster.As[string](stream.Recv())
		total += len(text)
	}
	stream.CloseSend()
	_, err = stream.Result()
	return total, err
}

func announce(ctx context.Context, event json.RawMessage) (any, error) {
	if topic := muster.CallerTopic(ctx); topic != "" {
		return nil, muster.Publish(ctx, topic, event)
	}
	return nil, muster.PublishAndWait(ctx, "out", event)
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func overhear(ctx context.Context, address string) (heard []json.RawMessage, _ error) {
	client := muster.NewClient(address, os.Args[1])
	defer client.Close()
	events := must(client.Subscribe(ctx, "news.*", muster.Fields{"group": "g"}))
	must(0, client.Publish(ctx, "listening", nil))
	events.All()(func(event muster.TopicEvent, err error) bool {
		if must(event, err).Lost != 0 {
			return must(true, client.PublishAndWait(ctx, "news.back", "reconnected"))
		}
		heard = append(heard, event.Body)
		return event.Topic != "news.back"
	})
	inbox := must(client.Notifications(ctx))
	must(client.Call(ctx, "announce", "private"))
	return append(heard, must(inbox.Next()).Body), nil
}

func main() {
	handlers := map[string]muster.Handler{
		"count": muster.Streaming(count), "endless": muster.Streaming(endless), "progress": progress,
		"broken": muster.Streaming(broken), "handover": muster.Typed(handover),
		"mirror": muster.Streaming(mirror), "nested": muster.Streaming(nested),
		"converse": muster.Typed(converse), "announce": announce, "overhear": muster.Typed(overhear),
	}
	if os.Getenv("OFFER") != "" {
		log.Fatal(muster.NewClient(os.Args[1]).Serve(context.Background(), handlers, 4))
	}
	if err := muster.Serve(handlers); err != nil {
		log.Fatal(err)
	}
}
