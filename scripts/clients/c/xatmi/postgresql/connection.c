/* A connection that is known to lead to the right primary, and statements with a deadline. */
#include "postgresql.h"

#include <errno.h>
#include <poll.h>
#include <stdarg.h>
#include <sys/socket.h>

#define MARKERS "muster_xa_branches"
/* Only the role that has prepared a branch can finish it, so the role is a part of the store. */
#define IDENTIFY                                                                                   \
    "select concat_ws('-', 'postgresql', system_identifier, d.oid, r.oid), pg_is_in_recovery(), "  \
    "current_setting('max_prepared_transactions') "                                                \
    "from pg_control_system(), pg_database d, pg_roles r "                                         \
    "where datname = current_database() and rolname = session_user"
enum { STORE, IS_STANDBY, SLOTS };
#define FIND_MARKERS                                                                               \
    "select relnamespace::regnamespace || '." MARKERS "', "                                        \
    "coalesce(substring(current_setting('synchronous_commit') from 'remote.*'), 'on'), "           \
    "has_table_privilege(oid, 'select') and has_table_privilege(oid, 'delete') "                   \
    "from pg_class where oid = to_regclass('" MARKERS "')"
enum { TABLE, DURABILITY, IS_GRANTED };
/* A session may have changed its role. A right to columns does not allow LOCK TABLE. */
#define CREATE_MARKERS                                                                             \
    "create table " MARKERS " (gid text collate \"C\" primary key, program integer, "              \
    "created_at timestamptz not null default now()); "                                             \
    "grant insert (gid, program) on " MARKERS " to public"
#define GRANT_MARKERS "grant select, delete on " MARKERS " to <this login>"
/* Lets PostgreSQL notice a host that has vanished. */
#define KEEP_ALIVE                                                                                 \
    "set tcp_keepalives_idle = 10; set tcp_keepalives_interval = 5; set tcp_keepalives_count = 4"

pg_database xatmi_pg_database;

static _Thread_local bool has_skipped_standby;
/* Those of libpq and libecpg, which both ignore their argument. */
static _Atomic(PQnoticeReceiver) usual_receivers[2];

/* A cancelled wait for the standby is a success with a warning, which has no code of its own. */
static void receive_notice(void *is_ecpg, const PGresult *notice) {
    const char *source = PQresultErrorField(notice, PG_DIAG_SOURCE_FUNCTION);
    if (source && strcmp(source, "SyncRepWaitForLSN") == 0) has_skipped_standby = true;
    PQnoticeReceiver usual = usual_receivers[is_ecpg != NULL];
    if (usual) usual(NULL, notice);
}

bool xatmi_pg_hears_notices(const pg_connection *db) {
    return PQsetNoticeReceiver(db->conn, NULL, NULL) == receive_notice;
}

/* The message is in the connection's encoding, and may go into a reply. */
static int fail(const char *message) {
    char line[CAUSE_BYTES / 2];
    snprintf(line, sizeof line, "%.*s", (int)strcspn(message, "\n"), message);
    bool is_utf8 = xatmi_is_utf8(line);
    for (char *at = line; *at && !is_utf8; at++) {
        if ((unsigned char)*at >= 0x80) *at = '?';
    }
    return xatmi_fail(TPERMERR, "PostgreSQL: %s", line);
}

void xatmi_pg_cut(const pg_connection *db) {
    if (PQsocket(db->conn) >= 0) shutdown(PQsocket(db->conn), SHUT_RDWR);
}

bool xatmi_pg_is_alive(const pg_connection *db) {
    struct pollfd closed = {PQsocket(db->conn), POLLRDHUP, 0};
    return PQstatus(db->conn) == CONNECTION_OK && poll(&closed, 1, 0) <= 0;
}

/* Returns NULL once a result can be read, or else why not. */
static const char *await_result(PGconn *conn, int64_t deadline_ms) {
    while (PQisBusy(conn)) {
        int64_t left_ms = deadline_ms - xatmi_now_ms();
        struct pollfd input = {PQsocket(conn), POLLIN, 0};
        if (poll(&input, 1, left_ms > 0 ? (int)left_ms : 0) == 0) return "it does not answer";
        if (!PQconsumeInput(conn)) return PQerrorMessage(conn);
    }
    return NULL;
}

static int check_result(pg_connection *db, const PGresult *result) {
    ExecStatusType kind = PQresultStatus(result);
    if (kind == PGRES_COMMAND_OK || kind == PGRES_TUPLES_OK) return 0;
    const char *sqlstate = PQresultErrorField(result, PG_DIAG_SQLSTATE);
    const char *message = PQresultErrorField(result, PG_DIAG_MESSAGE_PRIMARY);
    if (sqlstate) snprintf(db->sqlstate, sizeof db->sqlstate, "%s", sqlstate);
    return fail(message ? message : PQerrorMessage(db->conn));
}

