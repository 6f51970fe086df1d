/* How a worker starts and answers direct calls. The threads that run handlers wait on the clients'
 * sockets and doorbells themselves, so a call changes no thread, and their number bounds both paths
 * together. A call stays unread until it can start, so that after a crash its client knows that it
 * has not. */
#include "direct_tickets.h"

#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/eventfd.h>

enum { STALE_US = 1000 }; /* after this long in a mailbox, a call's client may have died */

static const muster_arrival no_call;

/* Whether the node would pass it on: only a body and metadata, within the limits of a message. */
static bool is_acceptable(const ticket *each, const cJSON *request) {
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

/* Reads "TIMEOUT SENT {…}". */
static muster_arrival decode_line(ticket *each, muster_timing *timing) {
    muster_arrival call = {0};
    char *line = muster_terminated(&each->line);
    timing->timeout_ms = strtoll(line, &line, 10);
    timing->sent_at_us = strtoll(line, &line, 10);
    call.message = muster_decode(line, &call.is_lossy);
    if (is_acceptable(each, call.message)) return call;
    cJSON_Delete(call.message);
    return no_call;
}

static muster_arrival decode_frame(const muster_worker *worker, const ticket *each,
                                   muster_timing *timing) {
    const cJSON *call = cJSON_GetObjectItemCaseSensitive(each->terms, "call");
    const muster_service *service = muster_find_service(worker, muster_string_at(call, "service"));
    if (!service || service->handler != worker->frame_handler) return no_call;
    if (muster_frame_bytes(&each->line) != muster_length(&each->line)) return no_call;
    return (muster_arrival){.message = muster_new_object(),
                            .frame = muster_decode_frame(&each->line, timing)};
}

static bool has_hung_up(const ticket *each) {
    return poll(&(struct pollfd){each->fd, POLLIN, 0}, 1, 0) > 0;
}

/* Notes a call's times. Returns the milliseconds that it has left, or 0 if it must not start. */
static int64_t start_clock(ticket *each, muster_timing timing) {
    if (timing.timeout_ms < 1 || timing.timeout_ms > MAX_CALL_MS || timing.sent_at_us < 0) return 0;
    int64_t now_us = each->started_us = muster_microseconds(CLOCK_MONOTONIC);
    int64_t waited_us = muster_microseconds(CLOCK_REALTIME) - timing.sent_at_us;
    waited_us = waited_us < 0 ? 0 : muster_min(waited_us, now_us - each->answered_us);
    int64_t left_ms = timing.timeout_ms - waited_us / 1000;
    each->sent_us = now_us - waited_us;
    each->deadline = now_us / 1000 + left_ms;
    if (left_ms < 1 || now_us / 1000 >= each->expires_at) return 0;
    return each->mailbox.shared && waited_us >= STALE_US && has_hung_up(each) ? 0 : left_ms;
}

/* Adds the fields that the node would. */
static void complete_message(const ticket *each, cJSON *message, int64_t timeout_ms) {
    const cJSON *call = cJSON_GetObjectItemCaseSensitive(each->terms, "call");
    static const char *const names[] = {"service", "inbox", "client", "type"};
    for (size_t i = 0; i < sizeof names / sizeof *names; i++) {
        const char *value = muster_string_at(call, names[i]);
        if (*value) muster_put_string(message, names[i], value);
    }
    muster_put(message, "id", cJSON_CreateNumber((double)each->id));
    muster_put(message, "timeoutMs", cJSON_CreateNumber((double)timeout_ms));
}

/* Starts the call in the ticket's `line`. If that must not start here, it ends the ticket. */
static muster_arrival start_call(muster_worker *worker, ticket *each) {
    muster_timing timing = {0};
    muster_arrival call = muster_is_frame(&each->line) ? decode_frame(worker, each, &timing)
                                                       : decode_line(each, &timing);
    muster_consume(&each->line, muster_length(&each->line));
    int64_t timeout_ms = call.message ? start_clock(each, timing) : 0;
    if (timeout_ms == 0) {
        cJSON_Delete(call.message);
        free(call.frame);
        muster_revoke_ticket(worker->tickets, each);
        return no_call;
    }
    complete_message(each, call.message, timeout_ms);
    each->is_running = true;
    return call;
}

/* Reads the client's key, with which it sends its mailbox. */
static void attach_mailbox(muster_tickets *self, ticket *each) {
    int descriptors[] = {-1, -1};
    bool is_read = muster_read_descriptors(each->fd, &each->line, descriptors);
    bool is_attached = muster_mailbox_attach(&each->mailbox, descriptors[0], descriptors[1]);
    each->seat = (uint32_t)muster_count_at(each->terms, "seat");
    each->is_verified =
        is_read && muster_starts_with_secret(&each->line, muster_string_at(each->terms, "key"));
    if (!each->is_verified) {
        muster_revoke_ticket(self, each);
    } else if (!is_attached || !muster_watch_doorbell(self, each)) {
        muster_end_ticket(self, each, NO_MAILBOX);
    }
}

/* Returns false if the ticket must end. */
static bool read_socket(ticket *each) {
    muster_buffer *line = &each->line;
    if (!muster_direct_read(each->fd, line)) return false;
    const char *key = muster_string_at(each->terms, "key");
    if (each->is_verified || muster_length(line) < strlen(key)) return true;
    if (!muster_starts_with_secret(line, key)) return false;
    muster_consume(line, strlen(key));
    each->is_verified = true;
    return true;
}

static bool has_whole_call(const ticket *each) {
    const muster_buffer *line = &each->line;
    if (!each->is_verified || muster_length(line) == 0) return false;
    return muster_is_frame(line) ? muster_frame_bytes(line) > 0 : line->data[line->end - 1] == '\n';
}

/* The node's calls go first. */
static bool can_start_call(const muster_worker *worker) {
    const muster_call *call = worker->calls;
    while (call && call->is_running) call = call->next;
    return !call && !worker->tickets->pause_id;
}

static muster_arrival serve_socket(muster_worker *worker, ticket *each, bool has_left) {
    muster_tickets *self = worker->tickets;
    if (each->is_running) {
        if (has_left) muster_move_call(worker, each);
    } else if (has_left || each->mailbox.shared) {
        muster_revoke_ticket(self, each);
    } else if (!each->is_verified && cJSON_HasObjectItem(each->terms, "seat")) {
        attach_mailbox(self, each);
    } else if (!can_start_call(worker)) {
        if (!muster_watch_socket(self, EPOLL_CTL_MOD, each)) muster_revoke_ticket(self, each);
    } else if (!read_socket(each)) {
        muster_revoke_ticket(self, each);
    } else if (has_whole_call(each)) {
        return start_call(worker, each);
    }
    return no_call;
}

static muster_arrival serve_mailbox(muster_worker *worker, ticket *each) {
    muster_tickets *self = worker->tickets;
    uint32_t state = muster_mailbox_state(&each->mailbox);
    if (each->is_running) return no_call;
    if (state == MAILBOX_CLOSED) muster_revoke_ticket(self, each);
    if (state != MAILBOX_POSTED) return no_call;
    if (!can_start_call(worker)) {
        muster_mailbox_alert(&each->mailbox); /* The doorbell has woken no other worker. */
    } else if (muster_mailbox_take(&each->mailbox, each->seat)) {
        self->last_taken = (size_t)(each - self->all);
        if (muster_mailbox_read(&each->mailbox, &each->line)) return start_call(worker, each);
        muster_revoke_ticket(self, each);
    }
    return no_call;
}

/* Mailboxes can be served without system calls, unless that would starve a client on a socket. */
static bool has_only_mailboxes(const muster_tickets *self) {
    for (const ticket *each = self->all; each < self->all + self->used; each++) {
        if (is_open(each) && !each->mailbox.shared) return false;
    }
    return true;
}

/* The next ticket in turn whose mailbox is posted or closed, or NULL. */
static ticket *next_mailbox(muster_tickets *self) {
    for (size_t i = 1; i <= self->used; i++) {
        ticket *each = &self->all[(self->last_taken + i) % self->used];
        if (!is_open(each) || each->is_running) continue;
        uint32_t state = muster_mailbox_state(&each->mailbox);
        if (state == MAILBOX_POSTED || state == MAILBOX_CLOSED) return each;
    }
    return NULL;
}

/* Unlocks meanwhile. */
static void watch_mailbox(muster_worker *worker, ticket *each) {
    each->is_watched = true;
    pthread_mutex_unlock(&worker->client.mutex);
    bool has_call = muster_mailbox_watch(&each->mailbox);
    pthread_mutex_lock(&worker->client.mutex);
    each->is_watched = false;
    muster_mailbox_spun(&each->mailbox, has_call);
}

static muster_arrival await_event(muster_worker *worker) {
    muster_tickets *self = worker->tickets;
    struct epoll_event event;
    self->waiting_threads++;
    pthread_mutex_unlock(&worker->client.mutex);
    int count = epoll_wait(self->epoll_fd, &event, 1, -1);
    pthread_mutex_lock(&worker->client.mutex);
    self->waiting_threads--;
    int64_t id = count == 1 ? (int64_t)event.data.u64 : 0;
    ticket *each = id == 0 ? NULL : muster_find_ticket(self, llabs(id));
    if (!each) return no_call;
    return id < 0 ? serve_mailbox(worker, each)
                  : serve_socket(worker, each, (event.events & EPOLLHUP) != 0);
}

muster_arrival muster_await_direct(muster_worker *worker) {
    muster_tickets *self = worker->tickets;
    int64_t watch_id = self->watch_id;
    self->watch_id = 0;
    if (!has_only_mailboxes(self)) return await_event(worker);
    ticket *each = next_mailbox(self);
    if (each) return serve_mailbox(worker, each);
    each = watch_id ? muster_find_ticket(self, watch_id) : NULL;
    if (!each || each->is_watched) return await_event(worker);
    watch_mailbox(worker, each);
    return no_call;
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

static bool send_reply(muster_tickets *self, ticket *each, const muster_buffer *reply) {
    if (!each->mailbox.shared) return muster_direct_send(each->fd, reply->data, reply->end);
    bool will_watch = has_only_mailboxes(self) && muster_mailbox_may_watch(&each->mailbox);
    self->watch_id = will_watch ? each->id : 0;
    return muster_mailbox_reply(&each->mailbox, each->seat, reply, will_watch);
}

bool muster_reply_directly(muster_call *call, const muster_buffer *reply) {
    muster_tickets *self = call->worker->tickets;
    ticket *each = muster_find_ticket(self, call->id);
    if (!each) return false;
    if (!reply || reply->end > DIRECT_BYTES) {
        muster_move_call(call->worker, each);
        return false;
    }
    each->is_running = false;
    each->answered_us = muster_microseconds(CLOCK_MONOTONIC);
    if (!send_reply(self, each, reply)) muster_end_ticket(self, each, "");
    if (each->is_revoked) muster_revoke_ticket(self, each);
    each->usage.calls++;
    each->usage.busy_us += each->answered_us - each->started_us;
    each->usage.total_us += each->answered_us - each->sent_us;
    each->usage.latency[bucket_of(each->answered_us - each->sent_us)]++;
    muster_confirm_pause(call->worker);
    return true;
}
