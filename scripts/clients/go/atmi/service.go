package atmi

import (
	"context"
	"errors"
	"sync/atomic"

	"muster/xatmi"
)

// A TPSVCINFO is a request.
type TPSVCINFO struct {
	Name   string
	Data   ATMIBuf
	Flags  int64 // TPTRAN, TPNOREPLY, and TPCONV with TPSENDONLY or TPRECVONLY
	Cd     int   // of the conversation
	Cltid  string
	Appkey int64
	Fname  string
	Ctx    *ATMICtx
}

// A TPSRVCTXDATA is a request on its way from one context to another.
type TPSRVCTXDATA struct {
	call          *servedCall
	transaction   *transaction
	conversations map[int]*conversation
	isTaken       int32 // atomic
}

// A servedCall belongs to one context at a time, which ends it.
type servedCall struct {
	ctx             context.Context
	replyConversion string
	outcome         chan outcome
}

type outcome struct {
	reply xatmi.Reply
	err   error
}

func (s *server) service(functionName string, function TPServiceFunction) xatmi.Service {
	conversion := s.arguments.conversions[functionName]
	return func(ctx context.Context, request *xatmi.Request) (xatmi.Reply, error) {
		call := &servedCall{ctx: ctx, outcome: make(chan outcome, 1)}
		data, isConverted, err := convertBuffer(request.Data, conversion)
		if err != nil {
			return xatmi.Reply{}, err
		}
		if isConverted {
			call.replyConversion = reverse[conversion]
		}
		s.tasks <- func() {
			ac := s.main
			info := &TPSVCINFO{Name: request.Name, Data: *ac.newBuffer(data), Fname: functionName, Ctx: ac}
			info.Data.content.isRequest = true
			ac.accept(call, request, info)
			if function(ac, info); ac.request == call {
				ac.finish(xatmi.Reply{}, errors.New("it ended without TpReturn or TpForward"))
			}
		}
		result := <-call.outcome
		return result.reply, result.err
	}
}

func (ac *ATMICtx) accept(call *servedCall, request *xatmi.Request, info *TPSVCINFO) {
	if ac.transaction != nil { // A callback has left it open, and the request must not join it.
		_ = ac.TpAbort(0)
	}
	ac.request, ac.transaction = call, nil
	if xatmi.InTransaction(call.ctx) {
		ac.transaction = &transaction{ctx: call.ctx}
		info.Flags |= TPTRAN
	}
	if request.NoReply {
		info.Flags |= TPNOREPLY
	}
	if c := request.Conversation; c != nil {
		info.Cd = ac.addConversation(&conversation{Conversation: c, cancel: func() {}, isService: true})
		if info.Flags |= TPCONV | TPRECVONLY; c.HasControl() {
			info.Flags ^= TPRECVONLY | TPSENDONLY
		}
	}
}

// TpReturn answers the request with TPSUCCESS or TPFAIL. Unlike tpreturn, it returns to its caller.
func (ac *ATMICtx) TpReturn(result int, code int64, tb TypedBuffer, flags int64) {
	data := snapshot(bufferOf(tb).value())
	if ac.request != nil {
		var err ATMIError
		if data, _, err = convertBuffer(data, ac.request.replyConversion); err != nil {
			ac.finish(xatmi.Reply{}, err)
			return
		}
	}
	switch {
	case flags&^(TPSOFTTIMEOUT|TPSOFTNOENT) != 0:
		ac.finish(xatmi.Reply{}, errors.New("TpReturn takes only the flags TPSOFTTIMEOUT and TPSOFTNOENT"))
	case flags&TPSOFTTIMEOUT != 0:
		ac.finish(xatmi.FailWith(xatmi.TPETIME))
	case flags&TPSOFTNOENT != 0:
		ac.finish(xatmi.FailWith(xatmi.TPENOENT))
	case result == TPSUCCESS:
		ac.finish(xatmi.Return(code, data))
	default:
		ac.finish(xatmi.Fail(code, data))
	}
}

// TpForward passes the request on to another service. Unlike tpforward, it returns to its caller.
func (ac *ATMICtx) TpForward(service string, tb TypedBuffer, flags int64) {
	if flags != 0 {
		ac.finish(xatmi.Reply{}, errors.New("TpForward takes no flags"))
		return
	}
	ac.finish(xatmi.Forward(service, snapshot(bufferOf(tb).value())))
}

func (ac *ATMICtx) finish(reply xatmi.Reply, err error) {
	call := ac.request
	if call == nil {
		ac.UserLog("TpReturn or TpForward was called without a request")
		return
	}
	if ac.transaction != nil && ac.transaction.own != nil {
		_ = ac.TpAbort(0)
		err = errors.New("it left its own transaction open")
	}
	for _, pending := range ac.replies {
		if pending.transaction != nil && err == nil {
			err = errors.New("a reply in its transaction was outstanding")
		}
	}
	ac.closeDescriptors()
	ac.request, ac.transaction = nil, nil
	call.outcome <- outcome{reply, err}
}

// TpSrvGetCtxData takes the request from this context, so that another can answer it. The service
// then calls TpContinue and returns. Up to "concurrency" requests can be open.
func (ac *ATMICtx) TpSrvGetCtxData() (*TPSRVCTXDATA, ATMIError) {
	if ac.request == nil {
		return nil, fail(TPEPROTO, "the context has no request")
	}
	data := &TPSRVCTXDATA{call: ac.request, transaction: ac.transaction, conversations: ac.conversations}
	ac.request, ac.transaction, ac.conversations = nil, nil, nil
	return data, nil
}

// TpSrvSetCtxData gives this context the request, with its transaction and conversations.
func (ac *ATMICtx) TpSrvSetCtxData(data *TPSRVCTXDATA, flags int64) ATMIError {
	if err := checkFlags(flags, 0); err != nil {
		return err
	}
	if ac.request != nil || ac.transaction != nil || len(ac.conversations) > 0 {
		return fail(TPEPROTO, "the context has a request, a transaction or a conversation")
	}
	if !data.take() {
		return fail(TPEINVAL, "the request has been set in a context, or freed")
	}
	ac.request, ac.transaction, ac.conversations = data.call, data.transaction, data.conversations
	for cd := range ac.conversations {
		if cd > ac.lastDescriptor {
			ac.lastDescriptor = cd
		}
	}
	return nil
}

func (data *TPSRVCTXDATA) take() bool {
	return data != nil && data.call != nil && atomic.CompareAndSwapInt32(&data.isTaken, 0, 1)
}

// TpSrvFreeCtxData fails the request with TPESVCERR, unless a context has taken it.
func (ac *ATMICtx) TpSrvFreeCtxData(data *TPSRVCTXDATA) {
	var last ATMICtx
	if last.TpSrvSetCtxData(data, 0) == nil {
		last.finish(xatmi.Reply{}, errors.New("it freed the request without answering it"))
	}
}

// TpContinue lets a service end without an answer. Unless TpSrvGetCtxData has taken the request, the
// caller gets TPESVCERR.
func (ac *ATMICtx) TpContinue() {
	if ac.request != nil {
		ac.finish(xatmi.Reply{}, errors.New("it called TpContinue without TpSrvGetCtxData"))
	}
}
