/* Runs an incoming call's handler, and sends its answer. */
#include "direct.h"

#include <stdlib.h>
#include <string.h>

static cJSON *run_handler(muster_call *call) {
    if (call->is_lossy) return muster_fail_with(call, muster_lossy_error("BAD_REQUEST"));
    if (!call->handler) {
        return muster_fail(call, "UNKNOWN_SERVICE", "This worker has no service \"%s\"",
                           muster_string_at(call->message, "service"));
    }
    return call->handler(call, cJSON_GetObjectItem(call->message, "body"), call->data);
}

/* Sends the call's error if it has one, and otherwise `body`. */
static muster_error *send_answer(muster_call *call, cJSON *body) {
    const muster_error *error = call->error;
    cJSON *answer = muster_object_with("type", error ? "error" : "reply");
    muster_put(answer, "id", cJSON_CreateNumber((double)call->id));
    if (error) {
        muster_put(answer, "code", cJSON_CreateString(error->code));
        muster_put(answer, "message", cJSON_CreateString(error->message));
        muster_put(answer, "retryable", cJSON_CreateBool(error->retryable));
        if (error->details) muster_put(answer, "details", cJSON_Duplicate(error->details, true));
        cJSON_Delete(body);
    } else {
        muster_put_string(answer, "forward", call->forward);
        if (call->forward_meta) muster_put(answer, "meta", muster_copy(call->forward_meta));
        muster_put(answer, "body", body);
    }
    return muster_write(call->worker, answer);
}

/* See muster_reply_directly. */
static bool send_directly(muster_call *call, const muster_buffer *reply) {
    pthread_mutex_lock(&call->worker->client.mutex);
    call->is_answered = muster_reply_directly(call, reply);
    if (call->is_answered) call->id = -1; /* The ticket's next call has the same id. */
    pthread_mutex_unlock(&call->worker->client.mutex);
    return call->is_answered;
}

/* Returns false if the answer must go to the node, which masks errors and follows forwards. */
static bool answer_directly(muster_call *call, const cJSON *body) {
    muster_buffer line = {0};
    bool is_plain = !call->error && !call->forward;
    muster_error *error = is_plain ? muster_encode(&line, body, 2) : NULL;
    muster_append_text(&line, "\n");
    bool is_sent = send_directly(call, is_plain && !error ? &line : NULL);
    muster_error_free(error);
    free(line.data);
    return is_sent;
}

bool muster_reply_with_frame(muster_call *call, const muster_frame *reply) {
    if (!call->frame || call->error || call->forward || call->collected) return false;
    fflush(stdout);
    muster_buffer bytes = {0};
    bool is_sent =
        muster_encode_frame(&bytes, reply, (muster_timing){0}) && send_directly(call, &bytes);
    free(bytes.data);
    return is_sent;
}

void muster_answer(muster_call *call) {
    cJSON *body = call->branch ? muster_run_in_branch(call, run_handler) : run_handler(call);
    if (call->is_answered) return;
    fflush(stdout);
    if (!body && !call->error) {
        muster_fail(call, "HANDLER_FAILED", "The handler returned NULL without muster_fail");
    }
    body = muster_final_body(call, body);
    if (call->is_direct && answer_directly(call, body)) {
        cJSON_Delete(body);
        return;
    }
    bool is_reply = !call->error;
    muster_error *unsent = send_answer(call, body);
    if (!unsent) return;
    bool is_too_large = strcmp(unsent->code, "TOO_LARGE") == 0;
    muster_fail(call, is_too_large ? "TOO_LARGE" : "HANDLER_FAILED", "%.200s", unsent->message);
    if (is_reply) {
        muster_detailed(call->error, "invalidReply", muster_string_at(call->message, "service"));
    }
    muster_error_free(unsent);
    muster_error_free(send_answer(call, NULL));
}
