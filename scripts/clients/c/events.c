/* Publishing and subscribing. */
#include "internal.h"

#include <stdlib.h>
#include <string.h>

enum { RESUBSCRIBE_MS = 500 }; /* between attempts while no member answers */

struct muster_subscription {
    muster_attachment attachment;
    muster_client *client;
    cJSON *request;
    muster_pending *stream; /* NULL between members */
    bool is_confirmed;
    cJSON *confirmation; /* the latest */
    int64_t reopen_at;
    cJSON *events; /* received, and not yet returned */
    /* The client's mutex guards these. */
    bool is_ending;
    bool is_abandoned, has_finished; /* with both, the next muster_subscribe frees it */

    muster_listener listener; /* NULL if it has no thread */
    void *data;
    char *service;
    pthread_t thread;
};

static cJSON *post(muster_client *client, const char *topic, const cJSON *body, bool wait,
                   const char *token, const muster_options *given, muster_error **error) {
    if (!topic) return muster_report(error, muster_missing("topic"));
    muster_options options = {.outside = true};
    if (given) {
        options.timeout_ms = given->timeout_ms;
        options.parent = given->parent;
        options.traceparent = given->traceparent;
    }
    muster_error *delay = muster_await_posted(client, &options); /* It must not overtake those. */
    if (delay) return muster_report(error, delay);
    cJSON *event = muster_object_with("topic", topic), *request = muster_new_object();
    muster_put(event, "body", muster_borrow(body));
    muster_put(request, "events", muster_array_of(event));
    muster_put(request, "wait", cJSON_CreateBool(wait));
    muster_put_string(request, "tx", token);
    cJSON *reply = muster_request(client, "muster.publish", request, &options, error);
    cJSON_Delete(request);
    return reply;
}

cJSON *muster_post(muster_client *client, const char *topic, const cJSON *body, bool wait,
                   const muster_options *options, muster_error **error) {
    return post(client, topic, body, wait, NULL, options, error);
}

/* Whether no transactional subscriber can have got the event. */
static bool is_refusal(const muster_error *error) {
    static const char *const codes[] = {"FORBIDDEN", "BAD_REQUEST", "TOO_LARGE", "QUEUE_FULL"};
    for (size_t i = 0; i < sizeof codes / sizeof *codes; i++) {
        if (strcmp(error->code, codes[i]) == 0) return true;
    }
    return false;
}

cJSON *muster_post_in(muster_client *client, const char *topic, const cJSON *body, bool wait,
                      const muster_options *options, muster_error **out) {
    const char *token = options ? muster_token_of(options) : NULL;
    if (!token) return muster_post(client, topic, body, wait, options, out);
    muster_error *error;
    cJSON *reply = post(client, topic, body, wait, token, options, &error);
    bool must_abort = error && !is_refusal(error);
    if (must_abort && options->tx) muster_tx_set_abort_only(options->tx, error->message);
    if (must_abort && !options->tx) muster_set_abort_only(options->parent);
    muster_report(out, error);
    return reply;
}

muster_tx *muster_event_tx(muster_client *client, const cJSON *event) {
    if (!*muster_string_at(event, "tx")) return NULL;
    muster_tx *tx = muster_allocated(malloc(sizeof *tx));
    *tx = (muster_tx){.client = client, .users = 1};
    tx->begun = muster_object_with("tx", muster_string_at(event, "tx"));
    muster_put_string(tx->begun, "receipt", muster_string_at(event, "receipt"));
    return tx;
}

muster_error *muster_event_done(muster_tx *tx) {
    if (!tx) return muster_missing("transaction");
    muster_client *client = tx->client;
    cJSON *outcome = muster_object_with("receipt", muster_string_at(tx->begun, "receipt"));
    pthread_mutex_lock(&client->mutex);
    if (tx->users > 1) muster_tx_object(tx, "a call is not finished");
    if (tx->objection) muster_put(outcome, "error", muster_readable(tx->objection, REASON_BYTES));
    muster_tx_leave(tx, NULL);
    pthread_mutex_unlock(&client->mutex);
    muster_error *error;
    cJSON_Delete(muster_request(client, "muster.events-done", outcome, NULL, &error));
    cJSON_Delete(outcome);
    return error;
}

