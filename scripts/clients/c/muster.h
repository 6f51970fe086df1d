/* Muster's worker and client library for C and C++. The manual is docs/c.md. */
#ifndef MUSTER_H
#define MUSTER_H

#include <cjson/cJSON.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#ifdef __cplusplus
extern "C" {
#endif

#define MUSTER_VERSION "0.9.0"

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
    cJSON *details;    /* or NULL */
    bool is_unstarted; /* see muster_not_started */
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

/* Publishes an event. It returns when bound queues have stored it, and with `wait` when its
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

/* Like muster_forward, with muster_options.meta for the next service. */
cJSON *muster_forward_with(muster_call *call, const char *service, const cJSON *body,
                           const cJSON *meta);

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

typedef enum muster_dialect {
    MUSTER_POSTGRES,       /* also behind a pooler: changes no setting of the session */
    MUSTER_MYSQL,          /* and MariaDB */
    MUSTER_POSTGRES_DIRECT /* without a pooler: also stops writes after a handler's ROLLBACK */
} muster_dialect;

/* A database, through the program's own driver. A connection moves between threads, but only one
 * uses it at a time. For libpq, muster_postgres.h has a ready-made one. */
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

/* Closes and frees a resource of muster_postgres.h, once the worker has stopped serving. */
void muster_postgres_free(muster_resource *resource);

/* Private to muster_postgres.h. */
struct pg_conn;
typedef struct muster_libpq {
    bool (*can_parse)(const char *url);
    struct pg_conn *(*connect)(const char *const *keys, const char *const *values, int expand);
    const char *(*failure)(const struct pg_conn *db);
    const char *(*execute)(struct pg_conn *db, const char *sql);
    int (*count_rows)(struct pg_conn *db, const char *sql);
    char *(*message)(const struct pg_conn *db);
    int (*socket)(const struct pg_conn *db);
    int (*backend)(const struct pg_conn *db);
    void (*finish)(struct pg_conn *db);
} muster_libpq;
muster_resource *muster_libpq_resource(const muster_libpq *libpq, const char *name,
                                       const char *url);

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

typedef enum muster_isolation {
    MUSTER_DEFAULT_ISOLATION,
    MUSTER_READ_COMMITTED,
    MUSTER_REPEATABLE_READ,
    MUSTER_SERIALIZABLE
} muster_isolation;

/* Like muster_enlist. The first enlistment of a resource in a transaction sets its level. */
void *muster_enlist_isolated(muster_call *call, const muster_resource *resource,
                             muster_isolation isolation);

/* Identifies the worker's part in the call's transaction. NULL outside of one. */
const char *muster_branch_id(const muster_call *call);

/* Makes this worker vote against the call's transaction, if it has one, even after a reply. */
void muster_set_abort_only(muster_call *call);

/* Like muster_invoke, but outside the transaction of `call`. */
cJSON *muster_invoke_outside(muster_call *call, const char *service, const cJSON *body,
                             int timeout_ms, muster_error **error);

/* Clients
 *
 * Threads may share a client and a transaction. Functions borrow their cJSON and string arguments.
 * The caller frees what they return, also through `error`, which may be NULL and is set to NULL on
 * success. A `wait_ms` of 0 does not block, and MUSTER_FOREVER has no limit. */

#define MUSTER_FOREVER (-1)

/* A connection to a cluster that fails over between members, or a worker's link to its node. */
typedef struct muster_client muster_client;
/* A call or stream in flight. muster_finish, muster_cancel or muster_detach frees it. */
typedef struct muster_pending muster_pending;
/* A distributed transaction that this program began. muster_commit or muster_abort frees it. */
typedef struct muster_tx muster_tx;

/* A field that is NULL or 0 has its default. */
typedef struct muster_config {
    const char *addresses; /* "HOST[:PORT],...". Default: MUSTER_CLUSTERIP, then 127.0.0.1:8001 */
    const char *token;     /* or "@FILE". Default: MUSTER_TOKEN, then the login MUSTER_CONTEXT */
    const char *authority; /* PEM certificates to trust instead of the CA that the token pins */
    int timeout_ms;        /* of calls. Default: MUSTER_TIMEOUT, then 5,000 */
} muster_config;

/* A field that is NULL or 0 has its default, and so has every field of a NULL pointer. */
typedef struct muster_options {
    int timeout_ms;      /* MUSTER_FOREVER: an hour, or for a stream (its default) no limit */
    int idle_ms;         /* of a stream. Default: 30,000. MUSTER_FOREVER: no limit */
    muster_tx *tx;       /* the transaction to work in, instead of that of `parent` */
    muster_call *parent; /* in a handler: inherit its deadline, cancellation, trace, transaction */
    bool outside;        /* do not inherit the transaction of `parent` */
    bool idempotent;     /* the cluster may repeat the call */
    const char *node;    /* the member to serve it */
    const char *key;     /* calls with equal keys go to one member */
    const char *traceparent;
    const cJSON *meta; /* an object that travels beside the body */
    const char *inbox; /* where the handler may notify the caller: an inbox's topic or id */
} muster_options;

/* Returns a client that has reached a member, or NULL. `config` may be NULL. */
muster_client *muster_connect(const muster_config *config, muster_error **error);

/* Waits for the events of muster_post_async, for about 10 s at most, and for detached calls, for at
 * most the default timeout. Then it disconnects, and frees the client and its subscriptions. First
 * end its other calls, transactions and jobs. Accepts NULL. In a child of fork it does nothing to
 * the parent's client. */
void muster_close(muster_client *client);

/* The worker's own client. Any thread may use it until muster_serve returns. Do not close it. */
muster_client *muster_client_of(const muster_call *call);

/* Whether the operation may have taken effect although its answer never arrived. */
bool muster_in_doubt(const muster_error *error);

/* Whether the handler certainly did not run, so that any call is safe to repeat. */
bool muster_not_started(const muster_error *error);

/* Calls a service and returns the reply, or NULL. The client never sends a call twice. A handler's
 * error arrives with its code and details. */
cJSON *muster_request(muster_client *client, const char *service, const cJSON *body,
                      const muster_options *options, muster_error **error);

/* Starts a call without waiting for its reply, or returns NULL. Calls that are started in quick
 * succession are sent together: when a thread waits, or after about a millisecond. */
muster_pending *muster_start(muster_client *client, const char *service, const cJSON *body,
                             const muster_options *options, muster_error **error);

/* Returns the index of a call for which muster_finish would not block, or -1 after `wait_ms`.
 * The calls belong to one client. NULL items are skipped; with no others it returns -1 at once. */
int muster_wait_any(muster_pending *const *calls, size_t count, int wait_ms);

/* Waits for the reply and frees `pending`. Of a stream, it ends the input, drops unread chunks and
 * returns the result. */
cJSON *muster_finish(muster_pending *pending, muster_error **error);

/* Cancels the call unless it has finished, and frees it. Its transaction can no longer commit. */
void muster_cancel(muster_pending *pending);

/* Lets the call run, discards its answer, and frees it. A stream is cancelled instead. */
void muster_detach(muster_pending *pending);

/* Streams */

typedef enum muster_flow {
    MUSTER_OK,   /* a chunk was sent or received */
    MUSTER_WAIT, /* `wait_ms` passed first; nothing has changed */
    MUSTER_END,  /* no more chunks. A caller gets the result or the error from muster_finish */
    MUSTER_FAILED
} muster_flow;

/* Calls a service as a two-way stream, or returns NULL. One thread may send while one receives. */
muster_pending *muster_open_stream(muster_client *client, const char *service, const cJSON *body,
                                   const muster_options *options, muster_error **error);

/* Waits until the handler has sent a chunk or begun to read (MUSTER_OK), or the stream is over. */
muster_flow muster_await_open(muster_pending *stream, int wait_ms);

/* Sends a chunk of at most 64 KiB, once the handler reads and is not behind. MUSTER_END: the stream
 * is over. MUSTER_FAILED sets `*error`: this chunk cannot be sent, and the stream goes on. */
muster_flow muster_send(muster_pending *stream, const cJSON *chunk, int wait_ms,
                        muster_error **error);

/* Ends the handler's input. Its chunks keep coming. */
void muster_end_input(muster_pending *stream);

/* Sets `*chunk` to the handler's next chunk, or to NULL unless it returns MUSTER_OK. */
muster_flow muster_receive(muster_pending *stream, int wait_ms, cJSON **chunk);

/* In a handler: sets `*chunk` to the caller's next chunk. MUSTER_END: the caller ended its input,
 * or made a plain call. MUSTER_FAILED: the call has failed or was cancelled; return NULL. */
muster_flow muster_read(muster_call *call, int wait_ms, cJSON **chunk);

/* Beginning transactions
 *
 * Work joins a transaction through muster_options.tx. No thread is bound to one, so to suspend a
 * transaction, leave it out of the options. */

/* Begins a transaction that aborts after `timeout_ms` (0: 30,000), or returns NULL. With an
 * `idempotency_id` that has committed in the last 10 minutes, the error is ALREADY_COMMITTED. */
muster_tx *muster_begin(muster_client *client, int timeout_ms, const char *idempotency_id,
                        muster_error **error);

/* Returns NULL if it committed, TX_ABORTED (with details.reason) if it never will, and TX_UNKNOWN
 * if it may have, or a database has lost its branch. It aborts if one of its calls started and
 * failed, or is not finished. */
muster_error *muster_commit(muster_tx *tx);

/* `reason` may be NULL. After an error it still never commits: its timeout aborts it. */
muster_error *muster_abort(muster_tx *tx, const char *reason);

const char *muster_tx_id(const muster_tx *tx);

/* Makes muster_commit abort. */
void muster_tx_set_abort_only(muster_tx *tx, const char *reason);
bool muster_tx_is_abort_only(const muster_tx *tx);

/* Writes a key with the decision, or deletes it if `value` is NULL. */
muster_error *muster_tx_put(muster_tx *tx, const char *key, const cJSON *value);

/* Commits only if a comparison, {"key", "target", "operator", "operand"}, holds at the decision. */
muster_error *muster_tx_if(muster_tx *tx, const cJSON *comparison);

/* Makes the worker that began `tx` a participant of it, or takes up its branch again after
 * muster_tx_pause. Its hooks may then run inside muster_commit and muster_abort. */
muster_error *muster_tx_join(muster_tx *tx);

/* Stops the work in that branch for now, so that a timeout can roll it back. */
void muster_tx_pause(muster_tx *tx);

/* Like muster_branch_id, once the worker has joined; otherwise NULL. */
const char *muster_tx_branch_id(const muster_tx *tx);

/* Makes muster_enlist on `call` join and use `tx`. Pass NULL before `tx` ends. */
void muster_enlist_in(muster_call *call, muster_tx *tx);

/* Queues. Requests are retried across failovers, and take effect once. */

/* A job that this program holds, until muster_settle or muster_tx_done frees it. */
typedef struct muster_job muster_job;

typedef enum muster_settlement {
    MUSTER_JOB_DONE,
    MUSTER_JOB_FAIL,   /* counts an attempt */
    MUSTER_JOB_DEAD,   /* no further attempts */
    MUSTER_JOB_RELEASE /* back to the queue, counting nothing */
} muster_settlement;

/* Sends any request of the queue protocol, such as {"op": "create", "queue": "mail"}. */
cJSON *muster_queue_request(muster_client *client, const cJSON *request, muster_error **error);

/* Enqueues a job and returns {"id", "duplicate"}, or NULL. `job_options` is NULL or has "id",
 * "key", "priority", "ttlMs", "delayMs" or "at". In a transaction, that of options->tx or else of
 * options->parent, the commit stores the job, and the result is {}. */
cJSON *muster_enqueue(muster_client *client, const char *queue, const cJSON *body,
                      const cJSON *job_options, const muster_options *options,
                      muster_error **error);

/* Takes the next job. Returns NULL without an error if there is none within `wait_ms`. */
muster_job *muster_dequeue(muster_client *client, const char *queue, int wait_ms,
                           muster_error **error);

/* Takes the job with that id. Returns NULL without an error unless it could run now. */
muster_job *muster_dequeue_id(muster_client *client, const char *queue, const char *id,
                              muster_error **error);

/* The job's "id", "body", "attempt", and if it has them "key", "dedupId" and "traceparent". */
const cJSON *muster_job_message(const muster_job *job);

/* Whether the job was cancelled, ran past its run timeout, or may be with another consumer. */
bool muster_job_cancelled(const muster_job *job);

/* Ends the delivery and frees the job. `value` is NULL, the result for MUSTER_JOB_DONE, or a string
 * that describes the failure. After an error the job may be delivered again. */
muster_error *muster_settle(muster_job *job, muster_settlement how, const cJSON *value);

/* Like muster_settle, and takes the queue's next job in the same request. It sets `*job` to that
 * job, even after an error, or to NULL: it does not wait for one, so then call muster_dequeue. */
muster_error *muster_settle_and_take(muster_job **job, muster_settlement how, const cJSON *value);

/* Hands the job to a transaction of the same client: it is done if that commits, and otherwise the
 * attempt fails. `result` may be NULL. */
muster_error *muster_tx_done(muster_tx *tx, muster_job *job, const cJSON *result);

/* Like muster_tx_done, for the transaction that `call` is in. */
muster_error *muster_call_done(muster_call *call, muster_job *job, const cJSON *result);

/* Events */

typedef struct muster_subscription muster_subscription;

/* Borrows an event as muster_next_event returns it. */
typedef void (*muster_listener)(const cJSON *event, void *data);

/* Like muster_publish, from any client. Returns {"deliveries"}, and with `wait` also "jobs". The
 * event is not part of a transaction. */
cJSON *muster_post(muster_client *client, const char *topic, const cJSON *body, bool wait,
                   const muster_options *options, muster_error **error);

/* Queues an event and returns, so that a loop of events shares requests. Only muster_flush tells
 * whether a member has it: call that, or muster_close, before the program ends, and in a worker
 * before the handler returns. With 16 MiB queued, it waits for room. */
muster_error *muster_post_async(muster_client *client, const char *topic, const cJSON *body);

/* Returns NULL once a member has the earlier events of muster_post_async, and bound queues have
 * stored them. Otherwise it returns the first error since the last flush, whose details.lost counts
 * the events that have failed. */
muster_error *muster_flush(muster_client *client);

/* Like muster_post, and waits until the transactional subscribers have done their work in the
 * transaction of `options`. Others get the event at once. An error makes it abort-only, except
 * FORBIDDEN, BAD_REQUEST, TOO_LARGE and QUEUE_FULL. */
cJSON *muster_post_in(muster_client *client, const char *topic, const cJSON *body, bool wait,
                      const muster_options *options, muster_error **error);

/* Like muster_listen, for a transactional subscriber, which needs a `group`. */
muster_subscription *muster_listen_in(muster_client *client, const char *pattern, const char *group,
                                      muster_listener listener, void *data, muster_error **error);

/* The transaction of such a subscriber's event, or NULL. Only for calls and muster_enqueue. */
muster_tx *muster_event_tx(muster_client *client, const cJSON *event);

/* Frees that transaction, and tells its publisher whether it may commit. */
muster_error *muster_event_done(muster_tx *tx);

/* Subscribes, or returns NULL. Subscribers with the same `group`, which may be NULL, share the
 * events. The subscription moves to another member when its own is lost. */
muster_subscription *muster_subscribe(muster_client *client, const char *pattern, const char *group,
                                      muster_error **error);

/* Like muster_subscribe, with any request of the protocol, such as {"inbox": ID}. */
muster_subscription *muster_subscribe_with(muster_client *client, const cJSON *request,
                                           muster_error **error);

/* The subscription's pattern, or its inbox's topic. Valid until the next muster_next_event. */
const char *muster_subscribed(const muster_subscription *subscription);

/* Like muster_wait_any, but also returns -1 as soon as muster_next_event has work to do for one of
 * `subscriptions`. They belong to the client of the calls, and have no listener. */
int muster_wait_any_or_event(muster_pending *const *calls, size_t count,
                             muster_subscription *const *subscriptions, size_t subscription_count,
                             int wait_ms);

/* Returns {"topic", "body"}, or {"lost": N} in place of missed events, where -1 is an unknown
 * number. Returns NULL without an error after `wait_ms`. For one thread at a time. */
cJSON *muster_next_event(muster_subscription *subscription, int wait_ms, muster_error **error);

/* Like muster_subscribe, but a thread of the library passes each event to `listener`. */
muster_subscription *muster_listen(muster_client *client, const char *pattern, const char *group,
                                   muster_listener listener, void *data, muster_error **error);

/* Like muster_listen, and calls `service` with each event's body. Failures go to standard error.
 * Give the workers of a program one `group`, or each of them calls the service. */
muster_subscription *muster_subscribe_service(muster_client *client, const char *pattern,
                                              const char *group, const char *service,
                                              muster_error **error);

/* Ends and frees a subscription. It waits for a running listener, unless that is the caller, but
 * not for a call of a subscribed service. */
void muster_unsubscribe(muster_subscription *subscription);

/* Workers that change their services */

/* A field that is NULL or 0 is not used. */
typedef struct muster_server {
    const muster_service *services; /* offered if `muster serve` names them, or once advertised */
    size_t count;
    bool transactional; /* as muster_serve_transactional */
    const muster_hooks *hooks; /* `prepared` is read after `start` */
    /* Runs before the first call, within 10 s, and may use `client`. If it returns false, the
     * worker fails. It runs on a handler thread, the same as `stop` after the last call. */
    bool (*start)(muster_client *client, void *data);
    void (*stop)(muster_client *client, void *data);
    void *data;
    const char *const *capabilities; /* more protocol extensions for `ready`, ended by NULL */
    /* If positive, handlers run to their end, and the node gives each this long (at most an hour)
     * whatever its caller's deadline. Outside the caller's transaction, their own calls then do
     * not inherit that deadline, or cancellation. `stop` can make calls. */
    int finish_ms;
    /* The calling thread is the first handler thread, so signals can interrupt its handlers. */
    bool uses_calling_thread;
} muster_server;

/* Like muster_serve. */
int muster_run(const muster_server *server);

/* Names the state of a worker's hooks, if workers on other members share it and finish its branches
 * with "muster.recover-tx". Call it from `start`. `store` has at most 128 characters, and must
 * outlive the worker. */
void muster_set_store(muster_client *client, const char *store);

/* The number of threads that run handlers, or 0 unless `client` is a worker's own. */
size_t muster_concurrency(const muster_client *client);

/* Sets a worker's task, or with NULL ends it. A handler thread runs it after each call, so with a
 * concurrency of 1 it never overlaps a handler, nor a caller's branch with database work. */
void muster_set_task(muster_client *client, void (*task)(muster_client *client));
/* Has the next free handler thread run the task, and waits for that. Returns false once the task
 * has been ended, which `stop` or a failing `start` must do. Not for handler threads. */
bool muster_await_task(muster_client *client);

/* Makes muster_run return once the current calls are answered. The node starts another worker. */
void muster_stop(muster_client *client);

/* Makes this worker offer a service, or replaces its handler. `client` is the worker's own. */
muster_error *muster_advertise(muster_client *client, const muster_service *service);

/* Stops new calls of a service to this worker. The error is UNKNOWN_SERVICE if it has none such. */
muster_error *muster_withdraw(muster_client *client, const char *name);

#ifdef __cplusplus
}
#endif

#endif
