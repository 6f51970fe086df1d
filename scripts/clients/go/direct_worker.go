package muster

import (
	"bytes"
	"encoding/json"
	"net"
	"strconv"
	"sync"
	"time"
)

const (
	ticketLease    = time.Second           // the protocol fixes it
	reviewInterval = 50 * time.Millisecond // bounds how late the node learns of a slow call
	slowCall       = 10 * time.Millisecond // a call that has run this long at a review moves to the node
)

// tickets are a worker's end of the direct path: see scripts/spec/direct-calls.md.
type tickets struct {
	node *peer

	mutex                  sync.Mutex // guards the fields below, and those of each ticket
	all                    map[uint64]*ticket
	timer                  *time.Timer
	reportedAt             time.Time
	awaitsRenewal, hasNews bool
}

// ticketTerms are the node's "ticket" message.
type ticketTerms struct {
	Socket, Key, Proof string
	ReadsMeta          bool
	Call               message
}

type ticket struct {
	ticketTerms
	socket                                  *net.UnixConn
	claim                                   *turn // of its latest call
	ended                                   chan struct{}
	isRunning, isRevoked                    bool
	expiresAt                               time.Time
	sentAt, startedAt, answeredAt, deadline time.Time // of its latest call
	busy, total                             time.Duration
	latency                                 map[int64]int64
}

// receive takes a "ticket", "revoke" or "renew".
func (ts *tickets) receive(m message) {
	ts.mutex.Lock()
	defer ts.mutex.Unlock()
	switch {
	case m.Type == "ticket":
		ts.add(m)
	case m.Type == "renew":
		for _, t := range ts.all { // From the report: the renewal may have waited in the pipe.
			t.expiresAt = ts.reportedAt.Add(ticketLease)
		}
		ts.awaitsRenewal = false
	case ts.all[m.ID] != nil:
		ts.revoke(ts.all[m.ID])
	}
	if ts.hasNews {
		ts.review()
	}
}

func (ts *tickets) add(m message) {
	now := time.Now()
	t := &ticket{ended: make(chan struct{}), expiresAt: now.Add(ticketLease), answeredAt: now, latency: map[int64]int64{}}
	ts.all[m.ID], ts.hasNews = t, true
	err := json.Unmarshal(m.raw, &t.ticketTerms)
	if err == nil {
		t.socket, err = net.DialUnix("unix", nil, abstractAddress(t.Socket))
	}
	if err != nil {
		close(t.ended)
		return
	}
	sendAtOnce(t.socket, []byte(t.Proof))
	go ts.serve(t)
}

// end reports whether the client got the last word.
func (ts *tickets) end(t *ticket, word string) bool {
	defer t.socket.Close()
	close(t.ended)
	t.isRunning, ts.hasNews = false, true
	return sendAtOnce(t.socket, []byte(word))
}

// revoke waits for a running call, since "bye" promises that no unanswered one has started.
func (ts *tickets) revoke(t *ticket) {
	if t.isRevoked = true; !t.isRunning && !isClosed(t.ended) {
		ts.end(t, "bye\n")
	}
}

// move hands the ticket's running call, if any, to the node.
func (ts *tickets) move(t *ticket) {
	if t.isRunning {
		ts.node.notify(Fields{"type": "adopt", "id": t.Call.ID, "cancelled": !ts.end(t, "moved\n"),
			"timeoutMs": time.Until(t.deadline).Milliseconds(), "elapsedUs": time.Since(t.sentAt).Microseconds()})
		ts.node.slots.adopted(t.claim)
	}
}

// each locks, and applies revoke or move to all tickets.
func (ts *tickets) each(apply func(*ticket)) {
	ts.mutex.Lock()
	defer ts.mutex.Unlock()
	for _, t := range ts.all {
		apply(t)
	}
}

func (ts *tickets) locked(change func()) {
	ts.mutex.Lock()
	defer ts.mutex.Unlock()
	change()
}

func (ts *tickets) review() {
	if len(ts.all) == 0 || isClosed(ts.node.closed) {
		return
	}
	now := time.Now()
	for _, t := range ts.all {
		if now.Sub(t.startedAt) >= slowCall {
			ts.move(t)
		}
		if now.After(t.expiresAt) {
			ts.revoke(t)
		}
	}
	if !ts.awaitsRenewal {
		ts.reportedAt, ts.awaitsRenewal, ts.hasNews = now, true, false
		ts.node.notify(Fields{"type": "report", "tickets": ts.takeUsage()})
	}
	if ts.timer == nil {
		ts.timer = time.AfterFunc(reviewInterval, func() { ts.locked(ts.review) })
	}
	ts.timer.Reset(reviewInterval)
}

