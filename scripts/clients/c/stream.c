/* The handler's end of a stream, and forwards. */
#include "internal.h"

#include <stdlib.h>
#include <string.h>

static bool is_stream(const muster_call *call) {
    return cJSON_IsTrue(cJSON_GetObjectItem(call->message, "stream"));
}

static muster_error *cancelled(void) {
    return muster_error_new("CANCELLED", "The call was cancelled");
}

static muster_error *collect(muster_call *call, const cJSON *chunk, int64_t bytes) {
    if (muster_cancelled(call)) return cancelled();
    call->window.sent += bytes + 1;
    if (call->window.sent > MESSAGE_BYTES) {
        return muster_error_new("TOO_LARGE", "The service yields over 1 MiB: call it as a stream");
    }
    if (!call->collected) call->collected = muster_array_of(NULL);
    cJSON_AddItemToArray(call->collected, muster_copy(chunk));
    return NULL;
}

static bool can_send(const void *argument) {
    const muster_call *call = argument;
    return call->is_cancelled || call->window.sent < call->window.send_limit;
}

static muster_error *send_chunk(muster_call *call, const muster_buffer *message, int64_t bytes) {
    muster_client *client = muster_client_of(call);
    pthread_mutex_lock(&client->mutex);
    muster_await(client, can_send, call, NEVER);
    bool is_cancelled = call->is_cancelled;
    if (!is_cancelled) {
        call->window.sent += muster_cost(bytes);
        muster_link_queue(client->current, message->data, message->end);
        muster_transmit(client, client->current, false);
    }
    pthread_mutex_unlock(&client->mutex);
    return is_cancelled ? cancelled() : NULL;
}

static muster_error *deliver(muster_call *call, const cJSON *chunk) {
    if (!chunk) return muster_error_new("HANDLER_FAILED", "The chunk is not a cJSON value");
    muster_buffer message = {0};
    int64_t bytes = 0;
    muster_error *error = muster_encode_chunk(&message, "chunk", call->id, chunk, &bytes);
    if (!error) {
        error = is_stream(call) ? send_chunk(call, &message, bytes) : collect(call, chunk, bytes);
    }
    free(message.data);
    return error;
}

bool muster_yield(muster_call *call, cJSON *chunk) {
    muster_error *error = call->error ? NULL : deliver(call, chunk);
    cJSON_Delete(chunk);
    if (error) muster_fail_with(call, error);
    return !call->error;
}

static bool can_read(const void *argument) {
    const muster_call *call = argument;
    return call->is_cancelled || call->window.first || call->window.is_input_ended;
}

muster_flow muster_read(muster_call *call, int wait_ms, cJSON **chunk) {
    *chunk = NULL;
    if (call->error) return MUSTER_FAILED;
    if (!is_stream(call)) return MUSTER_END;
    muster_client *client = muster_client_of(call);
    muster_window *window = &call->window;
    bool is_lossy;
    pthread_mutex_lock(&client->mutex);
    /* Input flows only after the first credit, which taking from the empty window sends. */
    if (window->report_at == 0 && !window->first) {
        muster_window_take(window, client, client->current, "input-credit", call->id, &is_lossy);
    }
    bool is_ready = muster_await(client, can_read, call, muster_deadline(wait_ms));
    cJSON *body =
        muster_window_take(window, client, client->current, "input-credit", call->id, &is_lossy);
    bool is_cancelled = call->is_cancelled;
    pthread_mutex_unlock(&client->mutex);
    if (is_lossy || (is_cancelled && !body)) {
        cJSON_Delete(body);
        muster_fail_with(call, is_lossy ? muster_lossy_error("BAD_REQUEST") : cancelled());
        return MUSTER_FAILED;
    }
    *chunk = body;
    return body ? MUSTER_OK : is_ready ? MUSTER_END : MUSTER_WAIT;
}

cJSON *muster_end(muster_call *call, cJSON *result) {
    if (!is_stream(call) && !call->collected) call->collected = muster_array_of(NULL);
    return result ? result : muster_copy(NULL);
}

cJSON *muster_forward_with(muster_call *call, const char *service, const cJSON *body,
                           const cJSON *meta) {
    if (!service) return muster_fail(call, "BAD_REQUEST", "The service name is NULL");
    if (call->window.sent > 0) {
        return muster_fail(call, "HANDLER_FAILED", "A call cannot be forwarded after a chunk");
    }
    free(call->forward);
    cJSON_Delete(call->forward_meta);
    call->forward = muster_allocated(strdup(service));
    call->forward_meta = meta ? muster_copy(meta) : NULL;
    return muster_copy(body);
}

cJSON *muster_forward(muster_call *call, const char *service, const cJSON *body) {
    return muster_forward_with(call, service, body, NULL);
}

cJSON *muster_final_body(muster_call *call, cJSON *body) {
    /* A handler that was stopped must not look as if it had finished. */
    if ((is_stream(call) || call->collected) && !call->error && muster_cancelled(call)) {
        muster_fail_with(call, cancelled());
    }
    if (!call->collected) return body;
    cJSON_Delete(body);
    return call->collected;
}