static int exchange(pg_connection *db, const char *sql, PGresult **rows) {
    int64_t deadline_ms = xatmi_now_ms() + PG_ANSWER_MS;
    const char *broken = PQsendQuery(db->conn, sql) ? NULL : PQerrorMessage(db->conn);
    int status = 0;
    while (!broken) {
        broken = await_result(db->conn, deadline_ms);
        if (broken) break;
        PGresult *result = PQgetResult(db->conn);
        if (!result) return status;
        if (status == 0) status = check_result(db, result);
        bool has_columns = PQresultStatus(result) == PGRES_TUPLES_OK;
        PQclear(has_columns ? *rows : result);
        if (has_columns) *rows = result;
    }
    xatmi_pg_cut(db);
    return status < 0 ? -1 : fail(broken);
}

int xatmi_pg_run(pg_connection *db, PGresult **rows, const char *format, ...) {
    va_list arguments;
    va_start(arguments, format);
    char *sql;
    if (vasprintf(&sql, format, arguments) < 0) sql = NULL;
    va_end(arguments);
    *db->sqlstate = '\0';
    has_skipped_standby = false;
    PGresult *last = NULL;
    int status = exchange(db, xatmi_allocated(sql), &last);
    free(sql);
    if (status == 0 && has_skipped_standby) status = fail("its wait for the standby was cancelled");
    if (status == 0 && rows) *rows = last;
    if (status < 0 || !rows) PQclear(last);
    return status;
}

static int find_markers(pg_connection *db) {
    PGresult *found;
    if (xatmi_pg_run(db, &found, FIND_MARKERS) < 0) return -1;
    int status = 0;
    if (PQntuples(found) > 0) {
        if (*PQgetvalue(found, 0, IS_GRANTED) != 't')
            status = fail("permission denied. Have the table's owner run: " GRANT_MARKERS);
        xatmi_pg_database.markers = xatmi_allocated(strdup(PQgetvalue(found, 0, TABLE)));
        xatmi_pg_database.durability = xatmi_allocated(strdup(PQgetvalue(found, 0, DURABILITY)));
    }
    PQclear(found);
    return status;
}

static int ensure_markers(pg_connection *db) {
    if (find_markers(db) < 0) return -1;
    if (xatmi_pg_database.markers) return 0;
    xatmi_pg_run(db, NULL, CREATE_MARKERS); /* Of servers that start at once, one succeeds. */
    if (find_markers(db) < 0) return -1;
    if (xatmi_pg_database.markers) return 0;
    return xatmi_fail(TPERMERR, "%s. Have the schema's owner run: %s; %s", xatmi_cause(),
                      CREATE_MARKERS, GRANT_MARKERS);
}

static int check_identity(pg_connection *db, const PGresult *found) {
    if (PQntuples(found) != 1) return fail("the login no longer exists");
    if (*PQgetvalue(found, 0, IS_STANDBY) == 't') return fail("the address leads to a standby");
    if (*PQgetvalue(found, 0, SLOTS) == '0')
        return fail("max_prepared_transactions is 0: set it to max_connections and restart it");
    const char *store = PQgetvalue(found, 0, STORE);
    if (!xatmi_pg_database.store) {
        xatmi_pg_database.store = xatmi_allocated(strdup(store));
        xatmi_pg_database.program =
            (int)((xatmi_hash(store) ^ xatmi_hash(program_invocation_short_name)) & INT32_MAX);
        return ensure_markers(db);
    }
    if (strcmp(store, xatmi_pg_database.store) == 0) return 0;
    muster_stop(xatmi_running_worker());
    return fail("the address now leads to another database, so this server restarts");
}

int xatmi_pg_connect(pg_connection *db) {
    db->is_checked = false;
    if (!db->conn) {
        db->conn = xatmi_pg_dial(db->ecpg_name);
        if (!db->conn) return -1;
        void *is_ecpg = *db->ecpg_name ? db : NULL;
        usual_receivers[is_ecpg != NULL] = PQsetNoticeReceiver(db->conn, receive_notice, is_ecpg);
    } else if (!xatmi_pg_is_alive(db)) {
        PQreset(db->conn);
    }
    if (PQstatus(db->conn) != CONNECTION_OK) return fail(PQerrorMessage(db->conn));
    PGresult *found = NULL;
    db->is_checked =
        xatmi_pg_run(db, &found, KEEP_ALIVE "; " IDENTIFY) == 0 && check_identity(db, found) == 0;
    PQclear(found);
    if (!db->is_checked) xatmi_pg_cut(db);
    return db->is_checked ? 0 : -1;
}

int xatmi_pg_check_id(const char *branch) {
    size_t length = strspn(branch, "0123456789abcdefghijklmnopqrstuvwxyz_-");
    if (length > 0 && length < PG_NAME_BYTES && !branch[length]) return 0;
    return xatmi_fail(TPERMERR, "the branch id is invalid");
}
