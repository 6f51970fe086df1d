package muster

import (
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"strings"
)

const (
	errorFieldCharacters = 256 // also of the message of a cause
	errorDetailsBytes    = errorCharacters / 2
	errorCauses          = 4
	errorDetails         = "\nmuster.details: " // begins the last line of a record's stack
)

// A savedError is an error as JSON; see "Saved errors" in scripts/spec/workflows.md.
type savedError struct {
	Message string                     `json:"message,omitempty"`
	Name    string                     `json:"name,omitempty"`
	Code    string                     `json:"code,omitempty"`
	Fields  map[string]json.RawMessage `json:"fields,omitempty"`
	Value   json.RawMessage            `json:"go,omitempty"` // of a type that is a number or string
	Cause   *savedError                `json:"cause,omitempty"`
}

// Is reports whether the original error, or one that it wrapped, had the type and message of target.
func (e *StepError) Is(target error) bool {
	for saved := e.saved(); saved != nil; saved = saved.Cause {
		if saved.Name == fmt.Sprintf("%T", target) && saved.Message == stepErrorOf(target, errorCharacters).Message {
			return true
		}
	}
	return false
}

// As rebuilds the original error, or one that it wrapped, if that had the type that target points to.
// It has those of its exported fields that are numbers, strings, booleans or errors.
func (e *StepError) As(target any) bool {
	into := reflect.ValueOf(target).Elem()
	if _, isOurs := target.(**Error); isOurs { // Unwrap has it.
		return false
	}
	for saved := e.saved(); saved != nil; saved = saved.Cause {
		if saved.Name == into.Type().String() {
			saved.restore(into)
			return true
		}
	}
	return false
}

func (e *StepError) saved() *savedError {
	saved := &savedError{}
	if at := strings.LastIndex(e.Stack, errorDetails); at >= 0 {
		_ = json.Unmarshal([]byte(e.Stack[at+len(errorDetails):]), saved)
	}
	saved.Message, saved.Name, saved.Code = e.Message, e.Name, e.Code
	return saved
}

func (s savedError) stepError() *StepError {
	failure := &StepError{Message: s.Message, Name: s.Name, Code: s.Code}
	if details := s.details(); details != "{}" {
		failure.Stack = errorDetails + details
	}
	return failure
}

func (s savedError) details() string {
	data, _ := json.Marshal(savedError{Fields: s.Fields, Value: s.Value, Cause: s.Cause})
	return string(data)
}

func (s *savedError) restore(into reflect.Value) {
	if into.Kind() == reflect.Pointer {
		into.Set(reflect.New(into.Type().Elem()))
		into = into.Elem()
	}
	if into.Kind() != reflect.Struct {
		restoreScalar(s.Value, into.Addr().Interface())
		return
	}
	for i := 0; i < into.NumField(); i++ {
		if !into.Field(i).CanSet() {
			continue
		}
		field := into.Field(i).Addr().Interface()
		if cause, isError := field.(*error); isError && s.Cause != nil {
			*cause = s.Cause.stepError()
		} else if value := s.Fields[into.Type().Field(i).Name]; value != nil {
			restoreScalar(value, field)
		}
	}
}

// saveError keeps as many of an error's fields and causes as fit.
func saveError(err error) savedError {
	for _, hasStrings := range []bool{true, false} {
		for causes := errorCauses; causes > 0; causes-- {
			if saved := describeError(err, errorCharacters, causes, hasStrings); len(saved.details()) <= errorDetailsBytes {
				return *saved
			}
		}
	}
	brief := stepErrorOf(err, errorCharacters)
	return savedError{Message: brief.Message, Name: brief.Name, Code: brief.Code}
}

func describeError(err error, characters, causes int, hasStrings bool) *savedError {
	if restored, is := err.(*StepError); is {
		return restored.saved()
	}
	brief := stepErrorOf(err, characters)
	saved := &savedError{Message: brief.Message, Name: brief.Name, Code: brief.Code}
	if cause := errors.Unwrap(err); cause != nil && causes > 0 {
		saved.Cause = describeError(cause, errorFieldCharacters, causes-1, hasStrings)
	}
	value := reflect.Indirect(reflect.ValueOf(err))
	if _, isOurs := err.(*Error); isOurs || value.Kind() != reflect.Struct {
		saved.Value = scalarJSON(value, hasStrings)
		return saved
	}
	saved.Fields = map[string]json.RawMessage{}
	for i := 0; i < value.NumField(); i++ {
		if field := value.Type().Field(i); field.IsExported() {
			if data := scalarJSON(value.Field(i), hasStrings); data != nil {
				saved.Fields[field.Name] = data
			}
		}
	}
	return saved
}

// scalarJSON returns nil for anything else: a value such as a request may hold credentials.
func scalarJSON(value reflect.Value, hasStrings bool) (data json.RawMessage) {
	switch kind := value.Kind(); {
	case kind == reflect.String && hasStrings:
		data, _ = json.Marshal(clip(value.String(), errorFieldCharacters))
	case kind >= reflect.Bool && kind <= reflect.Float64:
		data, _ = json.Marshal(value.Interface())
		if (value.CanInt() || value.CanUint()) && len(data) >= 16 && data[0] != '"' { // A node might round it.
			data, _ = json.Marshal(string(data))
		}
	}
	return data
}

func restoreScalar(data json.RawMessage, into any) {
	if json.Unmarshal(data, into) != nil {
		_ = json.Unmarshal([]byte(strings.Trim(string(data), `"`)), into)
	}
}
