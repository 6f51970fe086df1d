package main

import (
	"context"
	"testing"
	"time"

	"muster"
	"muster/mustertest"
)

func TestNewUserIsWelcomed(t *testing.T) {
	cluster := mustertest.StartCluster(t, mustertest.ClusterOptions{Services: "services.json"})
	ctx, cancel := context.WithTimeout(context.Background(), 30*time.Second)
	defer cancel()

	greeting, err := muster.As[string](cluster.Call(ctx, "greet", user{Name: "Ada"}))
	if err != nil || greeting != "Hello Ada" {
		t.Fatalf("greet returned %q, %v", greeting, err)
	}

	welcome := cluster.Queue("welcome")
	job, err := welcome.Put(ctx, muster.NewJob{Body: user{Name: "Ada"}})
	if err != nil {
		t.Fatal(err)
	}
	result, err := muster.As[string](welcome.Result(ctx, job.ID))
	if err != nil || result != "Sent: Hello Ada" {
		t.Fatalf("the job returned %q, %v", result, err)
	}
}
