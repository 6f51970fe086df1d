package main

import (
	"context"
	"log"
	"os/signal"
	"syscall"

	"muster"
)

// runMailer is a queue worker. A job that returns an error is retried.
func runMailer() error {
	// On SIGTERM, Work lets the running jobs finish.
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	cluster := muster.NewClient()
	defer cluster.Close()

	welcome := func(ctx context.Context, job *muster.Job) (any, error) {
		greeting, err := muster.As[string](cluster.Call(ctx, "greet", job.Body))
		if err != nil {
			return nil, err
		}
		log.Printf("sending %q", greeting)
		return "Sent: " + greeting, nil
	}
	return cluster.Queue("welcome").Work(ctx, welcome, muster.WorkOptions{})
}
