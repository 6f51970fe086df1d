/* Shared by the library's files, which include it first. Not installed.
 *
 * One mutex guards a client with its links, calls and transactions, and in a worker also the calls
 * that it serves. A function whose comment says "Locked" needs that mutex. */
#ifndef MUSTER_INTERNAL_H
#define MUSTER_INTERNAL_H

#ifndef _POSIX_C_SOURCE
#define _POSIX_C_SOURCE 200809L
#endif

#include "frames.h"

#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <string.h>
#include <time.h>

/* The protocol fixes these. */
enum {
    MESSAGE_BYTES = 1048576,
    CHUNK_BYTES = 65536,
    MIN_CHUNK_BYTES = 64,
    WINDOW_BYTES = 262144,
    CALL_MS = 5000,
    MAX_CALL_MS = 3600000, /* only a stream may take longer */
    MAX_CALLS = 16384,     /* in flight */
};

enum {
    UNSENT_BYTES = 4194304, /* senders wait above this: a few of the largest messages */
    MAX_LINKS = 16,         /* the current one, and retired ones that still have calls */
    CALL_BUCKETS = 1024,    /* ids are consecutive, so chains stay short */
    STATE_MS = 10000,       /* for a retried request: outlasts a hung member and an election */
    SECRET_BYTES = 52,      /* a token's id and secret */
    PIN_BYTES = 64,
    CLUSTER_VERSION = 9,    /* that of this release: 0.9.x is 9 */
    REASON_BYTES = 500,     /* what the cluster keeps of the reason for an abort */
    CREDIT_STEP_BYTES = 65536,
};

/* Times are milliseconds of the monotonic clock. */
#define NEVER INT64_MAX

/* The bytes from `start` to `end`. One more byte is always allocated, for a terminator. */
typedef struct muster_buffer {
    char *data;
    size_t start, end, capacity;
} muster_buffer;

/* A TLS session that does no I/O. Reached through pointers, so that workers do not link it. */
typedef struct muster_tls muster_tls;
struct muster_tls {
    /* Encrypts `length` bytes into `wire`. */
    bool (*encrypt)(muster_tls *tls, const char *bytes, size_t length, muster_buffer *wire);
    /* Decrypts into `plain`, and continues the handshake through `wire`. */
    bool (*decrypt)(muster_tls *tls, const char *bytes, size_t length, muster_buffer *plain,
                    muster_buffer *wire);
    void (*destroy)(muster_tls *tls);
    bool is_verified;
    muster_error *failure; /* why a function returned false, or NULL */
};

/* A connection to a member, or a worker's standard input and output. */
typedef struct muster_link {
    int input, output;
    bool is_lines, has_batches;
    muster_tls *tls; /* or NULL */
    cJSON *greeting; /* the node's welcome or hello */
    muster_buffer received, batch, unsent;
    size_t scanned; /* bytes of `received` that hold no newline */
    int batched;    /* messages in `batch` */

    int64_t serial;
    size_t in_flight;
    bool is_retired;      /* new calls go elsewhere */
    bool is_closed;       /* no answer can arrive */
    bool is_garbled;      /* it was closed for input that is not a message */
    bool was_heard;       /* since the last check */
    int64_t silent_since; /* the first request since the last message, or 0 */
    double stalled;       /* attempts' worth of time waited in vain since the last reply */
    int64_t stalled_until;
    int64_t ping_at;
    int pings, most_pings;
    size_t unanswered_bytes;
} muster_link;

typedef struct muster_chunk {
    struct muster_chunk *next;
    cJSON *body;
    int64_t bytes;
    bool is_lossy; /* see muster_decode */
} muster_chunk;

/* One end of a stream. The counters are bytes of chunks. */
typedef struct muster_window {
    muster_chunk *first, *last;
    int64_t received, consumed, report_at;
    int64_t sent, send_limit;
    bool is_input_ended;
} muster_window;

struct muster_pending {
    muster_pending *next; /* in its bucket */
    muster_client *client;
    muster_link *link; /* NULL once it is done */
    muster_tx *tx;
    int64_t id, parent_id, link_serial, deadline;
    bool has_parent, is_stream, is_detached, is_lossy;
    cJSON *reply;
    muster_error *error;
    muster_window window;
};