muster_error *muster_publish(muster_call *call, const char *topic, const cJSON *body, bool wait) {
    muster_options options = {.parent = call};
    muster_error *error;
    cJSON_Delete(muster_post(muster_client_of(call), topic, body, wait, &options, &error));
    return error;
}

static void add_loss(muster_subscription *self, double count) {
    cJSON *event = muster_new_object();
    muster_put(event, "lost", cJSON_CreateNumber(count));
    cJSON_AddItemToArray(self->events, event);
}

static void add_events(muster_subscription *self, const cJSON *runs, bool is_lossy) {
    for (const cJSON *run = runs->child; run; run = run->next) {
        cJSON *bodies = cJSON_GetObjectItem(run, "bodies");
        /* It is not known which of a lossy chunk's events were changed. */
        double lost = muster_number_at(run, "lost") + (is_lossy ? cJSON_GetArraySize(bodies) : 0);
        if (lost != 0) add_loss(self, lost);
        for (cJSON *body; !is_lossy && (body = cJSON_DetachItemFromArray(bodies, 0));) {
            cJSON *event = muster_object_with("topic", muster_string_at(run, "topic"));
            muster_put(event, "body", body);
            static const char *const shared[] = {"traceparent", "tx", "receipt"};
            for (size_t i = 0; i < sizeof shared / sizeof *shared; i++) {
                muster_put_string(event, shared[i],
                                  cJSON_GetStringValue(cJSON_GetObjectItem(run, shared[i])));
            }
            cJSON_AddItemToArray(self->events, event);
        }
    }
}

static bool can_advance(const void *argument) {
    const muster_subscription *self = argument;
    return self->is_ending || (self->stream && muster_can_receive(self->stream));
}

/* Opens the stream or reads one chunk of it. An error leaves the subscription without a stream. */
static muster_error *advance(muster_subscription *self, int64_t deadline) {
    muster_client *client = self->client;
    muster_error *error = NULL;
    if (!self->stream && muster_now() >= self->reopen_at) {
        muster_options options = {.idle_ms = MUSTER_FOREVER};
        self->is_confirmed = false;
        self->stream =
            muster_open_stream(client, "muster.subscribe", self->request, &options, &error);
        self->reopen_at = muster_deadline(RESUBSCRIBE_MS);
        if (error) return error;
    }
    muster_pending *stream = self->stream;
    bool is_lossy = false;
    pthread_mutex_lock(&client->mutex);
    muster_await(client, can_advance, self,
                 stream ? deadline : muster_min(deadline, self->reopen_at));
    bool is_ending = self->is_ending, is_over = stream && !stream->link && !stream->window.first;
    cJSON *chunk = stream ? muster_window_take(&stream->window, client, stream->link, "credit",
                                               stream->id, &is_lossy)
                          : NULL;
    pthread_mutex_unlock(&client->mutex);
    if (chunk && self->is_confirmed) {
        add_events(self, chunk, is_lossy);
    } else if (chunk) {
        self->is_confirmed = true;
        add_loss(self, -1);
        cJSON_Delete(self->confirmation);
        self->confirmation = chunk;
        chunk = NULL;
    }
    cJSON_Delete(chunk);
    if (is_ending) return muster_error_new("CANCELLED", "The subscription has ended");
    if (!is_over) return NULL;
    self->stream = NULL;
    cJSON_Delete(muster_finish(stream, &error));
    return error ? error
                 : muster_retryable(muster_error_new("UNREACHABLE", "The subscription was ended"));
}

cJSON *muster_next_event(muster_subscription *self, int wait_ms, muster_error **out) {
    if (!self) return muster_report(out, muster_missing("subscription"));
    int64_t deadline = muster_deadline(wait_ms);
    while (!self->events->child) {
        muster_error *error = advance(self, deadline);
        if (error && !error->retryable) return muster_report(out, error);
        muster_error_free(error);
        if (muster_now() >= deadline) break;
    }
    muster_report(out, NULL);
    return cJSON_DetachItemFromArray(self->events, 0);
}

const char *muster_subscribed(const muster_subscription *self) {
    return self ? muster_string_at(self->confirmation, "subscribed") : NULL;
}