func (ts *tickets) takeUsage() (entries []Fields) {
	for id, t := range ts.all {
		calls, latency := int64(0), [][2]int64{}
		for bucket, count := range t.latency {
			calls, latency = calls+count, append(latency, [2]int64{bucket, count})
		}
		entries = append(entries, Fields{"id": id, "calls": calls, "latency": latency, "ended": isClosed(t.ended),
			"busyUs": t.busy.Microseconds(), "totalUs": t.total.Microseconds()})
		if t.busy, t.total, t.latency = 0, 0, map[int64]int64{}; isClosed(t.ended) {
			delete(ts.all, id)
		}
	}
	return entries
}

// serve runs a client's calls on the goroutine that reads them. A call stays unread until it has a
// slot, so that after a crash its client knows that it has not started.
func (ts *tickets) serve(t *ticket) {
	defer ts.locked(func() { ts.revoke(t) })
	raw, err := t.socket.SyscallConn()
	line, length := make([]byte, directBytes), 0
	take := func(claim *turn) bool {
		count, isOpen := readAtOnce(raw, line[length:])
		if length += count; count == 0 || line[length-1] != '\n' {
			return isOpen && length < len(line)
		}
		m, sentAt, isValid := t.parse(line[:length])
		length = 0
		return isValid && ts.run(t, claim, m, sentAt)
	}
	for isOpen := err == nil && readsSecret(t.socket, t.Key); isOpen; {
		isOpen = awaitInput(raw, line[length:]) == nil && ts.inSlot(t, take)
	}
}

// inSlot runs work once a slot is free. It returns false if the ticket ends first.
func (ts *tickets) inSlot(t *ticket, work func(*turn) bool) bool {
	granted := make(chan struct{})
	claim := &turn{isDirect: true, start: func() { close(granted) }}
	ts.node.slots.enter(claim)
	defer ts.node.slots.leave(claim)
	select {
	case <-granted:
		return work(claim)
	case <-t.ended:
		return false
	}
}

// parse reads "TIMEOUT SENT {…}", and checks what the node would.
func (t *ticket) parse(line []byte) (m message, sentAt time.Time, isValid bool) {
	words := bytes.SplitN(line, []byte(" "), 3)
	var compact bytes.Buffer
	if len(words) < 3 || json.Compact(&compact, words[2]) != nil || words[2][0] != '{' || checkJSON(compact.Bytes()) != nil {
		return m, sentAt, false
	}
	request, err := As[struct{ Body, Meta json.RawMessage }](withPlainNumbers(compact.Bytes()), nil)
	m = t.Call
	m.ticket, m.Body, m.Meta = t, request.Body, request.Meta
	m.TimeoutMs, _ = strconv.ParseInt(string(words[0]), 10, 64)
	sentUs, _ := strconv.ParseInt(string(words[1]), 10, 64)
	isValid = err == nil && m.Body != nil && (m.Meta == nil || m.Meta[0] == '{')
	if isValid && m.Meta != nil && !t.ReadsMeta {
		meta, _ := As[Fields](m.Meta, nil)
		isValid = meta["required"] != true
	}
	return m, time.UnixMicro(sentUs), isValid && m.TimeoutMs > 0 && m.TimeoutMs <= maxCallTimeout.Milliseconds()
}

// run reports whether the call could still start.
func (ts *tickets) run(t *ticket, claim *turn, m message, sentAt time.Time) bool {
	var handle func()
	ts.locked(func() {
		now := time.Now()
		waited := clamp(now.Sub(sentAt), 0, now.Sub(t.answeredAt))
		if m.TimeoutMs -= waited.Milliseconds(); m.TimeoutMs > 0 && !isClosed(t.ended) && now.Before(t.expiresAt) {
			t.sentAt, t.startedAt, t.deadline = now.Add(-waited), now, now.Add(time.Duration(m.TimeoutMs)*time.Millisecond)
			t.isRunning, t.claim, handle = true, claim, ts.node.accept(m)
		}
	})
	if handle != nil {
		handle()
	}
	return handle != nil
}

// answer sends a plain reply to the client. Otherwise it returns false, and the node must get the
// answer: it masks errors and follows forwards.
func (ts *tickets) answer(t *ticket, answer Fields) bool {
	var line []byte
	if answer["type"] == "reply" && answer["forward"] == nil {
		if data, err := encode(Fields{"body": answer["body"]}); err == nil && len(data) <= directBytes {
			line = append(data[len(`{"body":`):len(data)-len("}\n")], '\n')
		}
	}
	ts.mutex.Lock()
	defer ts.mutex.Unlock()
	if line == nil || !t.isRunning {
		ts.move(t)
		return false
	}
	t.isRunning, t.answeredAt = false, time.Now()
	if !sendAtOnce(t.socket, line) {
		ts.end(t, "")
	} else if t.isRevoked {
		ts.revoke(t)
	}
	t.busy += t.answeredAt.Sub(t.startedAt)
	t.total += t.answeredAt.Sub(t.sentAt)
	t.latency[latencyBucket(t.answeredAt.Sub(t.sentAt).Microseconds())]++
	return true
}

// latencyBucket has four buckets for each doubling.
func latencyBucket(us int64) (bucket int64) {
	for ; us >= 8; us /= 2 {
		bucket += 4
	}
	return bucket + us
}
