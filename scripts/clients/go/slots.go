package muster

import "sync"

// slots keep a worker's handlers within its concurrency, which the node alone cannot: it does not
// see direct calls, and sends calls ahead.
// The node's calls go first, so that local clients cannot starve the others.
type slots struct {
	mutex                  sync.Mutex // guards the fields below
	limit, running, direct int
	waiting                []*turn
	unseen                 int              // the running direct calls that the node has not adopted
	confirmPause           func(unseen int) // nil unless the node has paused direct calls
}

// A turn is one call's claim to a slot.
type turn struct {
	isDirect, isAhead bool
	isUnseen          bool
	id                uint64 // 0 unless the node may recall it
	start             func() // must not block
}

// enter starts a call, now or when its turn comes.
func (s *slots) enter(t *turn) {
	s.mutex.Lock()
	defer s.mutex.Unlock()
	at := len(s.waiting)
	for s.waiting = append(s.waiting, t); at > 0 && !t.isDirect && s.waiting[at-1].isDirect; at-- {
		s.waiting[at-1], s.waiting[at] = t, s.waiting[at-1]
	}
	s.admit()
}

// leave frees a call's slot, or its place among those that wait.
func (s *slots) leave(t *turn) {
	s.mutex.Lock()
	defer s.mutex.Unlock()
	for at, each := range s.waiting {
		if each == t {
			s.waiting = append(s.waiting[:at], s.waiting[at+1:]...)
			return
		}
	}
	if s.running--; t.isDirect {
		s.direct--
	}
	s.uncount(t)
	s.admit()
}

// pause admits no direct calls, and reports how many still run, until it is called with nil.
func (s *slots) pause(confirm func(unseen int)) {
	s.mutex.Lock()
	defer s.mutex.Unlock()
	if s.confirmPause = confirm; confirm != nil {
		confirm(s.unseen)
	}
	s.admit()
}

// adopted records that the node now counts a direct call's slot itself.
func (s *slots) adopted(t *turn) {
	s.mutex.Lock()
	defer s.mutex.Unlock()
	s.uncount(t)
}

func (s *slots) uncount(t *turn) {
	if !t.isUnseen {
		return
	}
	t.isUnseen = false
	if s.unseen--; s.confirmPause != nil {
		s.confirmPause(s.unseen)
	}
}

// recall removes the waiting calls that can go back to the node.
func (s *slots) recall() (ids []uint64) {
	s.mutex.Lock()
	defer s.mutex.Unlock()
	kept := s.waiting[:0]
	for _, t := range s.waiting {
		if t.id == 0 {
			kept = append(kept, t)
		} else {
			ids = append(ids, t.id)
		}
	}
	s.waiting = kept
	s.admit()
	return ids
}

func (s *slots) admit() {
	for len(s.waiting) > 0 {
		t := s.waiting[0]
		if t.isDirect && s.confirmPause != nil {
			return
		}
		// Otherwise the node's count holds, in which the calls of one transaction share a slot.
		if s.running >= s.limit && (t.isDirect || t.isAhead || s.direct > 0) {
			return
		}
		s.waiting = append(s.waiting[:0], s.waiting[1:]...)
		if s.running++; t.isDirect {
			s.direct++
			s.unseen++
			t.isUnseen = true
		}
		t.start()
	}
}
