/* The connections of muster_postgres.h. */
#include "sql_branch.h"

#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

/* The worker's concurrency bounds those in use. */
enum { IDLE_SESSIONS = 32 };
/* How often deadlines are checked. Setting one then wakes no thread. */
enum { WATCH_MS = 500 };

/* No muster_dialect has this value. */
#define POOL_DIALECT ((muster_dialect)(MUSTER_POSTGRES_DIRECT + 1))

struct muster_pool {
    muster_resource resource;
    const muster_libpq *libpq;
    char *name, *url;
    pthread_mutex_t mutex; /* guards the rest */
    pthread_cond_t closed;
    pthread_t watchdog;
    bool is_watched, is_closed;
    muster_session *sessions;
    int idle_count;
};

muster_resource *muster_libpq_resource(const muster_libpq *libpq, const char *name,
                                       const char *url) {
    muster_pool *pool = muster_allocated(calloc(1, sizeof *pool));
    pool->libpq = libpq;
    pool->name = muster_allocated(strdup(name ? name : ""));
    pool->url = url ? muster_allocated(strdup(url)) : NULL;
    pool->resource = (muster_resource){.name = pool->name, .dialect = POOL_DIALECT, .data = pool};
    pthread_mutex_init(&pool->mutex, NULL);
    muster_condition_init(&pool->closed);
    return &pool->resource;
}

muster_pool *muster_pool_of(const muster_resource *resource) {
    return resource && resource->dialect == POOL_DIALECT ? resource->data : NULL;
}

void muster_postgres_free(muster_resource *resource) {
    muster_pool *pool = muster_pool_of(resource);
    if (!pool) return;
    muster_pool_close_idle(pool);
    pthread_mutex_lock(&pool->mutex);
    pool->is_closed = true;
    pthread_cond_signal(&pool->closed);
    pthread_mutex_unlock(&pool->mutex);
    if (pool->is_watched) pthread_join(pool->watchdog, NULL);
    pthread_cond_destroy(&pool->closed);
    pthread_mutex_destroy(&pool->mutex);
    free(pool->name);
    free(pool->url);
    free(pool);
}

/* libpq has no timeout for a statement, and TCP's miss a frozen server or proxy. Shutting the
 * socket down also frees a handler that waits in its own call of libpq. */
static void *watch(void *argument) {
    muster_pool *pool = argument;
    pthread_mutex_lock(&pool->mutex);
    while (!pool->is_closed) {
        int64_t now = muster_now();
        for (muster_session *each = pool->sessions; each; each = each->next) {
            if (each->has_expired || now < each->deadline) continue;
            each->has_expired = true;
            shutdown(each->socket, SHUT_RDWR);
        }
        muster_wait_until(&pool->closed, &pool->mutex, now + WATCH_MS);
    }
    pthread_mutex_unlock(&pool->mutex);
    return NULL;
}

void muster_session_set_deadline(muster_session *session, int64_t deadline) {
    pthread_mutex_lock(&session->pool->mutex);
    session->deadline = deadline;
    pthread_mutex_unlock(&session->pool->mutex);
}

/* Clears the deadline, and returns why the statement failed, if it did. */
static const char *end_statement(muster_session *session, const char *reason) {
    muster_session_set_deadline(session, NEVER);
    return reason && session->has_expired ? "the database did not answer in time" : reason;
}

const char *muster_session_execute(muster_session *session, const char *sql, int timeout_ms) {
    muster_session_set_deadline(session, muster_deadline(timeout_ms));
    return end_statement(session, session->pool->libpq->execute(session->connection, sql));
}

void muster_session_release(muster_session *session, bool must_close) {
    muster_pool *pool = session->pool;
    bool was_reset = pool->libpq->backend(session->connection) != session->backend;
    pthread_mutex_lock(&pool->mutex);
    bool is_kept = !must_close && !was_reset && pool->idle_count < IDLE_SESSIONS;
    if (is_kept) {
        session->is_idle = true;
        pool->idle_count++;
    } else {
        muster_session **link = &pool->sessions;
        while (*link != session) link = &(*link)->next;
        *link = session->next;
    }
    pthread_mutex_unlock(&pool->mutex);
    if (is_kept) return;
    pool->libpq->finish(session->connection);
    if (session->socket >= 0) close(session->socket);
    free(session);
}

