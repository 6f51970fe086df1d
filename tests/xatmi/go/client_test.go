package interop

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math"
	"net"
	"os"
	"reflect"
	"strings"
	"sync"
	"testing"
	"time"

	"muster"
	x "muster/xatmi"
)

var ctx = context.Background()

func dial(t *testing.T) *x.Client {
	c := must(x.Dial(ctx, muster.Config{}))
	t.Cleanup(c.Close)
	return c
}

func equal(got, want any) {
	if !reflect.DeepEqual(got, want) {
		panic(fmt.Sprintf("expected %.300s, got %.300s", fmt.Sprintf("%#v", want), fmt.Sprintf("%#v", got)))
	}
}

func briefly(t *testing.T) context.Context {
	ctx, cancel := context.WithTimeout(ctx, 50*time.Millisecond)
	t.Cleanup(cancel)
	return ctx
}

func begin(c *x.Client) (context.Context, *x.Tx) {
	ctx, tx, err := c.Begin(ctx, time.Minute)
	fails(err, nil)
	return ctx, tx
}

func receives(c *x.Conversation, data any, code int64, event x.Event) error {
	reply, got, err := c.Recv()
	equal([]any{reply.Data, reply.Code, got}, []any{data, code, event})
	return err
}

func isEmpty(c *x.Client, queue string) { fails(errorOf(c.Dequeue(ctx, queue, x.NoWait)), x.QMENOMSG) }

func TestCalls(t *testing.T) {
	c := dial(t)
	equal(must(c.Call(ctx, "TOUPPER", "abc")), x.Reply{Data: "ABC"})
	reply, err := c.Call(ctx, "TO_FAIL", "far")
	equal([]any{reply, x.ErrnoOf(err), int(x.TPESVCFAIL)}, []any{x.Reply{Data: "far", Code: 42}, x.TPESVCFAIL, 11})
	fails(errorOf(c.Call(ctx, "NOBODY", nil)), x.TPENOENT)
	fails(errorOf(c.Call(ctx, "TO_NOBODY", nil)), x.TPESVCERR)
	fails(errorOf(c.Call(ctx, "", nil)), x.TPEINVAL)
	fails(errorOf(c.Call(ctx, "ECHO", 1)), x.TPEINVAL)
	fails(errorOf(c.Call(ctx, "ECHO", make([]byte, 1<<20))), x.TPEINVAL)
	fails(errorOf(c.Call(briefly(t), "never", nil)), x.TPETIME)
	for _, fault := range []string{"no return", "foreign", "flags", "no name", "huge"} {
		fails(errorOf(c.Call(ctx, "ACT", fault)), x.TPESVCERR)
	}
	must(c.Call(ctx, "ACT", "advertise"))
	for errorOf(c.Call(ctx, "LATE", nil)) != nil {
		time.Sleep(10 * time.Millisecond)
	}
	must(c.Call(ctx, "ACT", "unadvertise"))
}

func TestAsynchronousCalls(t *testing.T) {
	c := dial(t)
	var all sync.WaitGroup
	for i := 0; i < 20; i++ {
		all.Add(1)
		go func(text string) {
			defer all.Done()
			equal(must(must(c.ACall(ctx, "ECHO", text)).Reply()).Data, text)
		}(fmt.Sprint(i))
	}
	all.Wait()
	pending := must(c.ACall(ctx, "never", nil))
	fails(pending.Cancel(), nil)
	<-pending.Done()
	fails(errorOf(pending.Reply()), context.Canceled)

	leaving := dial(t)
	fails(leaving.CallNoReply(ctx, "RECORD", "at exit"), nil)
	leaving.Close()
	seen := must(c.Dequeue(ctx, "seen", x.Wait))
	equal([]any{seen.Data, seen.Code}, []any{"at exit", int64(4)})
}

func sample() x.FML32 {
	return x.FML32{"COUNT": {int16(-3)}, "ACCOUNT": {int64(1<<53 - 1)}, "GRADE": {byte('A')}, "RATE": {float32(0.1)},
		"AMOUNT": {0.30000000000000004}, "NAME": {"Ada", "Zoë"}, "PHOTO": {[]byte{0, 255}}}
}

