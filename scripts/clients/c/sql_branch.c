/* The statements that begin, guard and finish a branch in a database. */
#include "sql_branch.h"

#include <stdlib.h>
#include <string.h>

enum { STATEMENTS_IN_STEP = 4, STATEMENT_BYTES = 2048 };
/* Milliseconds for BEGIN on a session that was idle. A new one then still has time to serve. */
enum { REUSE_MS = 2000 };

/* In the statements, %1$s is the gid, %2$d the timeout in seconds and %3$s sets the isolation
 * level. In JOB, %4$s is the job, %5$s its result and %6$s the node's fingerprint of the database.
 * Only those of OWN_SESSION return rows, which a program's callbacks may take for an error. */
#define MARK "insert into muster_branches (gid) values ('%1$s')"
#define ALREADY_OPEN "a transaction is already open"
/* Each block is compiled when it runs, so statements share one where they can. */
#define BLOCK(body) "do $$ begin " body "; end $$"
/* A SELECT that returns no rows. It is cheaper than a block. */
#define EVALUATE(columns) "declare muster_row cursor for select " columns "; move muster_row"
/* SEAL would commit the work of a transaction that is already open. */
#define IDLE                                                                                       \
    "if transaction_timestamp() <> statement_timestamp() then raise '" ALREADY_OPEN "'; end if"
/* Keeps the READ WRITE of SEAL from overriding the server's default. */
#define WRITABLE                                                                                   \
    "if current_setting('default_transaction_read_only')::bool then "                              \
    "raise 'the database is read-only'; end if"
#define CHECK "savepoint muster_idle; " BLOCK(IDLE "; " WRITABLE)
/* Makes the transactions after ours read-only. It must commit to outlast a ROLLBACK. An undeclared
 * pooler could pass such a session on, so any error outside ours ends it. */
#define SEAL                                                                                       \
    "set default_transaction_read_only = on; set exit_on_error = on; commit; begin read write; "   \
    "set local exit_on_error = off"
#define UNSEAL "reset default_transaction_read_only; reset exit_on_error"
/* COMMIT evaluates this cursor, fails, and ends the session. */
#define GUARD                                                                                      \
    "declare \"" RULE "\" cursor with hold for "                                                   \
    "select set_config('exit_on_error', 'on', true), current_setting('" RULE "')"
#define ADOPTED "current_setting('muster.adopted')::bool"
#define HAS_OTHER_ROLE                                                                             \
    "current_setting('muster.login') <> '' and (session_user, current_setting('role')) "           \
    "<> (current_setting('muster.login'), current_setting('muster.role'))"
#define MAY_BE_NODES_USER                                                                          \
    "exists (select from pg_class c, pg_roles r "                                                  \
    "where relname = 'muster_branches' and rolname = current_user "                                \
    "and (relowner = r.oid or rolcanlogin and has_table_privilege(c.oid, 'delete')))"
/* Only the role that prepares a transaction can finish it, so a handler's change of role is undone,
 * unless the new role may be the nodes' user. Deferred triggers run first.
 * An adopted transaction's role may have been local, so it must not become the session's.
 * The inner block is compiled only if it is needed. */
#define RESTORE_ROLE                                                                               \
    "if " HAS_OTHER_ROLE " then execute $sql$ do $do$ begin if not " MAY_BE_NODES_USER " then "    \
    "set constraints all immediate; "                                                              \
    "perform set_config('session_authorization', current_setting('muster.login'), " ADOPTED "); "  \
    "perform set_config('role', current_setting('muster.role'), " ADOPTED "); "                    \
    "end if; end $do$ $sql$; end if"
/* A failed PREPARE ends the session too. Deferred triggers run first: they may catch errors. */
#define UNGUARD(body)                                                                              \
    "close \"" RULE "\"; set constraints all immediate; " BLOCK(body)                              \
    "; set local exit_on_error = on"
#define LOWER(timeout)                                                                             \
    "case when nullif(current_setting('" timeout "'), '0')::interval <= '%2$d s' "                 \
    "then null else set_config('" timeout "', '%2$d s', true) end"
/* Names the session for the nodes, notes its role and lowers its timeouts, until the transaction
 * ends. Without the savepoint, a failed statement would undo that. */
