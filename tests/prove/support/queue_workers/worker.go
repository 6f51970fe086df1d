// A consumer of queue_chaos.ts.
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"syscall"
	"time"

	"muster"
)

func main() {
	ledger, err := os.OpenFile(os.Getenv("LEDGER"), os.O_APPEND|os.O_WRONLY, 0)
	if err != nil {
		log.Fatal(err)
	}
	handle := func(_ context.Context, job *muster.Job) (any, error) {
		fmt.Fprintf(ledger, "start %s\n", job.Body)
		time.Sleep(300 * time.Millisecond)
		if job.Body[0] == '-' {
			return nil, syscall.Kill(os.Getpid(), syscall.SIGKILL)
		}
		receipt := muster.NewJob{Queue: "receipts", Body: job.Body}
		if err := job.Done(job.Body, muster.JobEffects{Jobs: []muster.NewJob{receipt}}); err != nil {
			return nil, err
		}
		return fmt.Fprintf(ledger, "done %s\n", job.Body)
	}
	options := muster.WorkOptions{Concurrency: 4, OnError: func(error) {}}
	log.Fatal(muster.NewClient().Queue("pulled").Work(context.Background(), handle, options))
}