func TestBuffersArriveExactly(t *testing.T) {
	c := dial(t)
	odd := x.UBF{"ACCOUNT": {int64(math.MinInt64), int64(math.MaxInt64)}, "NAME": {"caf\xe9", ""},
		"AMOUNT": {math.Inf(-1)}, "GRADE": {byte(200)}, "167772165": {"unnamed"}}
	for _, sent := range []any{nil, "", "caf\xe9", json.RawMessage(` {"NAME": 1.50}`), json.RawMessage("18446744073709551615"),
		x.Octets{}, []byte(strings.Repeat("\x00\xff\x07", 25_000)), x.FML32{}, sample(), odd,
		x.FML32{"PART": {sample(), x.FML32{"PART": {x.FML32{}}}}}, x.UBF{"PART": {odd}}} {
		equal(must(c.Call(ctx, "TO_ECHO", sent)), x.Reply{Data: sent, Code: math.MinInt64})
		reply, err := c.Call(ctx, "FAIL", sent)
		fails(err, x.TPESVCFAIL)
		equal(reply, x.Reply{Data: sent, Code: 42})
		must(c.Call(ctx, "RECORD", sent))
		equal(must(c.Dequeue(ctx, "seen", x.Wait)).Data, sent)
		chat := must(c.Connect(ctx, "CHAT", nil, x.SendOnly))
		must(chat.Send(sent, x.RecvOnly))
		fails(receives(chat, sent, 0, 0), nil)
		fails(receives(chat, nil, 0, x.TPEV_SENDONLY), nil)
		fails(chat.Disconnect(), nil)
	}
	fails(errorOf(c.Call(ctx, "mirror", odd)), x.TPEITYPE)
}

// The server is record_server.c, whose views this program also has.
func TestOnceRecords(t *testing.T) {
	c := dial(t)
	plain := map[string][]any{"hidden": {int16(7)}, "note": {"a"}, "photo": {[]byte{0, 255}}, "names": {"Ada", ""},
		"amount": {2.5}, "rate": {0.1}, "visits": {}, "grade": {byte('A')}, "id": {int64(1)}, "added": {int16(9)}}
	for _, change := range []map[string]any{nil, {"rate": math.Copysign(0, -1)},
		{"id": int64(math.MinInt64), "amount": math.Inf(1), "note": "caf\xe9", "grade": byte(200)}} {
		for name, value := range change {
			plain[name] = []any{value}
		}
		sent := x.View{Type: "X_COMMON", Name: "account", Members: plain}
		got := must(c.Call(ctx, "KEEP", sent)).Data
		equal(fmt.Sprint(got), fmt.Sprint(sent))
		equal(got, sent)
	}
	sparse := x.View{Name: "account", Members: map[string][]any{"id": {5}, "visits": {4}}}
	equal(must(c.Call(ctx, "INSPECT", sparse)).Data, "VIEW account 5 1:4,0 0:,0 0 0.0 9")
	fails(errorOf(c.Call(ctx, "KEEP", x.View{Name: "typo"})), x.TPEINVAL)
}

func TestOncePriorities(t *testing.T) {
	c := dial(t)
	fails(errorOf(x.WithPriority(ctx, 101)), x.TPEINVAL)
	urgent := must(x.WithPriority(ctx, 90))
	equal([]int64{must(c.Call(ctx, "PRIORITY", nil)).Code, must(c.Call(urgent, "PRIORITY", nil)).Code}, []int64{50, 90})
	must(c.Enqueue(ctx, "jobs", x.Message{Data: "later"}))
	must(c.Enqueue(urgent, "jobs", x.Message{Data: "first"}))
	for _, want := range []string{"first", "later"} {
		equal(must(c.Dequeue(ctx, "jobs", x.NoWait)).Data, want)
	}
}

