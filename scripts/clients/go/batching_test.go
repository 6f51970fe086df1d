package muster

import (
	"bytes"
	"context"
	"encoding/json"
	"math/rand"
	"reflect"
	"testing"
)

func anyValue(random *rand.Rand, depth int) any {
	pieces := []string{`"`, `\`, `\u0041`, "]", "},", `"body":`, "body", "<&>", "\b\f\n\x01", "é\u2028🎻"}
	text := func() (text string) {
		for count := random.Intn(4); count > 0; count-- {
			text += pieces[random.Intn(len(pieces))]
		}
		return text
	}
	array, object := []any{}, map[string]any{}
	for count := random.Intn(4); count > 0 && depth < 4; count-- {
		array, object[text()] = append(array, anyValue(random, depth+1)), anyValue(random, depth+1)
	}
	return []any{nil, true, random.NormFloat64(), text(), array, object}[random.Intn(6)]
}

func TestJSONTextAgreesWithEncodingJSON(t *testing.T) {
	random := rand.New(rand.NewSource(1))
	for run := 0; run < 1000; run++ {
		value := map[string]any{"a": anyValue(random, 0), "body": anyValue(random, 0), "z": anyValue(random, 0)}
		data, _ := marshal(value)
		escaped, _ := json.Marshal(value)
		if got, err := As[map[string]any](data, nil); err != nil || !reflect.DeepEqual(got, value) ||
			!bytes.Equal(withoutNeedlessEscapes(escaped), data) {
			t.Fatalf("%s: %v", data, err)
		}
		want, _ := As[map[string]json.RawMessage](data, nil)
		if m, err := decode(data); err != nil || !bytes.Equal(m.Body, want["body"]) {
			t.Fatalf("%s has the body %s: %v", data, m.Body, err)
		}
		array, _ := marshal([]any{value["a"], value["z"]})
		if items := itemsOf(array); !reflect.DeepEqual(items, []json.RawMessage{want["a"], want["z"]}) {
			t.Fatalf("%s has the items %s", array, items)
		}
		cut := data[:random.Intn(len(data))]
		if _, err := decode(cut); err == nil {
			t.Fatalf("%s was accepted", cut)
		}
		itemsOf(cut)
	}
}

func TestTextIsEscapedAsJavaScriptDoes(t *testing.T) {
	data, _ := marshal([]any{"<é\u2028\b\f\x1f", json.RawMessage(`"\u00e9\\u00e9\ud800"`)})
	if want := "[\"<é\u2028" + `\b\f\u001f","é\\u00e9\ud800"]`; string(data) != want {
		t.Fatal(string(data))
	}
	cycle := Fields{}
	cycle["self"] = []any{cycle}
	if _, err := marshal(cycle); err == nil {
		t.Fatal("a cycle was encoded")
	}
}

// sharePut sends three jobs in one request, whose attempts get these answers.
func sharePut(answers ...string) *putBatch {
	var receive func([]byte) error
	client, receive := InProcess(nil, func(data []byte) {
		m, _ := decode(data)
		id, _ := json.Marshal(m.ID)
		_ = receive([]byte(`{"id":` + string(id) + "," + answers[0] + "}"))
		answers = answers[1:]
	})
	batch := &putBatch{jobs: []any{Fields{}, Fields{}, Fields{}}, answered: make(chan struct{})}
	batch.send(context.Background(), client.Queue("mail"))
	return batch
}

func TestPutsThatShareARequestHaveTheirOwnOutcomes(t *testing.T) {
	reply := `"type":"reply","body":{"jobs":[{"id":"a"},{"id":"c"}],"refused":{"1":{"code":"QUEUE_FULL"}}}`
	lost := `"type":"error","code":"TIMEOUT","retryable":true,"details":{"outcome":"unknown"}`
	for _, answers := range [][]string{{reply}, {lost, reply}} {
		batch := sharePut(answers...)
		if batch.enqueued[0].ID+batch.enqueued[2].ID != "ac" || batch.errors[0] != nil || batch.errors[2] != nil ||
			Code(batch.errors[1]) != "QUEUE_FULL" || InDoubt(batch.errors[1]) != (len(answers) > 1) {
			t.Error(batch.enqueued, batch.errors)
		}
	}
	invalid := `"type":"error","code":"BAD_REQUEST"`
	if sharePut(invalid).enqueued != nil {
		t.Error("an invalid job fails the others")
	}
	if !InDoubt(sharePut(lost, invalid).errors[0]) {
		t.Error("jobs that may be stored would be sent again")
	}
}
