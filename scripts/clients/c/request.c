/* Outgoing calls, of clients and of workers. */
#include "direct.h"

#include <stdlib.h>
#include <string.h>

enum {
    ATTEMPT_MS = 2500, /* then a request that is safe to repeat goes to the next member */
    MIN_BACKOFF_MS = 20,
    MAX_BACKOFF_MS = 500,
};

typedef enum call_kind { SYNCHRONOUS, ASYNCHRONOUS, STREAM } call_kind;

/* Whether a call ends with the call whose handler makes it. */
static bool is_bound(const muster_options *options) {
    const muster_call *parent = options->parent;
    if (!parent || parent->worker->server.finish_ms <= 0) return parent != NULL;
    return *muster_string_at(parent->message, "tx") && !options->outside && !options->tx;
}

/* Returns 0 to leave the timeout to the node. */
static int64_t timeout_of(const muster_client *client, const muster_options *options,
                          bool is_stream) {
    int64_t timeout = options->timeout_ms > 0 ? options->timeout_ms : 0;
    /* The node shortens it to what the parent has left. */
    int64_t inherited =
        is_bound(options) ? muster_count_at(options->parent->message, "timeoutMs") : 0;
    if (inherited > 0) timeout = timeout > 0 ? muster_min(timeout, inherited) : inherited;
    if (is_stream) return timeout;
    if (timeout == 0 && options->parent && !is_bound(options)) return MAX_CALL_MS;
    if (timeout == 0) timeout = options->timeout_ms < 0 ? MAX_CALL_MS : client->timeout_ms;
    return muster_min(timeout, MAX_CALL_MS);
}

/* Leaves the message open for the fields that depend on the link. */
static muster_error *encode_call(muster_buffer *out, const muster_pending *pending,
                                 const char *service, const cJSON *body,
                                 const muster_options *options) {
    const cJSON *inherited =
        options->parent && !options->traceparent ? options->parent->message : NULL;
    const cJSON *unbound =
        options->parent && !pending->has_parent ? options->parent->message : NULL;
    const char *const strings[][2] = {
        {"service", service},
        {"node", options->node},
        {"key", options->key},
        {"inbox", options->inbox},
        {"trace", cJSON_GetStringValue(cJSON_GetObjectItem(unbound, "trace"))},
        {"traceparent", options->traceparent},
        {"traceparent", cJSON_GetStringValue(cJSON_GetObjectItem(inherited, "traceparent"))},
        {"tracestate", cJSON_GetStringValue(cJSON_GetObjectItem(inherited, "tracestate"))},
    };
    muster_error *error = NULL;
    muster_begin_message(out, "call", pending->id);
    for (size_t i = 0; i < sizeof strings / sizeof *strings; i++) {
        if (!strings[i][1]) continue;
        muster_begin_field(out, strings[i][0]);
        if ((error = muster_encode_string(out, strings[i][1]))) return error;
    }
    if (pending->has_parent) {
        muster_begin_field(out, "parent");
        muster_append_integer(out, pending->parent_id);
        if (options->outside && !options->tx) muster_append_text(out, ",\"tx\":null");
    }
    if (options->idempotent) muster_append_text(out, ",\"idempotent\":true");
    if (pending->is_stream) muster_append_text(out, ",\"stream\":true");
    if (pending->is_stream && options->idle_ms != 0) {
        muster_begin_field(out, "idleMs");
        muster_append_integer(out,
                              options->idle_ms < 0 ? 0 : muster_min(options->idle_ms, MAX_CALL_MS));
    }
    if (options->meta) {
        muster_begin_field(out, "meta");
        if ((error = muster_encode(out, options->meta, 2))) return error;
    }
    muster_begin_field(out, "body");
    return muster_encode(out, body, 2);
}

static bool is_not_dialing(const void *client) {
    return !((const muster_client *)client)->is_dialing;
}

/* Locked. Makes the current link one that takes a message now. */
static muster_error *acquire_link(muster_client *client, int64_t deadline) {
    muster_refresh(client); /* A link that has just ended must not get the call. */
    for (;;) {
        if (client->call_count >= MAX_CALLS) {
            return muster_retryable(
                muster_error_new("OVERLOADED", "%d calls are in flight", MAX_CALLS));
        }
        bool is_in_time = true;
        if (client->current && !client->current->is_retired) {
            if (muster_has_room(client)) return NULL;
            is_in_time = muster_await(client, muster_has_room, client, deadline);
        } else if (client->worker) {
            return muster_error_new("UNREACHABLE", "The node has stopped this worker");
        } else if (client->is_dialing) {
            is_in_time = muster_await(client, is_not_dialing, client, deadline);
        } else {
            muster_error *error = client->dial(client, deadline);
            if (error) return error;
        }
        if (!is_in_time) return muster_retryable(muster_error_new("TIMEOUT", "The call timed out"));
    }
}