func TestConversations(t *testing.T) {
	c := dial(t)
	fails(errorOf(c.Connect(ctx, "NOBODY", nil, x.SendOnly)), x.TPENOENT)
	chat := must(c.Connect(ctx, "CHAT", "first", x.RecvOnly))
	fails(errorOf(chat.Send("early", x.SendOnly)), x.TPEPROTO)
	fails(receives(chat, "first", 0, 0), nil)
	fails(receives(chat, nil, 0, x.TPEV_SENDONLY), nil)
	fails(receives(chat, nil, 0, 0), x.TPEPROTO)
	must(chat.Send("succeed", x.RecvOnly))
	fails(receives(chat, "succeed", 7, x.TPEV_SVCSUCC), nil)
	fails(receives(chat, nil, 0, 0), x.TPEBADDESC)
	fails(receives(must(c.Connect(ctx, "CHAT", "fail", x.RecvOnly)), "fail", 8, x.TPEV_SVCFAIL), x.TPEEVENT)

	chat = must(c.Connect(ctx, "CHAT", nil, x.SendOnly))
	var event x.Event
	for event == 0 {
		event, _ = chat.Send("succeed", x.SendOnly) // The service does not have control.
	}
	equal(event, x.TPEV_SVCERR)
	fails(must(c.Connect(ctx, "CHAT", "watch", x.SendOnly)).Disconnect(), nil)
	equal(must(c.Dequeue(ctx, "seen", x.Wait)).Data, "watch")
}

func TestTransactions(t *testing.T) {
	c := dial(t)
	in, tx := begin(c)
	fails(c.CallNoReply(in, "ECHO", nil), x.TPEINVAL)
	fails(errorOf(dial(t).Call(in, "ECHO", nil)), x.TPETRAN)
	fails(errorOf(c.Call(in, "NOBODY", nil)), x.TPENOENT)
	fails(errorOf(c.Call(x.WithoutTransaction(in), "FAIL", nil)), x.TPESVCFAIL)
	must(c.Call(in, "ACT", "participate"))
	equal(must(c.Call(in, "TO_stage", "far")).Data, "far")
	pending := must(c.ACall(in, "DESCRIBE", nil))
	fails(pending.Cancel(), x.TPETRAN)
	equal(must(pending.Reply()).Data, "none 16 1")
	must(c.Enqueue(in, "jobs", x.Message{Data: "committed"}))
	isEmpty(c, "jobs")
	fails(tx.Commit(), nil)
	fails(tx.Abort(), x.TPEPROTO)
	fails(errorOf(c.Enqueue(in, "jobs", x.Message{})), x.TPEPROTO)

	for _, end := range []func(*x.Tx) error{(*x.Tx).Abort, (*x.Tx).Commit} {
		in, tx = begin(c)
		equal(must(c.Dequeue(in, "jobs", x.Wait)).Data, "committed")
		fails(end(tx), nil)
	}
	for _, each := range []struct {
		service string
		data    any
		errno   x.Errno
	}{{"TO_FAIL", nil, x.TPESVCFAIL}, {"FAIL", make([]byte, 5000), x.TPESVCFAIL},
		{"ACT", "ignore failure", x.TPESVCERR}, {"mirror", nil, x.TPETRAN}} {
		in, tx = begin(c)
		must(c.Enqueue(in, "jobs", x.Message{Data: "aborted"}))
		fails(errorOf(c.Call(in, each.service, each.data)), each.errno)
		fails(errorOf(c.Call(in, "ECHO", nil)), x.TPETRAN)
		fails(tx.Commit(), x.TPEABORT)
	}
	in, tx = begin(c)
	must(c.ACall(in, "never", nil))
	fails(tx.Commit(), x.TPEABORT)
	in, tx = begin(c)
	waiting, stop := context.WithTimeout(in, 50*time.Millisecond)
	defer stop()
	fails(errorOf(c.Dequeue(waiting, "jobs", x.Wait)), x.TPETIME)
	fails(tx.Commit(), x.TPEABORT)

	ending, cancel := context.WithCancel(ctx)
	in, tx, _ = c.Begin(ending, 0)
	must(c.Enqueue(in, "jobs", x.Message{Data: "aborted"}))
	cancel()
	fails(tx.Commit(), x.TPEABORT)
	isEmpty(c, "jobs")
	equal(must(c.Call(ctx, "ACT", "transact")).Data, "none 16 1")
	equal(must(c.Dequeue(ctx, "seen", x.Wait)).Data, "transact")
}

