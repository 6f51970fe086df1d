// Package ported is written for endurox-go. With the argument "serve" it is a server, and otherwise a
// client's tests.
package ported

import (
	"fmt"
	"os"
	"reflect"
	"testing"

	atmi "github.com/endurox-dev/endurox-go/v2"
)

// Of programs/fields.fd.
const (
	COUNT = iota<<25 | (1001 + iota)
	ACCOUNT
	GRADE
	RATE
	AMOUNT
	NAME
	PHOTO
)

func TestMain(m *testing.M) {
	if os.Args[len(os.Args)-1] != "serve" {
		os.Exit(m.Run())
	}
	if newContext().TpRun(start, func(*atmi.ATMICtx) { _ = os.WriteFile("ported.done", nil, 0o666) }) != nil {
		os.Exit(1)
	}
}

func equal(got, want any) {
	if !reflect.DeepEqual(got, want) {
		panic(fmt.Sprintf("expected %#v, got %#v", want, got))
	}
}

func ok(err atmi.ATMIError) { equal(err, nil) }

func fails(err atmi.ATMIError, code int) {
	if err == nil || err.Code() != code {
		panic(fmt.Sprintf("expected the error %d, got %v", code, err))
	}
}

func must[T any](value T, err atmi.ATMIError) T {
	ok(err)
	return value
}

func errorOf[T any](_ T, err atmi.ATMIError) atmi.ATMIError { return err }

func newContext() *atmi.ATMICtx { return must(atmi.NewATMICtx()) }

func text(ac *atmi.ATMICtx, s string) *atmi.TypedString { return must(ac.NewString(s)) }

// Services run one at a time, so these need no lock.
var (
	periods, waits int
	held           *atmi.TPSRVCTXDATA
)

func start(ac *atmi.ATMICtx) int {
	for name, function := range map[string]atmi.TPServiceFunction{"GO_ACT": act, "GO_CHAT": chat, "GO_DOUBLE": double} {
		ok(ac.TpAdvertise(name, name[3:], function))
	}
	for _, conversion := range []string{"UBF2JSON", "JSON2VIEW", "VIEW2JSON"} {
		ok(ac.TpAdvertise("GO_"+conversion, conversion, func(ac *atmi.ATMICtx, svc *atmi.TPSVCINFO) {
			var bufferType string
			must(ac.TpTypes(&svc.Data, &bufferType, nil))
			ac.TpReturn(atmi.TPSUCCESS, int64(bufferType[0]), &svc.Data, 0)
		}))
	}
	for _, code := range []int64{1, 2} {
		code := code
		ok(ac.TpAdvertise("GO_LATEST", "LATEST", func(ac *atmi.ATMICtx, _ *atmi.TPSVCINFO) { ac.TpReturn(atmi.TPSUCCESS, code, nil, 0) }))
	}
	ok(ac.TpAdvertise("GO_ACT", "ACT", act))
	fails(ac.TpAdvertise("GO_ACT", "CHAT", chat), atmi.TPEMATCH)
	ok(ac.TpExtAddPeriodCB(1, func(ac *atmi.ATMICtx) int { periods++; ok(ac.TpExtDelPeriodCB()); return 0 }))
	ok(ac.TpExtAddB4PollCB(func(ac *atmi.ATMICtx) int { waits++; ok(ac.TpExtDelB4PollCB()); return 0 }))
	return atmi.SUCCEED
}

// act does what its request says.
func act(ac *atmi.ATMICtx, svc *atmi.TPSVCINFO) {
	s := must(ac.CastToString(&svc.Data))
	switch s.GetString() {
	case "no return":
		return
	case "continue":
		ac.TpContinue()
		return
	case "drop":
		ac.TpSrvFreeCtxData(must(ac.TpSrvGetCtxData()))
		return
	case "late":
		ac.TpReturn(atmi.TPFAIL, 0, s, atmi.TPSOFTTIMEOUT)
		return
	case "absent":
		ac.TpReturn(atmi.TPSUCCESS, 0, s, atmi.TPSOFTNOENT)
		return
	case "flags":
		ac.TpReturn(atmi.TPSUCCESS, 0, s, atmi.TPNOTIME)
		return
	case "forward":
		ac.TpFree(&svc.Data) // It does nothing to a request.
		ac.TpForward("TOUPPER", s, 0)
		return
	case "hold":
		held = must(ac.TpSrvGetCtxData())
		ac.TpContinue()
		return
	case "release":
		if held == nil {
			ac.TpReturn(atmi.TPFAIL, 0, nil, 0)
			return
		}
		go func(other *atmi.ATMICtx, data *atmi.TPSRVCTXDATA) {
			ok(other.TpSrvSetCtxData(data, 0))
			other.TpSrvFreeCtxData(data)
			other.TpReturn(atmi.TPSUCCESS, 1, text(other, "released"), 0)
		}(newContext(), held)
		held = nil
	case "unfinished":
		ok(ac.TpBegin(30, 0))
	case "participate":
		fails(ac.TpCommit(0), atmi.TPEPROTO)
		must(ac.TpCall("DESCRIBE", s, 0))
	case "unadvertise":
		ok(ac.TpUnadvertise("GO_CHAT"))
	case "describe":
		ok(s.SetString(fmt.Sprint(svc.Name, " ", svc.Fname, " ", svc.Flags, ac.TpGetSrvId(), waits, periods)))
	case "from C":
		ok(ac.TpEnqueue("space", "seen", &atmi.TPQCTL{}, s, 0))
	}
	ac.TpReturn(atmi.TPSUCCESS, 3, s, 0)
	ok(s.SetString("too late"))
}

// double gets JSON as a UBF, through the option -x.
func double(ac *atmi.ATMICtx, svc *atmi.TPSVCINFO) {
	u := must(ac.CastToUBF(&svc.Data))
	ok(u.BAdd(ACCOUNT, 2*must(u.BGetInt64(ACCOUNT, 0))))
	ac.TpReturn(atmi.TPFAIL, 9, u, 0)
}

func chat(ac *atmi.ATMICtx, svc *atmi.TPSVCINFO) {
	var event int64
	equal(svc.Flags, int64(atmi.TPCONV|atmi.TPRECVONLY))
	fails(ac.TpDiscon(svc.Cd), atmi.TPEBADDESC)
	fails(ac.TpRecv(svc.Cd, &svc.Data, 0, &event), atmi.TPEEVENT)
	ok(ac.TpSend(svc.Cd, &svc.Data, 0, &event))
	ac.TpReturn(atmi.TPSUCCESS, 7, text(ac, "bye"), 0)
}
