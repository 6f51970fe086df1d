package muster

import (
	"bytes"
	"context"
	"encoding/json"
)

// Meta returns the metadata of a handler's call, or nil. A caller sets it with the option "meta".
func Meta(ctx context.Context) json.RawMessage {
	call, _ := ctx.Value(callKey{}).(servedCall)
	return call.meta
}

// ReadsMeta admits calls whose metadata has "required": true. Every handler must then fail such a
// call unless it understands the metadata.
func ReadsMeta() ServeOption {
	return func(p *peer) { p.readsMeta = true }
}

// withMeta adds the capability "meta" if the options ask for it.
func withMeta(listed []string, options []ServeOption) []string {
	var configured peer
	for _, option := range options {
		option(&configured)
	}
	if configured.readsMeta {
		return append([]string{"meta"}, listed...)
	}
	return listed
}

func (f Fields) meta() Fields {
	if meta, ok := f["meta"].(map[string]any); ok {
		return meta
	}
	meta, _ := f["meta"].(Fields)
	return meta
}

func (f Fields) isXatmi() bool { return f.meta()["xatmi"] != nil }

// failureOf also finds an XATMI failure that came as a reply, because its buffer is too long for an
// error. It must count as a failure, or the caller's transaction could commit.
func (m *message) failureOf(isXatmi bool) error {
	if m.Type != "reply" || !isXatmi || !bytes.Contains(m.Body, []byte(`"failed"`)) {
		return m.failure()
	}
	sealed, _ := As[struct {
		Seal struct{ Failed bool } `json:"muster.xatmi"`
	}](m.Body, nil)
	if !sealed.Seal.Failed {
		return nil
	}
	return &Error{Code: "TPESVCFAIL", Message: "The service failed", Details: map[string]any{"body": m.Body}}
}