func TestALongFailureAbortsATransactionOfThePlainLibrary(t *testing.T) {
	c := must(muster.Connect(ctx, muster.Config{}))
	defer c.Close()
	_, err := c.Transact(ctx, muster.TxOptions{}, func(tx *muster.Tx) error {
		meta := muster.Fields{"xatmi": muster.Fields{"type": "STRING"}}
		_, err := tx.Call(ctx, "FAIL", strings.Repeat("x", 5000), muster.Fields{"meta": meta})
		equal(muster.Code(err), "TPESVCFAIL")
		return nil
	})
	equal(muster.Code(err), "TX_ABORTED")
}

// The tests from here on run only against the Go server.

func TestOnceJSONServices(t *testing.T) {
	c := dial(t)
	equal(must(c.Call(ctx, "mirror", sample())).Data, sample())
	equal(must(c.Call(ctx, "offered", []byte{0, 1})).Data, "AAE=")
	equal(must(c.Call(ctx, "mirror", json.RawMessage(`{"other": 1}`))).Data, json.RawMessage(`{"other":1}`))
	fails(errorOf(c.Call(ctx, "mirror", json.RawMessage(`{"COUNT": "many"}`))), x.TPEOTYPE)
	reply, err := c.Call(ctx, "throw", "TPESVCFAIL")
	equal([]any{reply, x.ErrnoOf(err)}, []any{x.Reply{Data: "sold out", Code: 3}, x.TPESVCFAIL})
	_, err = c.Call(ctx, "throw", "DECLINED")
	equal([]any{x.ErrnoOf(err), muster.Code(err)}, []any{x.TPESVCFAIL, "DECLINED"})
	fails(errorOf(c.Call(ctx, "throw", "UNKNOWN_SERVICE")), x.TPESVCERR)
	fails(errorOf(c.Connect(briefly(t), "never", nil, x.SendOnly)), x.TPETIME)

	shout := must(c.Connect(ctx, "shout", nil, x.SendOnly))
	fails(errorOf(shout.Send("\xff", x.SendOnly)), x.TPEITYPE)
	must(shout.Send("a", x.RecvOnly))
	fails(receives(shout, "A", 0, 0), nil)
	fails(receives(shout, "done", 0, x.TPEV_SVCSUCC), nil)
}

func TestOnceAnOfferingClientReadsMetadata(t *testing.T) {
	c := dial(t)
	showMeta := func(ctx context.Context, _ json.RawMessage) (any, error) { return string(muster.Meta(ctx)), nil }
	offer(t, c, "show-meta", showMeta, muster.ReadsMeta())
	equal(must(c.Call(ctx, "show-meta", "\xff")).Data, `{"required":true,"xatmi":{"type":"STRING","data":"/w=="}}`)
}

func TestOnceQueues(t *testing.T) {
	c := dial(t)
	fails(errorOf(c.Enqueue(ctx, "absent", x.Message{})), x.QMEBADQUEUE)
	fails(errorOf(c.Dequeue(ctx, "absent", x.NoWait)), x.TPEDIAGNOSTIC)
	fails(errorOf(c.Dequeue(ctx, "jobs", x.Peek)), x.QMENOMSG)
	fails(errorOf(c.Dequeue(briefly(t), "jobs", x.Wait)), x.TPETIME)
	fails(errorOf(c.Enqueue(ctx, "jobs", x.Message{Priority: 101})), x.QMEINVAL)
	must(c.Enqueue(ctx, "jobs", x.Message{Data: "later", Delay: time.Hour}))
	must(c.Enqueue(ctx, "jobs", x.Message{Data: "usual"}))
	urgent := x.Message{Data: sample(), Code: math.MaxInt64, Priority: 100,
		CorrID: []byte(strings.Repeat("a\x00", 16)), ReplyQueue: "replies", FailureQueue: "failures"}
	urgent.ID = must(c.Enqueue(ctx, "jobs", urgent))
	equal(must(c.Dequeue(ctx, "jobs", x.Peek)), urgent)
	equal(must(c.Dequeue(ctx, "jobs", x.Wait)), urgent)
	equal(must(c.Dequeue(ctx, "jobs", x.Wait)).Data, "usual")
	isEmpty(c, "jobs")
}

