/* The life of one request in a server. */
#include "calls.h"
#include "include/xatmi_extensions.h"

/* The program may read the call's message, which for a frame has no body yet. */
static void add_body(muster_call *call) {
    const muster_frame *frame = muster_frame_of(call);
    if (!frame || xatmi_get(muster_message(call), "body")) return;
    xatmi_buffer buffer;
    if (xatmi_from_frame(frame, TPEITYPE, &buffer) < 0) return;
    cJSON *meta, *body = xatmi_to_request(&buffer, &meta);
    muster_add_body(call, body, meta);
    xatmi_free_buffer(buffer.data);
}

struct muster_call *xatmi_current_call(void) {
    const xatmi_request *request = xatmi_this_thread()->request;
    if (request) add_body(request->call);
    return request ? request->call : NULL;
}

XATMI_REPLACEABLE int tpisautobuf(char *buffer) {
    if (!buffer) return xatmi_fail(TPEINVAL, "the buffer is NULL");
    if (tptypes(buffer, NULL, NULL) < 0) return -1;
    const xatmi_request *request = xatmi_this_thread()->request;
    return request && request->data == buffer;
}

static void set_fault(xatmi_request *request, const char *what) {
    if (!*request->fault) snprintf(request->fault, sizeof request->fault, "%s", what);
}

/* Returns only outside a service. */
static void leave_service(int outcome, long urcode, const char *next, char *data, long length,
                          long flags) {
    xatmi_request *request = xatmi_this_thread()->request;
    if (xatmi_check_outside_handler(&xatmi_this_thread()->messages) < 0) return;
    if (!request || !request->is_running) {
        xatmi_ending ending = {outcome, urcode, data, length, flags, ""};
        if (next) snprintf(ending.next, sizeof ending.next, "%s", next);
        if (xatmi_answer_adopted(&ending)) return;
        xatmi_fail(TPEPROTO, "tpreturn and tpforward work only in the thread of a service");
        userlog("xatmi: %s", xatmi_cause());
        return;
    }
    request->outcome = outcome;
    request->urcode = urcode;
    if (xatmi_outgoing(data, length, &request->reply) < 0) {
        set_fault(request, xatmi_cause());
        tpfree(data);
    } else if (outcome != 0 && (flags == TPSOFTERR || flags == TPSOFTTIMEOUT)) {
        long error = flags == TPSOFTTIMEOUT ? TPETIME : urcode;
        if (error > TPMINVAL && error < TPMAXVAL) request->soft_error = (int)error;
        set_fault(request, "it chose to return an error");
    } else if (xatmi_check_flags(flags, 0) < 0 ||
               (outcome == 0 && xatmi_check_name(next, "a service") < 0)) {
        set_fault(request, xatmi_cause());
    } else if (outcome == 0) {
        strcpy(request->next, next);
    }
    longjmp(request->returned, 1);
}

void tpreturn(int outcome, long urcode, char *data, long length, long flags) {
    leave_service(outcome == TPSUCCESS || outcome == TPEXIT ? outcome : TPFAIL, urcode, NULL, data,
                  length, flags);
}

void tpforward(const char *service, char *data, long length, long flags) {
    leave_service(0, 0, service, data, length, flags);
}

XATMI_REPLACEABLE void tpcontinue(void) {
    xatmi_request *request = xatmi_this_thread()->request;
    if (!request) {
        xatmi_fail(TPEPROTO, "tpcontinue works only in the thread of a service");
        return;
    }
    long wait_ms = LONGEST_S * 1000;
    xatmi_long_from_json(xatmi_get(muster_message(request->call), "timeoutMs"), &wait_ms);
    xatmi_ending end;
    if (!xatmi_end_delegation(wait_ms, &request->data, &end)) {
        set_fault(request, "no thread answered after tpcontinue");
        end = (xatmi_ending){.outcome = TPFAIL, .flags = TPSOFTTIMEOUT};
    }
    leave_service(end.outcome, end.urcode, end.next, end.data, end.length, end.flags);
}

