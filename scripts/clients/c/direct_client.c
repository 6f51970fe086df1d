/* A client's end of the direct path. A thread takes a route for one call, and uses it unlocked. */
#ifndef _GNU_SOURCE
#define _GNU_SOURCE /* accept4 */
#endif
#include "direct.h"

#include <errno.h>
#include <inttypes.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <sys/random.h>
#include <sys/socket.h>
#include <unistd.h>

enum {
    ROUTES = 32,     /* the tickets that a node grants one client */
    BUSY_CALLS = 64, /* within BUSY_MS, before a client asks: a ticket costs about three calls */
    BUSY_MS = 1000,
    TICKET_MS = 250, /* the longest wait for a ticket, and at most half of the call's time */
};

/* The calls of one service with one inbox, and their ticket if they have one. */
struct muster_route {
    char *service, *inbox;
    bool is_taken, is_eager;
    int64_t used_at;
    int calls; /* through the node, since `counted_from` */
    int64_t counted_from;
    int64_t ordered_after; /* the client's `unawaited` before the last such call */
    cJSON *ticket;         /* or NULL */
    int fd;
    muster_buffer line;
};

static void drop_ticket(muster_route *route) {
    if (route->ticket) muster_direct_close(route->fd);
    cJSON_Delete(route->ticket);
    route->ticket = NULL;
}

static void clear_route(muster_route *route) {
    drop_ticket(route);
    free(route->service);
    free(route->inbox);
    free(route->line.data);
    *route = (muster_route){0};
}

static void free_routes(muster_route *routes) {
    for (size_t i = 0; i < ROUTES; i++) clear_route(&routes[i]);
    free(routes);
}

/* Locked. Returns NULL if all are in use. */
static muster_route *find_route(muster_client *client, const char *service, const char *inbox,
                                int64_t now) {
    if (!client->routes) client->routes = muster_allocated(calloc(ROUTES, sizeof(muster_route)));
    client->free_routes = free_routes;
    muster_route *spare = NULL;
    for (muster_route *route = client->routes; route < client->routes + ROUTES; route++) {
        if (route->is_taken) continue;
        if (route->service && !strcmp(route->service, service) && !strcmp(route->inbox, inbox))
            return route;
        if (!spare && (!route->service || now - route->used_at > BUSY_MS)) spare = route;
    }
    if (!spare) return NULL;
    clear_route(spare);
    spare->service = muster_allocated(strdup(service));
    spare->inbox = muster_allocated(strdup(inbox));
    spare->is_eager = muster_direct_is("always");
    return spare;
}

/* Counts a call without a ticket, and returns whether to ask for one. */
static bool is_busy(muster_route *route, int64_t now) {
    if (now - route->counted_from > BUSY_MS || route->calls > BUSY_CALLS) {
        route->counted_from = now;
        route->calls = 0;
    }
    return ++route->calls > BUSY_CALLS || route->is_eager;
}

/* The worker has connected before the node answers. Anyone else may have too, hence the proof. */
static bool accept_worker(muster_route *route, int listener) {
    const char *key = muster_string_at(route->ticket, "key");
    route->line.end = 0;
    route->fd = accept4(listener, NULL, NULL, SOCK_CLOEXEC);
    const char *proof = muster_string_at(route->ticket, "proof");
    return route->fd >= 0 && muster_direct_read(route->fd, &route->line) &&
           route->line.end == strlen(proof) && muster_starts_with_secret(&route->line, proof) &&
           muster_direct_send(route->fd, key, strlen(key));
}

static void ask_for_ticket(muster_client *client, muster_route *route, int timeout_ms) {
    uint64_t random[2];
    char name[sizeof "muster-" + 2 * sizeof random];
    if (muster_direct_is("off") || !muster_supports(client, "direct")) return;
    if (getentropy(random, sizeof random) != 0) return;
    snprintf(name, sizeof name, "muster-%016" PRIx64 "%016" PRIx64, random[0], random[1]);
    int listener = muster_direct_open(name, true);
    if (listener < 0) return;
    cJSON *request = muster_object_with("op", "ticket");
    muster_put_string(request, "service", route->service);
    muster_put_string(request, "socket", name);
    muster_put(request, "resends", cJSON_CreateTrue());
    muster_options options = {.timeout_ms = (int)muster_min(TICKET_MS, timeout_ms / 2 + 1),
                              .inbox = *route->inbox ? route->inbox : NULL};
    route->ticket = muster_request_by_node(client, "muster.direct", request, &options, NULL);
    if (route->ticket && !accept_worker(route, listener)) drop_ticket(route);
    cJSON_Delete(request);
    close(listener);
}

static int left_ms(int64_t deadline) {
    int left = muster_ms_until(deadline);
    return left > 0 ? left : 1;
}

/* Returns false for a call that the node's path must carry, or refuse. */
static bool encode_line(muster_buffer *out, const cJSON *body, const cJSON *meta, int timeout_ms) {
    out->end = 0;
    muster_append_integer(out, timeout_ms);
    muster_append_text(out, " ");
    muster_append_integer(out, muster_microseconds(CLOCK_REALTIME));
    muster_append_text(out, " {\"body\":");
    muster_error *error = muster_encode(out, body, 2);
    if (meta && !error) {
        muster_begin_field(out, "meta");
        error = muster_encode(out, meta, 2);
    }
    muster_append_text(out, "}\n");
    bool fits = !error && out->end <= DIRECT_BYTES;
    muster_error_free(error);
    if (!fits) muster_consume(out, out->end);
    return fits;
}

