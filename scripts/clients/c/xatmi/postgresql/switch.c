/* A branch from BEGIN to PREPARE TRANSACTION. Each of the two takes one round trip. */
#include "postgresql.h"

/* PostgreSQL's errors quote it: as a cursor that is missing, or a setting that is unknown. */
#define RULE "a service must not commit or roll back"
/* Makes the transactions after ours read-only. It must commit to outlast a ROLLBACK. */
#define SEAL "set default_transaction_read_only = on; commit and chain"
#define UNSEAL "reset default_transaction_read_only"
/* COMMIT evaluates this cursor and fails. Closing it proves that the transaction is still ours. */
#define GUARD "declare \"" RULE "\" cursor with hold for select current_setting('" RULE "')"
#define BEGIN                                                                                      \
    "begin; " SEAL "; set local application_name = '%s'; set local statement_timeout = %d; "       \
    "set local idle_in_transaction_session_timeout = %d; " GUARD "; "                              \
    "execute " PG_MARK "('%s')"
/* Deferred triggers run first, with the program's role and settings. */
#define PREPARE                                                                                    \
    "close \"" RULE "\"; set constraints all immediate; set local role to default; "               \
    "set local synchronous_commit = %s; set local client_min_messages = warning; " UNSEAL "; "     \
    "prepare transaction '%s'"

/* This thread's own session, while the thread works in a branch on another one. */
static _Thread_local pg_session *fenced;

static int work_outside(xatmi_context *context) {
    pg_session *session = xatmi_pg_free_session(context);
    int status = session ? xatmi_pg_revive(session) : -1;
    xatmi_pg_select(session);
    return status;
}

static int open_session(xatmi_context *context) {
    int status = work_outside(context);
    if (status < 0) xatmi_pg_close_sessions(context);
    return status;
}

/* It does not reconnect: the rest of a local transaction would commit without its beginning. */
static void *connection(xatmi_context *context) {
    pg_session *session = xatmi_pg_working ? xatmi_pg_working : xatmi_pg_free_session(context);
    if (!session) return NULL;
    if (!session->db.conn && xatmi_pg_working) xatmi_fail(TPERMERR, "%s", session->fault);
    if (!session->db.conn && !xatmi_pg_working) work_outside(context);
    return session->db.conn;
}

/* Ends a transaction that the program has left open, as ECPG does after any query. */
static int end_local_transaction(pg_connection *db) {
    PGTransactionStatusType state = PQtransactionStatus(db->conn);
    if (state == PQTRANS_ACTIVE) xatmi_pg_cut(db);
    if (state == PQTRANS_INERROR) xatmi_pg_run(db, NULL, "rollback");
    if (state != PQTRANS_INTRANS) return 0;
    PGresult *found = NULL;
    int status = xatmi_pg_run(db, &found, "select where txid_current_if_assigned() is not null");
    bool has_written = PQntuples(found) > 0;
    PQclear(found);
    xatmi_pg_run(db, NULL, status < 0 || has_written ? "rollback" : "commit");
    if (!has_written) return 0;
    xatmi_fail(TPERMERR, "rolled back uncommitted changes that were made outside a transaction");
    userlog("xatmi: %s", xatmi_cause());
    return -1;
}

static int timeout_ms_of(const xatmi_context *context) {
    long left_ms = LONGEST_S * 1000;
    if (context->own.tx) {
        left_ms = (long)(context->own.deadline_ms - xatmi_now_ms());
    } else {
        const cJSON *message = muster_message(context->request->call);
        xatmi_long_from_json(xatmi_get(message, "branchTimeoutMs"), &left_ms);
    }
    return (left_ms > 0 ? (int)left_ms : 0) + PG_GRACE_MS;
}

static int lower(int own_ms, int limit_ms) {
    return own_ms > 0 && own_ms < limit_ms ? own_ms : limit_ms;
}

static int prepare_mark(pg_session *session) {
    if (session->has_mark) return 0;
    int status = xatmi_pg_run(&session->db, NULL,
                              "prepare " PG_MARK " as insert into %s values ($1, %d)",
                              xatmi_pg_database.markers, xatmi_pg_database.program);
    session->has_mark = status == 0;
    return status;
}

static pg_session *begin(const xatmi_context *context, const char *branch) {
    pg_session *session = xatmi_pg_free_session(context);
    if (!session || end_local_transaction(&session->db) < 0) return NULL;
    int timeout_ms = timeout_ms_of(context);
    /* Only its use shows that a connection was lost in a failover. */
    for (int attempt = 0; attempt < 2; attempt++) {
        if (xatmi_pg_revive(session) < 0) return NULL;
        int statement_ms = lower(session->statement_ms, timeout_ms);
        int idle_ms = lower(session->idle_ms, timeout_ms);
        if (prepare_mark(session) == 0 &&
            xatmi_pg_run(&session->db, NULL, BEGIN, branch, statement_ms, idle_ms, branch) == 0) {
            xatmi_pg_bind(session, branch, timeout_ms);
            return session;
        }
        xatmi_pg_cut(&session->db);
    }
    return NULL;
}

