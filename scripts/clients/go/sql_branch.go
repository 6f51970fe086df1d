package muster

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"strings"
	"time"
)

// branchTimeout bounds the statements that end a branch. A node waits no longer for them.
const branchTimeout = 10 * time.Second

const markBranch = "insert into muster_branches (gid) values (GID)"

// A dialect has the statements of each step: "rollback" comes before the vote, "abort" after it.
type dialect map[string][]string

var postgresDialect = dialect{
	// COMMIT evaluates the cursor and fails, so a handler cannot commit its part alone.
	"begin": {"begin; declare muster_branch cursor with hold for " +
		"select current_setting('a handler must not commit'); " + markBranch},
	"prepare":  {"close muster_branch; prepare transaction GID"},
	"rollback": {"rollback"},
	"commit":   {"commit prepared GID"},
	"abort":    {"rollback prepared GID"},
}

var mysqlDialect = dialect{
	"begin":    {"do get_lock(GID, 0)", "xa start GID", markBranch},
	"prepare":  {"xa end GID", "xa prepare GID"},
	"rollback": {"xa end GID", "xa rollback GID", "do release_lock(GID)"},
	"commit":   {"xa commit GID", "do release_lock(GID)"},
	"abort":    {"xa rollback GID", "do release_lock(GID)"},
}

// dialectOf asks the server, because tracing wrappers hide the driver's type.
func dialectOf(ctx context.Context, db *sql.DB) (dialect, error) {
	var version string
	err := db.QueryRowContext(ctx, "select version()").Scan(&version)
	if strings.HasPrefix(version, "PostgreSQL") {
		return postgresDialect, err
	}
	return mysqlDialect, err
}

// A sqlBranch is one connection in a transaction. Any failure closes it.
type sqlBranch struct {
	gid, resource string
	dialect       dialect
	conn          *sql.Conn
	prepared      bool
}

func (s *sqlBranch) run(ctx context.Context, step string) error {
	for _, statement := range s.dialect[step] {
		if _, err := s.conn.ExecContext(ctx, strings.ReplaceAll(statement, "GID", "'"+s.gid+"'")); err != nil {
			s.discard()
			return err
		}
	}
	s.prepared = step == "prepare"
	return nil
}

// end never fails: a node checks the database, and finishes what a closed connection left.
func (s *sqlBranch) end(op string) {
	if op == "release" {
		s.discard()
		return
	}
	if !s.prepared {
		op = "rollback"
	}
	ctx, cancel := context.WithTimeout(context.Background(), branchTimeout)
	defer cancel()
	_ = s.run(ctx, op)
	_ = s.conn.Close()
}

// discard closes the connection instead of returning it to the pool.
func (s *sqlBranch) discard() { _ = s.conn.Raw(func(any) error { return driver.ErrBadConn }) }