typedef struct awaited_set {
    muster_pending *const *calls;
    size_t count;
    muster_subscription *const *subscriptions;
    size_t subscription_count;
} awaited_set;

static int first_finished(const awaited_set *set) {
    for (size_t i = 0; i < set->count; i++) {
        if (set->calls[i] && !set->calls[i]->link) return (int)i;
    }
    return -1;
}

static bool has_reply_or_event(const void *argument) {
    const awaited_set *set = argument;
    for (size_t i = 0; i < set->subscription_count; i++) {
        const muster_subscription *each = set->subscriptions[i];
        if (each->events->child || can_advance(each)) return true;
    }
    return first_finished(set) >= 0;
}

int muster_wait_any_or_event(muster_pending *const *calls, size_t count,
                             muster_subscription *const *subscriptions, size_t subscription_count,
                             int wait_ms) {
    if (subscription_count == 0) return muster_wait_any(calls, count, wait_ms);
    muster_client *client = subscriptions[0]->client;
    awaited_set set = {calls, count, subscriptions, subscription_count};
    int64_t deadline = muster_deadline(wait_ms);
    for (size_t i = 0; i < subscription_count; i++) {
        if (!subscriptions[i]->stream) deadline = muster_min(deadline, subscriptions[i]->reopen_at);
    }
    pthread_mutex_lock(&client->mutex);
    muster_await(client, has_reply_or_event, &set, deadline);
    int index = first_finished(&set);
    pthread_mutex_unlock(&client->mutex);
    return index;
}

static void free_subscription(muster_subscription *self) {
    muster_cancel(self->stream);
    cJSON_Delete(self->confirmation);
    cJSON_Delete(self->request);
    cJSON_Delete(self->events);
    free(self->service);
    free(self);
}

static void end_subscription(muster_attachment *attachment) {
    muster_subscription *self = (muster_subscription *)attachment;
    pthread_mutex_lock(&self->client->mutex);
    muster_remove_attachment(self->client, attachment);
    self->is_ending = true;
    muster_notify(self->client);
    muster_interrupt_poll(self->client);
    pthread_mutex_unlock(&self->client->mutex);
    if (self->listener) pthread_join(self->thread, NULL);
    free_subscription(self);
}

void muster_unsubscribe(muster_subscription *self) {
    if (!self) return;
    pthread_mutex_lock(&self->client->mutex);
    self->is_ending = true;
    /* A service's call may be what unsubscribes, so only a listener is waited for. */
    bool is_deferred =
        self->listener && (self->service || pthread_equal(self->thread, pthread_self()));
    self->is_abandoned = is_deferred;
    muster_notify(self->client);
    muster_interrupt_poll(self->client);
    pthread_mutex_unlock(&self->client->mutex);
    if (!is_deferred) end_subscription(&self->attachment);
}

/* Frees the subscriptions whose threads have ended after a deferred muster_unsubscribe. */
static void reap(muster_client *client) {
    for (;;) {
        pthread_mutex_lock(&client->mutex);
        muster_subscription *found = NULL;
        for (muster_attachment *each = client->attachments; each && !found; each = each->next) {
            muster_subscription *self = (muster_subscription *)each;
            if (each->end == end_subscription && self->is_abandoned && self->has_finished)
                found = self;
        }
        if (found) found->is_abandoned = false;
        pthread_mutex_unlock(&client->mutex);
        if (!found) return;
        end_subscription(&found->attachment);
    }
}

muster_subscription *muster_subscribe_with(muster_client *client, const cJSON *request,
                                           muster_error **out) {
    muster_error *error = request ? muster_check_client(client) : muster_missing("request");
    if (error) return muster_report(out, error);
    reap(client);
    muster_subscription *self = muster_allocated(malloc(sizeof *self));
    *self = (muster_subscription){.client = client, .events = muster_array_of(NULL)};
    self->request = muster_copy(request);
    error = advance(self, muster_deadline(STATE_MS));
    if (!error && !self->is_confirmed) {
        error = muster_retryable(muster_error_new("TIMEOUT", "The subscription was not confirmed"));
    }
    if (error) {
        free_subscription(self);
        return muster_report(out, error);
    }
    cJSON_DeleteItemFromArray(self->events, 0); /* Nothing is lost before the first confirmation. */
    pthread_mutex_lock(&client->mutex);
    self->attachment = (muster_attachment){client->attachments, end_subscription};
    client->attachments = &self->attachment;
    pthread_mutex_unlock(&client->mutex);
    muster_report(out, NULL);
    return self;
}

