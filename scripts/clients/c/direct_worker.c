/* A worker's end of the direct path. The threads that run handlers wait on the clients' sockets
 * themselves, so a call changes no thread, and their number bounds both paths together. A call
 * stays unread until it can start, so that after a crash its client knows that it has not. */
#include "direct.h"

#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/eventfd.h>
#include <unistd.h>

enum {
    TICKETS = 64, /* the protocol fixes this, and the next two */
    LEASE_MS = 1000,
    BUCKETS = 124,
    REVIEW_MS = 50,  /* bounds how late the node learns of a slow call */
    SLOW_US = 10000, /* a call that has run this long at a review moves to the node */
};

typedef struct ticket_usage {
    int64_t calls, busy_us, total_us;
    int latency[BUCKETS];
} ticket_usage;

typedef struct ticket {
    cJSON *terms; /* the node's message; NULL once the ticket's end has been reported */
    int64_t id, expires_at;
    int fd; /* -1 once it has ended */
    bool is_verified, is_running, is_revoked;
    int64_t deferred; /* its place among those whose input waits for the end of a pause, or 0 */
    muster_buffer line;
    int64_t sent_us, started_us, answered_us, deadline; /* of its latest call */
    ticket_usage usage;
} ticket;

struct muster_tickets {
    int epoll_fd, wake_fd;
    size_t count, waiting_threads;
    int64_t review_at, reported_at;
    int64_t pause_id, last_deferred; /* the id is 0 unless the node has paused direct calls */
    bool awaits_renewal, has_news;
    ticket all[TICKETS];
};

static bool is_open(const ticket *each) { return each->terms && each->fd >= 0; }

static ticket *find_open(muster_tickets *self, int64_t id) {
    for (size_t i = 0; self && i < TICKETS; i++) {
        if (self->all[i].id == id && is_open(&self->all[i])) return &self->all[i];
    }
    return NULL;
}

/* Returns whether the client got the last word. */
static bool end_ticket(muster_tickets *self, ticket *each, const char *word) {
    bool is_told = muster_direct_send(each->fd, word, strlen(word));
    epoll_ctl(self->epoll_fd, EPOLL_CTL_DEL, each->fd, NULL);
    muster_direct_close(each->fd);
    each->fd = -1;
    each->is_running = false;
    self->has_news = true;
    return is_told;
}

/* "bye" promises that no unanswered call has started, so it waits for a running one. */
static void revoke_ticket(muster_tickets *self, ticket *each) {
    each->is_revoked = true;
    if (is_open(each) && !each->is_running) end_ticket(self, each, "bye\n");
}

static void forget_ticket(ticket *each) {
    cJSON_Delete(each->terms);
    free(each->line.data);
    *each = (ticket){0};
}

static void put_count(cJSON *object, const char *name, int64_t value) {
    muster_put(object, name, cJSON_CreateNumber((double)value));
}

/* Needs no backpressure: there is one report or pause at a time, and one `adopt` for a ticket. */
static void tell_node(muster_worker *worker, cJSON *message) {
    muster_buffer line = {0};
    muster_error_free(muster_encode(&line, message, 1));
    muster_link_queue(worker->client.current, line.data, line.end);
    muster_transmit(&worker->client, worker->client.current, false);
    cJSON_Delete(message);
    free(line.data);
}

/* During a pause, tells the node how many threads run calls that it does not know. */
static void confirm_pause(muster_worker *worker) {
    const muster_tickets *self = worker->tickets;
    if (!self->pause_id) return;
    int64_t running = 0;
    for (size_t i = 0; i < TICKETS; i++) running += self->all[i].is_running;
    cJSON *paused = muster_object_with("type", "paused");
    put_count(paused, "id", self->pause_id);
    put_count(paused, "running", running);
    tell_node(worker, paused);
}

static void move_call(muster_worker *worker, ticket *each) {
    cJSON *adopt = muster_object_with("type", "adopt");
    put_count(adopt, "id", each->id);
    put_count(adopt, "timeoutMs", muster_ms_until(each->deadline));
    put_count(adopt, "elapsedUs", muster_microseconds(CLOCK_MONOTONIC) - each->sent_us);
    muster_put(adopt, "cancelled", cJSON_CreateBool(!end_ticket(worker->tickets, each, "moved\n")));
    tell_node(worker, adopt);
    confirm_pause(worker);
}

