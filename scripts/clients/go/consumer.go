package muster

import (
	"context"
	"encoding/json"
	"fmt"
	"log"
	"runtime/debug"
	"sync"
	"time"
)

const (
	heartbeatInterval = time.Second      // also the time until a running job hears of its cancellation
	takeWait          = 5 * time.Second  // also how long a lost reply can go unnoticed
	gatherTime        = time.Millisecond // for jobs that started together to finish, and share the next take
	defaultDrain      = 10 * time.Second
	abortGrace        = time.Second // for aborted handlers at shutdown; then their jobs are released
)

// WorkOptions say how Queue.Work runs.
type WorkOptions struct {
	Concurrency int           // jobs at once, up to 1,000; the default is 1
	Drain       time.Duration // how long running jobs may go on after ctx ends; the default is 10 s
	OnError     func(error)   // told of outages, lost leases and warnings, from any goroutine; the default logs

	// OnFailure is told why an attempt failed. The default logs the job's id and the error.
	OnFailure func(error, *Job)
}

// A jobWorker runs a queue's jobs under one lease after another.
type jobWorker struct {
	WorkOptions
	session *session
	queue   string
	handler JobHandler
	slots   gate // has an item for each job that runs or is being asked for
}

// A consumer is one lease.
type consumer struct {
	*jobWorker
	id          string
	lease       time.Duration
	held, open  context.Context // end when its handlers must stop, and when it has closed
	drop, end   context.CancelFunc
	handlers    sync.WaitGroup
	cancels     sync.Map // the context.CancelFunc of each running job, by token
	closing     sync.Once
	settlements settlements

	mutex     sync.Mutex // guards the fields below
	heldUntil time.Time
	reason    error
}

// Work runs handler for each job until ctx ends or the client is closed, and then returns nil. Jobs
// that outlast Drain are signalled and released. It survives outages, and returns only errors that
// will not pass, such as QUEUE_NOT_FOUND.
func (q Queue) Work(ctx context.Context, handler JobHandler, options WorkOptions) error {
	if handler == nil || options.Concurrency < 0 || options.Concurrency > batchJobs {
		return fmt.Errorf("muster: Work needs a handler, and a concurrency of 1 to %d", batchJobs)
	}
	options = options.withDefaults()
	w := &jobWorker{options, q.client.session(), q.Name, handler, make(gate, options.Concurrency)}
	var consumers sync.WaitGroup
	defer consumers.Wait()
	ctx, stop := until(ctx, w.session.closing)
	defer stop()
	for {
		c, err := w.openConsumer(ctx)
		if err == nil {
			err = c.takeJobs(ctx)
			consumers.Add(1)
			go func() {
				defer consumers.Done()
				c.finish(ctx)
			}()
		}
		if ctx.Err() != nil || isClosed(w.session.closing) {
			return nil
		}
		if Code(err) != "LEASE_NOT_FOUND" {
			return err
		}
		w.OnError(err)
	}
}

// Take holds one job for the caller to settle. If there is none, it waits until ctx ends, or returns
// nil unless it is to wait. Call release afterwards: an unsettled job then returns to the queue.
func (q Queue) Take(ctx context.Context, wait bool) (job *Job, release func(), err error) {
	return q.takeWith(ctx, wait, nil)
}

// TakeID is Take for the job with that id. It returns nil unless that job could run now.
func (q Queue) TakeID(ctx context.Context, id string) (job *Job, release func(), err error) {
	return q.takeWith(ctx, false, Fields{"job": id})
}

func (q Queue) takeWith(ctx context.Context, wait bool, options Fields) (job *Job, release func(), err error) {
	w := &jobWorker{WorkOptions: WorkOptions{}.withDefaults(), session: q.client.session(), queue: q.Name}
	c, err := w.openConsumer(ctx)
	if err != nil {
		return nil, nil, err
	}
	release = func() { c.close(context.Background()) }
	if job, err = c.takeOne(ctx, wait, options); job == nil {
		release()
		return nil, nil, err
	}
	job.hold(c, c.held)
	return job, release, nil
}

func (c *consumer) takeOne(ctx context.Context, wait bool, options Fields) (*Job, error) {
	take := stateRequest{service: queueService,
		body: Fields{"op": "take", "queue": c.queue, "consumer": c.id, "cursor": 0, "max": 1}.with(options)}
	if wait {
		take.wait, take.body["waitMs"] = takeWait, takeWait.Milliseconds()
	}
	for {
		reply, err := As[struct {
			Jobs   []*Job
			Cursor int64
		}](c.session.request(ctx, take))
		switch {
		case err != nil:
			return nil, err
		case c.checkLease() <= 0: // After a pause, the job may belong to another consumer.
			return nil, &Error{Code: "LEASE_NOT_FOUND", Message: "No heartbeat was confirmed in time"}
		case len(reply.Jobs) > 0:
			return reply.Jobs[0], nil
		case !wait:
			return nil, nil
		case !sleep(ctx, minBackoff): // Just before the deadline, the master answers without waiting.
			return nil, contextError(ctx)
		}
		take.body["cursor"] = reply.Cursor
	}
}

