package muster

import (
	"bytes"
	"encoding/json"
	"math"
	"sort"
	"strconv"
	"strings"
)

// storedJSON returns valid JSON as it would come back from a node, which holds it as JavaScript does.
// So a step's value has the same numbers, escapes and order of keys in the first run as in a replay.
func storedJSON(data json.RawMessage) json.RawMessage {
	if !json.Valid(data) {
		return data
	}
	return json.RawMessage(storedValue(json.NewDecoder(bytes.NewReader(data))))
}

func storedValue(decoder *json.Decoder) string {
	switch token, _ := decoder.Token(); token {
	case json.Delim('['):
		var items []string
		for decoder.More() {
			items = append(items, storedValue(decoder))
		}
		_, _ = decoder.Token()
		return "[" + strings.Join(items, ",") + "]"
	case json.Delim('{'):
		return storedObject(decoder)
	case 0.0: // Also -0.
		return "0"
	default:
		var text strings.Builder
		encoder := json.NewEncoder(&text)
		encoder.SetEscapeHTML(false)
		_ = encoder.Encode(token)
		return strings.TrimSuffix(text.String(), "\n")
	}
}

// storedObject puts the keys that could index an array first, in ascending order.
func storedObject(decoder *json.Decoder) string {
	var keys []string
	values := map[string]string{}
	for decoder.More() {
		key := storedValue(decoder)
		if values[key] == "" {
			keys = append(keys, key)
		}
		values[key] = storedValue(decoder)
	}
	_, _ = decoder.Token()
	rank := func(quoted string) uint64 {
		key := quoted[1 : len(quoted)-1]
		if index, err := strconv.ParseUint(key, 10, 32); err == nil && strconv.FormatUint(index, 10) == key {
			return index
		}
		return math.MaxUint32
	}
	sort.SliceStable(keys, func(a, b int) bool { return rank(keys[a]) < rank(keys[b]) })
	for at, key := range keys {
		keys[at] = key + ":" + values[key]
	}
	return "{" + strings.Join(keys, ",") + "}"
}
