package atmi

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"strconv"
	"strings"
	"unicode/utf8"
)

// A jsonObject keeps its keys in order, and its first error.
type jsonObject struct {
	members []string
	err     error
}

// add writes an array, unless there is one value and isArray is false.
func (o *jsonObject) add(name string, values []any, isArray bool) {
	texts := make([]string, len(values))
	for index, value := range values {
		var err error
		if texts[index], err = jsonOf(value); err != nil && o.err == nil {
			o.err = fmt.Errorf("%s: %w", name, err)
		}
	}
	text := strings.Join(texts, ",")
	if isArray || len(values) != 1 {
		text = "[" + text + "]"
	}
	o.members = append(o.members, `"`+name+`":`+text)
}

func (o *jsonObject) text() string { return "{" + strings.Join(o.members, ",") + "}" }

func jsonOf(value any) (string, error) {
	if fields := fieldsIn(value); fields != nil {
		return fieldsAsJSON(fields)
	}
	switch v := value.(type) {
	case byte:
		return jsonOf(beforeNUL(string([]byte{v})))
	case float32:
		return numberAsJSON(float64(v), 32)
	case float64:
		return numberAsJSON(v, 64)
	case string:
		if !utf8.ValidString(v) {
			return "", errors.New("the value is not UTF-8")
		}
	}
	var text bytes.Buffer
	encoder := json.NewEncoder(&text)
	encoder.SetEscapeHTML(false)
	err := encoder.Encode(value)
	return strings.TrimSuffix(text.String(), "\n"), err
}

// numberAsJSON writes a fraction with six decimals, as Enduro/X does, unless that would change it.
func numberAsJSON(real float64, bits int) (string, error) {
	if math.IsNaN(real) || math.IsInf(real, 0) {
		return "", fmt.Errorf("JSON has no %v", real)
	}
	shown := real
	if real != math.Trunc(real) { // The float 20.2 is not 20.200001.
		shown, _ = strconv.ParseFloat(strconv.FormatFloat(real, 'g', -1, bits), 64)
	}
	text := strings.TrimSuffix(strconv.FormatFloat(shown, 'f', 6, 64), ".000000")
	if read, _ := strconv.ParseFloat(text, bits); read != real {
		text = strconv.FormatFloat(real, 'g', -1, bits)
	}
	return text, nil
}

func fieldsAsJSON(fields map[string][]any) (string, error) {
	var object jsonObject
	for _, place := range places(fields) {
		name, isName := tables().FieldKey(uint32(place.id))
		if !isName {
			return "", unknownField(BBADFLD, place.id)
		}
		if place.occ == 0 {
			object.add(name, fields[name], false)
		}
	}
	return object.text(), object.err
}

// TpUBFToJSON returns an object by field name, with arrays for repeated fields and base64 for carrays.
func (u *TypedUBF) TpUBFToJSON() (string, ATMIError) {
	if !u.BIsUBF() {
		return "", fail(TPEINVAL, "the buffer is not fielded")
	}
	text, err := jsonOf(u.Buf.value())
	if err != nil {
		return "", fail(TPEINVAL, "%v", err)
	}
	return text, nil
}

// TpVIEWToJSON returns {"VIEW": {members}}. BVACCESS_NOTNULL leaves out null values at a member's end.
func (v *TypedVIEW) TpVIEWToJSON(flags int64) (string, ATMIError) {
	layout, err := layoutOf(v.BVName())
	if err != nil {
		return "", fail(TPEINVAL, "%s", err.Message())
	}
	var object jsonObject
	for index := range layout.Members {
		m := &layout.Members[index]
		elements := v.elements(m)
		if flags&BVACCESS_NOTNULL != 0 {
			if elements = withoutTrailingNulls(m, elements); len(elements) == 0 {
				continue
			}
		}
		if !followsEnduroX() {
			object.add(m.Name, elements, m.Count > 1)
		} else if len(elements) > 0 {
			object.add(m.Name, elements, false)
		}
	}
	if object.err != nil {
		return "", fail(TPEINVAL, "%v", object.err)
	}
	return `{"` + layout.Name + `":` + object.text() + "}", nil
}

// readMembers passes each element of a JSON object to set. typeOf returns the type for a name.
func readMembers(text []byte, typeOf func(name string) (int, UBFError), set func(name string, occ int, value any) UBFError) UBFError {
	var object map[string]json.RawMessage
	if err := json.Unmarshal(text, &object); err != nil || object == nil {
		return fail(BEINVAL, "expected a JSON object")
	}
	for name, raw := range object {
		fieldType, err := typeOf(name)
		if err != nil {
			return fail(BEINVAL, "%s", err.Message())
		}
		var elements []json.RawMessage // null leaves it empty
		if json.Unmarshal(raw, &elements) != nil {
			elements = []json.RawMessage{raw}
		}
		for occ, element := range elements {
			value, invalid := readElement(element, fieldType)
			if invalid != nil {
				return fail(BEINVAL, "%s: %v", name, invalid)
			}
			if err := set(name, occ, value); err != nil {
				return err
			}
		}
	}
	return nil
}

func readElement(raw json.RawMessage, fieldType int) (any, error) {
	var text string
	switch isText := fieldType == BFLD_STRING || fieldType == BFLD_CARRAY; {
	case raw[0] == '"':
		if err := json.Unmarshal(raw, &text); err != nil || fieldType != BFLD_CARRAY {
			return text, err
		}
		return base64.StdEncoding.DecodeString(text)
	case raw[0] == 't':
		return 1, nil
	case raw[0] == 'f':
		return 0, nil
	case strings.IndexByte("n[{", raw[0]) >= 0:
		return nil, errors.New("expected a string or a number")
	case isText:
		return string(raw), nil
	}
	if integer, err := strconv.ParseInt(string(raw), 10, 64); err == nil {
		return integer, nil
	}
	return strconv.ParseFloat(string(raw), 64)
}

// TpJSONToUBF sets the fields of a JSON object, or none if it fails. The buffer grows for them.
func (u *TypedUBF) TpJSONToUBF(text string) UBFError {
	if _, err := u.fields(); err != nil {
		return err
	}
	draft := &TypedUBF{u.Buf.Ctx.newBuffer(snapshot(u.Buf.value()))}
	draft.Buf.content.size = largestBuffer
	err := readMembers([]byte(text), func(name string) (int, UBFError) {
		id, err := idOf(name)
		return fieldType(id), err
	}, func(name string, occ int, value any) UBFError {
		id, _ := idOf(name)
		return draft.BChg(id, occ, value)
	})
	if err == nil {
		u.Buf.set(draft.Buf.value())
	}
	return err
}

// TpJSONToVIEW is the reverse of TpVIEWToJSON.
func (ac *ATMICtx) TpJSONToVIEW(text string) (v *TypedVIEW, err ATMIError) {
	var object map[string]json.RawMessage
	if json.Unmarshal([]byte(text), &object) != nil || len(object) != 1 {
		return nil, fail(TPEINVAL, "expected a JSON object whose only key is the name of a view")
	}
	for view, members := range object {
		if v, err = ac.NewVIEW(view, 0); err == nil {
			err = readMembers(members, func(name string) (int, UBFError) {
				_, _, _, _, memberType, err := v.BVOccur(name)
				return memberType, err
			}, v.BVChg)
		}
	}
	if err != nil {
		return nil, fail(TPEINVAL, "%s", err.Message())
	}
	return v, nil
}
