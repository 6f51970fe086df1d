package muster

import (
	"context"
	"runtime"
	"sync"
	"time"
)

// A runEnding says why a run ended before its handler did.
type runEnding struct {
	action  string // of the settlement, unless there is a failure
	fields  Fields
	failure error
}

// A jobRun is one run of a handler. It parks the job once every branch is blocked and no step runs.
//
// A blocked branch exits only after that. So its deferred functions find the run over, and can
// neither begin a step nor settle the job.
type jobRun struct {
	mutex   sync.Mutex    // guards all fields, and those of jobSteps; never held during a request
	changed chan struct{} // closed and replaced on every change
	over    chan struct{} // closed once there is an ending, or the run is closed
	live    context.Context

	ending       *runEnding
	refusal      error // why a plain step was not stored
	waits        []Fields
	running      int // steps, and writes for waits
	branches     int // the handler and the functions of Parallel, unless they are blocked
	failedGroups int // calls of Parallel that have an error to return
	handlerEnded bool
}

func newJobRun(live context.Context) *jobRun {
	return &jobRun{changed: make(chan struct{}), over: make(chan struct{}), live: live, branches: 1}
}

// update makes a change under the mutex, and wakes those who wait for one.
func (r *jobRun) update(change func()) {
	r.mutex.Lock()
	defer r.mutex.Unlock()
	change()
	close(r.changed)
	r.changed = make(chan struct{})
}

// waitUntil checks condition under the mutex, until it holds or ctx ends.
func (r *jobRun) waitUntil(ctx context.Context, condition func() bool) {
	for {
		r.mutex.Lock()
		holds, changed := condition(), r.changed
		r.mutex.Unlock()
		if holds {
			return
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return
		}
	}
}

func (r *jobRun) isIdle() bool { return r.branches <= 0 && r.running == 0 }

func (r *jobRun) end(ending runEnding) {
	r.update(func() { r.endLocked(ending) })
}

func (r *jobRun) endLocked(ending runEnding) {
	if !isClosed(r.over) {
		r.ending = &ending
		close(r.over)
	}
}

// exit ends the run and the calling goroutine.
func (r *jobRun) exit(ending runEnding) {
	r.end(ending)
	runtime.Goexit()
}

func (r *jobRun) exitIfOver() {
	if isClosed(r.over) {
		runtime.Goexit()
	}
}

func (r *jobRun) exitUnlessLive() {
	if r.live.Err() != nil {
		r.exit(runEnding{action: "release"})
	}
	if err := r.refused(); err != nil {
		r.exit(runEnding{failure: err})
	}
	r.exitIfOver()
}

func (r *jobRun) refused() error {
	r.mutex.Lock()
	defer r.mutex.Unlock()
	return r.refusal
}

// busy keeps the run from parking while work runs. If that returns a wait, busy blocks on it.
func (r *jobRun) busy(work func() (wait Fields)) {
	var wait Fields
	r.update(func() { r.running++ })
	func() {
		defer r.update(func() {
			if r.running--; wait != nil {
				r.waits = append(r.waits, wait)
				r.branches--
			}
		})
		wait = work()
	}()
	if wait == nil {
		return
	}
	r.waitUntil(r.live, func() bool {
		if r.isIdle() && r.failedGroups == 0 && !r.handlerEnded {
			r.endLocked(runEnding{action: "park", fields: Fields{"waits": append([]Fields{}, r.waits...)}})
		}
		return isClosed(r.over)
	})
	r.exit(runEnding{action: "release"}) // Unless it has parked, it was told to stop.
}

// parallel is Job.Parallel.
func (r *jobRun) parallel(branches []func() error) (first error) {
	left, failed := len(branches), len(branches)
	if left == 0 {
		return nil
	}
	var failure error
	r.update(func() { r.branches += left - 1 })
	for i, branch := range branches {
		go func(i int, branch func() error) {
			var err error
			if abrupt := isolate(func() error { err = branch(); return nil }); abrupt != nil {
				r.end(runEnding{failure: abrupt})
			}
			r.update(func() {
				if err != nil && failure == nil {
					r.failedGroups++
				}
				if err != nil && i < failed {
					failed, failure = i, err
				}
				if left--; left > 0 { // The caller takes the place of the last branch.
					r.branches--
				}
			})
		}(i, branch)
	}
	r.waitUntil(context.Background(), func() bool { return left == 0 || failure != nil && r.isIdle() })
	r.update(func() {
		if first = failure; first != nil {
			r.failedGroups--
		}
		if left > 0 {
			r.branches++
		}
	})
	r.exitIfOver()
	return first
}

// supervise calls handler, and returns when that has ended or the run has ended without it. In the
// second case it calls cancel, which ends the handler's context.
func (r *jobRun) supervise(handler func() error, cancel func()) error {
	outcome := startIsolated(handler)
	select {
	case err := <-outcome:
		r.update(func() { r.handlerEnded = true })
		if isClosed(r.over) {
			r.drain()
		}
		return err
	case <-r.over:
	}
	r.drain()
	// The handler may be waiting for a goroutine of its own that has exited.
	cancel()
	timer := time.NewTimer(defaultDrain)
	defer timer.Stop()
	select {
	case <-outcome:
	case <-timer.C:
	}
	return nil
}

// drain waits for running steps, which the next run must not repeat.
func (r *jobRun) drain() {
	ctx, cancel := context.WithTimeout(context.Background(), defaultDrain)
	defer cancel()
	r.waitUntil(ctx, func() bool { return r.running == 0 })
}

// close lets no more steps begin, and returns the ending, if there is one.
func (r *jobRun) close() (ending *runEnding) {
	r.update(func() {
		closeOnce(r.over)
		ending = r.ending
	})
	return ending
}

// exitIfEnded keeps deferred functions from changing a job whose run has ended without its handler.
func (r *jobRun) exitIfEnded() {
	r.mutex.Lock()
	hasEnded := r.ending != nil
	r.mutex.Unlock()
	if hasEnded {
		runtime.Goexit()
	}
}