#define TAG                                                                                        \
    EVALUATE("set_config('application_name', "                                                     \
    "concat('%1$s ', current_setting('application_name')::varchar(20)), true), "                   \
             "set_config('muster.adopted', (now() <> statement_timestamp())::text, true), "        \
             "set_config('muster.path', current_setting('search_path'), true), "                   \
             "set_config('muster.login', session_user, true), "                                    \
             "set_config('muster.role', current_setting('role'), true), "                          \
             LOWER("statement_timeout") ", " LOWER("idle_in_transaction_session_timeout"))         \
    "; close muster_row"
#define SAVEPOINT "savepoint muster_branch"
/* Waits for a node that is ending this session, so that it cannot hit the session's next user. */
#define FENCE EVALUATE("pg_advisory_xact_lock_shared(1836413812, 0)")
/* The same two for MySQL, whose settings last until they are restored. */
#define LOCK                                                                                       \
    "set @muster = get_lock('%1$s', 0), "                                                          \
    "@muster_idle = @@wait_timeout, @muster_wait = @@innodb_lock_wait_timeout, "                   \
    "wait_timeout = cast(least(@@wait_timeout, %2$d) as unsigned), "                               \
    "innodb_lock_wait_timeout = cast(least(@@innodb_lock_wait_timeout, %2$d) as unsigned)"
#define UNLOCK                                                                                     \
    "set wait_timeout = @muster_idle, innodb_lock_wait_timeout = @muster_wait, "                   \
    "@muster = get_lock('%1$s!', 5), @muster = release_lock('%1$s'), "                             \
    "@muster = release_lock('%1$s!')"

/* A format must use the arguments before %4$s. This makes a comment of them. */
#define INSERT_JOB "/* %1$s %2$d %3$s */ insert into muster_jobs (id, result) values ("
/* A job's result. These fail unless the session has the same fingerprint as the node's. */
#define POSTGRES_RESULT                                                                            \
    "decode(case "                                                                                 \
    "encode(record_send(row(pg_postmaster_start_time(), hashname(current_database()), "            \
    "'muster_branches'::regclass, 'muster_jobs'::regclass)), 'hex') when '%6$s' then '%5$s' "      \
    "else current_setting('the handler uses another database') end, 'hex')"
#define MYSQL_RESULT                                                                               \
    "if(sha2(concat_ws(' ', uuid_short() >> 24, @@hostname, @@port, database()), 256) "            \
    "= '%6$s', unhex('%5$s'), null)"
/* Fails after a reconnection, when the marker would commit without the work. */
#define MYSQL_JOB                                                                                  \
    INSERT_JOB "if(is_used_lock('%1$s') = connection_id(), '%4$s', null), " MYSQL_RESULT ")"
/* Unlike PREPARE, COMMIT would obey a handler that has turned synchronous_commit off. */
#define DURABLE                                                                                    \
    "when current_setting('synchronous_commit') = 'off' "                                          \
    "then set_config('synchronous_commit', 'on', true)"
/* Deferred triggers need the handler's search_path, and the marker the original one. */
#define BEFORE_JOB                                                                                 \
    RESTORE_ROLE "; perform set_config('search_path', current_setting('muster.path'), true), "     \
    "case " DURABLE " end"
#define COMMIT_JOB INSERT_JOB "'%4$s', " POSTGRES_RESULT "); commit"

#define START "%3$s; " GUARD "; " TAG "; " MARK "; " SAVEPOINT

/* The dialect of a direct session of muster_postgres.h. It serves only branches, so it is sealed
 * once, and keeps prepared statements. */
enum { OWN_SESSION = MUSTER_POSTGRES_DIRECT + 1 };

#define ROLE_CHANGED "the handler has changed its role"
#define OWN_LOWER(timeout)                                                                         \
    "case when nullif(current_setting('" timeout "'), '0')::interval <= $2::interval "             \
    "then null else set_config('" timeout "', $2, true) end"
/* muster_tag starts with the previous branch's FENCE: if that ends the session, BEGIN is repeated
 * on another. It reads the server's default for WRITABLE by resetting the seal locally. */
static const char own_setup[] =
    "set default_transaction_read_only = on; "
    "prepare muster_tag (text, text) as select "
    "pg_advisory_lock_shared(1836413812, 0), pg_advisory_unlock_shared(1836413812, 0), "
    "case when current_setting('default_transaction_read_only') = 'off' "
    "then current_setting('an earlier handler has reset the session') "
    "when set_config('default_transaction_read_only', null, true) = 'on' "
    "then current_setting('the database is read-only') end, "
    "set_config('application_name', "
    "concat($1, ' ', current_setting('application_name')::varchar(20)), true), "
    "set_config('muster.path', current_setting('search_path'), true), "
    "set_config('muster.login', session_user, true), "
    "set_config('muster.role', current_setting('role'), true), "
    OWN_LOWER("statement_timeout") ", " OWN_LOWER("idle_in_transaction_session_timeout") "; "
    "prepare muster_mark as insert into muster_branches (gid) values ($1); "
    "prepare muster_vote as select case when " HAS_OTHER_ROLE
    " then current_setting('" ROLE_CHANGED "') end; "
    "prepare muster_job as select case when " HAS_OTHER_ROLE
    " or current_setting('search_path') <> current_setting('muster.path') "
    "then current_setting('" ROLE_CHANGED " or search_path') " DURABLE " end";
