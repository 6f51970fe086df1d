package mustertest

import (
	"context"
	"fmt"
	"testing"
)

func TestQueuedEventsAreRecorded(t *testing.T) {
	fake, ctx := NewFakeCluster(t, nil), context.Background()
	for body, topic := range []string{"a", "a", "a", "b"} {
		if err := fake.Client.PublishAsync(ctx, topic, body); err != nil {
			t.Fatal(err)
		}
	}
	err := fake.Client.Publish(ctx, "c", nil)
	if got := fmt.Sprintf("%s", fake.Events()); err != nil || got != "[{a 0} {a 1} {a 2} {b 3} {c null}]" {
		t.Fatal(got, err)
	}
}