static void run_function(xatmi_request *request, xatmi_service_function function, TPSVCINFO *info) {
    request->is_running = true;
    if (setjmp(request->returned) == 0) {
        function(info);
        set_fault(request, "it returned without tpreturn or tpforward");
    }
    request->is_running = false;
    xatmi_ending unused;
    if (xatmi_end_delegation(0, NULL, &unused) && unused.data != request->reply.data)
        tpfree(unused.data);
}

static bool is_in_autotran(const xatmi_context *context) {
    return context->own.is_automatic && context->request && context->request->is_automatic;
}

const char *xatmi_end_leftovers(xatmi_context *context) {
    const char *fault = NULL;
    if (xatmi_cancel_calls(context, false) > 0) fault = "it has outstanding replies";
    if (xatmi_disconnect_all(context, false) > 0) fault = "it has open conversations";
    if (!context->own.tx || is_in_autotran(context)) return fault;
    xatmi_abort_own(context, "Its server did not end it");
    return "it began a transaction and did not end it";
}

/* Runs a service on a buffer, which it takes over, and checks what the service left behind. */
static void run_service(xatmi_context *context, const char *name, xatmi_service_function function,
                        const char *function_name, xatmi_buffer buffer, long flags) {
    xatmi_request *request = context->request;
    TPSVCINFO info = {.flags = flags,
                      .data = buffer.data,
                      .len = (long)buffer.length,
                      .cd = request->conversation.cd};
    bool is_endurox = xatmi_chosen_vendor() == XATMI_ENDUROX;
    bool is_fielded = buffer.data && buffer.type->kind == XATMI_FIELDED;
    if (is_endurox && is_fielded && info.len < SMALLEST_BUFFER_BYTES)
        info.len = SMALLEST_BUFFER_BYTES;
    memcpy(info.name, name, strnlen(name, sizeof info.name - 1));
    memcpy(info.fname, function_name, strnlen(function_name, sizeof info.fname - 1));
    xatmi_begin_request(&context->messages, muster_message(request->call), &info.cltid);
    request->data = buffer.data;
    request->reply = (xatmi_buffer){0};
    request->outcome = TPFAIL;
    xatmi_track_buffer(&request->data);
    run_function(request, function, &info);
    if (request->data != request->reply.data) xatmi_free_buffer(request->data);

    const char *leftover = xatmi_end_leftovers(context);
    if (leftover) set_fault(request, leftover);
    if (request->is_suspended) set_fault(request, "it did not resume its caller's transaction");
    if (request->is_automatic && !context->own.tx)
        set_fault(request, "it did not resume its transaction");
    bool has_failed = request->outcome == TPFAIL || request->outcome == TPEXIT;
    bool may_succeed = is_endurox && muster_branch_id(request->call);
    if (request->must_abort && may_succeed && request->outcome == TPSUCCESS) {
        muster_set_abort_only(request->call); /* The caller learns it from tpcommit. */
    } else if (request->must_abort && !has_failed) {
        set_fault(request, "its transaction is abort-only");
    }
    const xatmi_conversation *conversation = &request->conversation;
    if ((flags & TPCONV) && request->outcome == 0)
        set_fault(request, "a conversation cannot be forwarded");
    if (conversation->cd && !conversation->has_control && (!has_failed || request->reply.data)) {
        set_fault(request, "it does not have control of the conversation");
    }
}

/* The cluster does not forward a call in a transaction, so this server waits for the next service.
 * One of its own it runs directly, since it may have no other thread for the call. */
static void forward_in_transaction(xatmi_context *context) {
    xatmi_request *request = context->request;
    for (int count = 0; request->outcome == 0 && !*request->fault; count++) {
        if (!xatmi_is_transactional(context, 0)) return; /* The service has ended its AUTOTRAN. */
        const char *function_name;
        xatmi_service_function function = xatmi_function_of(request->next, &function_name);
        if (count == LOCAL_FORWARDS) {
            set_fault(request, "it forwarded the call too often");
        } else if (function) {
            run_service(context, request->next, function, function_name, request->reply, TPTRAN);
        } else {
            char *data = NULL;
            long length = 0;
            int status = tpcall(request->next, request->reply.data, (long)request->reply.length,
                                &data, &length, TPNOTIME | (request->is_spared ? TPNOABORT : 0));
            if (status < 0 && tperrno != TPESVCFAIL) set_fault(request, xatmi_cause());
            xatmi_free_buffer(request->reply.data);
            xatmi_outgoing(data, length, &request->reply);
            request->outcome = status == 0 ? TPSUCCESS : TPFAIL;
            request->urcode = tpurcode;
        }
    }
}

