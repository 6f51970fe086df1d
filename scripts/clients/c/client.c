/* A client's event loop. A thread that waits for an answer polls the links itself, so a call needs
 * no other thread; while it does, later ones sleep until their own condition holds or the loop is
 * free. In a worker, only its reader thread polls. */
#include "internal.h"

#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <sys/eventfd.h>
#include <unistd.h>

enum {
    CHECK_MS = 250,  /* the longest poll of a standalone client, whose pings must go out */
    STALL_MS = 2000, /* a member that is silent this long after a request gets no further ones */
    PING_MS = 2000,  /* of silence, before each ping */
    PAUSED_MS = 500, /* a ping is this late only if the process was paused */
    UNANSWERED_PINGS = 2,           /* end a link, so that work goes on elsewhere within 10 s */
    UPLOAD_BYTES_PER_PING = 250000, /* a ping may wait behind an upload at 1 Mbit/s */
    UPLOAD_PINGS = 5,               /* the most that an upload adds: enough for one message */
    HURRY_MS = 20, /* the background thread stays quick this long, rather than be woken each time */
};

struct muster_waiter {
    muster_waiter *next;
    bool (*holds)(const void *);
    const void *argument;
    pthread_cond_t woken;
};

static unsigned generation; /* Cheaper than getpid, and written only while there is one thread. */

static void count_fork(void) { generation++; }

static void watch_forks(void) { pthread_atfork(NULL, NULL, count_fork); }

muster_error *muster_check_client(const muster_client *client) {
    if (!client) return muster_missing("client");
    if (client->generation == generation) return NULL;
    /* Both processes would read from one socket, and take each other's replies. */
    return muster_unstarted(muster_error_new(
        "BAD_REQUEST", "A child of fork cannot use its parent's client: call muster_connect"));
}

bool muster_client_init(muster_client *client) {
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    pthread_once(&once, watch_forks);
    client->generation = generation;
    client->wake_fd = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
    if (client->wake_fd < 0) return false;
    client->next_expiry = NEVER;
    pthread_mutex_init(&client->mutex, NULL);
    muster_condition_init(&client->tick);
    return true;
}

void muster_client_end_attachments(muster_client *client) {
    for (;;) {
        pthread_mutex_lock(&client->mutex);
        muster_attachment *attachment = client->attachments;
        pthread_mutex_unlock(&client->mutex);
        if (!attachment) return;
        attachment->end(attachment);
    }
}

void muster_attach_last(muster_client *client, muster_attachment *attachment) {
    muster_attachment **place = &client->attachments;
    while (*place) place = &(*place)->next;
    *place = attachment;
}

void muster_remove_attachment(muster_client *client, muster_attachment *attachment) {
    muster_attachment **place = &client->attachments;
    while (*place != attachment) place = &(*place)->next;
    *place = attachment->next;
}

void muster_client_destroy(muster_client *client) {
    for (size_t i = 0; i < client->link_count; i++) {
        muster_close_link(client, client->links[i]);
        muster_link_free(client->links[i]);
    }
    if (client->routes) client->free_routes(client->routes);
    cJSON_Delete(client->ended_transactions);
    close(client->wake_fd);
    pthread_cond_destroy(&client->tick);
    pthread_mutex_destroy(&client->mutex);
}

void muster_notify(muster_client *client) {
    for (muster_waiter *waiter = client->waiters; waiter; waiter = waiter->next) {
        if (waiter->holds(waiter->argument)) pthread_cond_signal(&waiter->woken);
    }
}

void muster_interrupt_poll(muster_client *client) {
    if (client->is_polling) eventfd_write(client->wake_fd, 1);
}

static muster_pending **place_of(muster_client *client, int64_t id) {
    muster_pending **place = &client->calls[id % CALL_BUCKETS];
    while (*place && (*place)->id != id) place = &(*place)->next;
    return place;
}