/* Something that lives until it is ended or its client is closed. */
typedef struct muster_attachment {
    struct muster_attachment *next;
    void (*end)(struct muster_attachment *attachment); /* must remove it from the list */
} muster_attachment;

typedef struct muster_waiter muster_waiter;
typedef struct muster_worker muster_worker;
typedef struct muster_connector muster_connector;
typedef struct muster_consumers muster_consumers;
typedef struct muster_publisher muster_publisher;
typedef struct muster_route muster_route;
typedef struct muster_tickets muster_tickets;

struct muster_client {
    muster_worker *worker;       /* NULL for a standalone client */
    muster_connector *connector; /* NULL for a worker */
    /* Locked, and unlocks meanwhile. Adds a link and makes it the current one. */
    muster_error *(*dial)(muster_client *client, int64_t deadline);
    /* Locked. Takes a message that is not about one of the client's calls. */
    void (*receive)(muster_client *client, cJSON *message, bool is_lossy);
    int timeout_ms;
    int wake_fd;
    unsigned generation; /* how many forks had led to the process that made it */
    _Atomic int64_t last_id;
    _Atomic int64_t unawaited; /* counts its asynchronous and handed-off calls */

    pthread_mutex_t mutex; /* guards the fields below */
    muster_link *links[MAX_LINKS], *current;
    size_t link_count;
    muster_pending *calls[CALL_BUCKETS];
    size_t call_count, detached_count;
    size_t unclaimed_count; /* answers that have arrived since the last poll, and are not taken */
    int64_t next_expiry;    /* no call's deadline is earlier */
    muster_waiter *waiters;
    bool is_polling, is_dialing, is_closing;
    int64_t polled_at, polling_until;
    pthread_cond_t tick;   /* wakes the background thread */
    int64_t hurried_until; /* until then, that thread runs every millisecond */
    muster_attachment *attachments;
    muster_route *routes; /* or NULL */
    void (*free_routes)(muster_route *routes);
    muster_consumers *consumers;
    muster_publisher *publisher; /* or NULL */
    cJSON *ended_transactions; /* ids for the next begin to acknowledge, or NULL */
};

typedef struct muster_observer {
    struct muster_observer *next;
    void (*ended)(void *data, bool is_committed);
    void *data;
} muster_observer;

/* What the worker holds of one transaction. */
typedef struct muster_branch muster_branch;

struct muster_tx {
    muster_client *client;
    cJSON *begun;        /* the reply to `begin`, or an event with "tx" and "receipt" */
    cJSON *joined;       /* the node's reply to muster_tx_join, or NULL */
    muster_branch *held; /* that branch, unless it is paused */
    /* The client's mutex guards these. */
    size_t users; /* the program until it ends the transaction, and each unfinished call */
    char *objection;
    cJSON *effects;
    size_t effect_bytes;
    muster_observer *observers;
};

struct muster_worker {
    muster_client client;
    muster_server server;
    const char *store;            /* see muster_set_store */
    muster_handler frame_handler; /* see muster_run_with_frames */
    /* Waits for a reply, and meanwhile serves the node's requests about branches. */
    void (*await_deciding)(muster_pending *pending);

    pthread_cond_t call_arrived, call_finished;
    muster_service *services; /* sorted by name, which each owns */
    size_t service_count;
    muster_call *calls; /* waiting and running, oldest first */
    muster_branch *branches;
    muster_tickets *tickets; /* or NULL */
    bool has_advertised, has_failed, is_starting, is_ready, is_exiting, is_stopping;
    void (*task)(muster_client *client);
    bool is_in_task, is_task_owed; /* It is owed to a call that has ended while it ran. */
    enum { TASK_IDLE, TASK_DUE, TASK_RUNNING } task_state; /* of muster_await_task */
    bool wants_drain; /* muster_stop has asked the node for it */
};

struct muster_call {
    muster_call *next;
    muster_worker *worker;
    int64_t id;
    cJSON *message;
    muster_frame *frame;    /* or NULL */
    muster_handler handler; /* or NULL */
    void *data;
    muster_branch *branch; /* or NULL */
    muster_tx *own;        /* see muster_enlist_in */
    muster_error *error;
    muster_window window;
    cJSON *collected; /* the chunks for a plain call */
    char *forward;    /* the service that takes the call over */
    cJSON *forward_meta;
    bool is_lossy, is_running, is_cancelled, is_direct;
    bool is_answered; /* directly */
};

