/* A worker's tickets: how they begin and end, and what the node learns about them. */
#include "direct_tickets.h"

#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/eventfd.h>
#include <unistd.h>

enum {
    LEASE_MS = 1000, /* the protocol fixes this */
    REVIEW_MS = 50,  /* bounds how late the node learns of a slow call */
    SLOW_US = 10000, /* a call that has run this long at a review moves to the node */
};

ticket *muster_find_ticket(muster_tickets *self, int64_t id) {
    for (size_t i = 0; self && i < TICKETS; i++) {
        if (self->all[i].id == id && is_open(&self->all[i])) return &self->all[i];
    }
    return NULL;
}

bool muster_end_ticket(muster_tickets *self, ticket *each, const char *word) {
    bool is_told = muster_direct_send(each->fd, word, strlen(word));
    epoll_ctl(self->epoll_fd, EPOLL_CTL_DEL, each->fd, NULL);
    muster_direct_close(each->fd);
    if (each->mailbox.shared) {
        epoll_ctl(self->epoll_fd, EPOLL_CTL_DEL, each->mailbox.doorbell, NULL);
        muster_mailbox_alert(&each->mailbox);
    }
    each->fd = -1;
    each->is_running = false;
    self->has_news = true;
    return is_told;
}

/* "bye" promises that no unanswered call has started, so it waits for a running one. */
void muster_revoke_ticket(muster_tickets *self, ticket *each) {
    each->is_revoked = true;
    if (is_open(each) && !each->is_running) muster_end_ticket(self, each, BYE);
}

