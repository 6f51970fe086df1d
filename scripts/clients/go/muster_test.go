package muster

import (
	"context"
	"encoding/json"
	"math/rand"
	"strings"
	"testing"
)

func TestAnOlderMemberGetsNoCallOfATransaction(t *testing.T) {
	older := newPeer(nil, func(context.Context, []byte) error { return errNotSent })
	if _, err := older.ask(context.Background(), Fields{"tx": "token"}); Code(err) != "NOT_SUPPORTED" {
		t.Fatal(err)
	}
}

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
