/* Muster's worker library for C and C++. The manual is docs/c.md. */
#ifndef MUSTER_H
#define MUSTER_H

#include <cjson/cJSON.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#ifdef __cplusplus
extern "C" {
#endif

#define MUSTER_VERSION "0.3.0"

#ifdef __GNUC__
#define MUSTER_PRINTF(at) __attribute__((format(printf, at, at + 1)))
#else
#define MUSTER_PRINTF(at)
#endif

/* The call that a handler is serving. Valid until the handler returns. */
typedef struct muster_call muster_call;

/* A failure: match on `code`. The library allocates it; muster_error_free frees all its fields. */
typedef struct muster_error {
    char *code;
    char *message;
    bool retryable;
    cJSON *details; /* or NULL */
} muster_error;

/* Borrows `body`. Returns a new value, which the library frees, or the result of muster_fail. */
typedef cJSON *(*muster_handler)(muster_call *call, const cJSON *body, void *data);

typedef struct muster_service {
    const char *name;
    muster_handler handler;
    void *data; /* passed to the handler */
} muster_service;

/* Serves calls from `muster serve` on --concurrency threads until the node closes standard input,
 * then returns an exit code. If a handler still runs 500 ms later, it ends the process instead. */
int muster_serve(const muster_service *services, size_t count);

/* Calls another service with the deadline, cancellation, trace and transaction of `call`.
 * A positive `timeout_ms` shortens the deadline. Borrows `body`; NULL is sent as null.
 * Returns the reply, or NULL with `*error` set unless `error` is NULL. The caller frees either. */
cJSON *muster_invoke(muster_call *call, const char *service, const cJSON *body, int timeout_ms,
                     muster_error **error);

/* Publishes an event. With `wait`, it returns only when bound queues have stored the event and its
 * subscribers have room. Borrows `body`. Returns NULL, or an error that the caller frees. */
muster_error *muster_publish(muster_call *call, const char *topic, const cJSON *body, bool wait);

/* Sends and frees one chunk of a streamed reply, and waits while the caller is behind. If it returns
 * false, the call has failed or was cancelled: return NULL. Call it from the handler's thread. */
bool muster_yield(muster_call *call, cJSON *chunk);

/* Ends a streamed reply: `return muster_end(call, NULL);`. Takes ownership of `result`, which may
 * be NULL. A caller that made a plain call gets the array of chunks instead. */
cJSON *muster_end(muster_call *call, cJSON *result);

/* Hands the call over to another service: `return muster_forward(call, "ship", body);`.
 * Borrows `body`; NULL is sent as null. */
cJSON *muster_forward(muster_call *call, const char *service, const cJSON *body);

/* Fails the call and returns NULL: `return muster_fail(call, "SOLD_OUT", "No %s", item);` */
cJSON *muster_fail(muster_call *call, const char *code, const char *format, ...) MUSTER_PRINTF(3);

/* Like muster_fail, and takes ownership of `error`. */
cJSON *muster_fail_with(muster_call *call, muster_error *error);

/* Makes an error that is not retryable and has no details. */
muster_error *muster_error_new(const char *code, const char *format, ...) MUSTER_PRINTF(2);

/* Frees an error. Accepts NULL. */
void muster_error_free(muster_error *error);

/* Whether the caller has stopped waiting. */
bool muster_cancelled(const muster_call *call);

/* Sleeps for up to `ms`, and returns true as soon as the caller stops waiting. */
bool muster_wait_cancelled(muster_call *call, int ms);

/* The whole message of the call, with "service", "timeoutMs", "traceparent" and so on. */
const cJSON *muster_message(const muster_call *call);

/* Makes a number that fails to send, instead of being rounded, if a double cannot carry it. */
cJSON *muster_integer(int64_t value);

/* Distributed transactions */

typedef enum muster_dialect { MUSTER_POSTGRES, MUSTER_MYSQL /* and MariaDB */ } muster_dialect;

/* A database, through the program's own driver. A connection moves between threads, but only one
 * uses it at a time. */
typedef struct muster_resource {
    const char *name; /* as in --resources */
    muster_dialect dialect;
    /* Returns a connection that nothing else uses, or NULL. */
    void *(*connect)(void *data);
    /* Returns NULL, or an error message that is valid until the connection's next use. */
    const char *(*execute)(void *connection, const char *sql);
    /* Closes the connection. Unless `must_close`, it may keep it for reuse instead. */
    void (*release)(void *connection, bool must_close, void *data);
    void *data;
} muster_resource;

/* Two-phase commit for state that handlers stage under muster_branch_id. Each function returns NULL
 * or a new error. `commit` and `abort` are repeated until they succeed, and must accept an unknown
 * branch. */
typedef struct muster_hooks {
    muster_error *(*prepare)(const char *branch, void *data); /* must survive a crash */
    muster_error *(*commit)(const char *branch, void *data);
    muster_error *(*abort)(const char *branch, void *data);
    const cJSON *prepared; /* an array of the branches that an earlier process left, or NULL */
    void *data;
} muster_hooks;

/* Like muster_serve, for handlers that take part in transactions. `hooks` may be NULL. */
int muster_serve_transactional(const muster_service *services, size_t count,
                               const muster_hooks *hooks);

/* Returns the connection of the call's transaction: do not commit, roll back or release it. If it
 * returns NULL, the call has failed: return NULL. Call it from the handler's thread. `resource`
 * must outlive the transaction. */
void *muster_enlist(muster_call *call, const muster_resource *resource);

/* Identifies the worker's part in the call's transaction. NULL outside of one. */
const char *muster_branch_id(const muster_call *call);

/* Like muster_invoke, but outside the transaction of `call`. */
cJSON *muster_invoke_outside(muster_call *call, const char *service, const cJSON *body,
                             int timeout_ms, muster_error **error);

#ifdef __cplusplus
}
#endif

#endif