muster_session *muster_pool_take(muster_pool *pool) {
    pthread_mutex_lock(&pool->mutex);
    muster_session *session = pool->sessions;
    while (session && !session->is_idle) session = session->next;
    if (session) {
        session->is_idle = false;
        session->is_reused = true;
        pool->idle_count--;
    }
    pthread_mutex_unlock(&pool->mutex);
    return session;
}

void muster_pool_close_idle(muster_pool *pool) {
    for (int i = 0; i < IDLE_SESSIONS; i++) {
        muster_session *session = muster_pool_take(pool);
        if (session) muster_session_release(session, true);
    }
}

/* libpq would take part of such a password for the host, port or database, which errors quote. */
static bool has_unescaped_password(const char *url) {
    if (strncmp(url, "postgres://", 11) != 0 && strncmp(url, "postgresql://", 13) != 0) {
        return false;
    }
    const char *end_of_login = strpbrk(strchr(url, '/') + 2, "@/");
    const char *next = end_of_login ? strpbrk(end_of_login + 1, "@?") : NULL;
    return next && *next == '@';
}

/* libpq's own message would quote the URL. */
static const char *url_problem(const muster_pool *pool) {
    if (!pool->url) return "its URL is NULL";
    if (pool->libpq->can_parse(pool->url) && !has_unescaped_password(pool->url)) return NULL;
    return "its URL is invalid: check its options, and percent-encode special characters";
}

/* The URL overrides the defaults before it. */
static struct pg_conn *dial(const muster_pool *pool) {
    const char *const keys[] = {"connect_timeout", "target_session_attrs", "dbname", NULL};
    const char *const values[] = {getenv("PGCONNECT_TIMEOUT") ? NULL : "5",
                                  getenv("PGTARGETSESSIONATTRS") ? NULL : "read-write", pool->url,
                                  NULL};
    return muster_allocated(pool->libpq->connect(keys, values, true));
}

static const char *set_up(muster_session *session, const char *setup) {
    const muster_libpq *libpq = session->pool->libpq;
    const char *failure = libpq->failure(session->connection);
    if (failure) return failure;
    if (session->socket < 0) return "the process has too many open files";
    /* A pooler announces a process id of its own. */
    char probe[64];
    snprintf(probe, sizeof probe, "select where pg_backend_pid() = %d", session->backend);
    int rows = libpq->count_rows(session->connection, probe);
    session->is_direct = rows == 1;
    if (session->is_direct) return muster_session_execute(session, setup, STEP_MS);
    return end_statement(session, rows < 0 ? libpq->message(session->connection) : NULL);
}

muster_error *muster_pool_connect(muster_pool *pool, const char *setup, muster_session **opened) {
    const char *reason = url_problem(pool);
    if (reason) return muster_error_new("UNAVAILABLE", "%s", reason);
    muster_session *session = muster_allocated(calloc(1, sizeof *session));
    session->pool = pool;
    session->connection = dial(pool);
    session->backend = pool->libpq->backend(session->connection);
    session->socket = fcntl(pool->libpq->socket(session->connection), F_DUPFD_CLOEXEC, 0);
    session->deadline = muster_deadline(STEP_MS);

    pthread_mutex_lock(&pool->mutex);
    session->next = pool->sessions;
    pool->sessions = session;
    muster_error *error = pool->is_watched ? NULL : muster_spawn(&pool->watchdog, watch, pool);
    pool->is_watched = !error;
    pthread_mutex_unlock(&pool->mutex);

    reason = error ? NULL : set_up(session, setup);
    if (reason) error = muster_error_new("UNAVAILABLE", "%s", reason);
    if (error) muster_session_release(session, true);
    *opened = error ? NULL : session;
    return error;
}