func (o WorkOptions) withDefaults() WorkOptions {
	if o.Concurrency == 0 {
		o.Concurrency = 1
	}
	if o.Drain == 0 {
		o.Drain = defaultDrain
	}
	if o.OnError == nil {
		o.OnError = func(err error) { log.Printf("muster: %v", err) }
	}
	if o.OnFailure == nil {
		o.OnFailure = func(err error, job *Job) {
			log.Printf("muster: Job %s of queue %q failed on attempt %d: %s",
				job.ID, job.Queue, job.Attempt, errorText(fmt.Sprintf("%+v", err)))
		}
	}
	onError := o.OnError
	o.OnError = func(err error) { callBack("OnError", func() { onError(err) }) }
	return o
}

// isolate runs a program's function, and returns a panic or runtime.Goexit in it as an error.
func isolate(run func() error) error { return <-startIsolated(run) }

func startIsolated(run func() error) <-chan error {
	outcome := make(chan error, 1)
	go func() {
		returned := false
		defer func() {
			if !returned {
				outcome <- fmt.Errorf("%w\n%s", abruptEnd(recover()), debug.Stack())
			}
		}()
		outcome <- run()
		returned = true
	}()
	return outcome
}

// callBack runs a callback, which must not end the heartbeats or leave a job unsettled.
func callBack(name string, callback func()) {
	if err := isolate(func() error { callback(); return nil }); err != nil {
		log.Printf("muster: %s failed: %v", name, err)
	}
}

// send retries a request until ctx ends, and reports an outage now and then.
func (w *jobWorker) send(ctx context.Context, body Fields) (json.RawMessage, error) {
	r := stateRequest{service: queueService, body: body.with(Fields{"queue": w.queue}), traceparent: jobTrace(ctx)}
	if body["op"] == "take" && body["settle"] == nil {
		r.wait, r.body["waitMs"] = takeWait, takeWait.Milliseconds()
	}
	for {
		attempts, cancel := context.WithTimeout(ctx, stateTimeout)
		reply, err := w.session.request(attempts, r)
		cancel()
		if !findError(err).Retryable || ctx.Err() != nil {
			return reply, err
		}
		w.OnError(err)
	}
}

func (w *jobWorker) openConsumer(ctx context.Context) (*consumer, error) {
	type opened struct {
		Consumer string
		LeaseMs  int64
	}
	sentAt := time.Now()
	reply, err := As[opened](w.send(ctx, Fields{"op": "open"}))
	if err != nil {
		return nil, err
	}
	lease := time.Duration(reply.LeaseMs)*time.Millisecond - leaseMargin
	c := &consumer{jobWorker: w, id: reply.Consumer, lease: lease, heldUntil: sentAt.Add(lease)}
	c.settlements.unanswered = map[*settlement]bool{}
	c.open, c.end = context.WithCancel(context.Background())
	c.held, c.drop = context.WithCancel(valuesOnly{context.Background(), ctx})
	w.session.consumers.Store(c, nil)
	go c.sendHeartbeats()
	go func() {
		for sleep(c.held, c.checkLease()) {
		}
	}()
	return c, nil
}

// takeJobs starts jobs until ctx ends, or it returns why the lease is lost.
func (c *consumer) takeJobs(ctx context.Context) error {
	// Without ctx's deadline: the master does not let a take wait when that is near.
	taking, cancel := until(c.held, ctx.Done())
	defer cancel()
	defer c.setTakeDue(false)
	for cursor, reserved := int64(0), 0; taking.Err() == nil; {
		if reserved = c.reserveSlots(taking, reserved); reserved == 0 {
			break
		}
		reply, err := c.take(taking, cursor, reserved)
		if err != nil && taking.Err() == nil {
			c.abort(err)
		}
		c.setTakeDue(true)
		unused := reserved
		// After a pause, these jobs may belong to another consumer.
		if c.checkLease(); taking.Err() == nil {
			cursor, unused = reply.Cursor, reserved-len(reply.Jobs)
			for _, job := range reply.Jobs {
				c.start(job, time.Duration(reply.RunTimeoutMs)*time.Millisecond)
			}
		}
		for ; unused > 0; unused-- {
			c.slots.leave()
		}
	}
	c.mutex.Lock()
	defer c.mutex.Unlock()
	return c.reason
}

