package muster

import (
	"sync"
	"time"
)

// sequences are the write numbers of one server-side session.
type sequences struct {
	session int64

	mutex    sync.Mutex // guards the fields below
	oldest   int64      // every number below it has been released
	next     int64
	inFlight map[int64]bool
	usedAt   time.Time
}

func newSequences(session int64) *sequences {
	return &sequences{session: session, oldest: 1, next: 1, inFlight: map[int64]bool{},
		usedAt: time.Now()}
}

// isUsable gives an idle session up early: expiry during a retry would leave a write in doubt.
func (s *sequences) isUsable() bool {
	s.mutex.Lock()
	defer s.mutex.Unlock()
	return time.Since(s.usedAt) < sessionTTL/2
}

// take returns the next number, unless the window is full.
func (s *sequences) take() (int64, bool) {
	s.mutex.Lock()
	defer s.mutex.Unlock()
	if s.next-s.oldest >= sessionWindow {
		return 0, false
	}
	s.inFlight[s.next] = true
	s.next++
	return s.next - 1, true
}

func (s *sequences) stamp(sequence int64) Fields {
	s.mutex.Lock()
	defer s.mutex.Unlock()
	return Fields{"session": s.session, "sequence": sequence, "acknowledged": s.oldest}
}

// release records that the write with this number has ended with err.
func (s *sequences) release(sequence int64, err error) {
	s.mutex.Lock()
	defer s.mutex.Unlock()
	delete(s.inFlight, sequence)
	for s.oldest < s.next && !s.inFlight[s.oldest] {
		s.oldest++
	}
	if err == nil {
		s.usedAt = time.Now()
	} else if isForgotten(err) {
		s.usedAt = time.Time{}
	}
}
