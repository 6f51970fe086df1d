package muster

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"reflect"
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
	// branchRule is quoted by PostgreSQL's errors: as a missing cursor, or an unknown setting.
	branchRule = "a handler must not commit or roll back"
	// checkIdle keeps sealSession from committing a transaction that is already open.
	checkIdle = "when transaction_timestamp() <> statement_timestamp() " +
		"then current_setting('enlist needs a connection that is not in a transaction')"
	// checkWritable keeps the READ WRITE of beginBranch from overriding the server's default.
	checkWritable = "when current_setting('default_transaction_read_only')::bool " +
		"then current_setting('the database is read-only')"
	// sealSession makes the transactions after ours read-only. It must commit to outlast a ROLLBACK.
	// Behind a pooler, which announces another process id, the setting would reach other clients.
	sealSession = "when pg_backend_pid() = BACKEND " +
		"then set_config('default_transaction_read_only', 'on', false)"
	// In beginBranch the three share a statement, since each statement costs more than its work.
	beginBranch = "begin; select case " + checkIdle + " " + checkWritable + " " + sealSession +
		" end; commit; begin read write"
	unsealSession = "reset default_transaction_read_only"
	// guardBranch is a cursor that makes COMMIT fail; behind a pooler, that also ends the session.
	guardBranch = `declare "` + branchRule + `" cursor with hold for select ` +
		"set_config('exit_on_error', (pg_backend_pid() <> BACKEND)::text, true), " +
		"current_setting('" + branchRule + "')"
	// tagSession names the session for the nodes and lowers its timeouts, until the transaction ends.
	tagSession = "select set_config('application_name', " +
		"concat(GID, ' ', current_setting('application_name')::varchar(20)), true), " +
		"case when nullif(current_setting('statement_timeout'), '0')::interval " +
		"<= 'SECONDS s' then null else set_config('statement_timeout', 'SECONDS s', true) end, " +
		"case when nullif(current_setting('idle_in_transaction_session_timeout'), '0')::interval " +
		"<= 'SECONDS s' then null " +
		"else set_config('idle_in_transaction_session_timeout', 'SECONDS s', true) end"
	saveRole = "set_config('muster.login', session_user, true), " +
		"set_config('muster.role', current_setting('role'), true), " +
		"set_config('muster.path', current_setting('search_path'), true)"
	roleChanged = "the handler has changed its role"
	requireRole = "case when current_setting('muster.login') <> '' " +
		"and (session_user, current_setting('role')) " +
		"<> (current_setting('muster.login'), current_setting('muster.role')) " +
		"then current_setting('" + roleChanged + "') end"
	// In checkRole, MOVE fails if the transaction has ended. Unlike CLOSE, it leaves the guard.
	checkRole = `move 0 in "` + branchRule + `"; savepoint muster_vote; select ` + requireRole
	// In checkJob, deferred triggers run while they still have the handler's search_path.
	checkJob = `move 0 in "` + branchRule + `"; set constraints all immediate; ` +
		"savepoint muster_vote; select " + requireRole + ", " + jobSettings
	// restoreRole undoes a handler's change of role, since only the role that prepares a transaction
	// can finish it. A role that may be the nodes' user stays. Deferred triggers run first.
	restoreRole = "rollback to muster_vote; set constraints all immediate; " +
		"select set_config('session_authorization', current_setting('muster.login'), false), " +
		"set_config('role', current_setting('muster.role'), false) " +
		"where not exists (select from pg_class c, pg_roles r " +
		"where relname = 'muster_branches' and rolname = current_user " +
		"and (relowner = r.oid or rolcanlogin and has_table_privilege(c.oid, 'delete')))"
	prepareBranch = `close "` + branchRule + `"; prepare transaction GID; ` + unsealSession + "; " + fenceSession
	// A job's marker fails unless its session has the same fingerprint as the node's.
	postgresFingerprint = "encode(record_send(row(pg_postmaster_start_time(), hashname(current_database()), " +
		"'muster_branches'::regclass, 'muster_jobs'::regclass)), 'hex')"
	mysqlFingerprint = "sha2(concat_ws(' ', uuid_short() >> 24, @@hostname, @@port, database()), 256)"
	// jobSettings gives a job's marker the original search_path. Unlike PREPARE, COMMIT would obey a
	// handler that has turned synchronous_commit off.
	jobSettings = "set_config('search_path', current_setting('muster.path'), true), " +
		"case when current_setting('synchronous_commit') = 'off' " +
		"then set_config('synchronous_commit', 'on', true) end"
	commitJobBranch = "insert into muster_jobs (id, result) values (JOB, decode(case " + postgresFingerprint +
		" when FINGERPRINT then RESULT else current_setting('the handler uses another database') end, 'hex')); " +
		`close "` + branchRule + `"; commit; ` + unsealSession + "; " + fenceSession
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
	// markMysqlJob fails after a reconnection, when the marker would commit without the work.
	markMysqlJob = "insert into muster_jobs (id, result) " +
		"values (if(is_used_lock(GID) = connection_id(), JOB, null), " +
		"if(" + mysqlFingerprint + " = FINGERPRINT, unhex(RESULT), null))"
)

