package muster

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"runtime/debug"
	"time"
)

// A Handler serves one service: it gets the body of a call and returns the reply. Its context ends
// when the caller stops waiting.
type Handler func(ctx context.Context, body json.RawMessage) (any, error)

// Typed makes a Handler of a typed function. A body that does not fit In fails with BAD_REQUEST.
func Typed[In, Out any](handle func(context.Context, In) (Out, error)) Handler {
	return func(ctx context.Context, body json.RawMessage) (any, error) {
		in, err := As[In](body, nil)
		if err != nil {
			return nil, &Error{Code: "BAD_REQUEST", Message: err.Error()}
		}
		return handle(ctx, in)
	}
}

// As decodes a reply: muster.As[string](client.Call(ctx, "greet", "Ada")).
func As[T any](reply json.RawMessage, err error) (T, error) {
	var value T
	if err == nil {
		err = json.Unmarshal(reply, &value)
	}
	return value, err
}

// callKey is the context key of a handler's servedCall.
type callKey struct{}

type servedCall struct {
	peer        *peer
	id          uint64
	traceparent string
	tracestate  string
	inbox       string
	stream      *streamEnd // nil for a plain call
	tx          string
	branch      *branch // nil outside a transaction
	meta        json.RawMessage
	trace       string
}

// Call calls another service from a handler, with the deadline, cancellation, trace and transaction
// of the call that ctx belongs to.
func Call(ctx context.Context, service string, body any) (json.RawMessage, error) {
	return CallWith(ctx, service, body, nil)
}

// checkCallOptions refuses the options that a member would ignore.
func checkCallOptions(isStream bool, options ...Fields) error {
	for _, each := range options {
		for name, value := range each {
			switch name {
			case "node", "key", "idempotent", "meta", "tx", "trace", "traceparent", "tracestate":
				continue
			}
			if value != nil && !(isStream && name == "idleMs") {
				return &Error{Code: "BAD_REQUEST", Started: new(bool), Message: fmt.Sprintf(
					`Unknown option %q of a call: it takes "node", "key", "idempotent", "meta" and, as a `+
						`stream, "idleMs"; its timeout is the context's`, name)}
			}
		}
	}
	return nil
}

// CallWith is Call with the options of Client.Call.
func CallWith(ctx context.Context, service string, body any, options Fields) (json.RawMessage, error) {
	call, ok := ctx.Value(callKey{}).(servedCall)
	if !ok {
		return nil, errors.New("muster: Call needs the context of a handler")
	}
	if err := checkCallOptions(false, options); err != nil {
		return nil, err
	}
	calls := new(callTracker)
	if call.branch != nil {
		calls = &call.branch.calls
	}
	request := call.nested(service, body)
	if call.peer.finishTime > 0 { // Unless ctx has a deadline.
		request["timeoutMs"] = maxCallTimeout.Milliseconds()
	}
	var m message
	err := calls.track(service, func() (err error) {
		m, err = call.peer.ask(ctx, request.with(options))
		return err
	})
	return m.Body, err
}

func (call servedCall) nested(service string, body any) Fields {
	request := Fields{"type": "call", "service": service, "body": body, "parent": call.id}
	if call.traceparent != "" {
		request["traceparent"] = call.traceparent
	}
	if call.tracestate != "" {
		request["tracestate"] = call.tracestate
	}
	if call.branch != nil {
		request["tx"] = call.tx
	} else if call.peer.finishTime > 0 {
		delete(request, "parent")
		if call.trace != "" {
			request["trace"] = call.trace
		}
	} else if call.tx != "" {
		request["tx"] = nil
	}
	return request
}

type forward struct {
	service string
	body    any
	meta    Fields
}

// Forward hands the call over to another service: return muster.Forward(service, body).
func Forward(service string, body any) (any, error) { return ForwardWith(service, body, nil) }

// ForwardWith is Forward with metadata, which replaces that of the call.
func ForwardWith(service string, body any, meta Fields) (any, error) {
	return forward{service, body, meta}, nil
}