/* Locked. */
static muster_error *send_call(muster_pending *pending, muster_buffer *message, const char *token,
                               const muster_options *options, call_kind kind) {
    muster_client *client = pending->client;
    int64_t timeout = timeout_of(client, options, kind == STREAM), now = muster_now();
    int64_t deadline = timeout > 0 ? now + timeout : NEVER;
    muster_error *error = acquire_link(client, timeout > 0 ? deadline : now + STATE_MS);
    if (pending->has_parent && options->parent->is_cancelled) {
        muster_error_free(error);
        return muster_error_new("CANCELLED", "The call was cancelled");
    }
    if (error) return error;
    muster_link *link = client->current;
    if (token) {
        muster_begin_field(message, "tx");
        if ((error = muster_encode_string(message, token))) return error;
    }
    now = muster_now();
    if (timeout > 0) {
        muster_begin_field(message, "timeoutMs");
        muster_append_integer(message, deadline > now ? deadline - now : 1);
    }
    muster_append_text(message, "}");
    if ((error = muster_check_size(message))) return error;

    /* A worker's node always answers, and cannot fall silent alone. */
    pending->deadline = client->worker || timeout == 0 ? NEVER : deadline + 1;
    if (!client->worker && link->silent_since == 0) link->silent_since = now;
    pending->link = link;
    pending->link_serial = link->serial;
    /* More calls tend to follow while answers wait to be taken, or others are in flight. */
    bool may_defer = kind == ASYNCHRONOUS && (client->unclaimed_count > 0 || link->in_flight > 0);
    if (kind == ASYNCHRONOUS || cJSON_GetObjectItemCaseSensitive(options->meta, "handoff"))
        client->unawaited++;
    /* The node must know the parent, and that this worker is not free to serve the call. */
    if (client->worker) muster_move_calls(client->worker);
    muster_add_pending(pending);
    muster_link_queue(link, message->data, message->end);
    muster_transmit(client, link, may_defer);
    return NULL;
}

static muster_pending *new_pending(muster_client *client) {
    muster_pending *pending = muster_allocated(malloc(sizeof *pending));
    *pending = (muster_pending){.client = client, .id = ++client->last_id, .deadline = NEVER};
    pending->window.report_at = CHUNK_BYTES;
    return pending;
}

static muster_error *check_arguments(const muster_client *client, const char *service,
                                     const muster_options *options) {
    if (!service) return muster_missing("service name");
    if ((options->parent && muster_client_of(options->parent) != client) ||
        (options->tx && muster_tx_client(options->tx) != client)) {
        return muster_error_new("BAD_REQUEST", "The parent or transaction is another client's");
    }
    return NULL;
}

static muster_pending *start(muster_client *client, const char *service, const cJSON *body,
                             const muster_options *options, call_kind kind, muster_error **out) {
    static const muster_options defaults;
    if (!options) options = &defaults;
    muster_error *error = muster_check_client(client);
    if (!error) error = check_arguments(client, service, options);
    if (error) return muster_report(out, muster_unstarted(error));
    muster_pending *pending = new_pending(client);
    pending->is_stream = kind == STREAM;
    pending->has_parent = is_bound(options);
    pending->parent_id = options->parent ? options->parent->id : 0;
    pending->tx = options->tx;
    muster_buffer message = {0};
    error = encode_call(&message, pending, service, body, options);
    pthread_mutex_lock(&client->mutex);
    const char *token = pending->tx ? muster_tx_enter(pending->tx) : NULL;
    if (!error) error = send_call(pending, &message, token, options, kind);
    if (error && pending->tx) muster_tx_leave(pending->tx, error);
    pthread_mutex_unlock(&client->mutex);
    free(message.data);
    muster_report(out, error ? muster_unstarted(error) : NULL);
    if (!error) return pending;
    muster_free_pending(pending);
    return NULL;
}