static cJSON *forward(const xatmi_request *request, long flags) {
    cJSON *meta, *body = xatmi_to_request(&request->reply, &meta);
    if (!request->is_exact) xatmi_put(meta->child, "plainReply", cJSON_CreateTrue());
    if (flags & TPNOREPLY) xatmi_put(meta->child, "noReply", cJSON_CreateTrue());
    xatmi_put(meta, "handoff", cJSON_CreateTrue());
    xatmi_describe_call(&xatmi_this_thread()->messages, meta, NULL);
    cJSON *result = muster_forward_with(request->call, request->next, body, meta);
    cJSON_Delete(meta);
    cJSON_Delete(body);
    return result;
}

/* An error has little room and aborts a transaction, so an XATMI caller may get a reply that is
 * marked instead. */
static cJSON *fail_with_body(const xatmi_request *request, const char *name, cJSON *body) {
    char *text = xatmi_print_exactly(body);
    bool fits = strlen(text) <= FAILURE_BYTES;
    cJSON_free(text);
    if (request->is_spared || (!fits && request->is_exact)) {
        xatmi_put(xatmi_get(body, XATMI_SEAL), "failed", cJSON_CreateTrue());
        /* The node takes it for a success. */
        if (!request->is_spared) muster_set_abort_only(request->call);
        return body;
    }
    long urcode = request->urcode;
    muster_error *error =
        muster_error_new("TPESVCFAIL", "Service %s failed with code %ld%s", name, urcode,
                         fits ? "" : "; its buffer is too long for an error");
    error->details = xatmi_object();
    bool is_safe = urcode >= -XATMI_SAFE_INTEGER && urcode <= XATMI_SAFE_INTEGER;
    xatmi_put(error->details, "urcode",
              is_safe ? cJSON_CreateNumber((double)urcode) : xatmi_long_as_string(urcode));
    if (fits) xatmi_put(error->details, "body", body);
    if (!fits) cJSON_Delete(body);
    return muster_fail_with(request->call, error);
}

static cJSON *answer(xatmi_request *request, const char *name, long flags) {
    if (!*request->fault && request->outcome == 0) return forward(request, flags);
    cJSON *body = *request->fault     ? NULL
                  : request->is_exact ? xatmi_seal(&request->reply, request->urcode, false)
                                      : xatmi_to_plain(&request->reply);
    if (!body) {
        set_fault(request, xatmi_cause());
        userlog("xatmi: service %s: %s", name, request->fault);
        muster_error *error = muster_error_new("TPESVCERR", "Service %s: %s", name, request->fault);
        if (request->soft_error) {
            error->details = xatmi_object();
            xatmi_put(error->details, "tperrno", cJSON_CreateNumber(request->soft_error));
        }
        return muster_fail_with(request->call, error);
    }
    return request->outcome == TPSUCCESS ? body : fail_with_body(request, name, body);
}

/* Returns whether the caller has got its reply as a frame. */
static bool answer_with_frame(const xatmi_context *context) {
    const xatmi_request *request = context->request;
    bool has_succeeded = request->outcome == TPSUCCESS && !*request->fault && !context->own.tx;
    if (!has_succeeded || !muster_frame_of(request->call)) return false;
    muster_frame frame;
    char *packed;
    bool is_sent = xatmi_to_frame(&request->reply, request->urcode, &frame, &packed) &&
                   muster_reply_with_frame(request->call, &frame);
    free(packed);
    return is_sent;
}

