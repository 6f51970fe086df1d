package muster

import (
	"context"
	"runtime"
	"sync"
)

const (
	sharedJobs  = 32     // in one request: enough to share its cost, and few enough to overlap with the next
	sharedBytes = 65_536 // of those jobs, unless the first alone is larger
)

// sharedPuts lets the puts that goroutines make at the same moment share a request, in which the
// engine enqueues or refuses each on its own. None waits for the answer to another request.
type sharedPuts struct {
	mutex  sync.Mutex // guards the fields below, and the jobs of an open batch
	open   map[putKey]*putBatch
	active int // calls of put
}

// A putKey is what the puts of one request have in common.
type putKey struct {
	queue, traceparent string
	done               <-chan struct{} // of their contexts, so that they also give up together
}

type putBatch struct {
	jobs     []any
	bytes    int
	answered chan struct{} // closed once the fields below are set
	enqueued []EnqueuedJob
	errors   []error
}

func (p *sharedPuts) put(ctx context.Context, q Queue, job encoded) (EnqueuedJob, error) {
	key := putKey{q.Name, jobTrace(ctx), ctx.Done()}
	batch, index, hasCompany := p.join(key, job)
	if index == 0 {
		if hasCompany {
			runtime.Gosched() // Goroutines that the same answer has woken may join.
		}
		p.locked(func() {
			if p.open[key] == batch {
				delete(p.open, key)
			}
		})
		batch.send(ctx, q)
	}
	<-batch.answered
	defer p.locked(func() { p.active-- })
	if batch.enqueued == nil {
		return q.putOne(ctx, job)
	}
	return batch.enqueued[index], batch.errors[index]
}

func (p *sharedPuts) locked(change func()) {
	p.mutex.Lock()
	defer p.mutex.Unlock()
	change()
}

func (p *sharedPuts) join(key putKey, job encoded) (batch *putBatch, index int, hasCompany bool) {
	p.mutex.Lock()
	defer p.mutex.Unlock()
	if p.open == nil {
		p.open = map[putKey]*putBatch{}
	}
	batch = p.open[key]
	if batch == nil || len(batch.jobs) == sharedJobs || batch.bytes+len(job) > sharedBytes {
		batch = &putBatch{answered: make(chan struct{})}
		p.open[key] = batch
	}
	batch.jobs, batch.bytes = append(batch.jobs, job), batch.bytes+len(job)
	p.active++
	return batch, len(batch.jobs) - 1, p.active > 1
}

// send leaves enqueued nil if each job must go alone: there is only one, or one may be invalid.
func (b *putBatch) send(ctx context.Context, q Queue) {
	defer close(b.answered)
	if len(b.jobs) == 1 {
		return
	}
	var wasInDoubt bool
	reply, err := As[struct {
		Jobs    []EnqueuedJob
		Refused map[int]*Error
	}](q.ask(context.WithValue(ctx, doubtKey{}, &wasInDoubt), "put", Fields{"jobs": b.jobs, "each": true}))
	if isInvalid(err) {
		return
	}
	b.enqueued, b.errors = make([]EnqueuedJob, len(b.jobs)), make([]error, len(b.jobs))
	for at := range b.jobs {
		switch refusal := reply.Refused[at]; {
		case err != nil:
			failure := *findError(err) // Each caller may change its own copy.
			b.errors[at] = &failure
		case refusal != nil && wasInDoubt: // The unanswered attempt may yet store it.
			b.errors[at] = refusal.withDoubt()
		case refusal != nil:
			b.errors[at] = refusal
		default:
			b.enqueued[at], reply.Jobs = reply.Jobs[0], reply.Jobs[1:]
		}
	}
}