void muster_add_pending(muster_pending *pending) {
    muster_client *client = pending->client;
    *place_of(client, pending->id) = pending;
    client->call_count++;
    pending->link->in_flight++;
    client->next_expiry = muster_min(client->next_expiry, pending->deadline);
    if (pending->deadline < client->polling_until) muster_interrupt_poll(client);
}

void muster_free_pending(muster_pending *pending) {
    muster_window_clear(&pending->window);
    cJSON_Delete(pending->reply);
    muster_error_free(pending->error);
    free(pending);
}

void muster_complete(muster_pending *pending, muster_error *error) {
    muster_client *client = pending->client;
    *place_of(client, pending->id) = pending->next;
    client->call_count--;
    pending->link->in_flight--;
    pending->link = NULL;
    pending->error = error;
    if (pending->is_detached) {
        client->detached_count--;
        muster_free_pending(pending);
    } else {
        client->unclaimed_count++;
    }
}

void muster_give_up(muster_pending *pending, muster_error *error) {
    muster_link *link = pending->link;
    if (link->silent_since && muster_now() - link->silent_since > STALL_MS) link->is_retired = true;
    muster_link_signal(link, "cancel", pending->id, -1);
    muster_transmit(pending->client, link, false);
    muster_complete(pending, muster_doubtful(error));
}

static void each_pending(muster_client *client, void (*visit)(muster_pending *, const void *),
                         const void *argument) {
    for (size_t i = 0; i < CALL_BUCKETS && client->call_count > 0; i++) {
        for (muster_pending *pending = client->calls[i], *next; pending; pending = next) {
            next = pending->next;
            visit(pending, argument);
        }
    }
}

static void expire(muster_pending *pending, const void *now) {
    if (pending->deadline <= *(const int64_t *)now) {
        muster_give_up(pending,
                       muster_retryable(muster_error_new("TIMEOUT", "The call timed out")));
    } else {
        pending->client->next_expiry = muster_min(pending->client->next_expiry, pending->deadline);
    }
}

static void cancel_child(muster_pending *pending, const void *parent_id) {
    if (pending->has_parent && pending->parent_id == *(const int64_t *)parent_id) {
        muster_give_up(pending, muster_error_new("CANCELLED", "The call was cancelled"));
    }
}

void muster_cancel_children(muster_client *client, int64_t parent_id) {
    each_pending(client, cancel_child, &parent_id);
}

static void lose(muster_pending *pending, const void *link) {
    if (pending->link != link) return;
    muster_error *error = pending->has_parent
                              ? muster_error_new("CANCELLED", "The call was cancelled")
                              : muster_error_new("UNREACHABLE", "Connection lost");
    error->retryable = !pending->client->worker; /* A worker has no other member. */
    muster_complete(pending, muster_doubtful(error));
}

void muster_close_link(muster_client *client, muster_link *link) {
    link->is_closed = link->is_retired = true;
    if (link->in_flight > 0) each_pending(client, lose, link);
}

static void answer(muster_pending *pending, cJSON *message, bool is_lossy) {
    if (muster_field_is(message, "type", "error")) {
        muster_complete(pending, muster_error_from(message));
        return;
    }
    pending->reply = cJSON_DetachItemFromObjectCaseSensitive(message, "body");
    if (!pending->reply) pending->reply = muster_copy(NULL);
    pending->is_lossy = is_lossy;
    muster_complete(pending, NULL);
}