#define OWN_BEGIN                                                                                  \
    "begin read write; %3$s; " GUARD "; execute muster_tag('%1$s', '%2$d s'); "                    \
    "execute muster_mark('%1$s'); " SAVEPOINT
#define OWN_CHECK(statement) "close \"" RULE "\"; savepoint muster_vote; execute " statement
#define OWN_RESTORE                                                                                \
    "rollback to muster_vote; set constraints all immediate; "                                     \
    "select set_config('session_authorization', current_setting('muster.login'), false), "         \
    "set_config('role', current_setting('muster.role'), false) where not " MAY_BE_NODES_USER
#define OWN_RESTORE_JOB                                                                            \
    OWN_RESTORE "; select set_config('search_path', current_setting('muster.path'), true), "       \
    "case " DURABLE " end"

static const char *const set_isolation[] = {
    [MUSTER_DEFAULT_ISOLATION] = "",
    [MUSTER_READ_COMMITTED] = "set transaction isolation level read committed",
    [MUSTER_REPEATABLE_READ] = "set transaction isolation level repeatable read",
    [MUSTER_SERIALIZABLE] = "set transaction isolation level serializable",
};
/* Stands for one of those. A format may not use %3$s without the arguments before it. */
static const char isolation_only[] = "%s";

static const char *const statements[][RELEASE][STATEMENTS_IN_STEP] = {
    [MUSTER_POSTGRES] = {[BEGIN] = {"begin; " START},
                         [PREPARE] = {"close \"" RULE "\"; " BLOCK(RESTORE_ROLE)
                                      "; prepare transaction '%1$s'; " FENCE},
                         [JOB] = {"close \"" RULE "\"; set constraints all immediate; "
                                  BLOCK(BEFORE_JOB) "; " COMMIT_JOB "; " FENCE},
                         [ROLLBACK] = {"rollback; " FENCE},
                         [COMMIT] = {"commit prepared '%1$s'"},
                         [ABORT] = {"rollback prepared '%1$s'"}},
    [MUSTER_POSTGRES_DIRECT] = {[BEGIN] = {"begin; " CHECK "; " SEAL "; " START},
                                [ADOPT] = {"rollback to muster_idle; release muster_idle; " START},
                                [PREPARE] = {UNGUARD(RESTORE_ROLE) "; prepare transaction '%1$s'; "
                                             UNSEAL "; " FENCE},
                                [JOB] = {UNGUARD(BEFORE_JOB) "; " COMMIT_JOB "; " UNSEAL
                                         "; " FENCE},
                                [ROLLBACK] = {"rollback; " UNSEAL "; " FENCE},
                                [COMMIT] = {"commit prepared '%1$s'"},
                                [ABORT] = {"rollback prepared '%1$s'"}},
    [OWN_SESSION] = {[BEGIN] = {OWN_BEGIN},
                     [PREPARE] = {OWN_CHECK("muster_vote") "; prepare transaction '%1$s'"},
                     [RESTORE] = {OWN_RESTORE "; prepare transaction '%1$s'"},
                     [JOB] = {OWN_CHECK("muster_job") "; " COMMIT_JOB},
                     [RESTORE_JOB] = {OWN_RESTORE_JOB "; " COMMIT_JOB},
                     [ROLLBACK] = {"rollback"},
                     [COMMIT] = {"commit prepared '%1$s'"},
                     [ABORT] = {"rollback prepared '%1$s'"}},
    /* An XA transaction refuses BEGIN, COMMIT and ROLLBACK, and all writes after a deadlock. */
    [MUSTER_MYSQL] = {[BEGIN] = {LOCK, isolation_only, "xa start '%1$s'", MARK},
                      [PREPARE] = {"xa end '%1$s'", "xa prepare '%1$s'"},
                      [JOB] = {MYSQL_JOB, "xa end '%1$s'", "xa commit '%1$s' one phase", UNLOCK},
                      [ROLLBACK] = {"xa end '%1$s'", "xa rollback '%1$s'", UNLOCK},
                      [COMMIT] = {"xa commit '%1$s'", UNLOCK},
                      [ABORT] = {"xa rollback '%1$s'", UNLOCK}},
};

