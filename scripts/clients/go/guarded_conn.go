package muster

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"
	"fmt"
	"regexp"
	"sync/atomic"
)

var (
	errBranchRule = errors.New("muster: " + branchRule)
	// endingPattern matches a statement that ends a transaction, but not ROLLBACK TO.
	endingPattern = regexp.MustCompile(
		`(?i)^\s*(commit|end|rollback|abort)(\s+(work|transaction))?(\s+and(\s+no)?\s+chain)?\s*(;|$)`)
)

// unguardedKey marks the context of a branch's own statements.
type unguardedKey struct{}

type pqConn interface {
	driver.Conn
	driver.ConnPrepareContext
	driver.ExecerContext
	driver.QueryerContext
	driver.Pinger
}

// A guardedConn keeps a handler from ending or beginning a transaction on a connection of lib/pq,
// whose BeginTx sends READ WRITE and so overrides sealSession. It also works behind a pooler.
type guardedConn struct {
	pqConn
	db       *sql.DB // lends this connection and no other
	refusals int32   // atomic
}

// guardConn returns the connection for the handler. Other drivers get no guard: it would hide
// their exported types from Conn.Raw.
func guardConn(pooled *sql.Conn) (*sql.Conn, *guardedConn) {
	guard := &guardedConn{}
	// Nothing else uses pooled before the guard is closed, so the driver's connection may leave Raw.
	_ = pooled.Raw(func(conn any) error {
		if fmt.Sprintf("%T", conn) == "*pq.conn" {
			guard.pqConn, _ = conn.(pqConn)
		}
		return nil
	})
	if guard.pqConn == nil {
		return pooled, nil
	}
	guard.db = sql.OpenDB(guardConnector{guard})
	conn, _ := guard.db.Conn(context.Background()) // guardConnector cannot fail
	return conn, guard
}

type guardConnector struct{ conn *guardedConn }

func (c guardConnector) Connect(context.Context) (driver.Conn, error) { return c.conn, nil }
func (guardConnector) Driver() driver.Driver                          { return nil }

func (g *guardedConn) close() {
	if g != nil {
		_ = g.db.Close()
	}
}

// Close leaves the connection to its branch.
func (g *guardedConn) Close() error { return nil }

func (g *guardedConn) refuse() error {
	atomic.AddInt32(&g.refusals, 1)
	return errBranchRule
}

func (g *guardedConn) hasRefused() bool { return g != nil && atomic.LoadInt32(&g.refusals) > 0 }

func (g *guardedConn) check(ctx context.Context, query string) error {
	if ctx.Value(unguardedKey{}) == nil && endingPattern.MatchString(query) {
		return g.refuse()
	}
	return nil
}

func (g *guardedConn) BeginTx(context.Context, driver.TxOptions) (driver.Tx, error) {
	return nil, g.refuse()
}

func (g *guardedConn) PrepareContext(ctx context.Context, query string) (driver.Stmt, error) {
	if err := g.check(ctx, query); err != nil {
		return nil, err
	}
	return g.pqConn.PrepareContext(ctx, query)
}

func (g *guardedConn) ExecContext(ctx context.Context, query string, args []driver.NamedValue) (driver.Result, error) {
	if err := g.check(ctx, query); err != nil {
		return nil, err
	}
	return g.pqConn.ExecContext(ctx, query, args)
}

func (g *guardedConn) QueryContext(ctx context.Context, query string, args []driver.NamedValue) (driver.Rows, error) {
	if err := g.check(ctx, query); err != nil {
		return nil, err
	}
	return g.pqConn.QueryContext(ctx, query, args)
}

// CheckNamedValue keeps the conversions of those versions of lib/pq that have their own.
func (g *guardedConn) CheckNamedValue(value *driver.NamedValue) error {
	if checker, ok := g.pqConn.(driver.NamedValueChecker); ok {
		return checker.CheckNamedValue(value)
	}
	return driver.ErrSkip
}
