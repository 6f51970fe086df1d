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
	refusals int32 // atomic
}

// lend gives the handler its connection from a pool of its own, so that the handler's Close cannot
// return a read-only session to the application's pool. Only lib/pq gets a guard, which would hide
// the exported types of other drivers from Conn.Raw.
func (s *sqlBranch) lend() {
	var lent driver.Conn
	// Nothing else uses pooled before the lender is closed, so the driver's connection may leave Raw.
	_ = s.pooled.Raw(func(conn any) error {
		lent, _ = conn.(driver.Conn)
		if pq, ok := conn.(pqConn); ok && fmt.Sprintf("%T", conn) == "*pq.conn" {
			s.guard = &guardedConn{pqConn: pq}
			lent = s.guard
		}
		return nil
	})
	s.lender = sql.OpenDB(lentConnector{lent})
	s.conn, _ = s.lender.Conn(context.Background()) // lentConnector cannot fail
}

// takeBack ends the handler's use of the connection, and leaves it open.
func (s *sqlBranch) takeBack(ctx context.Context) {
	_ = s.conn.Close()
	_, _ = s.lender.Conn(ctx) // DB.Close closes only idle connections.
	_ = s.lender.Close()
}

type lentConnector struct{ conn driver.Conn }

func (c lentConnector) Connect(context.Context) (driver.Conn, error) { return c.conn, nil }
func (lentConnector) Driver() driver.Driver                          { return nil }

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
