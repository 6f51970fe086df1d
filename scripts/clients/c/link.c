/* Messages on one connection: frames and batches on a socket, or a worker's JSON lines. */
#include "internal.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

enum {
    HEADER_BYTES = 4,
    BATCH_MESSAGES = 32,
    BATCH_BYTES = 65536,            /* a larger message gains nothing from sharing a frame */
    READ_BYTES = 65536,             /* a pipe's capacity */
    LINE_BYTES = 8 * MESSAGE_BYTES, /* the node adds fields and escapes to a message */
};

muster_link *muster_link_new(int input, int output, bool is_lines) {
    muster_link *link = muster_allocated(malloc(sizeof *link));
    *link = (muster_link){.input = input, .output = output, .is_lines = is_lines};
    return link;
}

void muster_link_free(muster_link *link) {
    close(link->input);
    if (link->output != link->input) close(link->output);
    if (link->tls) link->tls->destroy(link->tls);
    cJSON_Delete(link->greeting);
    free(link->received.data);
    free(link->batch.data);
    free(link->unsent.data);
    free(link);
}

/* `batch` holds room for a header, then "[a,b". A single message is framed without the bracket. */
static void seal_frame(muster_link *link) {
    if (link->batched == 0) return;
    if (link->batched > 1) muster_append_text(&link->batch, "]");
    size_t skipped = link->batched == 1, length = muster_length(&link->batch) - skipped;
    char *frame = link->batch.data + link->batch.start + skipped;
    for (int i = 0; i < HEADER_BYTES; i++)
        frame[i] = (char)((length - HEADER_BYTES) >> (24 - 8 * i));
    if (!link->tls) {
        muster_append(&link->unsent, frame, length);
    } else if (!link->tls->encrypt(link->tls, frame, length, &link->unsent)) {
        link->is_closed = true;
    }
    muster_consume(&link->batch, length + skipped);
    link->batched = 0;
}

void muster_link_queue(muster_link *link, const char *message, size_t length) {
    if (link->is_lines) {
        muster_append(&link->unsent, message, length);
        muster_append_text(&link->unsent, "\n");
        return;
    }
    if (muster_length(&link->batch) + length > BATCH_BYTES) seal_frame(link);
    muster_append_text(&link->batch, link->batched++ == 0 ? "....[" : ",");
    muster_append(&link->batch, message, length);
    link->unanswered_bytes += length;
    if (!link->has_batches || link->batched == BATCH_MESSAGES) seal_frame(link);
}

void muster_link_signal(muster_link *link, const char *type, int64_t id, int64_t bytes) {
    muster_buffer message = {0};
    muster_begin_message(&message, type, id);
    if (bytes >= 0) {
        muster_begin_field(&message, "bytes");
        muster_append_integer(&message, bytes);
    }
    muster_append_text(&message, "}");
    muster_link_queue(link, message.data, message.end);
    free(message.data);
}

void muster_link_flush(muster_link *link) {
    seal_frame(link);
    for (size_t length; (length = muster_length(&link->unsent)) > 0;) {
        const char *bytes = link->unsent.data + link->unsent.start;
        ssize_t count = link->is_lines ? write(link->output, bytes, length)
                                       : send(link->output, bytes, length, MSG_NOSIGNAL);
        if (count < 0 && errno == EINTR) continue;
        if (count < 0 && errno == EAGAIN) return;
        /* After a failure, the reader first takes what has arrived, and then sees the end. */
        if (count < 0 && !link->is_lines) {
            link->is_retired = true;
            shutdown(link->output, SHUT_RDWR);
        }
        muster_consume(&link->unsent, count < 0 ? length : (size_t)count);
    }
}