/* Edge-triggered, so that an event wakes only one thread. EPOLL_CTL_MOD repeats the event. */
static bool watch(const muster_tickets *self, int operation, int fd, int64_t id) {
    struct epoll_event event = {EPOLLIN | EPOLLET, {.u64 = (uint64_t)id}};
    return epoll_ctl(self->epoll_fd, operation, fd, &event) == 0;
}

/* Repeats the deferred events in their order, so that no client starves. */
static void resume(muster_tickets *self) {
    self->pause_id = 0;
    for (;;) {
        ticket *first = NULL;
        for (ticket *each = self->all; each < self->all + TICKETS; each++) {
            if (each->deferred && (!first || each->deferred < first->deferred)) first = each;
        }
        if (!first) return;
        first->deferred = 0;
        if (!watch(self, EPOLL_CTL_MOD, first->fd, first->id)) revoke_ticket(self, first);
    }
}

static muster_tickets *new_tickets(void) {
    muster_tickets *self = muster_allocated(calloc(1, sizeof *self));
    self->epoll_fd = epoll_create1(EPOLL_CLOEXEC);
    self->wake_fd = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
    if (!watch(self, EPOLL_CTL_ADD, self->wake_fd, 0) && self->epoll_fd >= 0) {
        close(self->epoll_fd);
        self->epoll_fd = -1; /* Every ticket then ends at once. */
    }
    return self;
}

static void add_ticket(muster_worker *worker, const cJSON *terms) {
    if (!worker->tickets) worker->tickets = new_tickets();
    muster_tickets *self = worker->tickets;
    if (self->count == TICKETS) return;
    ticket *each = self->all;
    while (each->terms) each++;
    *each = (ticket){.terms = muster_copy(terms),
                     .id = muster_count_at(terms, "id"),
                     .expires_at = muster_now() + LEASE_MS,
                     .answered_us = muster_microseconds(CLOCK_MONOTONIC),
                     .fd = muster_direct_open(muster_string_at(terms, "socket"), false)};
    self->count++;
    self->has_news = true;
    const char *proof = muster_string_at(terms, "proof");
    if (!watch(self, EPOLL_CTL_ADD, each->fd, each->id) ||
        !muster_direct_send(each->fd, proof, strlen(proof)))
        revoke_ticket(self, each);
    pthread_cond_broadcast(&worker->call_arrived);
}

void muster_receive_ticket(muster_worker *worker, const cJSON *message) {
    muster_tickets *self = worker->tickets;
    if (muster_field_is(message, "type", "ticket")) {
        add_ticket(worker, message);
    } else if (muster_field_is(message, "type", "revoke")) {
        ticket *each = find_open(self, muster_count_at(message, "id"));
        if (each) revoke_ticket(self, each);
    } else if (self && muster_field_is(message, "type", "renew")) {
        /* From the report, not from now: the renewal may have waited in the pipe. */
        for (size_t i = 0; i < TICKETS; i++) self->all[i].expires_at = self->reported_at + LEASE_MS;
        self->awaits_renewal = false;
    } else if (self && muster_field_is(message, "type", "pause")) {
        self->pause_id = muster_count_at(message, "id");
        confirm_pause(worker);
    } else if (self && muster_field_is(message, "type", "resume")) {
        resume(self);
    }
}

static cJSON *take_usage(ticket *each) {
    cJSON *entry = muster_new_object(), *latency = muster_array_of(NULL);
    put_count(entry, "id", each->id);
    put_count(entry, "calls", each->usage.calls);
    put_count(entry, "busyUs", each->usage.busy_us);
    put_count(entry, "totalUs", each->usage.total_us);
    for (int i = 0; i < BUCKETS; i++) {
        const int pair[] = {i, each->usage.latency[i]};
        if (pair[1]) cJSON_AddItemToArray(latency, muster_allocated(cJSON_CreateIntArray(pair, 2)));
    }
    muster_put(entry, "latency", latency);
    muster_put(entry, "ended", cJSON_CreateBool(!is_open(each)));
    each->usage = (ticket_usage){0};
    return entry;
}

