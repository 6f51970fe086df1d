/* PostgreSQL as a resource manager. Only a program that names its switch links these files.
 *
 * A branch runs and is prepared on a session, which the program also uses. It is finished on a
 * connection that the program never sees. Each branch inserts a marker row, the only proof that a
 * branch which is no longer prepared has committed. The sections are layers, lowest first. */
#ifndef XATMI_POSTGRESQL_H
#define XATMI_POSTGRESQL_H

#include "../driver.h"
#include "libpq.h"

/* The prepared statement that inserts a marker. */
#define PG_MARK "muster_xa_mark"

enum {
    /* Milliseconds for PostgreSQL to answer one of the switch's own statements. */
    PG_ANSWER_MS = 10000,
    /* Milliseconds by which PostgreSQL's timeouts follow the transaction's, and ours those. */
    PG_GRACE_MS = 1000,
    /* Bytes of a name in PostgreSQL, with its NUL. A branch id serves as one. */
    PG_NAME_BYTES = 64,
    /* Sessions of one context: one, and another for each transaction that it has suspended. */
    PG_SESSIONS = 32,
    /* Seconds between rounds of recovery, and the age of the branches that they look at. */
    PG_RECOVERY_S = 2,
    /* Branches in one round, which is the node's limit, and at the start: all that can be open. */
    PG_ROUND_BRANCHES = 500,
    PG_ALL_BRANCHES = 10000,
    /* Rounds between deletions of markers, the age of those, and how many one statement deletes. */
    PG_SWEEP_ROUNDS = 30,
    PG_MARKER_S = 600,
    PG_SWEPT_AT_ONCE = 50000,
    /* The age for another program's markers. It may be down, and need them when it returns. */
    PG_FOREIGN_MARKER_S = 7 * 86400,
};

/* open_string.c */

int xatmi_pg_read_open_string(void);
/* Connects through libecpg if `ecpg_name` is not empty. Returns NULL after an error. */
PGconn *xatmi_pg_dial(const char *ecpg_name);

/* connection.c */

typedef struct pg_connection {
    PGconn *conn;
    bool is_checked; /* it leads to the right database, and has its settings */
    char ecpg_name[PG_NAME_BYTES];
    char sqlstate[6]; /* of the latest xatmi_pg_run */
} pg_connection;

/* What the first connection found. It does not change afterwards. */
typedef struct pg_database {
    char *store;
    char *markers;    /* the table's qualified name */
    char *durability; /* a value of synchronous_commit that waits for the standby */
    int program;      /* a hash of the store and the executable's name, for its markers */
} pg_database;
extern pg_database xatmi_pg_database;

/* Runs statements in one round trip, and fails if a wait for the standby was cancelled. On success,
 * `*rows`, if given, is the last result that has columns. */
XATMI_PRINTF(3) int xatmi_pg_run(pg_connection *db, PGresult **rows, const char *format, ...);
/* Whether it is connected, as far as is known without a round trip. */
bool xatmi_pg_is_alive(const pg_connection *db);
/* Connects or reconnects if need be. The PGconn keeps its address. */
int xatmi_pg_connect(pg_connection *db);
/* Ends the connection, and keeps the PGconn. */
void xatmi_pg_cut(const pg_connection *db);
/* False if the program has its own notice receiver, which hides a cancelled wait. */
bool xatmi_pg_hears_notices(const pg_connection *db);
int xatmi_pg_check_id(const char *branch);

/* decision.c */

/* Succeeds once the branch is durably committed, by anyone, or for an abort is not prepared. */
int xatmi_pg_finish(const char *branch, bool commits);
/* Succeeds if the synchronous standby has the prepared branch. */
int xatmi_pg_confirm_vote(const char *branch);
/* Adds ids to arrays: of all prepared branches, or of some that are open or prepared, and old. */
int xatmi_pg_list_prepared(cJSON *branches);
int xatmi_pg_list_old(cJSON *prepared, cJSON *open);
int xatmi_pg_end_session_of(const char *branch);
/* Deletes old markers but those in an array, and returns whether more are left. */
bool xatmi_pg_sweep(const cJSON *kept);
void xatmi_pg_close_idle(void);

/* session.c */

typedef struct pg_session {
    /* Changed only under the mutex of session.c. */
    struct pg_session *next;
    const xatmi_context *owner; /* NULL if that has closed it during a branch */
    char branch[PG_NAME_BYTES]; /* the open branch, or "" */
    bool is_claimed;
    int64_t deadline_ms;
    int socket; /* a duplicate, which another thread can safely shut down, or -1 */

    atomic_int users;            /* threads that work in the branch */
    _Atomic(const char *) fault; /* why the branch must not commit */
    bool has_rolled_back;        /* perhaps only to a savepoint */
    bool is_replacement;         /* it may lack statements that the program has prepared */
    bool has_mark;               /* PG_MARK is prepared */
    int64_t retry_at_ms;
    int statement_ms, idle_ms; /* the program's own timeouts, or 0 */
    PGresult *setup;           /* of a context's first session: what tpsvrinit did, as statements */
    pg_connection db;
} pg_session;

/* The session of the branch that this thread works in, or NULL. */
extern _Thread_local pg_session *xatmi_pg_working;

pg_session *xatmi_pg_first_session(const xatmi_context *context);
/* The context's first session without a branch, which may not be connected. NULL at the limit. */
pg_session *xatmi_pg_free_session(const xatmi_context *context);
pg_session *xatmi_pg_session_of(const char *branch);
bool xatmi_pg_holds(const xatmi_context *context, const char *branch);
/* Connects a free session if need be. */
int xatmi_pg_revive(pg_session *session);
/* Makes it this thread's default connection in ECPG. */
void xatmi_pg_select(const pg_session *session);
int xatmi_pg_remember_setup(xatmi_context *context);
void xatmi_pg_bind(pg_session *session, const char *branch, int timeout_ms);
/* Takes the session of an open branch, to end that and release it. If another thread has done so,
 * it returns NULL, after the release. */
pg_session *xatmi_pg_claim(const char *branch);
void xatmi_pg_release(pg_session *session);
int xatmi_pg_close_sessions(xatmi_context *context);
/* Frees the threads that wait for a silent database in a branch that has timed out. */
void xatmi_pg_cut_overdue(void);

/* recovery.c */

int xatmi_pg_start_recovery(muster_client *client, cJSON *prepared);
void xatmi_pg_stop_recovery(void);

#endif
