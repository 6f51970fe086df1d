/* Request and reply: tpcall, tpacall, tpgetrply and tpcancel. */
#include "calls.h"

#include <poll.h>

muster_options xatmi_options(const xatmi_context *context, long flags) {
    bool is_outside = (flags & TPNOTRAN) || !xatmi_is_participant(context);
    return (muster_options){
        .tx = flags & TPNOTRAN ? NULL : context->own.tx,
        .parent = context->request ? context->request->call : NULL,
        .outside = is_outside};
}

/* Makes the transaction abort-only after a failure, unless the service certainly did no work. */
static int settle(xatmi_context *context, bool is_transactional, int status) {
    int error = tperrno;
    bool is_harmless =
        error == TPENOENT || error == TPEINVAL || error == TPEBLOCK || error == TPELIMIT;
    if (status < 0 && is_transactional && !is_harmless) xatmi_doom(context);
    return status;
}

/* Moves a reply to the program, or frees it. */
static int deliver(xatmi_buffer *received, char **target, long *length, long flags) {
    int status = xatmi_check_change(received, xatmi_type_of(*target, NULL), flags);
    if (status == 0) xatmi_deliver(received, target, length);
    xatmi_free_buffer(received->data);
    return status;
}

/* Like xatmi_take_answer. */
static int take_frame(muster_frame *frame, char **target, long *length, long flags) {
    xatmi_buffer received;
    tpurcode = frame->code;
    int status = xatmi_from_frame(frame, TPEOTYPE, &received);
    free(frame);
    return status < 0 ? -1 : deliver(&received, target, length, flags);
}

int xatmi_take_answer(cJSON *reply, muster_error *error, char **target, long *length, long flags) {
    bool has_failed = error && strcmp(error->code, "TPESVCFAIL") == 0;
    if (error && !has_failed) {
        xatmi_fail_with(error);
        if (tperrno == TPESVCFAIL) tpurcode = 0;
        if (tperrno == TPESVCFAIL && length) *length = 0;
        return -1;
    }
    const cJSON *value = error ? xatmi_get(error->details, "body") : reply;
    const cJSON *seal = xatmi_get(value, XATMI_SEAL);
    long urcode;
    bool has_code =
        xatmi_long_from_json(xatmi_get(seal || !error ? seal : error->details, "urcode"), &urcode);
    tpurcode = has_code ? urcode : 0;
    int status = 0;
    if (target) {
        xatmi_buffer received;
        status = xatmi_from_json(value, NULL, xatmi_type_of(*target, NULL), TPEOTYPE, &received);
        if (status == 0) status = deliver(&received, target, length, flags);
    }
    if (status == 0 && xatmi_get(seal, "failed")) {
        status = xatmi_fail(TPESVCFAIL, "the service failed with code %ld", tpurcode);
    }
    cJSON_Delete(reply);
    if (status == 0 && error) return xatmi_fail_with(error);
    muster_error_free(error);
    return status;
}

/* Checks a request. Returns the thread's context, or NULL. */
static xatmi_context *prepare(const char *service, char *data, long length, long flags,
                              xatmi_buffer *buffer) {
    if (xatmi_check_name(service, "a service") < 0 || xatmi_outgoing(data, length, buffer) < 0) {
        return NULL;
    }
    xatmi_context *context = xatmi_connect();
    if (!context || !xatmi_is_transactional(context, flags)) return context;
    if (!(flags & TPNOREPLY)) return xatmi_check_transaction(context) == 0 ? context : NULL;
    xatmi_fail(TPEINVAL, "in a transaction, TPNOREPLY needs TPNOTRAN");
    return NULL;
}

static bool is_full(const muster_error *error) {
    return error && muster_not_started(error) && strcmp(error->code, "OVERLOADED") == 0;
}

static int fail_as_full(long flags) {
    return xatmi_fail(flags & TPNOBLOCK ? TPEBLOCK : TPETIME, "%s", xatmi_cause());
}

/* Whether the node holds back this context's asynchronous calls, and so would hold back another. */
static bool has_backlog(const xatmi_context *context, const char *service) {
    if (context->call_count <= QUEUED_CALLS) return false;
    uint64_t hash = xatmi_hash(service);
    int unanswered = 0;
    for (size_t i = context->call_count; i-- > 0 && unanswered <= QUEUED_CALLS;) {
        unanswered += context->calls[i].service == hash && context->pendings[i] &&
                      muster_wait_any(&context->pendings[i], 1, 0) < 0;
    }
    return unanswered > QUEUED_CALLS;
}