static void take_message(void *context, muster_link *link, cJSON *message, bool is_lossy) {
    muster_client *client = context;
    const char *type = muster_string_at(message, "type");
    /* A member that answers only pings still counts as stalled. */
    if (strcmp(type, "pong") != 0) link->silent_since = 0;
    muster_pending *pending = *place_of(client, muster_count_at(message, "id"));
    if (pending && pending->link != link) pending = NULL;
    if (strcmp(type, "reply") == 0 || strcmp(type, "error") == 0) {
        if (pending) answer(pending, message, is_lossy);
    } else if (strcmp(type, "chunk") == 0 || strcmp(type, "input-credit") == 0) {
        if (pending && !muster_window_put(&pending->window, message, is_lossy)) {
            muster_give_up(pending, muster_error_new("BAD_MESSAGE", "A chunk had no credit"));
        }
    } else if (strcmp(type, "ping") == 0) {
        static const char pong[] = "{\"type\":\"pong\"}";
        if (muster_length(&link->unsent) < UNSENT_BYTES)
            muster_link_queue(link, pong, strlen(pong));
    } else if (strcmp(type, "bye") == 0 && !client->worker) {
        link->is_retired = true;
    } else {
        client->receive(client, message, is_lossy);
        return;
    }
    cJSON_Delete(message);
}

/* It may have ended unnoticed. What arrived during the pause does not show otherwise. */
static void retire_after_pause(muster_link *link, int64_t now) {
    if (link->ping_at && now > link->ping_at + PAUSED_MS) link->is_retired = true;
}

/* Counts pings, not seconds: this process may be the one that was paused. */
static void keep_alive(muster_link *link, int64_t now) {
    retire_after_pause(link, now);
    if (link->was_heard) {
        link->was_heard = false;
        link->pings = 0;
        link->unanswered_bytes = muster_length(&link->unsent);
        link->ping_at = now + PING_MS;
    }
    if (now < link->ping_at) return;
    if (link->pings == 0) {
        int64_t more = (int64_t)(link->unanswered_bytes / UPLOAD_BYTES_PER_PING);
        link->most_pings = UNANSWERED_PINGS + (int)muster_min(more, UPLOAD_PINGS);
    }
    if (link->pings++ == link->most_pings) link->is_closed = true;
    static const char ping[] = "{\"type\":\"ping\"}";
    muster_link_queue(link, ping, strlen(ping));
    link->ping_at = now + PING_MS;
}

static void maintain(muster_client *client) {
    int64_t now = client->polled_at = muster_now();
    if (now >= client->next_expiry) {
        client->next_expiry = NEVER;
        each_pending(client, expire, &now);
    }
    size_t kept = 0;
    for (size_t i = 0; i < client->link_count; i++) {
        muster_link *link = client->links[i];
        if (!client->worker) keep_alive(link, now);
        muster_link_flush(link);
        bool is_over = link->is_closed || (link->is_retired && link->in_flight == 0);
        if (is_over) muster_close_link(client, link);
        /* A worker's handlers still answer after its input has ended. */
        if (is_over && !client->worker) {
            if (client->current == link) client->current = NULL;
            muster_link_free(link);
        } else {
            client->links[kept++] = link;
        }
    }
    client->link_count = kept;
}

void muster_poll(muster_client *client, int64_t deadline) {
    struct pollfd watched[MAX_LINKS + 2];
    size_t link_count = client->link_count;
    nfds_t count = 0;
    for (size_t i = 0; i < link_count; i++) {
        muster_link *link = client->links[i];
        muster_link_flush(link);
        bool is_blocked = muster_length(&link->unsent) > 0;
        short events = is_blocked && !link->is_lines ? POLLIN | POLLOUT : POLLIN;
        watched[count++] = (struct pollfd){link->input, events, 0};
        if (link->is_closed) deadline = 0;
    }
    watched[count++] = (struct pollfd){client->wake_fd, POLLIN, 0};
    if (client->worker && muster_length(&client->current->unsent) > 0) {
        watched[count++] = (struct pollfd){client->current->output, POLLOUT, 0};
    }
    if (!client->worker) deadline = muster_min(deadline, muster_now() + CHECK_MS);
    client->polling_until = deadline = muster_min(deadline, client->next_expiry);
    client->is_polling = true;
    client->unclaimed_count = 0;
    muster_notify(client); /* The flush may have made room. */
    pthread_mutex_unlock(&client->mutex);
    poll(watched, count, muster_ms_until(deadline));
    pthread_mutex_lock(&client->mutex);
    client->is_polling = false;
    eventfd_t wakes;
    if (watched[link_count].revents) eventfd_read(client->wake_fd, &wakes);
    /* Other threads only add links, so the first ones are still those that were watched. */
    for (size_t i = 0; i < link_count; i++) {
        if (watched[i].revents & ~POLLOUT) muster_link_read(client->links[i]);
        muster_link_parse(client->links[i], take_message, client);
    }
    maintain(client);
    muster_notify(client);
}