static void forget_ticket(ticket *each) {
    cJSON_Delete(each->terms);
    muster_mailbox_free(&each->mailbox);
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

void muster_confirm_pause(muster_worker *worker) {
    const muster_tickets *self = worker->tickets;
    if (!self->pause_id) return;
    int64_t running = 0;
    for (size_t i = 0; i < TICKETS; i++) running += self->all[i].is_running;
    cJSON *paused = muster_object_with("type", "paused");
    put_count(paused, "id", self->pause_id);
    put_count(paused, "running", running);
    tell_node(worker, paused);
}

void muster_move_call(muster_worker *worker, ticket *each) {
    cJSON *adopt = muster_object_with("type", "adopt");
    put_count(adopt, "id", each->id);
    put_count(adopt, "timeoutMs", muster_ms_until(each->deadline));
    put_count(adopt, "elapsedUs", muster_microseconds(CLOCK_MONOTONIC) - each->sent_us);
    bool is_told = muster_end_ticket(worker->tickets, each, MOVED);
    muster_put(adopt, "cancelled", cJSON_CreateBool(!is_told));
    tell_node(worker, adopt);
    muster_confirm_pause(worker);
}

/* Edge-triggered, so that an event wakes only one thread, and an eventfd need not be read. */
static bool watch(const muster_tickets *self, int operation, int fd, uint32_t flags, int64_t id) {
    struct epoll_event event = {EPOLLIN | EPOLLET | flags, {.u64 = (uint64_t)id}};
    return epoll_ctl(self->epoll_fd, operation, fd, &event) == 0;
}

bool muster_watch_socket(const muster_tickets *self, int operation, const ticket *each) {
    return watch(self, operation, each->fd, 0, each->id);
}

/* With EPOLLEXCLUSIVE, Linux wakes the first worker that has an idle thread. If none has one, each
 * gets the event when it is next idle. That makes one queue for many servers. */
bool muster_watch_doorbell(const muster_tickets *self, const ticket *each) {
    return watch(self, EPOLL_CTL_ADD, each->mailbox.doorbell, EPOLLEXCLUSIVE, -each->id);
}

static muster_tickets *new_tickets(void) {
    muster_tickets *self = muster_allocated(calloc(1, sizeof *self));
    self->epoll_fd = epoll_create1(EPOLL_CLOEXEC);
    self->wake_fd = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
    if (!watch(self, EPOLL_CTL_ADD, self->wake_fd, 0, 0) && self->epoll_fd >= 0) {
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
    if (each == self->all + self->used) self->used++;
    self->has_news = true;
    const char *proof = muster_string_at(terms, "proof");
    if (!muster_watch_socket(self, EPOLL_CTL_ADD, each) ||
        !muster_direct_send(each->fd, proof, strlen(proof)))
        muster_revoke_ticket(self, each);
    pthread_cond_broadcast(&worker->call_arrived);
}

void muster_receive_ticket(muster_worker *worker, const cJSON *message) {
    muster_tickets *self = worker->tickets;
    if (muster_field_is(message, "type", "ticket")) {
        add_ticket(worker, message);
    } else if (muster_field_is(message, "type", "revoke")) {
        ticket *each = muster_find_ticket(self, muster_count_at(message, "id"));
        if (each) muster_revoke_ticket(self, each);
    } else if (self && muster_field_is(message, "type", "renew")) {
        /* From the report, not from now: the renewal may have waited in the pipe. */
        for (size_t i = 0; i < TICKETS; i++) self->all[i].expires_at = self->reported_at + LEASE_MS;
        self->awaits_renewal = false;
    } else if (self && muster_field_is(message, "type", "pause")) {
        self->pause_id = muster_count_at(message, "id");
        muster_confirm_pause(worker);
    } else if (self && muster_field_is(message, "type", "resume")) {
        self->pause_id = 0;
        pthread_cond_broadcast(&worker->call_arrived);
    }
}

static bool is_over(const ticket *each) { return !is_open(each) && !each->is_watched; }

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
    muster_put(entry, "ended", cJSON_CreateBool(is_over(each)));
    each->usage = (ticket_usage){0};
    return entry;
}

static void report(muster_worker *worker, int64_t now) {
    muster_tickets *self = worker->tickets;
    cJSON *message = muster_object_with("type", "report"), *entries = muster_array_of(NULL);
    for (ticket *each = self->all; each < self->all + TICKETS; each++) {
        if (!each->terms) continue;
        cJSON_AddItemToArray(entries, take_usage(each));
        if (!is_over(each)) continue;
        forget_ticket(each);
        self->count--;
    }
    while (self->used > 0 && !self->all[self->used - 1].terms) self->used--;
    muster_put(message, "tickets", entries);
    self->reported_at = now;
    self->awaits_renewal = true;
    self->has_news = false;
    tell_node(worker, message);
}

static bool has_tickets(const muster_worker *worker) {
    return worker->tickets && worker->tickets->count > 0;
}

/* A paused worker's threads do not wait for doorbells, which so wake other workers. */
bool muster_takes_direct_calls(const muster_worker *worker) {
    return has_tickets(worker) && !worker->tickets->pause_id;
}

int64_t muster_review_tickets(muster_worker *worker) {
    if (!has_tickets(worker)) return NEVER;
    muster_tickets *self = worker->tickets;
    int64_t now_us = muster_microseconds(CLOCK_MONOTONIC), now = now_us / 1000;
    if (now < self->review_at && !self->has_news) return self->review_at;
    for (ticket *each = self->all; each < self->all + TICKETS; each++) {
        if (each->is_running && now_us - each->started_us >= SLOW_US)
            muster_move_call(worker, each);
        if (now >= each->expires_at) muster_revoke_ticket(self, each);
    }
    if (!self->awaits_renewal) report(worker, now);
    return self->review_at = now + REVIEW_MS;
}

void muster_move_calls(muster_worker *worker) {
    for (size_t i = 0; has_tickets(worker) && i < TICKETS; i++) {
        if (worker->tickets->all[i].is_running) muster_move_call(worker, &worker->tickets->all[i]);
    }
}

void muster_revoke_tickets(muster_worker *worker) {
    for (size_t i = 0; worker->tickets && i < TICKETS; i++)
        muster_revoke_ticket(worker->tickets, &worker->tickets->all[i]);
}

void muster_free_tickets(muster_worker *worker) {
    muster_tickets *self = worker->tickets;
    if (!self) return;
    for (size_t i = 0; i < TICKETS; i++) forget_ticket(&self->all[i]);
    if (self->epoll_fd >= 0) close(self->epoll_fd);
    if (self->wake_fd >= 0) close(self->wake_fd);
    free(self);
}