static void report(muster_worker *worker, int64_t now) {
    muster_tickets *self = worker->tickets;
    cJSON *message = muster_object_with("type", "report"), *entries = muster_array_of(NULL);
    for (ticket *each = self->all; each < self->all + TICKETS; each++) {
        if (!each->terms) continue;
        cJSON_AddItemToArray(entries, take_usage(each));
        if (is_open(each)) continue;
        forget_ticket(each);
        self->count--;
    }
    muster_put(message, "tickets", entries);
    self->reported_at = now;
    self->awaits_renewal = true;
    self->has_news = false;
    tell_node(worker, message);
}

bool muster_has_tickets(const muster_worker *worker) {
    return worker->tickets && worker->tickets->count > 0;
}

int64_t muster_review_tickets(muster_worker *worker) {
    if (!muster_has_tickets(worker)) return NEVER;
    muster_tickets *self = worker->tickets;
    int64_t now_us = muster_microseconds(CLOCK_MONOTONIC), now = now_us / 1000;
    if (now < self->review_at && !self->has_news) return self->review_at;
    for (ticket *each = self->all; each < self->all + TICKETS; each++) {
        if (each->is_running && now_us - each->started_us >= SLOW_US) move_call(worker, each);
        if (now >= each->expires_at) revoke_ticket(self, each);
    }
    if (!self->awaits_renewal) report(worker, now);
    return self->review_at = now + REVIEW_MS;
}

/* Whether the node would pass it on: only a body and metadata, within the limits of a message. */
static bool is_acceptable(ticket *each, const cJSON *request) {
    const cJSON *body = cJSON_IsObject(request) ? request->child : NULL;
    if (!body || strcmp(body->string, "body") != 0) return false;
    const cJSON *meta = body->next;
    if (meta && (strcmp(meta->string, "meta") != 0 || !cJSON_IsObject(meta) || meta->next))
        return false;
    if (cJSON_IsTrue(cJSON_GetObjectItemCaseSensitive(meta, "required")) &&
        !cJSON_IsTrue(cJSON_GetObjectItemCaseSensitive(each->terms, "readsMeta")))
        return false;
    return muster_is_sendable(request, 1);
}

/* Makes a message of "TIMEOUT SENT {…}". Returns NULL if the call must not start here. */
static cJSON *start_call(ticket *each, char *line, bool *is_lossy) {
    int64_t timeout_ms = strtoll(line, &line, 10), sent_at = strtoll(line, &line, 10);
    if (timeout_ms < 1 || timeout_ms > MAX_CALL_MS || sent_at < 0) return NULL;
    int64_t now_us = each->started_us = muster_microseconds(CLOCK_MONOTONIC);
    int64_t waited_us = muster_microseconds(CLOCK_REALTIME) - sent_at;
    waited_us = waited_us < 0 ? 0 : muster_min(waited_us, now_us - each->answered_us);
    timeout_ms -= waited_us / 1000;
    each->sent_us = now_us - waited_us;
    each->deadline = now_us / 1000 + timeout_ms;
    if (timeout_ms < 1 || now_us / 1000 >= each->expires_at) return NULL;
    cJSON *message = muster_decode(line, is_lossy);
    if (!is_acceptable(each, message)) {
        cJSON_Delete(message);
        return NULL;
    }
    const cJSON *call = cJSON_GetObjectItemCaseSensitive(each->terms, "call");
    static const char *const names[] = {"service", "inbox", "client", "type"};
    for (size_t i = 0; i < sizeof names / sizeof *names; i++) {
        const char *value = muster_string_at(call, names[i]);
        if (*value) muster_put_string(message, names[i], value);
    }
    put_count(message, "id", each->id);
    put_count(message, "timeoutMs", timeout_ms);
    each->is_running = true;
    return message;
}