/* Makes a call, and repeats it while the service's queue is full. */
static cJSON *request_in_turn(muster_client *client, xatmi_messages *messages, const char *service,
                              const cJSON *body, muster_options options, long flags,
                              muster_error **error) {
    for (int64_t deadline = xatmi_now_ms() + options.timeout_ms;;) {
        bool is_short = options.timeout_ms > 0 && options.timeout_ms < ACCEPT_MS;
        if (is_short && (flags & TPNOREPLY)) options.timeout_ms = ACCEPT_MS;
        cJSON *answer = messages
                            ? xatmi_request_reply(messages, client, service, body, &options, error)
                            : muster_request(client, service, body, &options, error);
        if (!is_full(*error) || (flags & TPNOBLOCK)) return answer;
        if (options.timeout_ms != MUSTER_FOREVER) {
            options.timeout_ms = (int)(deadline - xatmi_now_ms()) - FULL_QUEUE_PAUSE_MS;
            if (options.timeout_ms <= 0) return answer;
        }
        muster_error_free(*error);
        poll(NULL, 0, FULL_QUEUE_PAUSE_MS);
    }
}

/* Returns false if the call has not started, and must be made with JSON. */
static bool request_as_frame(muster_client *client, const char *service, const xatmi_buffer *buffer,
                             muster_options *options, muster_result *result) {
    muster_frame frame;
    char *packed;
    if (xatmi_is_server() || !xatmi_to_frame(buffer, 0, &frame, &packed)) return false;
    bool has_started = muster_request_frame(client, service, &frame, options, result);
    free(packed);
    return has_started;
}

int tpcall(const char *service, char *data, long length, char **reply, long *reply_length,
           long flags) {
    XATMI_TAKE_TURN;
    int timeout_ms = xatmi_timeout_ms(flags);
    const xatmi_type *type;
    if (xatmi_check_flags(flags, XATMI_REQUEST_FLAGS | TPNOCHANGE) < 0) return -1;
    if (xatmi_check_target(reply, reply_length, &type) < 0) return -1;
    xatmi_buffer buffer;
    xatmi_context *context = prepare(service, data, length, flags, &buffer);
    if (!context) return -1;
    if ((flags & TPNOBLOCK) && xatmi_chosen_vendor() != XATMI_NO_VENDOR &&
        has_backlog(context, service))
        return xatmi_fail(TPEBLOCK, "the queue of %s is full", service);
    muster_options options = xatmi_options(context, flags);
    options.inbox = xatmi_inbox_of(&context->messages);
    options.timeout_ms = timeout_ms;
    int priority = xatmi_take_priority(&context->messages);
    bool is_transactional = xatmi_is_transactional(context, flags);
    bool is_spared = is_transactional && (flags & TPNOABORT);
    bool suspends = (flags & TPTRANSUSPEND) && context->is_associated;
    if (suspends && xatmi_end_work(context, TMSUSPEND) < 0) xatmi_doom(context);
    xatmi_messages *messages = context->messages.count > 0 ? &context->messages : NULL;
    if (!is_transactional && !messages) xatmi_end_turn(&turn);
    muster_client *client = context->client;
    muster_result result = {0};
    bool is_plain = !is_transactional && !messages && priority == XATMI_USUAL_PRIORITY;
    if (!is_plain || !request_as_frame(client, service, &buffer, &options, &result)) {
        cJSON *meta, *body = xatmi_to_request(&buffer, &meta);
        xatmi_put_priority(meta, priority);
        if (is_spared) xatmi_put(meta->child, "noAbort", cJSON_CreateTrue());
        options.meta = meta;
        result.reply =
            request_in_turn(client, messages, service, body, options, flags, &result.error);
        cJSON_Delete(meta);
        cJSON_Delete(body);
    }
    if (suspends && xatmi_start_work(context, TMRESUME) < 0) xatmi_doom(context);
    bool was_full = is_full(result.error);
    if (is_spared && !result.error) is_transactional = false;
    int status = result.frame
                     ? take_frame(result.frame, reply, reply_length, flags)
                     : xatmi_take_answer(result.reply, result.error, reply, reply_length, flags);
    if (was_full) fail_as_full(flags);
    return settle(context, is_transactional, status);
}

static uint64_t *known_slot(xatmi_context *context, uint64_t hash) {
    return &context->known_services[(hash >> 32) % KNOWN_SERVICES];
}

