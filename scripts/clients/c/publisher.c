/* The events of muster_post_async. A thread sends one request at a time, so that a change of member
 * cannot reorder them, and what is published meanwhile shares the next. */
#include "direct.h"

#include <stdlib.h>

enum {
    EVENT_BYTES = 61440,       /* of a body, as the protocol has it */
    REQUEST_EVENTS = 1000,     /* the most in one request */
    EVENT_BATCH_BYTES = 60000, /* of several events: what a member passes on in one piece */
    BACKLOG_BYTES = 16777216,  /* of unsent events: a burst of 100,000 small ones fits */
    BODY_DEPTH = 5,            /* in the message */
};

/* The client's mutex guards what changes. */
struct muster_publisher {
    muster_attachment attachment;
    muster_client *client;
    pthread_t thread;
    pthread_cond_t has_work, has_answer;
    cJSON *unsent; /* an array of encoded events */
    size_t unsent_bytes;
    int64_t queued, answered; /* events so far */
    muster_error *failure;    /* the first since the last flush */
    int64_t lost;
    bool is_ending;
};

/* Locked. Takes the error. */
static void fail(muster_publisher *self, muster_error *error, int count) {
    self->lost += count;
    /* The one error of a flush must not call a repeat safe unless it is for every event. */
    if (self->failure && (muster_in_doubt(self->failure) || !muster_in_doubt(error))) {
        muster_error_free(error);
        return;
    }
    muster_error_free(self->failure);
    self->failure = error;
}

/* Once closing has had its time, counts these unsent events as lost, and returns true. */
static bool give_up_if_ending(muster_publisher *self, const cJSON *events) {
    pthread_mutex_lock(&self->client->mutex);
    bool is_ending = self->is_ending;
    if (is_ending) self->lost += cJSON_GetArraySize(events);
    pthread_mutex_unlock(&self->client->mutex);
    return is_ending;
}

/* Takes an array of events. */
static void send_events(muster_publisher *self, cJSON *events) {
    cJSON *request = muster_new_object();
    muster_put(request, "events", events);
    muster_error *error;
    cJSON_Delete(muster_request(self->client, "muster.publish", request, NULL, &error));
    int count = error ? cJSON_GetArraySize(events) : 0;
    if (count > 1 && !cJSON_HasObjectItem(error->details, "deliveries") &&
        (muster_is_invalid(error) || strcmp(error->code, "FORBIDDEN") == 0)) {
        /* The member has published none of them, because of one. */
        muster_error_free(error);
        while (events->child) {
            if (give_up_if_ending(self, events)) break;
            send_events(self, muster_array_of(cJSON_DetachItemFromArray(events, 0)));
        }
    } else if (error) {
        const cJSON *unstored = cJSON_GetObjectItem(error->details, "unstored");
        if (unstored) count = cJSON_GetArraySize(unstored);
        /* A request is also in doubt if only some of its events are stored. */
        if (unstored && cJSON_GetArraySize(cJSON_GetObjectItem(error->details, "doubtful")) == 0)
            muster_detailed(error, "outcome", NULL);
        pthread_mutex_lock(&self->client->mutex);
        fail(self, error, count);
        pthread_mutex_unlock(&self->client->mutex);
    }
    cJSON_Delete(request);
}

static void *run_publisher(void *argument) {
    muster_publisher *self = argument;
    pthread_mutex_t *mutex = &self->client->mutex;
    pthread_mutex_lock(mutex);
    while (!self->is_ending) {
        if (!self->unsent->child) {
            muster_wait_until(&self->has_work, mutex, NEVER);
            continue;
        }
        cJSON *events = muster_array_of(NULL);
        int count = 0;
        for (size_t bytes = 0; self->unsent->child && count < REQUEST_EVENTS; count++) {
            size_t length = strlen(self->unsent->child->valuestring);
            if ((bytes += length) > EVENT_BATCH_BYTES && count > 0) break;
            self->unsent_bytes -= length;
            cJSON_AddItemToArray(events, cJSON_DetachItemFromArray(self->unsent, 0));
        }
        pthread_mutex_unlock(mutex);
        send_events(self, events);
        pthread_mutex_lock(mutex);
        self->answered += count;
        pthread_cond_broadcast(&self->has_answer);
    }
    pthread_mutex_unlock(mutex);
    return NULL;
}

/* Locked. Returns whether the events that are queued now were answered in time. */
static bool await_answers(muster_publisher *self, int64_t deadline) {
    int64_t queued = self->queued;
    while (self->answered < queued && muster_now() < deadline)
        muster_wait_until(&self->has_answer, &self->client->mutex, deadline);
    return self->answered >= queued;
}

