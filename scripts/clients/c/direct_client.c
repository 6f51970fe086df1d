/* A client's end of the direct path. A thread takes a route for one call, and uses it unlocked. */
#include "direct.h"

#include <stdlib.h>
#include <string.h>

enum {
    ROUTES = 32,     /* the grants that a node gives one client */
    BUSY_CALLS = 64, /* within BUSY_MS, before a client asks: a ticket costs about three calls */
    BUSY_MS = 1000,
};

/* The calls of one service with one inbox, and their grant if they have one. */
struct muster_route {
    char *service, *inbox;
    bool is_taken, is_eager;
    int64_t used_at;
    int calls; /* through the node, since `counted_from` */
    int64_t counted_from;
    int64_t ordered_after; /* the client's `unawaited` before the last such call */
    muster_grant grant;
    muster_buffer line;
};

static void clear_route(muster_route *route) {
    muster_drop_grant(&route->grant);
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

static int left_ms(int64_t deadline) {
    int left = muster_ms_until(deadline);
    return left > 0 ? left : 1;
}

static muster_timing timing_of(int64_t deadline) {
    return (muster_timing){left_ms(deadline), muster_microseconds(CLOCK_REALTIME)};
}

/* Returns false for a call that the node's path must carry, or refuse. */
static bool encode_line(muster_buffer *out, const cJSON *body, const cJSON *meta,
                        muster_timing timing) {
    out->end = 0;
    muster_append_integer(out, timing.timeout_ms);
    muster_append_text(out, " ");
    muster_append_integer(out, timing.sent_at_us);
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

static cJSON *collect(muster_client *client, const muster_route *route, int64_t deadline,
                      muster_error **error) {
    cJSON *request = muster_object_with("op", "collect");
    muster_put_string(request, "service", route->service);
    muster_put_string(request, "key", muster_secret_of(&route->grant, route->grant.taker, "key"));
    muster_options options = {.timeout_ms = left_ms(deadline),
                              .node = muster_string_at(route->grant.terms, "node")};
    cJSON *reply = muster_request_by_node(client, "muster.direct", request, &options, error);
    if (muster_not_started(*error)) muster_doubtful(*error); /* The call itself has started. */
    cJSON_Delete(request);
    return reply;
}

static muster_result decode_answer(muster_buffer *answer, bool was_frame) {
    if (was_frame && muster_is_frame(answer))
        return (muster_result){.frame = muster_decode_frame(answer, NULL)};
    bool is_lossy = false;
    /* cJSON would skip a frame's first byte as white space. */
    cJSON *reply =
        muster_is_frame(answer) ? NULL : muster_decode(muster_terminated(answer), &is_lossy);
    if (reply && !is_lossy) return (muster_result){.reply = reply};
    muster_error *error =
        reply ? muster_lossy_error("BAD_MESSAGE")
              : muster_error_new("HANDLER_FAILED", "The worker's reply is not JSON");
    cJSON_Delete(reply);
    return (muster_result){.error = error};
}

/* Sends the route's encoded call. Returns false if that has certainly not started. */
static bool call_worker(muster_client *client, muster_route *route, int64_t deadline,
                        muster_result *result) {
    bool is_frame = muster_is_frame(&route->line);
    muster_outcome outcome = muster_exchange(&route->grant, &route->line, deadline);
    if (outcome == DIRECT_ANSWERED) {
        *result = decode_answer(&route->line, is_frame);
    } else if (outcome == DIRECT_MOVED) {
        result->reply = collect(client, route, deadline, &result->error);
    } else if (outcome == DIRECT_LOST) {
        result->error = muster_doubtful(muster_retryable(
            muster_now() >= deadline ? muster_error_new("TIMEOUT", "The call timed out")
                                     : muster_error_new("WORKER_LOST", "The worker is gone")));
    }
    if (outcome != DIRECT_ANSWERED || result->error || route->grant.is_ending)
        muster_drop_grant(&route->grant);
    return outcome != DIRECT_UNSTARTED;
}

static bool needs_node(const char *service, const muster_options *options) {
    return options->tx || options->parent || options->node || options->key || options->idempotent ||
           options->traceparent || strncmp(service, "muster.", strlen("muster.")) == 0 ||
           cJSON_GetObjectItemCaseSensitive(options->meta, "priority") ||
           cJSON_GetObjectItemCaseSensitive(options->meta, "handoff");
}

/* Returns NULL if the call must go through the node. */
static muster_route *take_route(muster_client *client, const char *service,
                                const muster_options *options, int64_t now) {
    if (client->worker || !service || needs_node(service, options)) return NULL;
    pthread_mutex_lock(&client->mutex);
    muster_route *route = find_route(client, service, options->inbox ? options->inbox : "", now);
    if (route) route->is_taken = true;
    pthread_mutex_unlock(&client->mutex);
    return route;
}

static void release_route(muster_client *client, muster_route *route, int64_t used_at) {
    pthread_mutex_lock(&client->mutex);
    route->is_taken = false;
    route->used_at = used_at;
    pthread_mutex_unlock(&client->mutex);
}

cJSON *muster_request(muster_client *client, const char *service, const cJSON *body,
                      const muster_options *options, muster_error **out) {
    static const muster_options defaults;
    if (!options) options = &defaults;
    muster_error *error = muster_check_client(client);
    if (error) return muster_report(out, error);
    int64_t now = muster_now(), unawaited = client->unawaited;
    muster_route *route = take_route(client, service, options, now);
    if (!route) return muster_request_by_node(client, service, body, options, out);
    int timeout_ms = muster_timeout_of(client, options);
    int64_t deadline = now + timeout_ms;
    muster_result result = {0};
    bool has_started = false;
    /* A call must not overtake the client's asynchronous ones, so one queues behind them first. */
    if (route->ordered_after == unawaited) {
        if (!route->grant.terms && is_busy(route, now)) {
            muster_options asking = {.timeout_ms = timeout_ms,
                                     .inbox = *route->inbox ? route->inbox : NULL};
            muster_ask_for_grant(client, &route->grant, service, asking, &route->line);
        }
        has_started = route->grant.terms &&
                      encode_line(&route->line, body, options->meta, timing_of(deadline)) &&
                      call_worker(client, route, deadline + 1, &result);
    }
    if (!has_started) {
        muster_options rest = *options;
        rest.timeout_ms = left_ms(deadline);
        result.reply = muster_request_by_node(client, service, body, &rest, &result.error);
        if (result.reply) route->ordered_after = unawaited;
    }
    release_route(client, route, now);
    muster_report(out, result.error);
    return result.reply;
}

bool muster_request_frame(muster_client *client, const char *service, const muster_frame *request,
                          muster_options *options, muster_result *result) {
    *result = (muster_result){.error = muster_check_client(client)};
    if (result->error) return true;
    int64_t now = muster_now();
    muster_route *route = take_route(client, service, options, now);
    if (!route) return false;
    int timeout_ms = muster_timeout_of(client, options);
    muster_timing timing = {timeout_ms, muster_microseconds(CLOCK_REALTIME)};
    bool is_sendable = route->grant.takes_frames && route->ordered_after == client->unawaited &&
                       muster_encode_frame(&route->line, request, timing);
    bool has_started = is_sendable && call_worker(client, route, now + timeout_ms + 1, result);
    if (!has_started && options->timeout_ms >= 0) options->timeout_ms = left_ms(now + timeout_ms);
    release_route(client, route, now);
    return has_started;
}