/* error.c */

muster_error *muster_error_from(const cJSON *message);
muster_error *muster_missing(const char *what);
muster_error *muster_error_copy(const muster_error *error);
/* Whether a request had no effect because of what it contains. */
bool muster_is_invalid(const muster_error *error);
/* These change and return their error. `name` is a string literal. */
muster_error *muster_retryable(muster_error *error);
muster_error *muster_unstarted(muster_error *error);
muster_error *muster_doubtful(muster_error *error);
muster_error *muster_detailed(muster_error *error, const char *name, const char *value);
/* Stores an error or NULL in `*out`, or frees it if `out` is NULL. Returns NULL. */
void *muster_report(muster_error **out, muster_error *error);

/* buffer.c */

/* Aborts if an allocation failed; the node then starts another worker. */
void *muster_allocated(void *pointer);
static inline size_t muster_length(const muster_buffer *buffer) {
    return buffer->end - buffer->start;
}
/* Returns room for `length` bytes at the end. */
char *muster_reserve(muster_buffer *buffer, size_t length);
static inline void muster_append(muster_buffer *buffer, const void *bytes, size_t length) {
    if (buffer->end + length >= buffer->capacity) muster_reserve(buffer, length);
    memcpy(buffer->data + buffer->end, bytes, length);
    buffer->end += length;
}
static inline void muster_append_text(muster_buffer *buffer, const char *text) {
    muster_append(buffer, text, strlen(text));
}
void muster_append_integer(muster_buffer *buffer, int64_t value);
void muster_consume(muster_buffer *buffer, size_t length);
/* The content as a string, which the buffer still owns. */
char *muster_terminated(muster_buffer *buffer);

/* codec.c */

/* Parses text, which it may change. `is_lossy` tells that a string did not fit a C string. */
cJSON *muster_decode(char *line, bool *is_lossy);
muster_error *muster_lossy_error(const char *code);
/* Returns an error if the value would not arrive unchanged. A message has the depth 1. */
muster_error *muster_encode(muster_buffer *out, const cJSON *value, int depth);
/* A value that muster_encode writes as it is: a copy of what that has written before. */
cJSON *muster_encoded(const char *text);
/* Whether muster_encode would take a value that was parsed. */
bool muster_is_sendable(const cJSON *value, int depth);
muster_error *muster_encode_string(muster_buffer *out, const char *text);
/* These write `{"type":TYPE,"id":ID` and `,"NAME":`. */
void muster_begin_message(muster_buffer *out, const char *type, int64_t id);
void muster_begin_field(muster_buffer *out, const char *name);
muster_error *muster_check_size(const muster_buffer *message);
/* A sendable string of the first `most` bytes of any text. */
cJSON *muster_readable(const char *text, size_t most);

/* json.c */

/* Adds a value, which the object then owns, under a string literal. */
void muster_put(cJSON *object, const char *name, cJSON *value);
/* Adds nothing for NULL. */
void muster_put_string(cJSON *object, const char *name, const char *value);
cJSON *muster_new_object(void);
cJSON *muster_object_with(const char *name, const char *value);
/* An array that owns `item`, or an empty one for NULL. */
cJSON *muster_array_of(cJSON *item);
/* NULL becomes null. */
cJSON *muster_copy(const cJSON *value);
/* Like muster_copy, but shares the content with `value`, which must outlive it. */
cJSON *muster_borrow(const cJSON *value);
/* These return "" and 0 for a missing field. */
const char *muster_string_at(const cJSON *object, const char *name);
double muster_number_at(const cJSON *object, const char *name);
int64_t muster_count_at(const cJSON *object, const char *name);
bool muster_field_is(const cJSON *object, const char *name, const char *value);
bool muster_has_string(const cJSON *array, const char *wanted);

/* link.c. These never block; a failure sets `is_closed`. */

muster_link *muster_link_new(int input, int output, bool is_lines);
void muster_link_free(muster_link *link);
void muster_link_queue(muster_link *link, const char *message, size_t length);
/* Queues `{"type":TYPE,"id":ID}`, with "bytes" unless that is negative. */
void muster_link_signal(muster_link *link, const char *type, int64_t id, int64_t bytes);
void muster_link_flush(muster_link *link);
/* Reads once. The input must be readable. */
void muster_link_read(muster_link *link);
/* Passes each complete message to `take`, which owns it. */
void muster_link_parse(muster_link *link,
                       void (*take)(void *context, muster_link *, cJSON *, bool is_lossy),
                       void *context);
