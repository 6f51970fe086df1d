package muster

// stepCalls is the replay state of one run. Each part keeps some of the "Replay invariants" in
// scripts/spec/workflows.md, and has the same name in TypeScript and Python.
type stepCalls struct {
	root       *stepScope      // the handler's own calls
	notes      *stepNotes      // write-ahead notes
	keys       *stepKeys       // stable keys, key reuse, reserved inner keys
	divergence *stepDivergence // path check, rerun fallback, single warning
	failures   *stepFailures   // failure replay, failure retraction
	branches   *stepBranches   // only in Go, which has no goroutine-local storage
}

func newStepCalls() stepCalls {
	c := stepCalls{root: newStepScope(nil)}
	c.branches = &stepBranches{root: c.root, scopes: map[string]*stepScope{}, parents: map[string]string{}}
	c.notes = &stepNotes{unsaved: map[string]any{}, innerKeys: map[string]bool{}, earlier: map[string]stepNote{}}
	c.keys = &stepKeys{notes: c.notes, counts: map[string]int{}}
	c.divergence = &stepDivergence{notes: c.notes, root: c.root, branches: c.branches}
	c.failures = &stepFailures{notes: c.notes, keys: c.keys, divergence: c.divergence}
	return c
}

// begin numbers the next step or wait with that name.
func (c *stepCalls) begin(name string) *stepCall {
	scope := c.branches.scope()
	call := &stepCall{stepSlot: c.keys.take(name, scope), scope: scope, name: name, followsFailure: scope.hasNewFailure()}
	if scope == c.root {
		c.divergence.noteNextCall(name)
	}
	call.recorded, call.at = recordName(call.key), scope.called(name)
	return call
}
