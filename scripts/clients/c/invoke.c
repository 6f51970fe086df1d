/* Calls from a handler to other services. */
#include "internal.h"

#include <string.h>

enum { MAX_CALL_MS = 3600000 }; /* only a stream may take longer */

static cJSON *call_message(const muster_call *parent, const char *service, const cJSON *body,
                           int timeout_ms) {
    static const char *const inherited[] = {"traceparent", "tracestate"};
    cJSON *message = muster_new_message("call");
    muster_put(message, "service", cJSON_CreateString(service));
    muster_put(message, "body", body ? cJSON_Duplicate(body, true) : cJSON_CreateNull());
    muster_put(message, "parent", cJSON_CreateNumber(parent->id));
    /* The node shortens the timeout to what the parent has left, and always answers. */
    double timeout = muster_number_at(parent->message, "timeoutMs");
    if (timeout_ms > 0 && (timeout == 0 || timeout_ms < timeout)) timeout = timeout_ms;
    if (timeout > MAX_CALL_MS) timeout = MAX_CALL_MS;
    if (timeout > 0) muster_put(message, "timeoutMs", cJSON_CreateNumber(timeout));
    for (size_t i = 0; i < sizeof inherited / sizeof *inherited; i++) {
        const char *value = muster_string_at(parent->message, inherited[i]);
        if (*value) muster_put(message, inherited[i], cJSON_CreateString(value));
    }
    return message;
}

/* Sends the message, then waits for the answer or the parent's cancellation. */
static muster_error *exchange(muster_waiting *request, cJSON *message) {
    muster_call *parent = request->parent;
    muster_worker *worker = parent->worker;
    pthread_mutex_lock(&worker->mutex);
    request->id = ++worker->last_request_id;
    request->next = worker->requests;
    worker->requests = request;
    pthread_mutex_unlock(&worker->mutex);

    muster_put(message, "id", cJSON_CreateNumber(request->id));
    muster_error *error = muster_write(worker, message);

    pthread_mutex_lock(&worker->mutex);
    while (!error && !request->answer && !parent->is_cancelled) {
        pthread_cond_wait(&parent->changed, &worker->mutex);
    }
    muster_waiting **link = &worker->requests;
    while (*link != request) link = &(*link)->next;
    *link = request->next;
    pthread_mutex_unlock(&worker->mutex);
    return error;
}

static muster_error *failure_of(const muster_waiting *request) {
    if (!request->answer) {
        muster_error *error = muster_error_new("CANCELLED", "The call was cancelled");
        error->details = muster_allocated(cJSON_CreateObject());
        muster_put(error->details, "outcome", cJSON_CreateString("unknown"));
        return error;
    }
    if (strcmp(muster_string_at(request->answer, "type"), "error") == 0) {
        return muster_error_from(request->answer);
    }
    return request->is_lossy ? muster_lossy_error("BAD_MESSAGE") : NULL;
}

static cJSON *invoke(muster_call *call, const char *service, const cJSON *body, int timeout_ms,
                     bool is_outside, muster_error **error) {
    muster_waiting request = {.parent = call};
    muster_error *failure;
    if (!service) {
        failure = muster_error_new("BAD_REQUEST", "The service name is NULL");
    } else if (muster_cancelled(call)) {
        failure = muster_error_new("CANCELLED", "The call was cancelled");
    } else {
        cJSON *message = call_message(call, service, body, timeout_ms);
        if (is_outside) muster_put(message, "tx", cJSON_CreateNull());
        failure = exchange(&request, message);
        if (!failure) failure = failure_of(&request);
    }
    cJSON *reply = failure ? NULL : cJSON_DetachItemFromObject(request.answer, "body");
    cJSON_Delete(request.answer);
    if (error) {
        *error = failure;
    } else {
        muster_error_free(failure);
    }
    return reply;
}

cJSON *muster_invoke(muster_call *call, const char *service, const cJSON *body, int timeout_ms,
                     muster_error **error) {
    return invoke(call, service, body, timeout_ms, false, error);
}

cJSON *muster_invoke_outside(muster_call *call, const char *service, const cJSON *body,
                             int timeout_ms, muster_error **error) {
    return invoke(call, service, body, timeout_ms, true, error);
}

muster_error *muster_publish(muster_call *call, const char *topic, const cJSON *body, bool wait) {
    if (!topic) return muster_error_new("BAD_REQUEST", "The topic is NULL");
    cJSON *event = muster_allocated(cJSON_CreateObject());
    muster_put(event, "topic", cJSON_CreateString(topic));
    muster_put(event, "body", body ? cJSON_Duplicate(body, true) : cJSON_CreateNull());
    cJSON *events = muster_allocated(cJSON_CreateArray());
    cJSON_AddItemToArray(events, event);
    cJSON *request = muster_allocated(cJSON_CreateObject());
    muster_put(request, "events", events);
    muster_put(request, "wait", cJSON_CreateBool(wait));
    muster_error *error;
    cJSON_Delete(muster_invoke_outside(call, "muster.publish", request, 0, &error));
    cJSON_Delete(request);
    return error;
}
