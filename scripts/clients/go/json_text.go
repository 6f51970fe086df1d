package muster

import (
	"bytes"
	"encoding/json"
	"sort"
	"strconv"
	"unicode/utf8"
)

// encoding/json validates and copies a raw value at every level that contains it, slowly. These
// functions write and read what surrounds a body, and pass the body on as it is.

// encoded is JSON that this library has written.
type encoded []byte

func (e encoded) MarshalJSON() ([]byte, error) { return e, nil }

// A jsonWriter writes what encoding/json would, without escapes for HTML.
type jsonWriter struct {
	bytes.Buffer
	encoder *json.Encoder
}

func (w *jsonWriter) write(value any, depth int) error {
	switch value := value.(type) {
	case encoded:
		w.Write(value)
		return nil
	case Fields:
		return w.write(map[string]any(value), depth)
	case map[string]any:
		if value != nil && depth < messageDepth { // Below that, encoding/json finds a cycle.
			return w.writeObject(value, depth)
		}
	case []any:
		if value != nil && depth < messageDepth {
			return w.writeArray(value, depth)
		}
	}
	if w.encoder == nil {
		w.encoder = json.NewEncoder(&w.Buffer)
		w.encoder.SetEscapeHTML(false)
	}
	if err := w.encoder.Encode(value); err != nil {
		return err
	}
	w.Truncate(w.Len() - len("\n"))
	return nil
}

func (w *jsonWriter) writeObject(object map[string]any, depth int) error {
	names := make([]string, 0, len(object))
	for name := range object {
		names = append(names, name)
	}
	sort.Strings(names)
	w.WriteByte('{')
	for i := range names {
		if i > 0 {
			w.WriteByte(',')
		}
		_ = w.write(&names[i], depth) // A pointer needs no allocation.
		w.WriteByte(':')
		if err := w.write(object[names[i]], depth+1); err != nil {
			return err
		}
	}
	return w.WriteByte('}')
}

func (w *jsonWriter) writeArray(items []any, depth int) error {
	w.WriteByte('[')
	for i, item := range items {
		if i > 0 {
			w.WriteByte(',')
		}
		if err := w.write(item, depth+1); err != nil {
			return err
		}
	}
	return w.WriteByte(']')
}

// withoutNeedlessEscapes rewrites valid JSON in place with the escapes of JavaScript, in which a node
// can pass it on without parsing it. Surrogates stay as they are.
func withoutNeedlessEscapes(data []byte) []byte {
	if !bytes.Contains(data, []byte(`\u`)) {
		return data
	}
	plain := data[:0]
	for {
		at := bytes.IndexByte(data, '\\')
		if at < 0 {
			return append(plain, data...)
		}
		plain, data = append(plain, data[:at]...), data[at:]
		if data[1] != 'u' {
			plain, data = append(plain, data[:2]...), data[2:]
			continue
		}
		switch unit, _ := strconv.ParseUint(string(data[2:6]), 16, 16); {
		case unit == '\b':
			plain = append(plain, `\b`...)
		case unit == '\f':
			plain = append(plain, `\f`...)
		case unit < ' ' || unit == '"' || unit == '\\' || !utf8.ValidRune(rune(unit)):
			plain = append(plain, data[:6]...)
		default:
			plain = utf8.AppendRune(plain, rune(unit))
		}
		data = data[6:]
	}
}

// endOfString returns the position of the quote that closes the one at start, or len(data).
func endOfString(data []byte, start int) int {
	for at := start + 1; at < len(data); at++ {
		if data[at] == '"' {
			return at
		} else if data[at] == '\\' {
			at++
		}
	}
	return len(data)
}

// endOfValue returns the position of the comma or bracket after the value at start, or len(data).
func endOfValue(data []byte, start int) int {
	for at, depth := start, 0; at < len(data); at++ {
		switch data[at] {
		case '"':
			at = endOfString(data, at)
		case '[', '{':
			depth++
		case ']', '}':
			if depth--; depth < 0 {
				return at
			}
		case ',':
			if depth == 0 {
				return at
			}
		}
	}
	return len(data)
}

// itemsOf splits an array from a node.
func itemsOf(array []byte) (items []json.RawMessage) {
	for start := 1; start < len(array)-1; {
		end := endOfValue(array, start)
		items, start = append(items, array[start:end:end]), end+1
	}
	return items
}

// lifted are the values that lift has taken out of some JSON.
type lifted []json.RawMessage

// lift replaces the value of each field with that name, at that depth, by its index in values. It
// does not validate them: data comes from a node.
func lift(data []byte, name string, depth int) (rest []byte, values lifted) {
	copied := 0
	for at := 0; at < len(data); at++ {
		switch data[at] {
		case '[', '{':
			depth--
		case ']', '}':
			depth++
		case '"':
			start := at + 1
			at = endOfString(data, at)
			if depth != 0 || string(data[start:at]) != name || !bytes.HasPrefix(data[at:], []byte(`":`)) {
				continue
			}
			start = at + len(`":`)
			end := endOfValue(data, start)
			rest = strconv.AppendInt(append(rest, data[copied:start]...), int64(len(values)), 10)
			values = append(values, bytes.TrimSpace(data[start:end:end]))
			copied, at = end, end-1
		}
	}
	return append(rest, data[copied:]...), values
}

// restore puts a value back in the place of its index.
func (values lifted) restore(field *json.RawMessage) {
	if index, err := strconv.Atoi(string(*field)); err == nil && uint(index) < uint(len(values)) {
		*field = values[index]
	}
}