// reserveSlots waits for a slot, and briefly for as many as are expected. It returns 0 if ctx ends.
func (c *consumer) reserveSlots(ctx context.Context, expected int) int {
	gathering, cancel := context.WithTimeout(ctx, gatherTime)
	defer cancel()
	if c.slots.enter(ctx) != nil {
		return 0
	}
	reserved := 1
	for reserved < expected && c.slots.enter(gathering) == nil {
		reserved++
	}
	for ; len(c.slots) < cap(c.slots); reserved++ {
		c.slots <- struct{}{}
	}
	return reserved
}

type taken struct {
	Jobs                 []delivery
	Cursor, RunTimeoutMs int64
	Refused              map[string]*Error
}

// take sends the settlements that wait with a request for jobs.
func (c *consumer) take(ctx context.Context, cursor int64, most int) (taken, error) {
	request := Fields{"op": "take", "consumer": c.id, "cursor": cursor, "max": most, "workflows": true}
	batch := c.settlementsForTake()
	if len(batch) > 0 {
		request["settle"] = settleField(batch)
	}
	data, err := c.send(ctx, request)
	data, bodies := lift(data, "body", 3)
	reply, err := As[taken](data, err)
	if err != nil && len(batch) > 0 { // If they were not the cause, the next take fails too.
		go c.sendSettlements(batch)
		return taken{Cursor: cursor}, nil
	}
	answerSettlements(batch, reply.Refused, nil)
	for _, job := range reply.Jobs {
		bodies.restore(&job.Body)
	}
	return reply, err
}

func (c *consumer) start(job delivery, timeout time.Duration) {
	running, cancel := context.WithTimeout(WithJobTrace(c.held, job.Traceparent), timeout)
	job.hold(c, running)
	c.cancels.Store(job.Token, cancel)
	c.handlers.Add(1)
	var leaving sync.Once
	job.freeSlot = func() (wasHeld bool) {
		leaving.Do(func() { wasHeld = true; c.slots.leave() })
		return wasHeld
	}
	go func() {
		defer c.handlers.Done()
		defer job.freeSlot()
		defer c.cancels.Delete(job.Token)
		defer cancel()
		if err := job.run(c.handler, job.Workflow); err != nil && c.held.Err() == nil {
			c.OnError(err)
		}
	}()
}

// sendHeartbeats goes on after a loss: if the cluster was merely down, jobs stay held until they stop.
func (c *consumer) sendHeartbeats() {
	for sleep(c.open, clamp(c.lease/3, 0, heartbeatInterval)) {
		sentAt := time.Now()
		reply, err := As[struct {
			Cancelled []string
		}](c.send(c.open, Fields{"op": "heartbeat", "consumer": c.id}))
		if err != nil {
			c.abort(err)
			return
		}
		c.mutex.Lock()
		c.heldUntil = sentAt.Add(c.lease)
		c.mutex.Unlock()
		for _, token := range reply.Cancelled {
			if cancel, ok := c.cancels.Load(token); ok {
				cancel.(context.CancelFunc)()
			}
		}
	}
}

// checkLease returns the time that the lease has left, and aborts the jobs if there is none.
func (c *consumer) checkLease() time.Duration {
	if isClosed(c.session.closing) { // Watches fail from then on, before this consumer is closed.
		c.drop()
	}
	c.mutex.Lock()
	left := time.Until(c.heldUntil)
	c.mutex.Unlock()
	if left <= 0 {
		c.abort(&Error{Code: "LEASE_NOT_FOUND", Message: "No heartbeat was confirmed in time"})
	}
	return left
}

// checked makes a context that ends with the lease check the clock when it is read.
func (c *consumer) checked(ctx context.Context) context.Context {
	return checkedContext{ctx, func() { c.checkLease() }}
}

func (c *consumer) abort(reason error) {
	c.mutex.Lock()
	defer c.mutex.Unlock()
	if c.reason == nil {
		c.reason = reason
	}
	c.drop()
}

// finish closes the consumer once its handlers have stopped. After ctx ends, their time is limited.
func (c *consumer) finish(ctx context.Context) {
	busy, idle := context.WithCancel(c.open)
	go func() {
		c.handlers.Wait()
		idle()
	}()
	select {
	case <-busy.Done():
	case <-ctx.Done():
		sleep(busy, c.Drain)
		c.drop()
		sleep(busy, abortGrace)
	}
	c.close(context.Background())
}

// close releases what the consumer still holds. If that fails, the lease expires.
func (c *consumer) close(ctx context.Context) {
	c.closing.Do(func() {
		c.drop()
		ctx, cancel := context.WithTimeout(ctx, heartbeatInterval)
		defer cancel()
		c.awaitSettlements(ctx)
		_, _ = c.send(ctx, Fields{"op": "close", "consumer": c.id})
		c.end()
		c.session.consumers.Delete(c)
	})
}

// valuesOnly has the values of another context, without its deadline and cancellation.
type valuesOnly struct {
	context.Context
	values context.Context
}

func (v valuesOnly) Value(key any) any { return v.values.Value(key) }