static void end_publisher(muster_attachment *attachment) {
    muster_publisher *self = (muster_publisher *)attachment;
    muster_client *client = self->client;
    pthread_mutex_lock(&client->mutex);
    await_answers(self, muster_deadline(STATE_MS));
    muster_remove_attachment(client, attachment);
    client->publisher = NULL;
    self->is_ending = true;
    pthread_cond_signal(&self->has_work);
    pthread_mutex_unlock(&client->mutex);
    pthread_join(self->thread, NULL);
    long long lost = self->lost + self->queued - self->answered;
    if (lost > 0) {
        fprintf(stderr, "muster: %lld events of muster_post_async have failed: %s\n", lost,
                self->failure ? self->failure->message : "The client was closed");
    }
    muster_error_free(self->failure);
    cJSON_Delete(self->unsent);
    pthread_cond_destroy(&self->has_work);
    pthread_cond_destroy(&self->has_answer);
    free(self);
}

/* Locked. */
static muster_error *start_publisher(muster_client *client) {
    muster_publisher *self = muster_allocated(malloc(sizeof *self));
    *self = (muster_publisher){.attachment = {NULL, end_publisher}, .client = client};
    muster_condition_init(&self->has_work);
    muster_condition_init(&self->has_answer);
    muster_error *error = muster_spawn(&self->thread, run_publisher, self);
    if (error) {
        free(self);
        return error;
    }
    self->unsent = muster_array_of(NULL);
    muster_attach_last(client, &self->attachment); /* A listener may publish. */
    client->publisher = self;
    return NULL;
}

static muster_error *encode_event(muster_buffer *out, const char *topic, const cJSON *body) {
    muster_append_text(out, "{\"topic\":");
    muster_error *error = muster_encode_string(out, topic);
    muster_begin_field(out, "body");
    size_t start = out->end;
    if (error || (error = muster_encode(out, body, BODY_DEPTH))) return error;
    if (out->end - start > EVENT_BYTES) {
        return muster_error_new("TOO_LARGE", "The event has %zu bytes; the limit is %d",
                                out->end - start, EVENT_BYTES);
    }
    muster_append_text(out, "}");
    return NULL;
}

muster_error *muster_post_async(muster_client *client, const char *topic, const cJSON *body) {
    muster_error *error = topic ? muster_check_client(client) : muster_missing("topic");
    if (error) return error;
    muster_buffer text = {0};
    error = encode_event(&text, topic, body);
    cJSON *event = error ? NULL : muster_encoded(muster_terminated(&text));
    free(text.data);
    if (error) return muster_unstarted(error);
    pthread_mutex_lock(&client->mutex);
    error = client->publisher ? NULL : start_publisher(client);
    muster_publisher *self = client->publisher;
    if (self) {
        while (self->unsent_bytes >= BACKLOG_BYTES)
            muster_wait_until(&self->has_answer, &client->mutex, NEVER);
        cJSON_AddItemToArray(self->unsent, event);
        self->unsent_bytes += text.end;
        self->queued++;
        pthread_cond_signal(&self->has_work);
    } else {
        cJSON_Delete(event);
    }
    pthread_mutex_unlock(&client->mutex);
    return error;
}

muster_error *muster_await_posted(muster_client *client, const muster_options *options) {
    muster_error *error = muster_check_client(client);
    if (error) return error;
    int timeout_ms = muster_timeout_of(client, options);
    int64_t deadline = muster_deadline(timeout_ms > 0 ? timeout_ms : CALL_MS);
    pthread_mutex_lock(&client->mutex);
    bool is_in_time = !client->publisher || await_answers(client->publisher, deadline);
    pthread_mutex_unlock(&client->mutex);
    if (is_in_time) return NULL;
    return muster_unstarted(
        muster_retryable(muster_error_new("TIMEOUT", "Earlier events are still being sent")));
}

muster_error *muster_flush(muster_client *client) {
    muster_error *error = muster_check_client(client);
    if (error) return error;
    pthread_mutex_lock(&client->mutex);
    muster_publisher *self = client->publisher;
    if (self) await_answers(self, NEVER);
    if (self && (error = self->failure)) {
        /* These are positions in a request that the caller has never seen. */
        muster_detailed(muster_detailed(error, "unstored", NULL), "doubtful", NULL);
        muster_put(error->details, "lost", cJSON_CreateNumber((double)self->lost));
        error->is_unstarted = false; /* Other events may have been published. */
        self->failure = NULL;
        self->lost = 0;
    }
    pthread_mutex_unlock(&client->mutex);
    return error;
}
