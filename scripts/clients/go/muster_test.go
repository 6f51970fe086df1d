package muster

import (
	"context"
	"encoding/json"
	"errors"
	"log"
	"math/rand"
	"runtime"
	"strings"
	"sync"
	"testing"
	"time"
)

func TestAddresses(t *testing.T) {
	for text, want := range map[string]string{
		"a.b": "a.b:8001", "a:1": "a:1", "::1": "[::1]:8001", "[::1]:2": "[::1]:2",
		"": "", "8001": "", "a:": "", "a:0": "", "a:65536": "", "::1:8001": "", "[a]": "", "http://a": "",
	} {
		if got, err := parseAddress(text); got != want {
			t.Errorf("%q: got %q, %v", text, got, err)
		}
	}
}

func TestAURLOrTokenIsNotQuotedAsAnAddress(t *testing.T) {
	token := "muster-1-" + strings.Repeat("0", 64) + "-a0123456789-5ec4e7" + strings.Repeat("0", 34)
	for _, text := range []string{"postgres://u:5ec4e7@db/app", token} {
		if _, err := parseAddress(text); err == nil || strings.Contains(err.Error(), "5ec4e7") {
			t.Errorf("%q: got %v", text, err)
		}
	}
}

func TestEncodeJudgesValuesNextToAnyString(t *testing.T) {
	nested := func(depth int) string { return strings.Repeat("[", depth) + strings.Repeat("]", depth) }
	isSendable := map[string]bool{
		"9007199254740992": true, "1000000000000000000": true, "-1e300": true, nested(62): true,
		"-9007199254740993": false, "1e400": false, `{"__proto__":1}`: false, nested(63): false,
	}
	pieces := []string{`"`, `\`, "[", "}", ":", "__proto__", "9007199254740993"}
	random := rand.New(rand.NewSource(1))
	for run := 0; run < 300; run++ {
		text := ""
		for count := random.Intn(6); count > 0; count-- {
			text += pieces[random.Intn(len(pieces))]
		}
		for value, want := range isSendable {
			if _, err := encode(Fields{"body": []any{text, json.RawMessage(value)}}); (err == nil) != want {
				t.Fatalf("%q, %s: %v", text, value, err)
			}
		}
	}
}

func TestAnUnansweredWriteHoldsTheWindow(t *testing.T) {
	numbers := newSequences(1)
	slow, _ := numbers.take()
	for count := 1; count < sessionWindow; count++ {
		sequence, _ := numbers.take()
		numbers.release(sequence, nil)
	}
	if _, ok := numbers.take(); ok || numbers.stamp(slow)["acknowledged"] != slow {
		t.Fatal("the cluster could forget the result of the slow write")
	}
	numbers.release(slow, nil)
	if next, ok := numbers.take(); !ok || numbers.stamp(next)["acknowledged"] != next {
		t.Fatal("the window did not move")
	}
}

func TestEncodeRefusesWhatJSONWouldEmptyOrChange(t *testing.T) {
	type hidden struct{ count int }
	type order struct {
		sync.Mutex
		hidden
		Note    string
		Skipped error `json:"-"`
		At      time.Time
		Set     map[string]struct{}
	}
	fine := &order{hidden: hidden{1}, Note: "\uFFFD", Skipped: errNotSent, At: time.Now(), Set: map[string]struct{}{"a": {}}}
	if _, err := encode(Fields{"body": []any{fine, []byte{0xff}, hidden{}}}); err != nil {
		t.Fatal(err)
	}
	for path, value := range map[string]any{
		"body[0]": errNotSent, "body[0].a": Fields{"a": &hidden{1}}, "body[0].Note": &order{Note: "\xff"},
	} {
		if _, err := encode(Fields{"body": []any{value}}); err == nil || !strings.HasSuffix(err.Error(), path) {
			t.Errorf("%s: %v", path, err)
		}
	}
}

func TestACallIsAnsweredHoweverItsHandlerEnds(t *testing.T) {
	for want, end := range map[string]func() error{
		"Goexit":       func() error { runtime.Goexit(); return nil },
		"nil":          func() error { panic(nil) },
		"nil pointer":  func() error { return (*Error)(nil) },
		"long":         func() error { return errors.New(strings.Repeat("long\xff", messageBytes)) },
		"invalidReply": func() error { return nil },
	} {
		end, answers := end, make(chan []byte, 1)
		handler := func(context.Context, json.RawMessage) (any, error) { return func() {}, end() }
		p := newPeer(map[string]Handler{"s": handler}, func(_ context.Context, line []byte) error {
			answers <- line
			return nil
		})
		p.serve(message{Type: "call", ID: 1, Service: "s"})
		select {
		case line := <-answers:
			if text := string(line); !strings.Contains(text, "HANDLER_FAILED") || !strings.Contains(text, want) {
				t.Errorf("%s: %.200s", want, text)
			}
		case <-time.After(20 * time.Second):
			t.Errorf("%s: no answer", want)
		}
	}
}

func TestAResultThatJSONWouldEmptyIsSentWithOneWarning(t *testing.T) {
	var warnings strings.Builder
	defer log.SetOutput(log.Writer())
	log.SetOutput(&warnings)
	result := Fields{"id": 7, "err": errNotSent}
	handler := func(context.Context, json.RawMessage) (any, error) { return result, nil }
	answers := make(chan []byte, 1)
	p := newPeer(map[string]Handler{"emptied": handler}, func(_ context.Context, line []byte) error {
		answers <- line
		return nil
	})
	for id := uint64(1); id <= 2; id++ {
		p.serve(message{Type: "call", ID: id, Service: "emptied"})
		if line := string(<-answers); !strings.Contains(line, `"body":{"err":{},"id":7}`) {
			t.Error(line)
		}
		if _, err := marshal((&Job{Queue: "mail"}).sendable("step", result)); err != nil {
			t.Error(err)
		}
	}
	for _, what := range []string{`the reply of "emptied"`, `the result of a step of queue "mail"`} {
		if strings.Count(warnings.String(), what) != 1 {
			t.Errorf("%s: %s", what, &warnings)
		}
	}
}

func TestAPongDoesNotHideAStalledMember(t *testing.T) {
	member := newPeer(nil, func(context.Context, []byte) error { return nil })
	member.silentSince = time.Now().Add(-2 * stallTimeout)
	member.receive(message{Type: "pong"})
	if !member.isSilentFor(stallTimeout) {
		t.Fatal("a member that only answers pings would go on getting requests")
	}
}

func TestCountsKeepTheirReleasedType(t *testing.T) {
	info, err := queueInfo([]byte(`{"name":"q","counts":{"ready":1,"done":2,"waiting":3}}`), nil)
	released := struct{ Ready, Delayed, Running, Dead, Done int64 }{Ready: 1, Done: 2}
	if err != nil || info.Name != "q" || info.Counts != released || info.Waiting != 3 {
		t.Fatal(info, err)
	}
}