muster_subscription *muster_subscribe(muster_client *client, const char *pattern, const char *group,
                                      muster_error **error) {
    if (!pattern) return muster_report(error, muster_missing("pattern"));
    cJSON *request = muster_object_with("pattern", pattern);
    muster_put_string(request, "group", group);
    muster_subscription *self = muster_subscribe_with(client, request, error);
    cJSON_Delete(request);
    return self;
}

static void *run_listener(void *argument) {
    muster_subscription *self = argument;
    muster_client *client = self->client;
    muster_error *error = NULL;
    for (bool is_ending = false; !is_ending && !error;) {
        cJSON *event = muster_next_event(self, MUSTER_FOREVER, &error);
        pthread_mutex_lock(&client->mutex);
        is_ending = self->is_ending || (client->worker && client->current->is_closed);
        pthread_mutex_unlock(&client->mutex);
        if (event && !is_ending) self->listener(event, self->data);
        if (error && !is_ending)
            fprintf(stderr, "muster: a subscription ended: %s\n", error->message);
        cJSON_Delete(event);
    }
    muster_error_free(error);
    muster_cancel(self->stream);
    pthread_mutex_lock(&client->mutex);
    self->stream = NULL;
    self->has_finished = true;
    pthread_mutex_unlock(&client->mutex);
    return NULL;
}

static void call_service(const cJSON *event, void *data) {
    const muster_subscription *self = data;
    const cJSON *body = cJSON_GetObjectItem(event, "body");
    muster_options options = {.traceparent =
                                  cJSON_GetStringValue(cJSON_GetObjectItem(event, "traceparent"))};
    muster_error *error = NULL;
    if (body) cJSON_Delete(muster_request(self->client, self->service, body, &options, &error));
    if (error || !body) {
        fprintf(stderr, "muster: %s missed events: %s\n", self->service,
                error ? error->message : "they were lost");
    }
    muster_error_free(error);
}

static muster_subscription *start_listener(muster_subscription *self, muster_listener listener,
                                           void *data, muster_error **out) {
    pthread_mutex_lock(&self->client->mutex);
    self->listener = listener;
    self->data = data;
    muster_error *error = muster_spawn(&self->thread, run_listener, self);
    if (error) self->listener = NULL;
    pthread_mutex_unlock(&self->client->mutex);
    if (!error) return self;
    muster_unsubscribe(self);
    return muster_report(out, error);
}

muster_subscription *muster_listen(muster_client *client, const char *pattern, const char *group,
                                   muster_listener listener, void *data, muster_error **error) {
    if (!listener) return muster_report(error, muster_missing("listener"));
    muster_subscription *self = muster_subscribe(client, pattern, group, error);
    return self ? start_listener(self, listener, data, error) : NULL;
}

muster_subscription *muster_listen_in(muster_client *client, const char *pattern, const char *group,
                                      muster_listener listener, void *data, muster_error **out) {
    if (!listener || !pattern)
        return muster_report(out, muster_missing(listener ? "pattern" : "listener"));
    cJSON *request = muster_object_with("pattern", pattern);
    muster_put_string(request, "group", group);
    muster_put(request, "transactional", cJSON_CreateTrue());
    muster_subscription *self = muster_subscribe_with(client, request, out);
    cJSON_Delete(request);
    return self ? start_listener(self, listener, data, out) : NULL;
}

muster_subscription *muster_subscribe_service(muster_client *client, const char *pattern,
                                              const char *group, const char *service,
                                              muster_error **error) {
    if (!service) return muster_report(error, muster_missing("service name"));
    muster_subscription *self = muster_subscribe(client, pattern, group, error);
    if (!self) return NULL;
    self->service = muster_allocated(strdup(service));
    return start_listener(self, call_service, self, error);
}
