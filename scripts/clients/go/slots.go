package muster

import "sync"

// slots keep a worker's handlers within its concurrency, which the node alone cannot: it does not
// see direct calls. The node's calls go first, so that local clients cannot starve the others.
type slots struct {
	mutex                  sync.Mutex // guards the fields below
	limit, running, direct int
	waiting                []*turn
}

// A turn is one call's claim to a slot.
type turn struct {
	isDirect bool
	start    func() // must not block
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
	s.admit()
}

func (s *slots) admit() {
	for len(s.waiting) > 0 {
		t := s.waiting[0]
		// Otherwise the node's count holds, in which the calls of one transaction share a slot.
		if s.running >= s.limit && (t.isDirect || s.direct > 0) {
			return
		}
		s.waiting = append(s.waiting[:0], s.waiting[1:]...)
		if s.running++; t.isDirect {
			s.direct++
		}
		t.start()
	}
}
