package muster

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
)

// A Stream is a call in progress. Goroutines may send and receive at once. Close it when done.
type Stream struct {
	*streamEnd
	cancel  context.CancelFunc
	done    chan struct{} // closed once the fields below are set
	result  json.RawMessage
	failure error
}

// OpenStream opens a stream from a handler, as Call makes a call. See Client.Stream for options.
func OpenStream(ctx context.Context, service string, body any, options ...Fields) (*Stream, error) {
	call, ok := ctx.Value(callKey{}).(servedCall)
	if !ok {
		return nil, errors.New("muster: OpenStream needs the context of a handler")
	}
	if err := checkCallOptions(true, options...); err != nil {
		return nil, err
	}
	return call.peer.openStream(ctx, call.nested(service, body).with(options...))
}

func (p *peer) openStream(ctx context.Context, request Fields) (*Stream, error) {
	id, answer := p.register()
	ctx, cancel := context.WithCancel(ctx)
	s := &Stream{streamEnd: newStreamEnd(p, id, true), cancel: cancel, done: make(chan struct{})}
	p.update(func() { p.opened[id] = s.streamEnd })
	if err := p.sendRequest(ctx, id, request.with(Fields{"stream": true}), maxStreamTimeout); err != nil {
		p.unregister(id)
		cancel()
		return nil, err
	}
	isXatmi := request.isXatmi() // The caller may change its metadata after this returns.
	go func() {
		defer cancel()
		m, err := p.await(ctx, id, isXatmi, answer)
		p.unregister(id)
		s.result, s.failure = m.Body, err
		if err == nil {
			err = io.EOF
		}
		s.finish(err)
		close(s.done)
	}()
	return s, nil
}

// Peek waits until the handler has sent a chunk, asked for input or finished. It returns the chunk
// that Recv would return, or nil if there is none yet, and the stream's error if that is over.
func (s *Stream) Peek() (json.RawMessage, error) {
	s.mutex.Lock()
	defer s.mutex.Unlock()
	for len(s.chunks) == 0 {
		if s.err != nil || s.sendLimit > 0 {
			return nil, s.err
		}
		s.changed.Wait()
	}
	return s.chunks[0].Body, nil
}

// CloseSend ends the handler's input. Its chunks keep coming.
func (s *Stream) CloseSend() { s.peer.notify(Fields{"type": "end", "id": s.id}) }

// Result waits for what the handler returns. Receive its chunks first.
func (s *Stream) Result() (json.RawMessage, error) {
	<-s.done
	return s.result, s.failure
}

// Close cancels the handler, unless it has finished.
func (s *Stream) Close() { s.cancel() }

// IsStream reports whether a handler was called as a stream.
func IsStream(ctx context.Context) bool {
	call, _ := ctx.Value(callKey{}).(servedCall)
	return call.stream != nil
}

// A ServerStream is a handler's end of a stream.
type ServerStream struct {
	*streamEnd
	collected []json.RawMessage // not nil if the caller made a plain call
	bytes     int
}

// Send sends a chunk, and waits while the caller is behind. Return from the handler if it fails.
func (s *ServerStream) Send(chunk any) error {
	if s.peer != nil {
		return s.streamEnd.Send(chunk)
	}
	data, err := encodeValue(chunk, "chunk", chunkBytes)
	if err != nil {
		return err
	}
	s.mutex.Lock()
	defer s.mutex.Unlock()
	if s.bytes += len(data) + 1; s.bytes > messageBytes {
		return tooMuchToCollect()
	}
	s.collected = append(s.collected, data)
	return s.err
}

// RequestInput lets the caller send now. Otherwise it waits for the first Recv.
func (s *ServerStream) RequestInput() {
	s.mutex.Lock()
	defer s.mutex.Unlock()
	if s.peer != nil {
		s.grant(0)
	}
}

func tooMuchToCollect() error {
	return &Error{Code: "TOO_LARGE",
		Message: fmt.Sprintf("The service sends over %d bytes: call it as a stream", messageBytes)}
}

// Streaming makes a Handler that sends and receives chunks. A plain call gets them as an array.
func Streaming[In any](handle func(context.Context, In, *ServerStream) (any, error)) Handler {
	return Typed(func(ctx context.Context, in In) (any, error) {
		call, _ := ctx.Value(callKey{}).(servedCall)
		s := &ServerStream{streamEnd: call.stream}
		if call.stream == nil {
			s.streamEnd, s.collected = newStreamEnd(nil, 0, false), []json.RawMessage{}
			s.inputEnded = true
		}
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		go func() {
			<-ctx.Done()
			s.finish(contextError(ctx))
		}()
		result, err := handle(ctx, in, s)
		if err == nil && ctx.Err() != nil {
			err = contextError(ctx) // A handler that was stopped must not look as if it had finished.
		}
		if err != nil || call.stream != nil {
			return result, err
		}
		return s.plainReply(result)
	})
}

func (s *ServerStream) plainReply(result any) (any, error) {
	_, isForward := result.(forward)
	switch {
	case s.bytes > messageBytes:
		return nil, tooMuchToCollect()
	case !isForward:
		return s.collected, nil
	case len(s.collected) > 0:
		return nil, errors.New("muster: a call cannot be forwarded after a chunk")
	}
	return result, nil
}
