package xatmi

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"regexp"
	"strconv"
	"strings"
	"unicode/utf8"
)

// escapes matches a surrogate pair, or else any one escape of a JSON string.
var escapes = regexp.MustCompile(`(?i)\\ud[89ab]..\\ud[c-f]..|\\u....|\\.`)

func isSafe(integer int64) bool { return -safeInteger <= integer && integer <= safeInteger }

func isNull(raw json.RawMessage) bool { return raw == nil || string(raw) == "null" }

// hasExactStrings reports whether valid JSON has neither U+0000 nor a lone surrogate.
func hasExactStrings(text []byte) bool {
	if !bytes.Contains(text, []byte(`\u`)) {
		return true
	}
	for _, escape := range escapes.FindAll(text, -1) {
		if len(escape) != len(`\u0000`) {
			continue
		}
		if code, _ := strconv.ParseUint(string(escape[2:]), 16, 16); code == 0 || !utf8.ValidRune(rune(code)) {
			return false
		}
	}
	return true
}

func readString(raw json.RawMessage) (text string, ok bool) {
	ok = !isNull(raw) && json.Unmarshal(raw, &text) == nil && hasExactStrings(raw)
	return text, ok
}

func readBytes(raw json.RawMessage) ([]byte, bool) {
	text, ok := readString(raw)
	data, err := base64.StdEncoding.DecodeString(text)
	return data, ok && err == nil
}

// readLong takes a number, or a string of decimal digits.
func readLong(raw json.RawMessage) (int64, bool) {
	if text, ok := readString(raw); ok {
		if integer, err := strconv.ParseInt(text, 10, 64); err == nil && text[0] != '+' {
			return integer, true
		}
		return 0, false
	}
	real, err := strconv.ParseFloat(string(raw), 64)
	if err != nil || real < -safeInteger || real > safeInteger || float64(int64(real)) != real {
		return 0, false
	}
	return int64(real), true
}

// readObject returns nil unless raw is an object.
func readObject(raw json.RawMessage) (object map[string]json.RawMessage) {
	if bytes.HasPrefix(bytes.TrimSpace(raw), []byte("{")) {
		_ = json.Unmarshal(raw, &object)
	}
	return object
}

// isExactJSON reports whether the text of a JSON buffer would reach any reader unchanged.
func isExactJSON(text []byte) bool {
	if !utf8.Valid(text) || !json.Valid(text) || !hasExactStrings(text) {
		return false
	}
	decoder := json.NewDecoder(bytes.NewReader(text))
	decoder.UseNumber()
	return isExactValue(decoder, 1)
}

func isExactValue(decoder *json.Decoder, depth int) bool {
	token, _ := decoder.Token()
	if depth > jsonDepth {
		return false
	}
	if number, ok := token.(json.Number); ok {
		return isExactNumber(string(number))
	}
	if _, ok := token.(json.Delim); !ok {
		return true
	}
	for taken := map[any]bool{"__proto__": true, sealKey: depth == 1}; decoder.More(); {
		if token == json.Delim('{') {
			key, _ := decoder.Token()
			if taken[key] {
				return false
			}
			taken[key] = true
		}
		if !isExactValue(decoder, depth+1) {
			return false
		}
	}
	_, _ = decoder.Token()
	return true
}

func isExactNumber(number string) bool {
	if !strings.ContainsAny(number, ".eE") {
		integer, err := strconv.ParseInt(number, 10, 64)
		return err == nil && isSafe(integer)
	}
	real, err := strconv.ParseFloat(number, 64)
	mantissa, _, _ := strings.Cut(strings.ToLower(number), "e")
	digits := strings.Trim(strings.Replace(mantissa, ".", "", 1), "-0")
	return err == nil && len(digits) <= 17 && (real != 0 || digits == "")
}

// marshal takes only values that JSON can carry.
func marshal(value any) json.RawMessage {
	var text bytes.Buffer
	encoder := json.NewEncoder(&text)
	encoder.SetEscapeHTML(false)
	if err := encoder.Encode(value); err != nil {
		panic(err)
	}
	return bytes.TrimSuffix(text.Bytes(), []byte("\n"))
}