/* Begins a transaction if the service is to have one. */
static int begin_autotran(xatmi_context *context, const char *name) {
    int seconds = xatmi_autotran_of(name);
    if (seconds < 0) return 0;
    if (tpbegin((unsigned long)seconds, 0) < 0) return -1;
    context->own.is_automatic = context->request->is_automatic = true;
    return 0;
}

/* Commits if `result` reports a success, and returns the answer that is then true. */
static cJSON *end_autotran(xatmi_context *context, const char *name, long flags, cJSON *result) {
    xatmi_request *request = context->request;
    bool is_disconnected = (flags & TPCONV) && muster_cancelled(request->call);
    if (request->outcome != TPSUCCESS || *request->fault || is_disconnected) {
        xatmi_abort_own(context, "Its service failed");
        return result;
    }
    if (xatmi_commit(0) == 0) return result;
    cJSON_Delete(result);
    set_fault(request, xatmi_cause());
    if (tperrno == TPEHAZARD) request->soft_error = TPEHAZARD;
    return answer(request, name, flags);
}

cJSON *xatmi_serve_request(xatmi_context *context, const cJSON *body) {
    xatmi_request *request = context->request;
    muster_call *call = request->call;
    const cJSON *message = muster_message(call), *meta = xatmi_get(message, "meta");
    const cJSON *descriptor = xatmi_get(meta, "xatmi");
    const char *name = cJSON_GetStringValue(xatmi_get(message, "service"));
    const char *function_name;
    xatmi_service_function function = xatmi_function_of(name, &function_name);
    if (!function) return muster_fail(call, "UNKNOWN_SERVICE", "%s is no longer advertised", name);
    if (!descriptor && cJSON_IsTrue(xatmi_get(meta, "required"))) {
        return muster_fail(call, "TPEITYPE", "Service %s cannot read the call's metadata", name);
    }
    xatmi_buffer buffer;
    const muster_frame *frame = muster_frame_of(call);
    int decoded = frame ? xatmi_from_frame(frame, TPEITYPE, &buffer)
                        : xatmi_from_json(body, descriptor, NULL, TPEITYPE, &buffer);
    if (decoded < 0) return muster_fail(call, "TPEITYPE", "Service %s: %s", name, xatmi_cause());
    request->is_exact = frame || (descriptor && !xatmi_get(descriptor, "plainReply"));
    long flags =
        (muster_branch_id(call) ? TPTRAN : 0) | (xatmi_get(descriptor, "noReply") ? TPNOREPLY : 0);
    request->is_spared = (flags & TPTRAN) && request->is_exact && xatmi_get(descriptor, "noAbort");
    bool is_participant = flags & TPTRAN;
    int begun =
        is_participant ? xatmi_start_work(context, TMNOFLAGS) : begin_autotran(context, name);
    if (begun < 0) {
        xatmi_free_buffer(buffer.data);
        return muster_fail(call, "TPETRAN", "Service %s: %s", name, xatmi_cause());
    }
    if (request->is_automatic) flags |= TPTRAN;
    if (cJSON_IsTrue(xatmi_get(message, "stream"))) flags |= xatmi_accept(context, descriptor);
    run_service(context, name, function, function_name, buffer, flags);
    if (flags & TPTRAN) forward_in_transaction(context);
    if (is_participant) {
        if (request->is_suspended) xatmi_start_work(context, TMRESUME);
        if (request->must_abort || request->outcome == TPEXIT) request->is_spared = false;
        bool is_good = (request->outcome == TPSUCCESS || request->is_spared) && !*request->fault;
        if (xatmi_end_work(context, is_good ? TMSUCCESS : TMFAIL) < 0 && is_good) {
            set_fault(request, xatmi_cause());
        }
    }
    xatmi_end_conversation(&request->conversation);
    cJSON *result = answer_with_frame(context) ? NULL : answer(request, name, flags);
    if (context->own.tx) result = end_autotran(context, name, flags, result);
    xatmi_free_buffer(request->reply.data);
    if (request->outcome == TPEXIT) muster_stop(context->client);
    return result;
}