/* Returns the worker's next line, or NULL. Linux resets a connection only if it was closed with
 * unread input, and that can only be the call. */
static char *read_line(muster_route *route, int64_t deadline, bool *is_unread) {
    route->line.end = 0;
    for (;;) {
        int left = muster_ms_until(deadline);
        /* A blocking recv would save a system call, but Linux also wakes it when the worker reads
         * the call. This thread would then preempt the worker, which runs at a lower priority. */
        poll(&(struct pollfd){route->fd, POLLIN, 0}, 1, left);
        errno = 0;
        bool is_open = muster_direct_read(route->fd, &route->line);
        *is_unread = !is_open && errno == ECONNRESET && route->line.end == 0;
        char *end = memchr(route->line.data, '\n', route->line.end);
        if (end) {
            *end = '\0';
            return route->line.data;
        }
        if (!is_open || left == 0) return NULL;
    }
}

static cJSON *collect(muster_client *client, const muster_route *route, int64_t deadline,
                      muster_error **error) {
    cJSON *request = muster_object_with("op", "collect");
    muster_put_string(request, "service", route->service);
    muster_put_string(request, "key", muster_string_at(route->ticket, "key"));
    muster_options options = {.timeout_ms = left_ms(deadline),
                              .node = muster_string_at(route->ticket, "node")};
    cJSON *reply = muster_request_by_node(client, "muster.direct", request, &options, error);
    if (muster_not_started(*error)) muster_doubtful(*error); /* The call itself has started. */
    cJSON_Delete(request);
    return reply;
}

/* Sends the encoded call. Gives neither a reply nor an error if it has certainly not started. */
static cJSON *call_worker(muster_client *client, muster_route *route, int64_t deadline,
                          muster_error **error) {
    cJSON *reply = NULL;
    bool is_lossy = false, is_unread = false;
    if (!muster_direct_send(route->fd, route->line.data, route->line.end)) {
        drop_ticket(route);
        return NULL;
    }
    char *line = read_line(route, deadline, &is_unread);
    if (line && strcmp(line, "moved") == 0) {
        reply = collect(client, route, deadline, error);
    } else if (is_unread || (line && strcmp(line, "bye") == 0)) {
        /* The node gets it. */
    } else if (line) {
        bool is_last = strlen(line) + 1 < route->line.end;
        reply = muster_decode(line, &is_lossy);
        if (!reply || is_lossy) {
            *error = reply ? muster_lossy_error("BAD_MESSAGE")
                           : muster_error_new("HANDLER_FAILED", "The worker's reply is not JSON");
            cJSON_Delete(reply);
            reply = NULL;
        }
        if (reply && !is_last) return reply;
    } else {
        *error = muster_doubtful(muster_retryable(
            muster_now() >= deadline ? muster_error_new("TIMEOUT", "The call timed out")
                                     : muster_error_new("WORKER_LOST", "The worker is gone")));
    }
    drop_ticket(route);
    return reply;
}

static bool needs_node(const char *service, const muster_options *options) {
    return options->tx || options->parent || options->node || options->key || options->idempotent ||
           options->traceparent || strncmp(service, "muster.", strlen("muster.")) == 0 ||
           cJSON_GetObjectItemCaseSensitive(options->meta, "priority") ||
           cJSON_GetObjectItemCaseSensitive(options->meta, "handoff");
}

cJSON *muster_request(muster_client *client, const char *service, const cJSON *body,
                      const muster_options *options, muster_error **out) {
    static const muster_options defaults;
    if (!options) options = &defaults;
    muster_error *error = muster_check_client(client);
    if (error) return muster_report(out, error);
    if (client->worker || !service || needs_node(service, options))
        return muster_request_by_node(client, service, body, options, out);
    int timeout_ms = muster_timeout_of(client, options);
    int64_t now = muster_now(), deadline = now + timeout_ms, unawaited = client->unawaited;
    pthread_mutex_lock(&client->mutex);
    muster_route *route = find_route(client, service, options->inbox ? options->inbox : "", now);
    if (route) route->is_taken = true;
    pthread_mutex_unlock(&client->mutex);
    if (!route) return muster_request_by_node(client, service, body, options, out);
    cJSON *reply = NULL;
    /* A call must not overtake the client's asynchronous ones, so one queues behind them first. */
    if (route->ordered_after == unawaited) {
        if (!route->ticket && is_busy(route, now)) ask_for_ticket(client, route, timeout_ms);
        if (route->ticket && encode_line(&route->line, body, options->meta, left_ms(deadline)))
            reply = call_worker(client, route, deadline + 1, &error);
    }
    if (!reply && !error) {
        muster_options rest = *options;
        rest.timeout_ms = left_ms(deadline);
        reply = muster_request_by_node(client, service, body, &rest, &error);
        if (reply) route->ordered_after = unawaited;
    }
    pthread_mutex_lock(&client->mutex);
    route->is_taken = false;
    route->used_at = now;
    pthread_mutex_unlock(&client->mutex);
    muster_report(out, error);
    return reply;
}
