/* Streamed replies, and forwards. */
#include "internal.h"

#include <stdlib.h>
#include <string.h>

enum { CHUNK_BYTES = 65536, MIN_CHUNK_BYTES = 64, WINDOW_BYTES = 262144, REPLY_BYTES = 1048576 };

static bool is_stream(const muster_call *call) {
    return cJSON_IsTrue(cJSON_GetObjectItem(call->message, "stream"));
}

static muster_error *cancelled(void) {
    return muster_error_new("CANCELLED", "The call was cancelled");
}

static muster_error *collect(muster_call *call, const cJSON *chunk, size_t bytes) {
    if (muster_cancelled(call)) return cancelled();
    call->sent += (double)bytes + 1;
    if (call->sent > REPLY_BYTES) {
        return muster_error_new("TOO_LARGE", "The service yields over 1 MiB: call it as a stream");
    }
    if (!call->collected) call->collected = muster_allocated(cJSON_CreateArray());
    cJSON_AddItemToArray(call->collected, muster_allocated(cJSON_Duplicate(chunk, true)));
    return NULL;
}

static muster_error *send_chunk(muster_call *call, const cJSON *chunk, size_t bytes) {
    pthread_mutex_lock(&call->worker->mutex);
    while (!call->is_cancelled && call->sent - call->consumed >= WINDOW_BYTES) {
        pthread_cond_wait(&call->changed, &call->worker->mutex);
    }
    pthread_mutex_unlock(&call->worker->mutex);
    if (muster_cancelled(call)) return cancelled();
    double cost = bytes < MIN_CHUNK_BYTES ? MIN_CHUNK_BYTES : (double)bytes;
    call->sent += cost;
    cJSON *message = muster_new_message("chunk");
    muster_put(message, "id", cJSON_CreateNumber(call->id));
    muster_put(message, "bytes", cJSON_CreateNumber(cost));
    muster_put(message, "body", cJSON_Duplicate(chunk, true));
    return muster_write(call->worker, message);
}

static muster_error *deliver(muster_call *call, const cJSON *chunk) {
    char *text = cJSON_PrintUnformatted(chunk);
    if (!text) return muster_error_new("HANDLER_FAILED", "The chunk is not a cJSON value");
    size_t bytes = strlen(text);
    cJSON_free(text);
    if (bytes > CHUNK_BYTES) {
        return muster_error_new("TOO_LARGE", "The chunk has %zu bytes; the limit is %d", bytes,
                                CHUNK_BYTES);
    }
    return is_stream(call) ? send_chunk(call, chunk, bytes) : collect(call, chunk, bytes);
}

bool muster_yield(muster_call *call, cJSON *chunk) {
    muster_error *error = call->error ? NULL : deliver(call, chunk);
    cJSON_Delete(chunk);
    if (error) muster_fail_with(call, error);
    return !call->error;
}

cJSON *muster_end(muster_call *call, cJSON *result) {
    if (!is_stream(call) && !call->collected) {
        call->collected = muster_allocated(cJSON_CreateArray());
    }
    return result ? result : muster_allocated(cJSON_CreateNull());
}

cJSON *muster_forward(muster_call *call, const char *service, const cJSON *body) {
    if (!service) return muster_fail(call, "BAD_REQUEST", "The service name is NULL");
    if (call->sent > 0) {
        return muster_fail(call, "HANDLER_FAILED", "A call cannot be forwarded after a chunk");
    }
    muster_error *error = muster_require(call->worker, "forward");
    if (error) return muster_fail_with(call, error);
    free(call->forward);
    call->forward = muster_allocated(strdup(service));
    return muster_allocated(body ? cJSON_Duplicate(body, true) : cJSON_CreateNull());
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