// A dialect has the statements of each step: "rollback" comes before the vote, "abort" after it.
// "job" commits in one phase. "restore STEP" follows a step that found another role.
type dialect map[string][]string

var postgresDialect = dialect{
	// Without the savepoint, a failed statement would undo the tag.
	"begin": {beginBranch + "; ISOLATION; " +
		guardBranch + "; " + tagSession + ", " + saveRole + "; " + markBranch + "; savepoint muster_branch"},
	"prepare":         {checkRole + "; " + prepareBranch},
	"job":             {checkJob + "; " + commitJobBranch},
	"restore job":     {restoreRole + "; select " + jobSettings + "; " + commitJobBranch},
	"restore prepare": {restoreRole + "; " + prepareBranch},
	"rollback":        {"rollback; " + unsealSession + "; " + fenceSession},
	"commit":          {"commit prepared GID"},
	"abort":           {"rollback prepared GID"},
}

var mysqlDialect = dialect{
	// An XA transaction refuses BEGIN, COMMIT and ROLLBACK, and all writes after a deadlock.
	"begin":    {lockSession, "ISOLATION", "xa start GID", markBranch},
	"prepare":  {"xa end GID", "xa prepare GID"},
	"job":      {markMysqlJob, "xa end GID", "xa commit GID one phase", unlockSession},
	"rollback": {"xa end GID", "xa rollback GID", unlockSession},
	"commit":   {"xa commit GID", unlockSession},
	"abort":    {"xa rollback GID", unlockSession},
}

var setIsolation = map[sql.IsolationLevel]string{
	sql.LevelDefault:        "",
	sql.LevelReadCommitted:  "set transaction isolation level read committed",
	sql.LevelRepeatableRead: "set transaction isolation level repeatable read",
	sql.LevelSerializable:   "set transaction isolation level serializable",
}

// announcedBackend finds the process id that the server gave a connection of lib/pq or pgx, also
// inside wrappers, or returns 0. database/sql has no way to ask for it.
func announcedBackend(conn reflect.Value, depth int) int64 {
	for conn.Kind() == reflect.Pointer || conn.Kind() == reflect.Interface {
		conn = conn.Elem()
	}
	for i := 0; depth > 0 && conn.Kind() == reflect.Struct && i < conn.NumField(); i++ {
		name, field := strings.ToLower(conn.Type().Field(i).Name), conn.Field(i)
		switch isID := name == "processid" || name == "pid"; {
		case isID && field.CanInt():
			return field.Int()
		case isID && field.CanUint():
			return int64(field.Uint())
		case strings.HasSuffix(name, "conn") || name == "parent":
			if id := announcedBackend(field, depth-1); id != 0 {
				return id
			}
		}
	}
	return 0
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
	conn          *sql.Conn // what the handler gets
	pooled        *sql.Conn // the same connection, from the application's pool
	lender        *sql.DB   // the pool of conn
	guard         *guardedConn
	isolation     sql.IsolationLevel
	begun         bool
	prepared      bool
	job, result   string        // the marker of a one-phase job
	fingerprint   string        // of the database that the job must commit in
	committed     bool          // in one phase
	timeout       time.Duration // of its transaction
}

func (s *sqlBranch) run(ctx context.Context, step string) error {
	// The database's timeouts come a second after the transaction's.
	seconds := strconv.FormatInt((s.timeout.Milliseconds()+1999)/1000, 10)
	if (step == "prepare" || step == "job") && s.guard.hasRefused() {
		return errBranchRule
	}
	ctx = context.WithValue(ctx, unguardedKey{}, true)
	var backend int64
	if step == "begin" {
		_ = s.pooled.Raw(func(conn any) error {
			backend = announcedBackend(reflect.ValueOf(conn), 6)
			return nil
		})
	}
	values := strings.NewReplacer("SECONDS", seconds, "GID", "'"+s.gid+"'", "JOB", "'"+s.job+"'", "RESULT", "'"+s.result+"'",
		"FINGERPRINT", "'"+s.fingerprint+"'",
		"BACKEND", strconv.FormatInt(backend, 10), "ISOLATION", setIsolation[s.isolation])
	for _, statement := range s.dialect[step] {
		if statement = values.Replace(statement); statement == "" {
			continue
		}
		if _, err := s.conn.ExecContext(ctx, statement); err != nil {
			if s.dialect["restore "+step] != nil && strings.Contains(err.Error(), roleChanged) {
				return s.run(ctx, "restore "+step)
			}
			s.discard()
			return err
		}
	}
	s.begun, s.prepared = true, step == "prepare" || step == "restore prepare"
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
	if !s.committed {
		_ = s.run(ctx, op)
	}
	s.takeBack(ctx)
	_ = s.pooled.Close()
}

// discard closes the connection instead of returning it to the pool.
func (s *sqlBranch) discard() {
	for _, conn := range []*sql.Conn{s.conn, s.pooled} {
		_ = conn.Raw(func(any) error { return driver.ErrBadConn })
	}
	_ = s.lender.Close()
}