/* tpacall must fail if there is no such service. The first call of a name therefore waits for two
 * round trips to the member, since a refusal can trail the first of them. Returns whether the call
 * has been answered. */
static bool is_answered_at_once(xatmi_context *context, uint64_t hash, muster_pending *pending) {
    if (*known_slot(context, hash) == hash) return false;
    *known_slot(context, hash) = hash;
    for (int i = 0; i < 2 && muster_wait_any(&pending, 1, 0) < 0; i++) xatmi_round_trip(context);
    return muster_wait_any(&pending, 1, 0) == 0;
}

/* Returns once the node has taken a TPNOREPLY call over, which waits for room in its queue. */
static int hand_off(xatmi_context *context, const char *service, const cJSON *body,
                    muster_options options, long flags) {
    muster_error *error;
    cJSON_Delete(request_in_turn(context->client, &context->messages, service, body, options, flags,
                                 &error));
    bool was_full = is_full(error);
    int status = error ? xatmi_fail_with(error) : 0;
    return was_full ? fail_as_full(flags) : status;
}

/* Starts a call without waiting for the node. Returns its descriptor. */
static int start_call(xatmi_context *context, const char *service, const cJSON *body,
                      muster_options options, long flags) {
    muster_pending **slot = &context->pendings[context->call_count];
    options.timeout_ms = MUSTER_FOREVER; /* The blocking timeout is for tpgetrply. */
    xatmi_descriptor call = {.is_transactional = xatmi_is_transactional(context, flags),
                             .is_spared = flags & TPNOABORT};
    *slot = muster_start(context->client, service, body, &options, &call.error);
    if (!*slot) return settle(context, call.is_transactional, xatmi_fail_with(call.error));
    uint64_t hash = call.service = xatmi_hash(service);
    if (is_answered_at_once(context, hash, *slot)) {
        call.reply = muster_finish(*slot, &call.error);
        *slot = NULL;
    }
    if (call.error && muster_not_started(call.error)) {
        *known_slot(context, hash) = 0;
        return settle(context, call.is_transactional, xatmi_fail_with(call.error));
    }
    call.cd = xatmi_new_cd(context);
    context->calls[context->call_count++] = call;
    return call.cd;
}

/* The node holds more calls than a context has descriptors. A program that ignores TPELIMIT and
 * sends until the service's queue is full would never end, so it finds that queue full here. */
static int fail_at_limit(xatmi_context *context, long flags, int timeout_ms) {
    muster_pending *const *last = &context->pendings[DESCRIPTORS - 1];
    bool waits = !(flags & TPNOBLOCK), is_blocked = context->refusal == TPEBLOCK;
    if (!waits && (context->refusal == TPELIMIT || xatmi_chosen_vendor() == XATMI_ENDUROX))
        is_blocked = true;
    is_blocked = is_blocked && *last && muster_wait_any(last, 1, waits ? timeout_ms : 0) < 0;
    context->refusal = is_blocked ? TPEBLOCK : TPELIMIT;
    return xatmi_fail(is_blocked && waits ? TPETIME : context->refusal,
                      "%d replies are outstanding", DESCRIPTORS);
}

int tpacall(const char *service, char *data, long length, long flags) {
    XATMI_TAKE_TURN;
    int timeout_ms = xatmi_timeout_ms(flags);
    if (xatmi_check_flags(flags, XATMI_REQUEST_FLAGS | TPNOCHANGE | TPNOREPLY) < 0) return -1;
    xatmi_dispatch(&xatmi_this_thread()->messages);
    xatmi_buffer buffer;
    xatmi_context *context = prepare(service, data, length, flags, &buffer);
    if (!context) return -1;
    if (!(flags & TPNOREPLY) && context->call_count == DESCRIPTORS)
        return fail_at_limit(context, flags, timeout_ms);
    context->refusal = 0;
    cJSON *meta, *body = xatmi_to_request(&buffer, &meta);
    if (flags & TPNOREPLY) {
        xatmi_put(meta->child, "noReply", cJSON_CreateTrue());
        xatmi_put(meta, "detached", cJSON_CreateTrue());
    }
    if (flags & TPNOABORT) xatmi_put(meta->child, "noAbort", cJSON_CreateTrue());
    bool awaits_node = flags & TPNOREPLY;
    xatmi_put(meta, "handoff", awaits_node ? cJSON_CreateString("no-reply") : cJSON_CreateTrue());
    muster_options options = xatmi_options(context, flags);
    xatmi_describe_call(&context->messages, meta, &options);
    options.meta = meta;
    options.timeout_ms = timeout_ms;
    int result = (awaits_node ? hand_off : start_call)(context, service, body, options, flags);
    cJSON_Delete(meta);
    cJSON_Delete(body);
    return result;
}