void muster_link_read(muster_link *link) {
    char *room = muster_reserve(&link->received, READ_BYTES);
    ssize_t count = read(link->input, room, READ_BYTES);
    if (count < 0 && (errno == EINTR || errno == EAGAIN)) return;
    if (count <= 0) {
        link->is_closed = true;
        if (link->is_lines) muster_append_text(&link->received, "\n");
        return;
    }
    link->was_heard = true;
    /* The session copies its input before it overwrites that room with plaintext. */
    if (!link->tls) {
        link->received.end += (size_t)count;
    } else if (!link->tls->decrypt(link->tls, room, (size_t)count, &link->received,
                                   &link->unsent)) {
        link->is_closed = true;
    }
}

/* Finds the next complete frame or line, and sets how many bytes it takes in all. */
static char *next_payload(muster_link *link, size_t *length, size_t *taken) {
    size_t available = muster_length(&link->received);
    if (available == 0) return NULL;
    char *first = link->received.data + link->received.start;
    if (link->is_lines) {
        const char *newline = memchr(first + link->scanned, '\n', available - link->scanned);
        link->scanned = newline ? 0 : available;
        link->is_garbled = link->scanned > LINE_BYTES;
        if (!newline) return NULL;
        *length = (size_t)(newline - first);
        *taken = *length + 1;
        return first;
    }
    if (available < HEADER_BYTES) return NULL;
    *length = 0;
    for (int i = 0; i < HEADER_BYTES; i++) *length = *length << 8 | (unsigned char)first[i];
    link->is_garbled = *length == 0 || *length > MESSAGE_BYTES;
    *taken = *length + HEADER_BYTES;
    return !link->is_garbled && available >= *taken ? first + HEADER_BYTES : NULL;
}

/* Returns the comma or bracket that ends an item of a batch, or the terminator. */
static char *end_of_item(char *at) {
    for (size_t depth = 0; *at; at++) {
        if (*at == '"') {
            for (at++; *(at += strcspn(at, "\"\\")) == '\\' && at[1];) at += 2;
            if (!*at) break;
        } else if (*at == '{' || *at == '[') {
            depth++;
        } else if (*at == '}' || *at == ']' || *at == ',') {
            if (depth == 0) break;
            depth -= *at != ',';
        }
    }
    return at;
}

void muster_link_parse(muster_link *link,
                       void (*take)(void *context, muster_link *, cJSON *, bool is_lossy),
                       void *context) {
    size_t length, taken;
    for (char *text; !link->is_garbled && (text = next_payload(link, &length, &taken));) {
        char *end = text + length, following = *end;
        *end = '\0';
        /* Items are decoded singly, so that a string that C cannot hold fails only its own call. */
        bool is_batch = !link->is_lines && *text == '[';
        for (bool has_more = length > 0; has_more && !link->is_garbled;) {
            char *item = text + is_batch;
            text = is_batch ? end_of_item(item) : end;
            has_more = *text == ',';
            *text = '\0';
            bool is_lossy;
            cJSON *message = muster_decode(item, &is_lossy);
            link->is_garbled = !cJSON_IsObject(message);
            if (link->is_garbled) {
                cJSON_Delete(message);
            } else {
                take(context, link, message, is_lossy);
            }
        }
        *end = following;
        muster_consume(&link->received, taken);
    }
    if (link->is_garbled) link->is_closed = true;
}

static int64_t version_of(const cJSON *greeting) {
    if (cJSON_HasObjectItem(greeting, "version")) return muster_count_at(greeting, "version");
    /* Release 0.8.0 sends no version. */
    return muster_has_string(cJSON_GetObjectItem(greeting, "capabilities"), "apps-0.8") ? 8 : 0;
}

muster_error *muster_check_version(const muster_link *link) {
    int oldest = CLUSTER_VERSION - 1;
    if (version_of(link->greeting) >= oldest) return NULL;
    const char *name = muster_string_at(cJSON_GetObjectItem(link->greeting, "node"), "name");
    return muster_error_new(
        "PROTOCOL_MISMATCH",
        "%s runs a Muster before 0.%d.0, which this library cannot use: "
        "upgrade the cluster to 0.%d.0 first, or use the library of its version",
        *name ? name : "The node", oldest, oldest);
}