muster_pending *muster_start(muster_client *client, const char *service, const cJSON *body,
                             const muster_options *options, muster_error **error) {
    return start(client, service, body, options, ASYNCHRONOUS, error);
}

muster_pending *muster_open_stream(muster_client *client, const char *service, const cJSON *body,
                                   const muster_options *options, muster_error **error) {
    return start(client, service, body, options, STREAM, error);
}

static bool is_done(const void *pending) { return !((const muster_pending *)pending)->link; }

/* Locked. The program has no further use for the call. */
static void claim(muster_pending *pending, const muster_error *error) {
    if (is_done(pending) && pending->client->unclaimed_count > 0)
        pending->client->unclaimed_count--;
    if (pending->tx) muster_tx_leave(pending->tx, error);
    pending->tx = NULL;
}

static cJSON *finish(muster_pending *pending, bool *is_lossy, muster_error **error) {
    pthread_mutex_lock(&pending->client->mutex);
    muster_await(pending->client, is_done, pending, NEVER);
    if (is_lossy) {
        *is_lossy = pending->is_lossy;
    } else if (pending->is_lossy && !pending->error) {
        pending->error = muster_lossy_error("BAD_MESSAGE");
    }
    claim(pending, pending->error);
    pthread_mutex_unlock(&pending->client->mutex);
    cJSON *reply = pending->error ? NULL : pending->reply;
    if (reply) pending->reply = NULL;
    muster_report(error, pending->error);
    pending->error = NULL;
    muster_free_pending(pending);
    return reply;
}

cJSON *muster_finish(muster_pending *pending, muster_error **error) {
    if (!pending) return muster_report(error, muster_missing("call"));
    if (pending->is_stream) {
        muster_end_input(pending);
        cJSON *chunk;
        while (muster_receive(pending, MUSTER_FOREVER, &chunk) == MUSTER_OK) cJSON_Delete(chunk);
    }
    return finish(pending, NULL, error);
}

cJSON *muster_request_by_node(muster_client *client, const char *service, const cJSON *body,
                              const muster_options *options, muster_error **error) {
    muster_pending *pending = start(client, service, body, options, SYNCHRONOUS, error);
    return pending ? finish(pending, NULL, error) : NULL;
}

int muster_timeout_of(const muster_client *client, const muster_options *options) {
    return (int)timeout_of(client, options, false);
}

typedef struct call_set {
    muster_pending *const *calls;
    size_t count;
} call_set;

static int first_done(const call_set *set) {
    for (size_t i = 0; i < set->count; i++) {
        if (set->calls[i] && is_done(set->calls[i])) return (int)i;
    }
    return -1;
}

static bool has_done(const void *set) { return first_done(set) >= 0; }

int muster_wait_any(muster_pending *const *calls, size_t count, int wait_ms) {
    muster_client *client = NULL;
    for (size_t i = 0; i < count && !client; i++) client = calls[i] ? calls[i]->client : NULL;
    if (!client) return -1;
    call_set set = {calls, count};
    pthread_mutex_lock(&client->mutex);
    muster_await(client, has_done, &set, muster_deadline(wait_ms));
    int index = first_done(&set);
    pthread_mutex_unlock(&client->mutex);
    return index;
}

static void abandon(muster_pending *pending, bool cancels) {
    if (!pending) return;
    muster_client *client = pending->client;
    pthread_mutex_lock(&client->mutex);
    muster_error *unread =
        pending->tx ? muster_error_new("CANCELLED", "Its reply was not read") : NULL;
    if (cancels && !is_done(pending)) {
        muster_give_up(pending, muster_error_new("CANCELLED", "The call was cancelled"));
    }
    claim(pending, unread);
    muster_error_free(unread);
    if (is_done(pending)) {
        muster_free_pending(pending);
    } else {
        pending->is_detached = true;
        client->detached_count++;
    }
    pthread_mutex_unlock(&client->mutex);
}

void muster_cancel(muster_pending *pending) { abandon(pending, true); }

void muster_detach(muster_pending *pending) { abandon(pending, pending && pending->is_stream); }

cJSON *muster_invoke(muster_call *call, const char *service, const cJSON *body, int timeout_ms,
                     muster_error **error) {
    muster_options options = {.timeout_ms = timeout_ms, .parent = call};
    return muster_request_by_node(muster_client_of(call), service, body, &options, error);
}

