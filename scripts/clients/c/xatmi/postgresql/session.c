/* The connections that the program uses, and what libpq's events tell of that use. */
#include "postgresql.h"

#include <fcntl.h>
#include <sys/socket.h>
#include <unistd.h>

#define UNKNOWN_STATEMENT "26000"
/* The statements that rebuild a session, and whether each must succeed. The text of an SQL PREPARE
 * is its whole query, so one that came with other statements is left out. */
#define SETUP                                                                                      \
    "select format('select set_config(%%L, %%L, false)', name, current_setting(name)), true, 1 "   \
    "from pg_settings where source = 'session' and name !~ '^transaction_' "                       \
    "union all select format('set session authorization %%I; set role %%L', session_user, "        \
    "current_setting('role')), true, 2 "                                                           \
    "union all select case when from_sql then statement else format('prepare %%I %%s as %%s', "    \
    "name, nullif('(' || array_to_string(parameter_types, ',') || ')', '()'), statement) end, "    \
    "false, 3 from pg_prepared_statements where name <> '" PG_MARK "' "                            \
    "and (not from_sql or statement ~* '^[[:space:]]*prepare[^;]*[;[:space:]]*$') order by 3"
#define TIMEOUTS                                                                                   \
    "select setting from pg_settings "                                                             \
    "where name in ('idle_in_transaction_session_timeout', 'statement_timeout') order by name"

_Thread_local pg_session *xatmi_pg_working;
/* Enduro/X's name for the thread's connection in ECPG. */
_Thread_local char ndrx_G_PG_conname[PG_NAME_BYTES + 1];

static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;
static pthread_cond_t released = PTHREAD_COND_INITIALIZER;
static pg_session *sessions; /* oldest first */

/* NULL matches any owner or branch. */
static pg_session *find_locked(const xatmi_context *owner, const char *branch) {
    pg_session *each = sessions;
    while (each && ((owner && each->owner != owner) || (branch && strcmp(each->branch, branch))))
        each = each->next;
    return each;
}

static pg_session *find(const xatmi_context *owner, const char *branch) {
    pthread_mutex_lock(&mutex);
    pg_session *found = find_locked(owner, branch);
    pthread_mutex_unlock(&mutex);
    return found;
}

pg_session *xatmi_pg_first_session(const xatmi_context *context) { return find(context, NULL); }

pg_session *xatmi_pg_session_of(const char *branch) { return find(NULL, branch); }

bool xatmi_pg_holds(const xatmi_context *context, const char *branch) {
    const pg_session *first = find(context, NULL);
    return first ? first == find(context, branch) : !*branch;
}

pg_session *xatmi_pg_free_session(const xatmi_context *context) {
    pg_session *session = find(context, "");
    if (session) return session;
    pthread_mutex_lock(&mutex);
    int count = 0;
    pg_session **link = &sessions;
    for (; *link; link = &(*link)->next) count += (*link)->owner == context;
    if (count < PG_SESSIONS) {
        session = *link = xatmi_allocated(malloc(sizeof *session));
        *session = (pg_session){.owner = context, .socket = -1};
    }
    pthread_mutex_unlock(&mutex);
    if (!session) xatmi_fail(TPELIMIT, "this thread has %d open transactions", PG_SESSIONS);
    return session;
}

static void watch_socket(pg_session *session, int descriptor) {
    pthread_mutex_lock(&mutex);
    if (session->socket >= 0) close(session->socket);
    session->socket = descriptor < 0 ? -1 : fcntl(descriptor, F_DUPFD_CLOEXEC, 3);
    pthread_mutex_unlock(&mutex);
}

/* Ends a session whose next write could commit on its own. */
static void break_off(pg_session *session, const char *fault) {
    if (!session->fault) userlog("xatmi: closing a connection to PostgreSQL: %s", fault);
    session->fault = fault;
    xatmi_pg_cut(&session->db);
}

static void check_use(pg_session *session, PGresult *result) {
    static const char wrong[] = "the program used the connection of another thread or of a "
                                "suspended transaction: call tpgetconn again";
    const char *sqlstate = PQresultErrorField(result, PG_DIAG_SQLSTATE);
    if (sqlstate && session->is_replacement && strcmp(sqlstate, UNKNOWN_STATEMENT) == 0) {
        userlog("xatmi: restarting, because a prepared statement was lost with its connection");
        muster_stop(xatmi_running_worker());
    }
    /* After EXEC SQL DISCONNECT, ECPG turns to another connection by itself. */
    if (xatmi_pg_working && xatmi_pg_working != session) {
        if (!xatmi_pg_working->fault) xatmi_pg_working->fault = wrong;
        break_off(session, wrong);
    }
    const char *tag = PQcmdStatus(result);
    if (!strcmp(tag, "DEALLOCATE ALL") || !strcmp(tag, "DISCARD ALL")) session->has_mark = false;
    if (!*session->branch || session->is_claimed) return;
    if (session->users == 0) break_off(session, wrong);
    if (strcmp(tag, "CLOSE CURSOR ALL") == 0) break_off(session, "the program ran CLOSE ALL");
    /* ROLLBACK TO has the same tag. By the next result, the session's name shows which it was. */
    if (strcmp(tag, "ROLLBACK") == 0) {
        session->has_rolled_back = true;
    } else if (session->has_rolled_back && !sqlstate) {
        session->has_rolled_back = false;
        const char *name = PQparameterStatus(session->db.conn, "application_name");
        if (!name || strcmp(name, session->branch) != 0)
            break_off(session, "the program went on after its own ROLLBACK");
    }
}

