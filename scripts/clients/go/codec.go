package muster

import (
	"bytes"
	"encoding"
	"encoding/json"
	"errors"
	"fmt"
	"log"
	"reflect"
	"strconv"
	"strings"
	"sync"
	"unicode/utf8"
)

// A node closes the connection on a message over either limit.
const (
	messageBytes = 1_048_576
	messageDepth = 64
)

// Fields are the fields of a request, as docs/reference/protocol.md names them.
type Fields map[string]any

// with returns a copy of f with more fields; later ones win.
func (f Fields) with(more ...Fields) Fields {
	merged := Fields{}
	for _, fields := range append([]Fields{f}, more...) {
		for name, value := range fields {
			merged[name] = value
		}
	}
	return merged
}

// A message is anything that a node sends.
type message struct {
	Type            string
	ID              uint64
	Cluster         string
	Trace           string
	Services        []string
	Service         string
	Body            json.RawMessage
	TimeoutMs       int64
	Traceparent     string
	Inbox           string
	Tracestate      string
	Tx, Branch      string
	BranchTimeoutMs int64
	Meta            json.RawMessage
	Stream, Ahead   bool
	Bytes           int64
	Error
	raw    json.RawMessage
	ticket *ticket // of a direct call
}

func (m *message) failure() error {
	if m.Type == "error" || m.Type == "refuse" {
		return &m.Error
	}
	return nil
}

func decode(data []byte) (message, error) {
	m := message{raw: data}
	rest, bodies := lift(data, "body", 1)
	err := json.Unmarshal(rest, &m)
	bodies.restore(&m.Body)
	return m, err
}

// encode returns a line of JSON, or an error if it would not arrive unchanged.
func encode(fields Fields) ([]byte, error) {
	data, err := marshal(fields)
	if err != nil {
		return nil, err
	}
	if len(data) >= messageBytes {
		return nil, &Error{Code: "TOO_LARGE", Started: new(bool),
			Message: fmt.Sprintf("The message has %d bytes; the limit is %d", len(data)+1, messageBytes)}
	}
	return append(data, '\n'), checkJSON(data)
}

// encodeValue is encode for a part of a message, with a limit of its own.
func encodeValue(value any, what string, limit int) (json.RawMessage, error) {
	data, err := marshal(value)
	if err != nil {
		return nil, err
	}
	if len(data) > limit {
		return nil, &Error{Code: "TOO_LARGE",
			Message: fmt.Sprintf("The %s has %d bytes; the limit is %d", what, len(data), limit)}
	}
	return data, checkJSON(data)
}

// marshal returns compact JSON. With the error of checkLoss, it returns what is left of the value.
func marshal(value any) ([]byte, error) {
	var text jsonWriter
	if err := text.write(value, 0); err != nil {
		return nil, err
	}
	loss := checkLoss(value, text.Bytes())
	return withoutNeedlessEscapes(text.Bytes()), loss
}

// warnedResults names what sendableResult has warned about, up to resultWarnings of them.
var warnedResults = struct {
	sync.Mutex
	names map[string]bool
}{names: map[string]bool{}}

const resultWarnings = 1024

// sendableResult returns what to send of a handler's result. The work is done by then, so a result
// that JSON would empty or change is not refused, unlike a body: it becomes what JSON keeps of it,
// with one warning for each what. A result that cannot be encoded is left for encode to refuse.
func sendableResult(what string, result any) any {
	data, loss := marshal(result)
	if data == nil {
		return result
	}
	if loss != nil {
		warnedResults.Lock()
		defer warnedResults.Unlock()
		if !warnedResults.names[what] && len(warnedResults.names) < resultWarnings {
			warnedResults.names[what] = true
			log.Printf("%v in %s. That content is dropped; this is reported once", loss, what)
		}
	}
	return encoded(data)
}

var errLoss = errors.New("muster: JSON cannot carry")

// checkLoss finds what encoding/json has silently emptied or changed in data, the JSON of value.
func checkLoss(value any, data []byte) error {
	// Either loss leaves a mark, so most values need no reflection.
	if !bytes.Contains(data, []byte("{}")) && !bytes.Contains(data, []byte(`\ufffd`)) {
		return nil
	}
	if what, path := findLoss(reflect.ValueOf(value), messageDepth); what != "" {
		return fmt.Errorf("%w %s", errLoss, strings.TrimSuffix(what+" at "+strings.TrimPrefix(path, "."), " at "))
	}
	return nil
}

