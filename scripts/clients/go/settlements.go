package muster

import (
	"context"
	"sync"
)

const (
	batchBytes  = 524_288 // of the settlements in one request, unless the first alone is larger
	resultBytes = 65_536  // a larger result is refused, and with it the whole request
)

// A settlement waits for the cluster's answer.
type settlement struct {
	token string
	data  encoded
	err   error
	done  chan struct{} // closed once err is set
}

// settlements are those of one consumer. They travel with its next take if that is about to be sent,
// and otherwise share a request of their own.
type settlements struct {
	mutex      sync.Mutex // guards the fields below
	waiting    []*settlement
	unanswered map[*settlement]bool
	isTakeDue  bool // takeJobs is not waiting for jobs, so it takes as soon as a slot is free
	isSending  bool
}

// settle waits for the answer. If it travels with a take, it calls freeSlot, so that the same request
// fetches the job's successor. freeSlot may be nil, and reports whether the job still had its slot.
func (c *consumer) settle(fields Fields, freeSlot func() bool) error {
	data, err := marshal(fields)
	if err != nil {
		return err
	}
	s := &settlement{token: fields["token"].(string), data: data, done: make(chan struct{})}
	c.updateSettlements(func(all *settlements) (mustSend bool) {
		all.waiting, all.unanswered[s] = append(all.waiting, s), true
		return !all.isTakeDue || freeSlot == nil || len(data) > resultBytes || !freeSlot()
	})
	<-s.done
	c.updateSettlements(func(all *settlements) bool { delete(all.unanswered, s); return false })
	return s.err
}

// updateSettlements makes a change, which says whether those that wait must go without a take.
func (c *consumer) updateSettlements(change func(*settlements) (mustSend bool)) {
	all := &c.settlements
	all.mutex.Lock()
	defer all.mutex.Unlock()
	if change(all) && len(all.waiting) > 0 && !all.isSending {
		all.isSending = true
		go func(batch []*settlement) {
			c.sendSettlements(batch)
			c.updateSettlements(func(all *settlements) bool { all.isSending = false; return true })
		}(all.nextBatch())
	}
}

func (all *settlements) nextBatch() (batch []*settlement) {
	count := 0
	for bytes := 0; count < len(all.waiting) && count < batchJobs && bytes < batchBytes; count++ {
		bytes += len(all.waiting[count].data)
	}
	batch, all.waiting = all.waiting[:count:count], append([]*settlement(nil), all.waiting[count:]...)
	return batch
}

// settlementsForTake returns those that the next take carries. Without any, it waits for jobs.
func (c *consumer) settlementsForTake() (batch []*settlement) {
	c.updateSettlements(func(all *settlements) bool {
		batch = all.nextBatch()
		all.isTakeDue = len(batch) > 0
		return true
	})
	return batch
}

func (c *consumer) setTakeDue(isDue bool) {
	c.updateSettlements(func(all *settlements) bool { all.isTakeDue = isDue; return !isDue })
}

func (c *consumer) sendSettlements(batch []*settlement) {
	request := Fields{"op": "settle", "settle": settleField(batch)}
	reply, err := As[struct{ Refused map[string]*Error }](c.send(c.open, request))
	if err == nil || len(batch) == 1 {
		answerSettlements(batch, reply.Refused, err)
		return
	}
	for at := range batch { // One that is invalid must not fail the others.
		c.sendSettlements(batch[at : at+1])
	}
}

// awaitSettlements waits for those that have been made so far.
func (c *consumer) awaitSettlements(ctx context.Context) {
	var earlier []*settlement
	c.updateSettlements(func(all *settlements) bool {
		for s := range all.unanswered {
			earlier = append(earlier, s)
		}
		return true
	})
	for _, s := range earlier {
		select {
		case <-s.done:
		case <-ctx.Done():
		}
	}
}

func settleField(batch []*settlement) []any {
	items := make([]any, len(batch))
	for at, s := range batch {
		items[at] = s.data
	}
	return items
}

func answerSettlements(batch []*settlement, refused map[string]*Error, err error) {
	for _, s := range batch {
		if s.err = err; refused[s.token] != nil {
			s.err = refused[s.token]
		}
		close(s.done)
	}
}
