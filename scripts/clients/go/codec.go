package muster

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"strconv"
	"strings"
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
	Type        string
	ID          uint64
	Cluster     string
	Services    []string
	Service     string
	Body        json.RawMessage
	TimeoutMs   int64
	Traceparent string
	Inbox       string
	Tracestate  string
	Tx, Branch  string
	Stream      bool
	Bytes       int64
	Error
	raw json.RawMessage
}

func (m *message) failure() error {
	if m.Type == "error" || m.Type == "refuse" {
		return &m.Error
	}
	return nil
}

func decode(data []byte) (message, error) {
	m := message{raw: data}
	err := json.Unmarshal(data, &m)
	return m, err
}

// encode returns a line of JSON, or an error if it would not arrive unchanged.
func encode(fields Fields) ([]byte, error) {
	var line bytes.Buffer
	encoder := json.NewEncoder(&line)
	encoder.SetEscapeHTML(false)
	if err := encoder.Encode(fields); err != nil {
		return nil, err
	}
	if line.Len() > messageBytes {
		return nil, &Error{Code: "TOO_LARGE",
			Message: fmt.Sprintf("The message has %d bytes; the limit is %d", line.Len(), messageBytes)}
	}
	return line.Bytes(), checkJSON(line.Bytes())
}

// checkJSON finds what a node would reject or round. data is a valid, compact JSON object.
func checkJSON(data []byte) error {
	if !utf8.Valid(data) {
		return errors.New("muster: raw JSON must be valid UTF-8")
	}
	for at, depth := 0, 0; at < len(data); at++ {
		switch start, char := at, data[at]; {
		case char == '"':
			for at++; data[at] != '"'; at++ {
				if data[at] == '\\' {
					at++
				}
			}
			if string(data[start:at+2]) == `"__proto__":` {
				return errors.New(`muster: the key "__proto__" is not allowed`)
			}
		case char == '[' || char == '{':
			if depth++; depth > messageDepth {
				return fmt.Errorf("muster: a message may be nested %d levels deep at most", messageDepth)
			}
		case char == ']' || char == '}':
			depth--
		case char == '-' || '0' <= char && char <= '9':
			at += bytes.IndexAny(data[at:], ",]}") - 1
			if err := checkNumber(string(data[start : at+1])); err != nil {
				return err
			}
		}
	}
	return nil
}

// checkNumber rejects an integer whose digits change in a float64, and any number that overflows.
func checkNumber(number string) error {
	isInteger := !strings.ContainsAny(number, ".eE")
	if isInteger && len(number) < 16 {
		return nil
	}
	double, err := strconv.ParseFloat(number, 64)
	if err != nil || isInteger && strconv.FormatFloat(double, 'f', -1, 64) != number {
		return fmt.Errorf("muster: %s would arrive as %g: send it as a string", number, double)
	}
	return nil
}
