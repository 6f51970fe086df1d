/* A server on Berkeley DB, through its XA switch, and on PostgreSQL. */
#define _DEFAULT_SOURCE
#include "check.h"

#include <db.h>
#include <muster_postgres.h>
#include <signal.h>
#include <unistd.h>
#include <userlog.h>
#include <xatmi_berkeley_db.h>

static DB *db;
static muster_resource *orders;

void PUT(TPSVCINFO *request) {
    DBT key = {.data = request->data, .size = (u_int32_t)request->len};
    TPTRANID id;
    CHECK(tpsuspend(&id, 0) == 0);
    CHECK(tpgetlev() == 0);
    CHECK(tpresume(&id, 0) == 0);
    tpreturn(db->put(db, NULL, &key, &key, 0) == 0 ? TPSUCCESS : TPFAIL, 0, NULL, 0, 0);
}

void HAS(TPSVCINFO *request) {
    DBT key = {.data = request->data, .size = (u_int32_t)request->len};
    int result = db->exists(db, NULL, &key, 0);
    if (result != 0 && result != DB_NOTFOUND) tpreturn(TPFAIL, result, NULL, 0, 0);
    tpreturn(TPSUCCESS, 0, typed("JSON", result == 0 ? "true" : "false"), 0, 0);
}

void INSERT(TPSVCINFO *request) {
    PGconn *connection = muster_enlist(xatmi_current_call(), orders);
    const char *values[] = {request->data};
    if (!connection) tpreturn(TPFAIL, 0, NULL, 0, 0);
    PQclear(
        PQexecParams(connection, "insert into item values ($1)", 1, NULL, values, NULL, NULL, 0));
    tpforward("PUT", request->data, 0, 0);
}

/* Another thread joins the branch while this one waits. */
void NEST(TPSVCINFO *request) {
    long length;
    int status = tpcall("INSERT", request->data, 0, &request->data, &length, 0);
    tpreturn(status == 0 ? TPSUCCESS : TPFAIL, 0, NULL, 0, 0);
}

/* Berkeley DB's xa_end fails while a cursor is open, and leaves the thread in the branch. */
void LEAK(TPSVCINFO *request) {
    DBT key = {.data = request->data, .size = (u_int32_t)request->len};
    DBC *cursor;
    CHECK(db->put(db, NULL, &key, &key, 0) == 0 && db->cursor(db, NULL, &cursor, 0) == 0);
    tpreturn(TPFAIL, 0, NULL, 0, 0);
}

int tpsvrinit(int argc, char **argv) {
    (void)argc;
    (void)argv;
    orders = muster_postgres_new("orders", getenv("ORDERS"));
    if (tpopen() < 0 || db_create(&db, NULL, DB_XA_CREATE) != 0) return -1;
    return db->open(db, NULL, "bank.db", NULL, DB_BTREE, DB_CREATE | DB_AUTO_COMMIT | DB_THREAD,
                    0600)
               ? -1
               : 0;
}

void tpsvrdone(void) {
    db->close(db, 0);
    tpclose();
    muster_postgres_free(orders);
}

static bool is_wrapped;
static _Thread_local bool is_open;

/* Work outside a transaction needs the thread's connection too. */
int tpsvrthrinit(int argc, char **argv) {
    (void)argc;
    (void)argv;
    CHECK(is_open == is_wrapped);
    return 0;
}

/* The same switch, but it kills the server at the point that the test names with a file. */
struct xa_switch_t dying_switch;

static void die_if(const char *file) {
    if (unlink(file) == 0) raise(SIGKILL);
}

static int open_rm(char *info, int rmid, long flags) {
    is_wrapped = is_open = true;
    return db_xa_switch.xa_open_entry(info, rmid, flags);
}

static int start(XID *xid, int rmid, long flags) {
    if (unlink("fail-start") == 0) return XAER_RMFAIL;
    return db_xa_switch.xa_start_entry(xid, rmid, flags);
}

static XID read_only;
/* A branch that the resource manager has decided alone. It says so until it may forget it. */
static XID decided;
static int decision;

static void decide_if(const char *file, int outcome, XID *xid, int rmid) {
    if (unlink(file) != 0) return;
    CHECK((outcome == XA_HEURCOM ? db_xa_switch.xa_commit_entry
                                 : db_xa_switch.xa_rollback_entry)(xid, rmid, TMNOFLAGS) == XA_OK);
    decided = *xid;
    decision = outcome;
}

static int prepare(XID *xid, int rmid, long flags) {
    if (unlink("read-only") == 0) {
        read_only = *xid;
        CHECK(db_xa_switch.xa_commit_entry(xid, rmid, TMONEPHASE) == XA_OK);
        return XA_RDONLY;
    }
    int result = db_xa_switch.xa_prepare_entry(xid, rmid, flags);
    die_if("die-before-vote");
    decide_if("heuristic-commit", XA_HEURCOM, xid, rmid);
    decide_if("heuristic-rollback", XA_HEURRB, xid, rmid);
    decide_if("heuristic-mixed", XA_HEURMIX, xid, rmid);
    return result;
}

static int forget(XID *xid, int rmid, long flags) {
    (void)rmid;
    (void)flags;
    CHECK(SAME(xid->data, decided.data));
    userlog("forgot outcome %d", decision);
    *decided.data = '\0';
    return XA_OK;
}

static int commit(XID *xid, int rmid, long flags) {
    die_if("die-before-commit");
    if (SAME(xid->data, read_only.data)) return XAER_PROTO;
    if (unlink("deny-branch") == 0) return XAER_NOTA;
    if (unlink("lose-branch") == 0 && db_xa_switch.xa_rollback_entry(xid, rmid, flags) == XA_OK)
        return XAER_RMERR;
    if (SAME(xid->data, decided.data)) return decision;
    return xatmi_berkeley_db_commit(xid, rmid, flags);
}

static int roll_back(XID *xid, int rmid, long flags) {
    die_if("die-before-rollback");
    if (SAME(xid->data, decided.data)) return decision;
    return xatmi_berkeley_db_rollback(xid, rmid, flags);
}

__attribute__((constructor)) static void wrap_switch(void) {
    dying_switch = db_xa_switch;
    dying_switch.xa_open_entry = open_rm;
    dying_switch.xa_start_entry = start;
    dying_switch.xa_prepare_entry = prepare;
    dying_switch.xa_commit_entry = commit;
    dying_switch.xa_rollback_entry = roll_back;
    dying_switch.xa_forget_entry = forget;
}