/* Returns PROTOCOL_MISMATCH for a node that is more than one release behind, and otherwise NULL. */
muster_error *muster_check_version(const muster_link *link);

/* client.c. All but the first four are locked. */

bool muster_client_init(muster_client *client);
/* Returns an error for NULL, and for a client that this process has inherited through fork. */
muster_error *muster_check_client(const muster_client *client);
/* Ends the attachments. */
void muster_client_end_attachments(muster_client *client);
/* No other thread may use the client any more. Not locked. */
void muster_client_destroy(muster_client *client);
/* Adds one that ends after those that the client has now, and after all subscriptions. */
void muster_attach_last(muster_client *client, muster_attachment *attachment);
void muster_remove_attachment(muster_client *client, muster_attachment *attachment);
/* Sends and receives once. Nobody else may be polling. */
void muster_poll(muster_client *client, int64_t deadline);
/* Polls without blocking, unless another thread polls or did so just now. */
void muster_refresh(muster_client *client);
/* Waits until a condition holds, and returns whether it does. */
bool muster_await(muster_client *client, bool (*holds)(const void *), const void *argument,
                  int64_t deadline);
/* Wakes the threads whose condition holds now. */
void muster_notify(muster_client *client);
void muster_interrupt_poll(muster_client *client);
/* Writes what is queued, now or, if `may_defer`, together with what follows soon. */
void muster_transmit(muster_client *client, muster_link *link, bool may_defer);
/* Removes the first chunk, if any, and sends credit through `link` unless that is NULL. */
cJSON *muster_window_take(muster_window *window, muster_client *client, muster_link *link,
                          const char *credit_type, int64_t id, bool *is_lossy);
/* Whether a client's current link takes more messages, or never will. */
bool muster_has_room(const void *client);
void muster_add_pending(muster_pending *pending);
/* Ends a call that is in flight with its reply or `error`, and frees it if it is detached. */
void muster_complete(muster_pending *pending, muster_error *error);
/* Tells the node to cancel a call that is in flight, and ends it with `error`. */
void muster_give_up(muster_pending *pending, muster_error *error);
void muster_cancel_children(muster_client *client, int64_t parent_id);
void muster_free_pending(muster_pending *pending);
/* Fails its calls. The next poll frees it. */
void muster_close_link(muster_client *client, muster_link *link);

/* request.c */

/* Sends a worker's request about one service. The node answers it like a call. */
muster_error *muster_ask_node(muster_client *client, const char *type, const char *service);

/* A request that is safe to repeat. */
typedef struct muster_retry {
    const char *service, *traceparent;
    int timeout_ms;
    int64_t wait_until; /* if not 0, each attempt has the time until then as "waitMs" */
    bool *is_lossy;     /* if not NULL, a lossy reply is returned and flagged */
    bool serves_branches; /* the reply depends on this worker, which may have no other thread */
} muster_retry;

/* Sends and frees `body`, through other members if needed, until one answers or time is up. */
cJSON *muster_ask(muster_client *client, muster_retry retry, cJSON *body, muster_error **error);

/* window.c. The first two are locked. */

/* Takes a `chunk`, `input`, `end` or credit message. Returns false if it overruns the window. */
bool muster_window_put(muster_window *window, cJSON *message, bool is_lossy);
void muster_window_clear(muster_window *window);
/* Encodes a whole message, and sets `*bytes` to the size of its body. */
muster_error *muster_encode_chunk(muster_buffer *out, const char *type, int64_t id,
                                  const cJSON *chunk, int64_t *bytes);
static inline int64_t muster_cost(int64_t bytes) {
    return bytes < MIN_CHUNK_BYTES ? MIN_CHUNK_BYTES : bytes;
}

/* open_stream.c */

/* Locked. Whether muster_receive would not block. */
bool muster_can_receive(const void *stream);

/* tx_state.c */

