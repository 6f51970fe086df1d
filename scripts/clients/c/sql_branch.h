/* One database connection in a transaction, and the pool of muster_postgres.h. */
#ifndef MUSTER_SQL_BRANCH_H
#define MUSTER_SQL_BRANCH_H

#include "internal.h"

enum { GID_BYTES = 64 };
/* Milliseconds for the library's own statements in a session. A node waits no longer for a step. */
enum { STEP_MS = 10000 };

/* PostgreSQL's errors quote it: as a cursor that is missing, or a setting that is unknown. */
#define RULE "a handler must not commit or roll back"

typedef enum step {
    NONE,
    BEGIN,
    ADOPT, /* follows a BEGIN that found an open transaction */
    PREPARE,
    RESTORE,     /* follows a PREPARE that found another role */
    JOB,         /* commits in one phase */
    RESTORE_JOB, /* follows a JOB that found another role or search_path */
    ROLLBACK,    /* before the vote */
    COMMIT,
    ABORT,  /* after the vote */
    RELEASE /* closes without finishing */
} step;

typedef struct muster_pool muster_pool;

/* A connection of a pool. */
typedef struct muster_session {
    muster_pool *pool;
    struct pg_conn *connection;
    int backend;
    int socket;     /* a duplicate, since libpq may close its own at any time */
    bool is_direct; /* no pooler shares the backend */
    bool is_reused;
    /* The pool's mutex guards these. */
    struct muster_session *next;
    bool is_idle, has_expired;
    int64_t deadline; /* when the pool shuts the socket down */
} muster_session;

typedef struct database {
    const muster_resource *resource;
    void *connection;        /* NULL once it is released */
    muster_session *session; /* NULL with the program's own callbacks */
    char gid[GID_BYTES + 1];
    int timeout_s;
    muster_isolation isolation;
    bool is_prepared;
    const char *job, *result, *fingerprint; /* set only during JOB */
} database;

/* sql_branch.c. Any failure closes the connection. */
muster_error *muster_sql_begin(database *db);
muster_error *muster_sql_run(database *db, step which);
void muster_sql_release(database *db, bool must_close);

/* postgres_pool.c */

/* NULL for a resource with the program's own callbacks. */
muster_pool *muster_pool_of(const muster_resource *resource);
/* Returns an idle session, or NULL. */
muster_session *muster_pool_take(muster_pool *pool);
/* Opens a session, which runs `setup` if it is direct. */
muster_error *muster_pool_connect(muster_pool *pool, const char *setup, muster_session **opened);
void muster_pool_close_idle(muster_pool *pool);
/* Like a resource's `execute`. It clears the deadline. */
const char *muster_session_execute(muster_session *session, const char *sql, int timeout_ms);
void muster_session_set_deadline(muster_session *session, int64_t deadline);
void muster_session_release(muster_session *session, bool must_close);

#endif
