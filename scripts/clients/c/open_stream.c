/* The caller's end of a stream. */
#include "internal.h"

#include <stdlib.h>

static bool has_answered(const muster_pending *stream) {
    return stream->window.received > 0 || stream->window.send_limit > 0;
}

static bool is_open_or_over(const void *argument) {
    const muster_pending *stream = argument;
    return has_answered(stream) || !stream->link;
}

muster_flow muster_await_open(muster_pending *stream, int wait_ms) {
    if (!stream) return MUSTER_FAILED;
    pthread_mutex_lock(&stream->client->mutex);
    muster_await(stream->client, is_open_or_over, stream, muster_deadline(wait_ms));
    muster_flow flow = has_answered(stream) ? MUSTER_OK : stream->link ? MUSTER_WAIT : MUSTER_END;
    pthread_mutex_unlock(&stream->client->mutex);
    return flow;
}

static bool can_send(const void *argument) {
    const muster_pending *stream = argument;
    return !stream->link || stream->window.is_input_ended ||
           stream->window.sent < stream->window.send_limit;
}

muster_flow muster_send(muster_pending *stream, const cJSON *chunk, int wait_ms,
                        muster_error **out) {
    muster_buffer message = {0};
    int64_t bytes = 0;
    muster_error *error = !stream || !stream->is_stream
                              ? muster_error_new("BAD_REQUEST", "That is not a stream")
                              : muster_encode_chunk(&message, "input", stream->id, chunk, &bytes);
    muster_flow flow = MUSTER_FAILED;
    if (!error) {
        muster_client *client = stream->client;
        pthread_mutex_lock(&client->mutex);
        muster_refresh(client);
        if (!muster_await(client, can_send, stream, muster_deadline(wait_ms))) {
            flow = MUSTER_WAIT;
        } else if (!stream->link) {
            flow = MUSTER_END;
        } else if (stream->window.is_input_ended) {
            error = muster_error_new("BAD_REQUEST", "The input of the stream has been ended");
        } else {
            flow = MUSTER_OK;
            stream->window.sent += muster_cost(bytes);
            muster_link_queue(stream->link, message.data, message.end);
            muster_transmit(client, stream->link, false);
        }
        pthread_mutex_unlock(&client->mutex);
    }
    free(message.data);
    muster_report(out, error);
    return flow;
}

void muster_end_input(muster_pending *stream) {
    if (!stream || !stream->is_stream) return;
    pthread_mutex_lock(&stream->client->mutex);
    if (stream->link && !stream->window.is_input_ended) {
        muster_link_signal(stream->link, "end", stream->id, -1);
        muster_transmit(stream->client, stream->link, false);
    }
    stream->window.is_input_ended = true;
    pthread_mutex_unlock(&stream->client->mutex);
}

bool muster_can_receive(const void *argument) {
    const muster_pending *stream = argument;
    return stream->window.first || !stream->link;
}

/* The chunks after a lossy one must not look as if nothing were missing. */
static void fail_lossy(muster_pending *stream) {
    muster_window_clear(&stream->window);
    if (stream->link) {
        muster_give_up(stream, muster_lossy_error("BAD_MESSAGE"));
        muster_notify(stream->client);
        muster_interrupt_poll(stream->client);
    } else {
        muster_error_free(stream->error);
        stream->error = muster_lossy_error("BAD_MESSAGE");
    }
}

muster_flow muster_receive(muster_pending *stream, int wait_ms, cJSON **chunk) {
    *chunk = NULL;
    if (!stream) return MUSTER_FAILED;
    muster_client *client = stream->client;
    pthread_mutex_lock(&client->mutex);
    bool is_ready = muster_await(client, muster_can_receive, stream, muster_deadline(wait_ms));
    bool is_lossy;
    *chunk =
        muster_window_take(&stream->window, client, stream->link, "credit", stream->id, &is_lossy);
    if (is_lossy) {
        cJSON_Delete(*chunk);
        *chunk = NULL;
        fail_lossy(stream);
    }
    pthread_mutex_unlock(&client->mutex);
    return *chunk ? MUSTER_OK : is_ready ? MUSTER_END : MUSTER_WAIT;
}
