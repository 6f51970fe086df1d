package muster

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"strconv"
	"strings"
	"time"
)

// branchTimeout bounds the statements that end a branch. A node waits no longer for them.
const branchTimeout = 10 * time.Second

// longestTransaction is for a node that does not send branchTimeoutMs.
const longestTransaction = time.Hour

const (
	markBranch = "insert into muster_branches (gid) values (GID)"
	// tagSession names the session for the nodes and lowers its timeouts, until the transaction ends.
	tagSession = "select set_config('application_name', " +
		"concat(GID, ' ', current_setting('application_name')::varchar(20)), true), " +
		"set_config(name, least(nullif(extract(epoch from current_setting(name)::interval), 0) * 1000, " +
		"SECONDS * 1000)::int::text, true) " +
		"from unnest(array['statement_timeout', 'idle_in_transaction_session_timeout']) name"
	// fenceSession waits for a node that is ending this session, which must not hit its next user.
	fenceSession = "select pg_advisory_xact_lock_shared(1836413812, 0)"
	// lockSession and unlockSession do the same in MySQL, whose settings last until they are restored.
	lockSession = "set @muster = get_lock(GID, 0), " +
		"@muster_idle = @@wait_timeout, @muster_wait = @@innodb_lock_wait_timeout, " +
		"wait_timeout = cast(least(@@wait_timeout, SECONDS) as unsigned), " +
		"innodb_lock_wait_timeout = cast(least(@@innodb_lock_wait_timeout, SECONDS) as unsigned)"
	unlockSession = "set wait_timeout = @muster_idle, innodb_lock_wait_timeout = @muster_wait, " +
		"@muster = get_lock(concat(GID, '!'), 5), @muster = release_lock(GID), " +
		"@muster = release_lock(concat(GID, '!'))"
)

// A dialect has the statements of each step: "rollback" comes before the vote, "abort" after it.
type dialect map[string][]string

var postgresDialect = dialect{
	// COMMIT evaluates the cursor and fails, so a handler cannot commit its part alone.
	// Without the savepoint, a failed statement would undo the tag.
	"begin": {"begin; declare muster_branch cursor with hold for " +
		"select current_setting('a handler must not commit'); " +
		tagSession + "; " + markBranch + "; savepoint muster_branch"},
	"prepare":  {"close muster_branch; prepare transaction GID; " + fenceSession},
	"rollback": {"rollback; " + fenceSession},
	"commit":   {"commit prepared GID"},
	"abort":    {"rollback prepared GID"},
}

var mysqlDialect = dialect{
	"begin":    {lockSession, "xa start GID", markBranch},
	"prepare":  {"xa end GID", "xa prepare GID"},
	"rollback": {"xa end GID", "xa rollback GID", unlockSession},
	"commit":   {"xa commit GID", unlockSession},
	"abort":    {"xa rollback GID", unlockSession},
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
	timeout       time.Duration // of its transaction
}

func (s *sqlBranch) run(ctx context.Context, step string) error {
	// The database's timeouts come a second after the transaction's.
	seconds := strconv.FormatInt((s.timeout.Milliseconds()+1999)/1000, 10)
	for _, statement := range s.dialect[step] {
		statement = strings.ReplaceAll(strings.ReplaceAll(statement, "SECONDS", seconds), "GID", "'"+s.gid+"'")
		if _, err := s.conn.ExecContext(ctx, statement); err != nil {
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