func (p *peer) serve(m message) {
	handle, claim := p.accept(m), &turn{isAhead: m.Ahead}
	if p.participant.isForOwnBranch(m) {
		go handle()
		return
	}
	if !m.Stream && m.Branch == "" && m.Service != branchService {
		claim.id = m.ID
	}
	claim.start = func() {
		go func() {
			defer p.slots.leave(claim)
			handle()
		}()
	}
	p.slots.enter(claim)
}

// returnCalls gives the node back the plain calls that wait for a slot.
func (p *peer) returnCalls() {
	ids := p.slots.recall()
	p.update(func() {
		for _, id := range ids {
			p.serving[id]()
			delete(p.serving, id)
			delete(p.served, id)
		}
	})
	if ids != nil {
		p.notify(Fields{"type": "returned", "ids": ids})
	}
}

// accept registers a call, and returns the function that runs and answers it.
func (p *peer) accept(m message) func() {
	timeout := time.Duration(m.TimeoutMs) * time.Millisecond
	if timeout == 0 {
		timeout = callTimeout
	}
	var stream *streamEnd
	if m.Stream {
		stream = newStreamEnd(p, m.ID, false)
	}
	call := servedCall{p, m.ID, m.Traceparent, m.Tracestate, m.Inbox, stream, m.Tx, p.participant.enter(m), m.Meta, m.Trace}
	ctx := context.WithValue(context.Background(), callKey{}, call)
	ctx, cancel := context.WithTimeout(ctx, timeout)
	var handler Handler // It may be withdrawn before the goroutine runs.
	p.update(func() { p.serving[m.ID], p.served[m.ID], handler = cancel, stream, p.handlers[m.Service] })
	return func() {
		defer p.update(func() {
			delete(p.serving, m.ID)
			delete(p.served, m.ID)
		})
		defer cancel()
		returned := false
		// A panic or runtime.Goexit fails only this call.
		defer func() {
			if !returned {
				err := abruptEnd(recover())
				fmt.Fprintf(os.Stderr, "%v\n%s", err, debug.Stack())
				p.fail(m, handlerError(err))
			}
		}()
		if failure := p.reply(ctx, m, call.branch, handler); failure != nil {
			p.fail(m, failure)
		}
		returned = true
	}
}

// reply runs the handler and sends its reply.
func (p *peer) reply(ctx context.Context, m message, b *branch, handler Handler) *Error {
	body, err := p.participant.serve(ctx, b, m, handler)
	reply := Fields{"type": "reply", "id": m.ID, "body": body}
	if to, ok := body.(forward); ok && err == nil {
		reply["forward"], reply["body"] = to.service, to.body
		if to.meta != nil {
			reply["meta"] = to.meta
		}
	}
	if err != nil {
		return handlerError(err)
	}
	err = p.answer(m, reply)
	if errors.Is(err, errLoss) && reply["forward"] == nil {
		reply["body"] = sendableResult(`the reply of "`+m.Service+`"`, body)
		err = p.answer(m, reply)
	}
	if err == nil {
		return nil
	}
	failure := *handlerError(err)
	failure.Details = Fields{"invalidReply": m.Service}
	return &failure
}

func (p *peer) answer(call message, answer Fields) error {
	if call.ticket != nil && p.tickets.answer(call.ticket, answer) {
		return nil
	}
	return p.send(context.Background(), answer)
}

func (p *peer) fail(m message, failure *Error) {
	send := func(e *Error) error {
		return p.answer(m, Fields{"type": "error", "id": m.ID, "code": e.Code,
			"message": errorText(e.Message), "retryable": e.Retryable, "details": e.Details})
	}
	if err := send(failure); err != nil {
		_ = send(handlerError(err)) // The error itself could not be encoded.
	}
}

func handlerError(err error) *Error {
	failure := &Error{Code: "HANDLER_FAILED", Message: err.Error()}
	errors.As(err, &failure)
	return failure
}

func serviceNames(handlers map[string]Handler) []string {
	names := []string{}
	for name := range handlers {
		names = append(names, name)
	}
	return names
}