func TestOnceEvents(t *testing.T) {
	c := dial(t)
	fails(errorOf(c.Subscribe(ctx, "a", x.Target{})), x.TPEINVAL)
	fails(errorOf(c.Subscribe(ctx, "a(", x.Target{Service: "RECORD"})), x.TPEINVAL)
	for _, filter := range []string{"TYPO == 1", "COUNT >= "} {
		fails(errorOf(c.Subscribe(ctx, "a", x.Target{Service: "RECORD", Filter: filter})), x.TPEINVAL)
	}
	fails(errorOf(c.Post(ctx, ".reserved", nil)), x.TPEINVAL)
	must(c.Subscribe(ctx, `order\.(new|paid)`, x.Target{Service: "RECORD", Filter: "^big"}))
	alarms := must(c.Subscribe(ctx, "ALARM", x.Target{Queue: "jobs"}))
	must(c.Post(ctx, "order.newer", "big 1"))
	equal(must(c.Post(ctx, "order.new", "small")), 1)
	must(c.Post(ctx, "order.paid", "big \xff"))
	must(c.Post(ctx, "ALARM", sample()))
	equal(must(c.Dequeue(ctx, "seen", x.Wait)).Data, "big \xff")
	equal(must(c.Dequeue(ctx, "jobs", x.Wait)).Data, sample())
	alarms.Unsubscribe()
	for must(c.Post(ctx, "ALARM", "nobody")) > 0 {
		time.Sleep(10 * time.Millisecond)
	}
	isEmpty(c, "jobs")
}

func TestOnceAGoServerIsAClient(t *testing.T) {
	reply, err := dial(t).Call(ctx, "ACT", "as a client")
	equal([]any{reply, x.ErrnoOf(err)}, []any{x.Reply{Data: "passed on", Code: 42}, x.TPESVCFAIL})
}

func TestOnceAStreamDoesNotReadItsMetadataLater(t *testing.T) {
	c := must(muster.Connect(ctx, muster.Config{}))
	defer c.Close()
	meta := muster.Fields{"xatmi": muster.Fields{"type": "STRING"}}
	stream := must(c.Stream(ctx, "FAIL", strings.Repeat("x", 5000), muster.Fields{"meta": meta}))
	delete(meta, "xatmi")
	equal(muster.Code(errorOf(stream.Result())), "TPESVCFAIL")
}

func outcomeOf(c *x.Client, value string) any {
	for ; ; time.Sleep(10 * time.Millisecond) {
		if outcome := must(c.Call(ctx, "READ", value)).Data; outcome != nil {
			return outcome
		}
	}
}

func TestOnceHooksFollowTheDecision(t *testing.T) {
	c := dial(t)
	in, tx := begin(c)
	must(c.Call(in, "WRITE", "good"))
	fails(tx.Commit(), nil)
	equal(outcomeOf(c, "good"), "committed")
	in, tx = begin(c)
	must(c.Call(in, "WRITE", "veto"))
	fails(tx.Commit(), x.TPEABORT)
	equal(outcomeOf(c, "veto"), "aborted")
}

func TestOnceHooksTakePartInTheServersOwnTransaction(t *testing.T) {
	c := dial(t)
	must(c.Call(ctx, "WRITE", "own"))
	equal(outcomeOf(c, "own"), "committed")
	fails(errorOf(c.Call(ctx, "WRITE", "veto")), x.TPESVCERR)
	equal(outcomeOf(c, "veto"), "aborted")
}

// The initiator does not see the failure of a call that only carries its token.
func TestOnceAFailedServiceVotesAgainst(t *testing.T) {
	c := must(muster.Connect(ctx, muster.Config{}))
	defer c.Close()
	for _, fault := range []string{"fail", "panic", "foreign", "huge"} {
		_, err := c.Transact(ctx, muster.TxOptions{}, func(tx *muster.Tx) error {
			calling, cancel := context.WithTimeout(ctx, time.Minute)
			defer cancel()
			check(errorOf(c.Call(calling, "WRITE", fault, muster.Fields{"tx": tx.Token})) != nil)
			return nil
		})
		equal([]any{fault, muster.Code(err), outcomeOf(dial(t), fault)}, []any{fault, "TX_ABORTED", "aborted"})
	}
}