cJSON *muster_invoke_outside(muster_call *call, const char *service, const cJSON *body,
                             int timeout_ms, muster_error **error) {
    muster_options options = {.timeout_ms = timeout_ms, .parent = call, .outside = true};
    return muster_request_by_node(muster_client_of(call), service, body, &options, error);
}

muster_error *muster_ask_node(muster_client *client, const char *type, const char *service) {
    muster_pending *pending = new_pending(client);
    muster_buffer message = {0};
    muster_begin_message(&message, type, pending->id);
    muster_append_text(&message, ",\"services\":[");
    muster_error *error = muster_encode_string(&message, service);
    muster_append_text(&message, "]}");
    pthread_mutex_lock(&client->mutex);
    if (!error) error = muster_check_size(&message);
    if (!error) error = acquire_link(client, NEVER);
    if (!error) {
        pending->link = client->current;
        muster_add_pending(pending);
        muster_link_queue(pending->link, message.data, message.end);
        muster_transmit(client, pending->link, false);
    }
    pthread_mutex_unlock(&client->mutex);
    free(message.data);
    if (error) {
        muster_free_pending(pending);
    } else {
        cJSON_Delete(finish(pending, NULL, &error));
    }
    return error;
}

/* Locked. Requests share a link, so one with little time must not retire it. The time that they
 * wait in vain adds up until the member answers, and overlapping waits count once. */
static bool is_stalled_after(muster_link *link, int64_t sent_at, int whole_ms) {
    const double whole_attempt = 0.9; /* connecting and rounding take the rest */
    int64_t now = muster_now();
    int64_t since = sent_at > link->stalled_until ? sent_at : link->stalled_until;
    link->stalled += (double)(now - since) / whole_ms;
    link->stalled_until = now;
    return link->stalled >= whole_attempt || (double)(now - sent_at) >= whole_attempt * whole_ms;
}

static cJSON *attempt(muster_client *client, const muster_retry *retry, cJSON *body,
                      int64_t deadline, muster_error **error) {
    int wait_ms = retry->wait_until ? muster_ms_until(retry->wait_until) : 0;
    if (retry->wait_until) {
        cJSON_DeleteItemFromObjectCaseSensitive(body, "waitMs");
        muster_put(body, "waitMs", cJSON_CreateNumber(wait_ms));
    }
    muster_options options = {.traceparent = retry->traceparent};
    options.timeout_ms = (int)muster_min(ATTEMPT_MS + wait_ms, muster_ms_until(deadline) + 1);
    int64_t ends_at = muster_now() + options.timeout_ms;
    muster_pending *pending = start(client, retry->service, body, &options, SYNCHRONOUS, error);
    if (!pending) return NULL;
    int64_t serial = pending->link_serial, sent_at = muster_now();
    if (retry->serves_branches) client->worker->await_deciding(pending);
    cJSON *reply = finish(pending, retry->is_lossy, error);
    if (client->worker || (!reply && !(*error)->retryable)) return reply;
    pthread_mutex_lock(&client->mutex);
    muster_link *link = client->current;
    if (link && link->serial == serial) {
        if (reply) {
            link->stalled = 0;
            link->stalled_until = muster_now();
        } else if (strcmp((*error)->code, "TIMEOUT") != 0 ||
                   muster_now() + MIN_BACKOFF_MS < ends_at ||
                   is_stalled_after(link, sent_at, ATTEMPT_MS + wait_ms)) {
            link->is_retired = true; /* The member may be cut off from the majority. */
        }
    }
    pthread_mutex_unlock(&client->mutex);
    return reply;
}

cJSON *muster_ask(muster_client *client, muster_retry retry, cJSON *body, muster_error **out) {
    int64_t deadline = muster_deadline(retry.timeout_ms);
    bool is_in_doubt = false;
    muster_error *error;
    cJSON *reply;
    for (int backoff = MIN_BACKOFF_MS; !(reply = attempt(client, &retry, body, deadline, &error));
         backoff = (int)muster_min(2 * backoff, MAX_BACKOFF_MS)) {
        is_in_doubt = is_in_doubt || muster_in_doubt(error);
        if (!error->retryable || muster_now() + backoff >= deadline) break;
        muster_error_free(error);
        nanosleep(&(struct timespec){0, backoff * 1000000L}, NULL);
    }
    cJSON_Delete(body);
    muster_report(out, error && is_in_doubt ? muster_doubtful(error) : error);
    return reply;
}