/* Other events concern results, which may outlive the session. */
static int on_event(PGEventId event, void *details, void *data) {
    pg_session *session = data;
    if (event == PGEVT_RESULTCREATE) check_use(session, ((PGEventResultCreate *)details)->result);
    if (event != PGEVT_CONNRESET && event != PGEVT_CONNDESTROY) return true;
    if (*session->branch) break_off(session, "the program closed or reset its connection");
    watch_socket(session, -1);
    session->db.is_checked = false;
    session->is_replacement = true;
    session->has_mark = false;
    if (event == PGEVT_CONNDESTROY) session->db.conn = NULL;
    return true;
}

static int read_timeouts(pg_session *session) {
    PGresult *found;
    if (xatmi_pg_run(&session->db, &found, TIMEOUTS) < 0) return -1;
    session->idle_ms = atoi(PQgetvalue(found, 0, 0));
    session->statement_ms = atoi(PQgetvalue(found, 1, 0));
    PQclear(found);
    return 0;
}

int xatmi_pg_remember_setup(xatmi_context *context) {
    pg_session *first = find(context, NULL);
    if (!first || !xatmi_pg_holds(context, "") || !first->db.conn) return 0;
    if (PQtransactionStatus(first->db.conn) == PQTRANS_INERROR)
        xatmi_pg_run(&first->db, NULL, "rollback");
    PGresult *setup;
    if (xatmi_pg_run(&first->db, &setup, SETUP) < 0) return -1;
    PQclear(first->setup);
    first->setup = setup;
    return read_timeouts(first);
}

static int repeat_setup(pg_session *session) {
    const PGresult *setup = find(session->owner, NULL)->setup;
    for (int i = 0; i < PQntuples(setup); i++) {
        int status = xatmi_pg_run(&session->db, NULL, "%s", PQgetvalue(setup, i, 0));
        if (status < 0 && *PQgetvalue(setup, i, 1) == 't') return -1;
    }
    return read_timeouts(session);
}

int xatmi_pg_revive(pg_session *session) {
    static atomic_ulong last_number;
    pg_connection *db = &session->db;
    if (db->is_checked && xatmi_pg_is_alive(db)) return 0;
    int64_t started_ms = xatmi_now_ms();
    if (started_ms < session->retry_at_ms)
        return xatmi_fail(TPERMERR, "PostgreSQL did not answer a moment ago");
    bool is_new = !db->conn;
    if (is_new && ECPGconnect)
        snprintf(db->ecpg_name, sizeof db->ecpg_name, "xatmi_%lu", ++last_number);
    int status = xatmi_pg_connect(db);
    if (is_new && db->conn && !PQregisterEventProc(db->conn, on_event, "xatmi", session))
        xatmi_allocated(NULL);
    if (status == 0) status = repeat_setup(session);
    watch_socket(session, status == 0 ? PQsocket(db->conn) : -1);
    if (status == 0) return 0;
    xatmi_pg_cut(db);
    /* The calls that have queued up meanwhile must not each wait as long. */
    int64_t now_ms = xatmi_now_ms();
    if (now_ms - started_ms > PG_GRACE_MS) session->retry_at_ms = now_ms + PG_GRACE_MS;
    return -1;
}

void xatmi_pg_select(const pg_session *session) {
    if (!session || !*session->db.ecpg_name) return;
    ECPGsetconn(0, session->db.ecpg_name);
    strcpy(ndrx_G_PG_conname, session->db.ecpg_name);
}

void xatmi_pg_bind(pg_session *session, const char *branch, int timeout_ms) {
    session->fault = NULL;
    session->has_rolled_back = false;
    pthread_mutex_lock(&mutex);
    strcpy(session->branch, branch);
    session->deadline_ms = xatmi_now_ms() + timeout_ms + PG_GRACE_MS;
    pthread_mutex_unlock(&mutex);
}

pg_session *xatmi_pg_claim(const char *branch) {
    pthread_mutex_lock(&mutex);
    pg_session *session = find_locked(NULL, branch);
    while (session && session->is_claimed) {
        pthread_cond_wait(&released, &mutex);
        session = find_locked(NULL, branch);
    }
    if (session) session->is_claimed = true;
    pthread_mutex_unlock(&mutex);
    return session;
}

/* Closes the sessions that have neither an owner nor a branch. */
static void close_unused(void) {
    for (;;) {
        pthread_mutex_lock(&mutex);
        pg_session **link = &sessions;
        while (*link && ((*link)->owner || *(*link)->branch)) link = &(*link)->next;
        pg_session *unused = *link;
        if (unused) *link = unused->next;
        pthread_mutex_unlock(&mutex);
        if (!unused) return;
        if (unused->db.conn && *unused->db.ecpg_name) ECPGdisconnect(0, unused->db.ecpg_name);
        PQfinish(unused->db.conn); /* NULL if ECPG has closed it */
        PQclear(unused->setup);
        free(unused);
    }
}

void xatmi_pg_release(pg_session *session) {
    pthread_mutex_lock(&mutex);
    session->is_claimed = false;
    pthread_cond_broadcast(&released);
    *session->branch = '\0';
    pthread_mutex_unlock(&mutex);
    close_unused();
}

int xatmi_pg_close_sessions(xatmi_context *context) {
    pthread_mutex_lock(&mutex);
    for (pg_session *each = sessions; each; each = each->next) {
        if (each->owner == context) each->owner = NULL;
    }
    pthread_mutex_unlock(&mutex);
    close_unused();
    return 0;
}

void xatmi_pg_cut_overdue(void) {
    pthread_mutex_lock(&mutex);
    for (const pg_session *each = sessions; each; each = each->next) {
        if (*each->branch && each->socket >= 0 && xatmi_now_ms() > each->deadline_ms)
            shutdown(each->socket, SHUT_RDWR);
    }
    pthread_mutex_unlock(&mutex);
}