/* A write through a pointer that the thread has kept would commit on its own. */
static int fence_own_session(const xatmi_context *context) {
    pg_session *own = xatmi_pg_free_session(context);
    if (!own || !own->db.conn) return 0;
    if (end_local_transaction(&own->db) < 0) return -1;
    fenced = own;
    xatmi_pg_run(&own->db, NULL, "begin read only");
    return 0;
}

static int start(xatmi_context *context, const char *branch, long flags) {
    if (xatmi_pg_check_id(branch) < 0) return -1;
    pg_session *session = flags == TMNOFLAGS ? begin(context, branch) : xatmi_pg_session_of(branch);
    if (!session) return flags == TMNOFLAGS ? -1 : xatmi_fail(TPERMERR, "the branch has ended");
    if (flags != TMNOFLAGS && fence_own_session(context) < 0) return -1;
    session->users++;
    xatmi_pg_working = session;
    xatmi_pg_select(session);
    return 0;
}

/* Why the branch cannot commit, or NULL. */
static const char *fault_of(const pg_session *session) {
    if (session->fault) return session->fault;
    switch (PQtransactionStatus(session->db.conn)) {
    case PQTRANS_INTRANS: return NULL;
    case PQTRANS_IDLE: return RULE;
    case PQTRANS_ACTIVE: return "the program left a result unread or a COPY open";
    case PQTRANS_INERROR: return "an SQL statement failed, and the program went on";
    default: return "the connection to PostgreSQL was lost";
    }
}

/* The vote reports any fault, so that the caller still gets the service's reply. */
static int end(xatmi_context *context, const char *branch, long flags) {
    (void)branch;
    pg_session *session = xatmi_pg_working;
    xatmi_pg_working = NULL;
    if (fenced) xatmi_pg_run(&fenced->db, NULL, "rollback");
    fenced = NULL;
    if (!session) return xatmi_fail(TPERMERR, "another thread has started the branch");
    if (flags == TMFAIL && !session->fault) session->fault = "a service has failed";
    session->users--;
    const pg_session *first = xatmi_pg_first_session(context);
    if (first != session) xatmi_pg_select(first);
    return 0;
}

/* A failure only ends the session, and leaves the thread's latest error as it was. */
static void roll_back(pg_session *session) {
    int error = tperrno;
    char cause[CAUSE_BYTES];
    snprintf(cause, sizeof cause, "%s", xatmi_cause());
    bool is_open = PQtransactionStatus(session->db.conn) != PQTRANS_IDLE;
    if (xatmi_pg_run(&session->db, NULL, "%s" UNSEAL, is_open ? "rollback; " : "") < 0) {
        xatmi_pg_cut(&session->db);
        xatmi_fail(error, "%s", cause);
    }
    xatmi_pg_release(session);
}

/* After a failure the branch may be prepared anyway, so the abort looks for it. */
static int prepare(const char *branch) {
    pg_session *session = xatmi_pg_claim(branch);
    if (!session) return xatmi_fail(TPERMERR, "the branch is not open in PostgreSQL");
    const char *fault = fault_of(session);
    const char *durability = xatmi_pg_database.durability;
    int status = fault ? xatmi_fail(TPERMERR, "%s", fault)
                       : xatmi_pg_run(&session->db, NULL, PREPARE, durability, branch);
    if (status < 0) {
        roll_back(session);
        return -1;
    }
    bool is_durable = xatmi_pg_hears_notices(&session->db);
    xatmi_pg_release(session);
    return is_durable ? 0 : xatmi_pg_confirm_vote(branch);
}

static bool abandon(const char *branch) {
    pg_session *session = xatmi_pg_claim(branch);
    if (session) roll_back(session);
    return session != NULL;
}

static int finish(const char *branch, bool commits) {
    bool was_open = !commits && abandon(branch);
    return was_open ? 0 : xatmi_pg_finish(branch, commits);
}

/* Programs name this. xa.c then calls the driver below, and none of its entries. */
struct xa_switch_t xatmi_postgresql_switch = {.name = "PostgreSQL"};

const xatmi_driver xatmi_postgresql_driver = {
    .recover = xatmi_pg_start_recovery,
    .open = open_session,
    .close = xatmi_pg_close_sessions,
    .start = start,
    .end = end,
    .prepare = prepare,
    .finish = finish,
    .connection = connection,
    .initialized = xatmi_pg_remember_setup,
    .work_outside = work_outside,
    .holds = xatmi_pg_holds,
    .abandon = abandon,
    .stop = xatmi_pg_stop_recovery,
};