/* Locked. Makes the transaction abort. The first reason counts. */
void muster_tx_object(muster_tx *tx, const char *reason);
/* Locked. Counts a call as running, and returns the token to send with it. */
const char *muster_tx_enter(muster_tx *tx);
/* Locked. Counts a call as finished. */
void muster_tx_leave(muster_tx *tx, const muster_error *error);
muster_client *muster_tx_client(const muster_tx *tx);
/* The token of the transaction that work with these options is in, or NULL. */
const char *muster_token_of(const muster_options *options);
/* Takes an effect for the commit. One that cannot be sent makes the transaction abort. */
muster_error *muster_tx_add(muster_tx *tx, const char *kind, cJSON *effect);
/* Calls `ended` once the transaction is over; `is_committed` if it certainly committed. */
void muster_tx_on_end(muster_tx *tx, void (*ended)(void *data, bool is_committed), void *data);

/* publisher.c */

/* Waits until the earlier events of muster_post_async are answered. */
muster_error *muster_await_posted(muster_client *client, const muster_options *options);

/* config.c */

typedef struct muster_address {
    char host[256], port[6];
} muster_address;

typedef struct muster_settings {
    muster_address *addresses; /* the caller frees them */
    size_t address_count;
    char pin[PIN_BYTES + 1], secret[SECRET_BYTES + 1]; /* empty in a plain cluster */
    int timeout_ms;
} muster_settings;

muster_error *muster_resolve(const muster_config *config, muster_settings *settings);
bool muster_parse_address(const char *text, muster_address *address);
/* The milliseconds of a duration such as "1m30s", at most an hour, or 0 if it is invalid. */
int muster_parse_duration(const char *text);

/* tls.c */

/* Loads OpenSSL, and checks `authority` unless that is NULL. */
muster_error *muster_tls_check(const char *authority);
/* Starts a session, which borrows its arguments. Its first `decrypt`, of nothing, says hello. */
muster_tls *muster_tls_new(const muster_settings *settings, const char *authority);

/* answer.c */

/* Runs the handler and sends its answer. */
void muster_answer(muster_call *call);

/* call.c */

/* Sends and frees a worker's message, unless it would not arrive unchanged. */
muster_error *muster_write(muster_worker *worker, cJSON *message);

/* services.c */

void muster_add_services(muster_worker *worker);
void muster_free_services(muster_worker *worker);
/* Locked. Returns NULL for an unknown name. */
muster_service *muster_find_service(const muster_worker *worker, const char *name);
/* Locked. The "services" of `ready`. */
cJSON *muster_ready_services(const muster_worker *worker);

/* participant.c */

/* Locked. Sets the call's branch. It must see calls in order of arrival, or an abort could overtake
 * the call before it. */
void muster_enter_branch(muster_call *call);
/* Runs a handler, or a request of the node, and leaves the branch. */
cJSON *muster_run_in_branch(muster_call *call, cJSON *(*run_handler)(muster_call *));
/* Like muster_tx_on_end, for the branch of a call. */
void muster_branch_on_end(muster_call *call, void (*ended)(void *data, bool is_committed),
                          void *data);
/* Locked. Whether a caller's transaction has unfinished database work here. */
bool muster_holds_callers_locks(const muster_worker *worker);
/* Ends the worker's own branch if the node has not done so yet. Without a known outcome, one that
 * has voted stays prepared. */
void muster_end_own_branch(muster_tx *tx, bool is_known, bool is_committed);
/* After the last call: aborts work that has not voted, and leaves the rest prepared. */
void muster_end_branches(muster_worker *worker);

/* stream.c */

/* Takes what the handler returned, and returns the body of the reply. */
cJSON *muster_final_body(muster_call *call, cJSON *body);

/* clock.c */

int64_t muster_now(void);
/* The time after `wait_ms`, or NEVER if that is negative. */
int64_t muster_deadline(int wait_ms);
static inline int64_t muster_min(int64_t a, int64_t b) { return a < b ? a : b; }
/* The timeout for poll(2). */
int muster_ms_until(int64_t deadline);
void muster_condition_init(pthread_cond_t *condition);
/* Waits once, on a condition from muster_condition_init. Returns false after the deadline. */
bool muster_wait_until(pthread_cond_t *condition, pthread_mutex_t *mutex, int64_t deadline);
/* Starts a thread that handles no signals. */
muster_error *muster_spawn(pthread_t *thread, void *(*run)(void *), void *argument);

#endif
