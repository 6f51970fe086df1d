package muster

import (
	"context"
)

// A Txn runs Then if all conditions of If hold, and Else if not.
type Txn struct {
	If         []Condition
	Then, Else []Op
}

// A Condition is made by Compare.
type Condition Fields

// Compare makes a condition. target is "value", "version", "createRevision", "modRevision" or
// "lease"; operator is "=", "!=", "<" or ">".
func Compare(key, target, operator string, operand any) Condition {
	return Condition{"key": key, "target": target, "operator": operator, "operand": operand}
}

// An Op is one operation of a Txn.
type Op Fields

// OpGet reads a key.
func OpGet(key string) Op { return Op{"type": "get", "key": key} }

// OpPut writes a key.
func OpPut(key string, value any, options ...PutOption) Op {
	return Op(withOptions(Fields{"type": "put", "key": key, "value": value}, options))
}

// OpDelete deletes a key.
func OpDelete(key string) Op { return Op{"type": "delete", "key": key} }

// OpDeletePrefix deletes all keys with the prefix.
func OpDeletePrefix(prefix string) Op { return Op{"type": "delete", "prefix": prefix} }

// An OpResult is the result of one Op.
type OpResult struct {
	Entry   *Entry // of OpGet; nil if the key does not exist
	Deleted int    // of OpDelete and OpDeletePrefix
}

// A TxnResult says whether the conditions held, and has a result for each operation that ran.
type TxnResult struct {
	Succeeded bool
	Revision  int64
	Results   []OpResult
}

// Txn runs a key-value transaction atomically.
func (c *Client) Txn(ctx context.Context, txn Txn) (TxnResult, error) {
	// A nil slice would be encoded as null.
	command := Fields{"type": "transaction", "if": append([]Condition{}, txn.If...),
		"then": append([]Op{}, txn.Then...), "else": append([]Op{}, txn.Else...)}
	answer, err := As[outcome[TxnResult]](c.session().apply(ctx, command))
	answer.Result.Revision = answer.Revision
	return answer.Result, err
}