static int index_of(const xatmi_context *context, int cd) {
    for (size_t i = 0; i < context->call_count; i++) {
        if (context->calls[i].cd == cd) return (int)i;
    }
    return xatmi_fail(TPEBADDESC, "this context has no outstanding call %d", cd);
}

/* Returns the index of a call that has its reply, or -1. */
static int await_reply(xatmi_context *context, int cd, long flags, int wait_ms) {
    int first = flags & TPGETANY ? 0 : index_of(context, cd);
    if (first < 0) return -1;
    size_t count = flags & TPGETANY ? context->call_count : 1;
    if (count == 0) {
        xatmi_dispatch(&context->messages);
        bool is_poll = (flags & TPNOBLOCK) && xatmi_chosen_vendor() == XATMI_ENDUROX;
        return xatmi_fail(is_poll ? TPEBLOCK : TPEBADDESC, "this context has no outstanding calls");
    }
    muster_pending *const *pendings = context->pendings + first;
    for (size_t i = 0; i < count; i++) {
        if (!pendings[i]) return first + (int)i;
    }
    int ready = xatmi_wait_any(&context->messages, pendings, count, wait_ms);
    if (ready >= 0) return first + ready;
    return xatmi_fail(flags & TPNOBLOCK ? TPEBLOCK : TPETIME, "no reply yet");
}

static bool awaits_transactional(const xatmi_context *context, int cd, long flags) {
    for (size_t i = 0; i < context->call_count; i++) {
        const xatmi_descriptor *call = &context->calls[i];
        if (call->is_transactional && ((flags & TPGETANY) || call->cd == cd)) return true;
    }
    return false;
}

int tpgetrply(int *cd, char **reply, long *reply_length, long flags) {
    XATMI_TAKE_TURN;
    int timeout_ms = xatmi_timeout_ms(flags);
    const xatmi_type *type;
    if (xatmi_check_flags(flags, XATMI_REQUEST_FLAGS | TPGETANY | TPNOCHANGE) < 0) return -1;
    if (!cd) return xatmi_fail(TPEINVAL, "the descriptor is NULL");
    if (xatmi_check_target(reply, reply_length, &type) < 0) return -1;
    xatmi_context *context = xatmi_this_thread();
    if (xatmi_check_outside_handler(&context->messages) < 0) return -1;
    context->refusal = 0;
    if (flags & TPNOBLOCK) timeout_ms = 0;
    int index = await_reply(context, *cd, flags, turn && timeout_ms ? TURN_MS : timeout_ms);
    /* Other threads may be in this context, or enter it. */
    for (int64_t started_ms = turn ? xatmi_now_ms() : 0; turn && index < 0 && tperrno == TPETIME;) {
        if (timeout_ms >= 0 && xatmi_now_ms() - started_ms >= timeout_ms) break;
        xatmi_end_turn(&turn);
        if (context->threads > 1) poll(NULL, 0, 1);
        turn = xatmi_take_turn();
        context = xatmi_this_thread();
        index = await_reply(context, *cd, flags, TURN_MS);
    }
    if (index < 0) { /* The descriptors stay valid. */
        bool dooms = tperrno == TPETIME && !(flags & TPNOABORT);
        return settle(context, dooms && awaits_transactional(context, *cd, flags), -1);
    }
    xatmi_descriptor call = context->calls[index];
    if (context->pendings[index]) call.reply = muster_finish(context->pendings[index], &call.error);
    xatmi_remove_call(context, (size_t)index);
    *cd = call.cd;
    bool is_spared = call.is_spared && !call.error;
    int status = xatmi_take_answer(call.reply, call.error, reply, reply_length, flags);
    return settle(context, call.is_transactional && !is_spared, status);
}

int tpcancel(int cd) {
    XATMI_TAKE_TURN;
    xatmi_context *context = xatmi_this_thread();
    if (xatmi_check_outside_handler(&context->messages) < 0) return -1;
    int index = index_of(context, cd);
    if (index < 0) return -1;
    if (context->calls[index].is_transactional) {
        return xatmi_fail(TPETRAN, "a call in a transaction cannot be cancelled");
    }
    xatmi_cancel_call(context, (size_t)index);
    return 0;
}