void muster_sql_release(database *db, bool must_close) {
    if (db->session) {
        muster_session_release(db->session, must_close);
    } else if (db->connection) {
        db->resource->release(db->connection, must_close, db->resource->data);
    }
    db->session = NULL;
    db->connection = NULL;
}

/* A translated message is in the connection's encoding, which need not be UTF-8. */
static void make_sendable(char *message) {
    if (muster_is_sendable(&(cJSON){.type = cJSON_String, .valuestring = message}, 0)) return;
    for (; *message; message++) {
        if ((unsigned char)*message >= 0x80) *message = '?';
    }
}

static muster_error *error_in(const muster_resource *resource, const char *reason) {
    muster_error *error =
        muster_error_new("HANDLER_FAILED", "Resource \"%s\": %s", resource->name, reason);
    make_sendable(error->message);
    return error;
}

static int dialect_of(const database *db) {
    if (!db->session) return (int)db->resource->dialect;
    return db->session->is_direct ? (int)OWN_SESSION : (int)MUSTER_POSTGRES;
}

static const char *execute(const database *db, step which, const char *sql) {
    if (!db->session) return db->resource->execute(db->connection, sql);
    bool was_idle = which == BEGIN && db->session->is_reused;
    return muster_session_execute(db->session, sql, was_idle ? REUSE_MS : STEP_MS);
}

/* The step that recovers from a failure, or NONE. */
static step remedy_for(const database *db, step failed, const char *reason) {
    step remedy = NONE;
    if (failed == BEGIN && strstr(reason, ALREADY_OPEN)) remedy = ADOPT;
    if (failed == PREPARE && strstr(reason, ROLE_CHANGED)) remedy = RESTORE;
    if (failed == JOB && strstr(reason, ROLE_CHANGED)) remedy = RESTORE_JOB;
    return statements[dialect_of(db)][remedy][0] ? remedy : NONE;
}

muster_error *muster_sql_run(database *db, step which) {
    if (!db->connection) return error_in(db->resource, "there is no connection");
    const char *const *formats = statements[dialect_of(db)][which];
    for (size_t i = 0; i < STATEMENTS_IN_STEP && formats[i]; i++) {
        const char *isolation = set_isolation[db->isolation];
        if (formats[i] == isolation_only && !*isolation) continue;
        size_t size = STATEMENT_BYTES;
        if (db->job) size += strlen(db->job) + strlen(db->result) + strlen(db->fingerprint);
        char *sql = muster_allocated(malloc(size));
        snprintf(sql, size, formats[i], formats[i] == isolation_only ? isolation : db->gid,
                 db->timeout_s, isolation, db->job, db->result, db->fingerprint);
        const char *reason = execute(db, which, sql);
        step remedy = reason ? remedy_for(db, which, reason) : NONE;
        muster_error *error = NULL;
        if (reason && remedy == NONE) error = error_in(db->resource, reason);
        free(sql);
        if (remedy != NONE) return muster_sql_run(db, remedy);
        if (error) {
            muster_sql_release(db, true);
            return error;
        }
    }
    db->is_prepared = which == PREPARE || which == RESTORE;
    return NULL;
}

static muster_error *begin_in_session(database *db) {
    db->connection = db->session->connection;
    muster_error *error = muster_sql_run(db, BEGIN);
    if (!error) muster_session_set_deadline(db->session, muster_deadline(db->timeout_s * 1000));
    return error;
}

muster_error *muster_sql_begin(database *db) {
    muster_pool *pool = muster_pool_of(db->resource);
    if (!pool) {
        db->connection = db->resource->connect(db->resource->data);
        return muster_sql_run(db, BEGIN);
    }
    db->session = muster_pool_take(pool);
    if (db->session) {
        muster_error *stale = begin_in_session(db);
        if (!stale) return NULL;
        muster_error_free(stale);
        /* Whatever broke it while it was idle has probably broken the others too. */
        muster_pool_close_idle(pool);
    }
    muster_error *cause = muster_pool_connect(pool, own_setup, &db->session);
    if (!cause) return begin_in_session(db);
    muster_error *error = error_in(db->resource, cause->message);
    muster_error_free(cause);
    return error;
}