/* Returns false if the ticket must end. `*message` stays NULL until a whole call has arrived. */
static bool read_call(ticket *each, cJSON **message, bool *is_lossy) {
    muster_buffer *line = &each->line;
    if (!muster_direct_read(each->fd, line)) return false;
    if (!each->is_verified) {
        const char *key = muster_string_at(each->terms, "key");
        if (muster_length(line) < strlen(key)) return true;
        if (!muster_starts_with_secret(line, key)) return false;
        muster_consume(line, strlen(key));
        each->is_verified = true;
    }
    if (muster_length(line) == 0 || line->data[line->end - 1] != '\n') return true;
    *message = start_call(each, muster_terminated(line), is_lossy);
    muster_consume(line, muster_length(line));
    return *message != NULL;
}

static bool has_waiting_call(const muster_worker *worker) {
    const muster_call *call = worker->calls;
    while (call && call->is_running) call = call->next;
    return call != NULL;
}

cJSON *muster_await_direct(muster_worker *worker, bool *is_lossy) {
    muster_tickets *self = worker->tickets;
    struct epoll_event event;
    self->waiting_threads++;
    pthread_mutex_unlock(&worker->client.mutex);
    int count = epoll_wait(self->epoll_fd, &event, 1, -1);
    pthread_mutex_lock(&worker->client.mutex);
    self->waiting_threads--;
    ticket *each = count == 1 ? find_open(self, (int64_t)event.data.u64) : NULL;
    if (!each) return NULL;
    cJSON *message = NULL;
    bool has_left = (event.events & EPOLLHUP) != 0;
    if (each->is_running) {
        if (has_left) move_call(worker, each);
    } else if (self->pause_id || has_waiting_call(worker)) {
        each->deferred = ++self->last_deferred;
        if (!self->pause_id) resume(self); /* This thread takes the node's call first. */
    } else if (has_left || !read_call(each, &message, is_lossy)) {
        revoke_ticket(self, each);
    }
    return message;
}

void muster_wake_direct(muster_worker *worker) {
    const muster_tickets *self = worker->tickets;
    if (self && self->waiting_threads > 0) eventfd_write(self->wake_fd, 1);
}

/* Four buckets for each doubling. */
static int64_t bucket_of(int64_t us) {
    int64_t bucket = 0;
    for (; us >= 8; us /= 2) bucket += 4;
    return muster_min(bucket + us, BUCKETS - 1);
}

bool muster_reply_directly(muster_call *call, muster_buffer *reply) {
    muster_tickets *self = call->worker->tickets;
    ticket *each = find_open(self, call->id);
    if (!each) return false;
    if (!reply || reply->end >= DIRECT_BYTES) {
        move_call(call->worker, each);
        return false;
    }
    muster_append_text(reply, "\n");
    each->is_running = false;
    each->answered_us = muster_microseconds(CLOCK_MONOTONIC);
    if (!muster_direct_send(each->fd, reply->data, reply->end)) end_ticket(self, each, "");
    if (each->is_revoked) revoke_ticket(self, each);
    each->usage.calls++;
    each->usage.busy_us += each->answered_us - each->started_us;
    each->usage.total_us += each->answered_us - each->sent_us;
    each->usage.latency[bucket_of(each->answered_us - each->sent_us)]++;
    confirm_pause(call->worker);
    return true;
}

void muster_move_calls(muster_worker *worker) {
    for (size_t i = 0; muster_has_tickets(worker) && i < TICKETS; i++) {
        if (worker->tickets->all[i].is_running) move_call(worker, &worker->tickets->all[i]);
    }
}

void muster_revoke_tickets(muster_worker *worker) {
    for (size_t i = 0; worker->tickets && i < TICKETS; i++)
        revoke_ticket(worker->tickets, &worker->tickets->all[i]);
}

void muster_free_tickets(muster_worker *worker) {
    muster_tickets *self = worker->tickets;
    if (!self) return;
    for (size_t i = 0; i < TICKETS; i++) forget_ticket(&self->all[i]);
    if (self->epoll_fd >= 0) close(self->epoll_fd);
    if (self->wake_fd >= 0) close(self->wake_fd);
    free(self);
}