// whilePreparing runs a function before its vote.
type whilePreparing struct {
	*store
	run func()
}

func (w whilePreparing) Prepare(string) error { w.run(); return nil }

// offer serves one handler in this process, and waits until c can call it.
func offer(t *testing.T, c *x.Client, name string, handler muster.Handler, option muster.ServeOption) {
	offering := must(muster.Connect(ctx, muster.Config{}))
	serving, stop := context.WithCancel(ctx)
	t.Cleanup(func() { stop(); offering.Close() })
	go offering.Serve(serving, map[string]muster.Handler{name: handler}, 1, option)
	for errors.Is(errorOf(c.Call(ctx, name, nil)), x.TPENOENT) {
		time.Sleep(10 * time.Millisecond)
	}
}

func TestOnceAnUnknownOutcomeIsAHazard(t *testing.T) {
	c := dial(t)
	nothing := func(context.Context, json.RawMessage) (any, error) { return nil, nil }
	offer(t, c, "close-in-commit", nothing, muster.Transactional(whilePreparing{new(store), c.Close}))
	in, tx := begin(c)
	must(c.Call(in, "close-in-commit", nil))
	fails(tx.Commit(), x.TPEHAZARD)
}

// proxy forwards one connection to a member, until cut is called.
func proxy(member string) (address string, cut func()) {
	listener, far := must(net.Listen("tcp", "127.0.0.1:0")), must(net.Dial("tcp", member))
	go func() {
		near := must(listener.Accept())
		defer near.Close()
		listener.Close()
		go io.Copy(far, near)
		_, _ = io.Copy(near, far)
	}()
	return listener.Addr().String(), func() { far.Close() }
}

func TestOnceAClientSurvivesTheLossOfItsMember(t *testing.T) {
	member := os.Getenv("MUSTER_CLUSTERIP")
	address, cut := proxy(member)
	c := must(x.Dial(ctx, muster.Config{Addresses: []string{address, member}}))
	defer c.Close()
	offer(t, c, "cut", func(_ context.Context, body json.RawMessage) (any, error) {
		if string(body) != "null" {
			cut()
		}
		return nil, nil
	}, muster.Transactional(nil))
	in, tx := begin(c)
	must(c.Call(in, "WRITE", "before the loss"))
	fails(errorOf(c.Call(in, "cut", "now")), x.TPESVCERR)
	fails(tx.Commit(), x.TPEABORT)
	equal(outcomeOf(c, "before the loss"), "aborted")
}

func TestOnceRights(t *testing.T) {
	token := os.Getenv("READ_ONLY_TOKEN")
	if token == "" {
		t.Skip("the cluster is not secured")
	}
	c := must(x.Dial(ctx, muster.Config{Token: token}))
	defer c.Close()
	_, _, err := c.Begin(ctx, 0)
	for i, err := range []error{err, errorOf(c.Call(ctx, "ECHO", nil)), errorOf(c.Connect(ctx, "CHAT", nil, x.SendOnly)),
		errorOf(c.Enqueue(ctx, "jobs", x.Message{})), errorOf(c.Dequeue(ctx, "jobs", x.NoWait)), errorOf(c.Post(ctx, "news", nil))} {
		if !errors.Is(err, x.TPEPERM) {
			t.Error(i, err)
		}
	}
}

func TestOnceAServerThatExitsIsRestarted(t *testing.T) {
	c := dial(t)
	exited, err := c.Call(ctx, "ACT", "exit")
	fails(err, x.TPESVCFAIL)
	reply, err := c.Call(ctx, "DESCRIBE", nil)
	for ; errors.Is(err, x.TPENOENT); reply, err = c.Call(ctx, "DESCRIBE", nil) {
		time.Sleep(10 * time.Millisecond)
	}
	check(must(reply, err).Code != exited.Code)
}