func findLoss(v reflect.Value, levels int) (what, path string) {
	if !v.IsValid() || levels < 0 || encodesItself(v) {
		return "", ""
	}
	switch v.Kind() {
	case reflect.String:
		if !utf8.ValidString(v.String()) {
			return "a string that is not UTF-8 (use []byte)", ""
		}
	case reflect.Interface, reflect.Pointer:
		return findLoss(v.Elem(), levels)
	case reflect.Slice, reflect.Array:
		for i := 0; i < v.Len() && v.Type().Elem().Kind() != reflect.Uint8; i++ {
			if what, path = findLoss(v.Index(i), levels-1); what != "" {
				return what, fmt.Sprintf("[%d]%s", i, path)
			}
		}
	case reflect.Map:
		for entry := v.MapRange(); entry.Next(); {
			if what, path = findLoss(entry.Key(), levels-1); what == "" {
				what, path = findLoss(entry.Value(), levels-1)
			}
			if what != "" {
				return what, fmt.Sprintf(".%.60s%s", fmt.Sprint(entry.Key()), path)
			}
		}
	case reflect.Struct:
		return findLossInStruct(v, levels)
	}
	return "", ""
}

func findLossInStruct(v reflect.Value, levels int) (what, path string) {
	isOpaque := true
	for _, field := range reflect.VisibleFields(v.Type()) {
		if !field.IsExported() || field.Anonymous && reflect.Indirect(fieldOf(v, field)).Kind() == reflect.Struct {
			continue
		}
		if isOpaque = false; isOmitted(v.Type(), field.Index) {
			continue
		}
		if what, path = findLoss(fieldOf(v, field), levels-1); what != "" {
			return what, "." + field.Name + path
		}
	}
	if isOpaque && !v.IsZero() {
		return fmt.Sprintf("%s (no exported fields)", v.Type()), ""
	}
	return "", ""
}

// fieldOf returns an invalid value for a field behind a nil pointer.
func fieldOf(v reflect.Value, field reflect.StructField) reflect.Value {
	value, _ := v.FieldByIndexErr(field.Index)
	return value
}

// isOmitted reports whether a field, or a struct that embeds it, has the tag "-".
func isOmitted(t reflect.Type, index []int) bool {
	for end := range index {
		if t.FieldByIndex(index[:end+1]).Tag.Get("json") == "-" {
			return true
		}
	}
	return false
}

func encodesItself(v reflect.Value) bool {
	t := v.Type()
	if v.CanAddr() && v.Kind() != reflect.Pointer && v.Kind() != reflect.Interface {
		t = reflect.PointerTo(t)
	}
	return t.Implements(reflect.TypeOf((*json.Marshaler)(nil)).Elem()) ||
		t.Implements(reflect.TypeOf((*encoding.TextMarshaler)(nil)).Elem())
}

// checkJSON finds what a node would reject or round. data is valid, compact JSON.
func checkJSON(data []byte) error {
	if !utf8.Valid(data) {
		return errors.New("muster: raw JSON must be valid UTF-8")
	}
	for at, depth := 0, 0; at < len(data); at++ {
		switch start, char := at, data[at]; {
		case char == '"':
			if at = endOfString(data, at); bytes.HasPrefix(data[start:], []byte(`"__proto__":`)) {
				return errors.New(`muster: the key "__proto__" is not allowed`)
			}
		case char == '[' || char == '{':
			if depth++; depth > messageDepth {
				return fmt.Errorf("muster: a message may be nested %d levels deep at most", messageDepth)
			}
		case char == ']' || char == '}':
			depth--
		case char == '-' || '0' <= char && char <= '9':
			hasExponent := false
			for ; at+1 < len(data) && data[at+1] != ',' && data[at+1] != ']' && data[at+1] != '}'; at++ {
				hasExponent = hasExponent || data[at+1] > '9'
			}
			if err := checkNumber(data[start:at+1], hasExponent); err != nil {
				return err
			}
		}
	}
	return nil
}

// checkNumber rejects an integer whose digits change in a float64, and any number that overflows.
func checkNumber(text []byte, hasExponent bool) error {
	isInteger := !hasExponent && bytes.IndexByte(text, '.') < 0
	if !hasExponent && (len(text) < 16 || !isInteger && len(text) < 300) {
		return nil
	}
	number := string(text)
	double, err := strconv.ParseFloat(number, 64)
	if err != nil || isInteger && strconv.FormatFloat(double, 'f', -1, 64) != number {
		return fmt.Errorf("muster: %s would arrive as %g: send it as a string", number, double)
	}
	return nil
}
