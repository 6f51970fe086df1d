package muster

import (
	"sync"
	"time"
)

// wholeAttempt is the part of an attempt's timeout that counts as all of it.
const wholeAttempt = 0.9

// A stallMeter decides whether timeouts are a member's fault or only those of their deadlines.
// Requests share a connection, so one with little time must not retire it. The time that they wait
// in vain adds up until the member answers, and overlapping waits count once.
type stallMeter struct {
	mutex        sync.Mutex
	attempts     float64 // the time waited in vain, in whole attempts
	countedUntil time.Time
}

func (m *stallMeter) reset(now time.Time) {
	m.mutex.Lock()
	defer m.mutex.Unlock()
	m.attempts, m.countedUntil = 0, now
}

// isStalledAfter records a timeout. whole is the time that an attempt has without a deadline.
func (m *stallMeter) isStalledAfter(sentAt, now time.Time, whole time.Duration) bool {
	m.mutex.Lock()
	defer m.mutex.Unlock()
	if sentAt.After(m.countedUntil) {
		m.countedUntil = sentAt
	}
	m.attempts += float64(now.Sub(m.countedUntil)) / float64(whole)
	m.countedUntil = now
	return m.attempts >= wholeAttempt || float64(now.Sub(sentAt)) >= wholeAttempt*float64(whole)
}
