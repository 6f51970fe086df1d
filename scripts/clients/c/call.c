/* One incoming call: its handler, its answer and its cancellation. */
#include "internal.h"

#include <string.h>

const cJSON *muster_message(const muster_call *call) { return call->message; }

bool muster_cancelled(const muster_call *call) {
    pthread_mutex_lock(&call->worker->mutex);
    bool is_cancelled = call->is_cancelled;
    pthread_mutex_unlock(&call->worker->mutex);
    return is_cancelled;
}

bool muster_wait_cancelled(muster_call *call, int ms) {
    struct timespec deadline = muster_after(ms);
    pthread_mutex_t *mutex = &call->worker->mutex;
    pthread_mutex_lock(mutex);
    while (!call->is_cancelled) {
        if (pthread_cond_timedwait(&call->changed, mutex, &deadline) != 0) break;
    }
    pthread_mutex_unlock(mutex);
    return muster_cancelled(call);
}

static cJSON *run_handler(muster_call *call) {
    if (call->is_lossy) return muster_fail_with(call, muster_lossy_error("BAD_REQUEST"));
    const char *name = muster_string_at(call->message, "service");
    for (size_t i = 0; i < call->worker->service_count; i++) {
        const muster_service *service = &call->worker->services[i];
        if (strcmp(service->name, name) == 0) {
            const cJSON *body = cJSON_GetObjectItem(call->message, "body");
            return service->handler(call, body, service->data);
        }
    }
    return muster_fail(call, "UNKNOWN_SERVICE", "This worker has no service \"%s\"", name);
}

/* Sends the call's error if it has one, and otherwise `body`. */
static muster_error *send_answer(muster_call *call, cJSON *body) {
    const muster_error *error = call->error;
    cJSON *answer = muster_new_message(error ? "error" : "reply");
    muster_put(answer, "id", cJSON_CreateNumber(call->id));
    if (error) {
        muster_put(answer, "code", cJSON_CreateString(error->code));
        muster_put(answer, "message", cJSON_CreateString(error->message));
        muster_put(answer, "retryable", cJSON_CreateBool(error->retryable));
        if (error->details) muster_put(answer, "details", cJSON_Duplicate(error->details, true));
        cJSON_Delete(body);
    } else {
        if (call->forward) muster_put(answer, "forward", cJSON_CreateString(call->forward));
        muster_put(answer, "body", body);
    }
    return muster_write(call->worker, answer);
}

void muster_answer(muster_call *call) {
    cJSON *body = call->branch ? muster_run_in_branch(call, run_handler) : run_handler(call);
    fflush(stdout);
    if (!body && !call->error) {
        muster_fail(call, "HANDLER_FAILED", "The handler returned NULL without muster_fail");
    }
    body = muster_final_body(call, body);
    bool is_reply = !call->error;
    muster_error *unsent = send_answer(call, body);
    if (!unsent) return;
    bool is_too_large = strcmp(unsent->code, "TOO_LARGE") == 0;
    muster_fail(call, is_too_large ? "TOO_LARGE" : "HANDLER_FAILED", "%.200s", unsent->message);
    if (is_reply) {
        call->error->details = muster_allocated(cJSON_CreateObject());
        muster_put(call->error->details, "invalidReply",
                   cJSON_CreateString(muster_string_at(call->message, "service")));
    }
    muster_error_free(unsent);
    muster_error_free(send_answer(call, NULL));
}
