package muster

import (
	"context"
	"errors"
	"fmt"
	"strings"
)

const errorCharacters = 4096 // what the cluster keeps of an error

// An Error is a failed operation: match on its Code. A handler returns one to answer with that code.
type Error struct {
	Code      string `json:"code"`
	Message   string `json:"message"`
	Retryable bool   `json:"retryable"`
	Details   any    `json:"details"`
	Started   *bool  `json:"started"` // false: the handler did not run; nil: not known
	cause     error
}

func (e *Error) Error() string { return e.Code + ": " + e.Message }

// Unwrap returns the cause, such as the error of the context that ended a call.
func (e *Error) Unwrap() error { return e.cause }

// Code returns the code of the Error in err's chain, or "" if there is none.
func Code(err error) string { return findError(err).Code }

// InDoubt reports whether the operation may have taken effect despite err.
func InDoubt(err error) bool {
	details, _ := findError(err).Details.(map[string]any)
	return details["outcome"] == "unknown"
}

// isInvalid reports whether a request had no effect because of what it contains.
func isInvalid(err error) bool {
	code := Code(err)
	return err != nil && !InDoubt(err) && (code == "" || code == "BAD_REQUEST" || code == "TOO_LARGE")
}

// findError returns the Error in err's chain, or an empty one.
func findError(err error) *Error {
	found := &Error{}
	errors.As(err, &found)
	return found
}

// errorText makes any message sendable.
func errorText(message string) string {
	return strings.ToValidUTF8(fmt.Sprintf("%.*s", errorCharacters, message), "\uFFFD")
}

// abruptEnd describes why a function did not return, given what recover returned.
func abruptEnd(reason any) error {
	if reason == nil {
		return errors.New("runtime.Goexit or panic(nil)")
	}
	return fmt.Errorf("panic: %.1000s", fmt.Sprint(reason)) // Leaves room for a stack.
}

// errNotSent marks a request that was not written, so that another connection may carry it.
var errNotSent = errors.New("muster: the connection is closed")

// withDoubt returns a copy of e for a request that was sent and may have taken effect.
func (e *Error) withDoubt() *Error {
	details := map[string]any{"outcome": "unknown"}
	known, _ := e.Details.(map[string]any)
	for name, value := range known {
		details[name] = value
	}
	doubtful := *e
	doubtful.Details, doubtful.Started = details, nil
	return &doubtful
}

func contextError(ctx context.Context) *Error {
	failure := &Error{Code: "CANCELLED", Message: "The operation was cancelled",
		Started: new(bool), cause: ctx.Err()}
	if errors.Is(ctx.Err(), context.DeadlineExceeded) {
		failure.Code, failure.Message, failure.Retryable = "TIMEOUT", "The operation timed out", true
	}
	return failure
}

func connectionLost(cause error) *Error {
	return &Error{Code: "UNREACHABLE", Message: "Connection lost", Retryable: true, cause: cause}
}
