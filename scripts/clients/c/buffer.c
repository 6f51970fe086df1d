/* Memory, and growing byte queues. */
#include "internal.h"

#include <stdlib.h>
#include <string.h>

enum { FIRST_BYTES = 512, KEPT_BYTES = 262144 /* an empty buffer gives back more than this */ };

void *muster_allocated(void *pointer) {
    if (!pointer) {
        fputs("muster: out of memory\n", stderr);
        abort();
    }
    return pointer;
}

char *muster_reserve(muster_buffer *buffer, size_t length) {
    if (buffer->end + length >= buffer->capacity && buffer->start > 0) {
        memmove(buffer->data, buffer->data + buffer->start, muster_length(buffer));
        buffer->end -= buffer->start;
        buffer->start = 0;
    }
    if (buffer->end + length >= buffer->capacity) {
        buffer->capacity = 2 * buffer->end + length + FIRST_BYTES;
        buffer->data = muster_allocated(realloc(buffer->data, buffer->capacity));
    }
    return buffer->data + buffer->end;
}

void muster_append_integer(muster_buffer *buffer, int64_t value) {
    char digits[20];
    size_t at = sizeof digits;
    uint64_t rest = value < 0 ? -(uint64_t)value : (uint64_t)value;
    do digits[--at] = (char)('0' + rest % 10);
    while (rest /= 10);
    if (value < 0) digits[--at] = '-';
    muster_append(buffer, digits + at, sizeof digits - at);
}

void muster_consume(muster_buffer *buffer, size_t length) {
    buffer->start += length;
    if (buffer->start < buffer->end) return;
    buffer->start = buffer->end = 0;
    if (buffer->capacity <= KEPT_BYTES) return;
    free(buffer->data);
    *buffer = (muster_buffer){0};
}

char *muster_terminated(muster_buffer *buffer) {
    *muster_reserve(buffer, 0) = '\0';
    return buffer->data + buffer->start;
}
