package muster

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"sync"
)

// The protocol fixes these sizes.
const (
	chunkBytes      = 65_536
	minChunkBytes   = 64
	windowBytes     = 262_144
	creditStepBytes = 65_536
)

// A streamEnd is the caller's or the handler's end of a stream.
type streamEnd struct {
	peer                  *peer
	id                    uint64
	chunkType, creditType string     // of the messages that this end sends
	sending               sync.Mutex // keeps chunks in the order in which they took credit

	mutex              sync.Mutex // guards the fields below
	changed            *sync.Cond
	chunks             []message
	sent, sendLimit    int64
	consumed, reportAt int64
	inputEnded         bool
	err                error // why the stream is over; io.EOF if the handler succeeded
}

func newStreamEnd(p *peer, id uint64, isCaller bool) *streamEnd {
	s := &streamEnd{peer: p, id: id}
	s.changed = sync.NewCond(&s.mutex)
	// Input flows only after the handler's first credit.
	if isCaller {
		s.chunkType, s.creditType, s.reportAt = "input", "credit", creditStepBytes
	} else {
		s.chunkType, s.creditType, s.sendLimit = "chunk", "input-credit", windowBytes
	}
	return s
}

// put takes a message from the node. s is nil if the stream is over.
func (s *streamEnd) put(m message) {
	if s == nil {
		return
	}
	s.mutex.Lock()
	defer s.mutex.Unlock()
	switch m.Type {
	case "chunk", "input":
		s.chunks = append(s.chunks, message{Body: m.Body, Bytes: m.Bytes})
	case "end":
		s.inputEnded = true
	default:
		s.sendLimit = m.Bytes + windowBytes
	}
	s.changed.Broadcast()
}

func (s *streamEnd) finish(err error) {
	s.mutex.Lock()
	defer s.mutex.Unlock()
	s.err = err
	s.changed.Broadcast()
}

// Send sends a chunk, and waits while the other end is behind. It returns the stream's error, or
// io.EOF if the handler has already succeeded.
func (s *streamEnd) Send(chunk any) error {
	data, err := encodeValue(chunk, "chunk", chunkBytes)
	if err != nil {
		return err
	}
	cost := int64(len(data))
	if cost < minChunkBytes {
		cost = minChunkBytes
	}
	s.sending.Lock()
	defer s.sending.Unlock()
	if err := s.takeCredit(cost); err != nil {
		return err
	}
	line := fmt.Sprintf(`{"type":%q,"id":%d,"bytes":%d,"body":%s}`+"\n", s.chunkType, s.id, cost, data)
	return s.peer.write(context.Background(), []byte(line))
}

func (s *streamEnd) takeCredit(cost int64) error {
	s.mutex.Lock()
	defer s.mutex.Unlock()
	for s.err == nil && s.sent >= s.sendLimit {
		s.changed.Wait()
	}
	s.sent += cost
	return s.err
}

// Recv returns the next chunk. The error is io.EOF only if the other end has sent all of them.
func (s *streamEnd) Recv() (json.RawMessage, error) {
	s.mutex.Lock()
	defer s.mutex.Unlock()
	for len(s.chunks) == 0 {
		if s.err != nil {
			return nil, s.err
		}
		if s.inputEnded {
			return nil, io.EOF
		}
		s.grant(0)
		s.changed.Wait()
	}
	chunk := s.chunks[0]
	s.chunks = s.chunks[1:]
	s.grant(chunk.Bytes)
	return chunk.Body, nil
}

// grant needs the mutex. Credit is cumulative, so its messages may overtake each other.
func (s *streamEnd) grant(bytes int64) {
	if s.consumed += bytes; s.consumed >= s.reportAt && s.err == nil {
		s.reportAt = s.consumed + creditStepBytes
		go s.peer.notify(Fields{"type": s.creditType, "id": s.id, "bytes": s.consumed})
	}
}

// All iterates over the chunks, and lastly over the error if there is one. From Go 1.23 on:
//
//	for chunk, err := range stream.All() { ... }
func (s *streamEnd) All() func(yield func(json.RawMessage, error) bool) {
	return func(yield func(json.RawMessage, error) bool) {
		for {
			chunk, err := s.Recv()
			if err == io.EOF || !yield(chunk, err) || err != nil {
				return
			}
		}
	}
}
