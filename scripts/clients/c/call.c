/* One incoming call: its cancellation, and writing to the node. */
#include "internal.h"

#include <stdlib.h>

const cJSON *muster_message(const muster_call *call) { return call->message; }

const muster_frame *muster_frame_of(const muster_call *call) { return call->frame; }

void muster_add_body(muster_call *call, cJSON *body, cJSON *meta) {
    muster_put(call->message, "body", body);
    muster_put(call->message, "meta", meta);
}

muster_client *muster_client_of(const muster_call *call) { return &call->worker->client; }

static bool is_cancelled(const void *call) { return ((const muster_call *)call)->is_cancelled; }

bool muster_cancelled(const muster_call *call) {
    pthread_mutex_lock(&call->worker->client.mutex);
    bool result = is_cancelled(call);
    pthread_mutex_unlock(&call->worker->client.mutex);
    return result;
}

bool muster_wait_cancelled(muster_call *call, int ms) {
    muster_client *client = muster_client_of(call);
    pthread_mutex_lock(&client->mutex);
    bool result = muster_await(client, is_cancelled, call, muster_deadline(ms > 0 ? ms : 0));
    pthread_mutex_unlock(&client->mutex);
    return result;
}

muster_error *muster_write(muster_worker *worker, cJSON *message) {
    muster_client *client = &worker->client;
    muster_buffer line = {0};
    muster_error *error = muster_encode(&line, message, 1);
    if (!error) error = muster_check_size(&line);
    if (!error) {
        pthread_mutex_lock(&client->mutex);
        muster_await(client, muster_has_room, client, NEVER);
        muster_link_queue(client->current, line.data, line.end);
        muster_transmit(client, client->current, false);
        pthread_mutex_unlock(&client->mutex);
    }
    cJSON_Delete(message);
    free(line.data);
    return error;
}