static void pass_on_polling(muster_client *client) {
    if (!client->worker && !client->is_polling && client->waiters) {
        pthread_cond_signal(&client->waiters->woken);
    }
}

void muster_refresh(muster_client *client) {
    if (client->worker) return;
    int64_t now = muster_now();
    if (client->current) retire_after_pause(client->current, now);
    if (client->is_polling || now - client->polled_at <= 1) return;
    muster_poll(client, 0);
    pass_on_polling(client);
}

static void sleep_until_woken(muster_client *client, muster_waiter *waiter, int64_t deadline) {
    muster_condition_init(&waiter->woken);
    waiter->next = client->waiters;
    client->waiters = waiter;
    muster_wait_until(&waiter->woken, &client->mutex, deadline);
    muster_waiter **place = &client->waiters;
    while (*place != waiter) place = &(*place)->next;
    *place = waiter->next;
    pthread_cond_destroy(&waiter->woken);
}

bool muster_await(muster_client *client, bool (*holds)(const void *), const void *argument,
                  int64_t deadline) {
    muster_waiter waiter = {.holds = holds, .argument = argument};
    bool is_met = holds(argument);
    if (is_met) return true;
    do {
        if (client->worker || client->is_polling) {
            for (size_t i = 0; i < client->link_count; i++) {
                if (client->links[i]->batched > 0) muster_transmit(client, client->links[i], false);
            }
            if (!holds(argument)) sleep_until_woken(client, &waiter, deadline);
        } else {
            muster_poll(client, deadline);
        }
    } while (!(is_met = holds(argument)) && muster_now() < deadline);
    pass_on_polling(client);
    return is_met;
}

static void hurry(muster_client *client) {
    int64_t now = muster_now();
    if (now >= client->hurried_until) pthread_cond_signal(&client->tick);
    client->hurried_until = now + HURRY_MS;
}

void muster_transmit(muster_client *client, muster_link *link, bool may_defer) {
    size_t unsent = muster_length(&link->unsent);
    /* A full batch goes at once, so that the node works while the program makes the next. */
    if (may_defer && !client->worker && unsent == 0) {
        hurry(client);
        return;
    }
    muster_link_flush(link);
    if (muster_length(&link->unsent) > 0) {
        muster_interrupt_poll(client);
        hurry(client);
    }
    if (unsent >= UNSENT_BYTES) {
        muster_notify(client);
        muster_interrupt_poll(client);
    }
}

cJSON *muster_window_take(muster_window *window, muster_client *client, muster_link *link,
                          const char *credit_type, int64_t id, bool *is_lossy) {
    muster_chunk *chunk = window->first;
    cJSON *body = chunk ? chunk->body : NULL;
    *is_lossy = chunk && chunk->is_lossy;
    if (chunk) {
        window->first = chunk->next;
        window->consumed += chunk->bytes;
        free(chunk);
    }
    if (link && window->consumed >= window->report_at) {
        window->report_at = window->consumed + CREDIT_STEP_BYTES;
        muster_link_signal(link, credit_type, id, window->consumed);
        muster_transmit(client, link, false);
    }
    return body;
}

bool muster_has_room(const void *client) {
    const muster_link *link = ((const muster_client *)client)->current;
    return !link || link->is_retired || muster_length(&link->unsent) < UNSENT_BYTES;
}
