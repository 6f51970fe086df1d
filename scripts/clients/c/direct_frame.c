/* The bytes of a frame. Both ends are on one machine, so numbers are in its byte order. */
#include "direct.h"

#include <stdlib.h>

enum { FRAME_MARK = 1 }; /* No line starts with this byte. */

typedef struct frame_header {
    uint8_t mark, unused[7];
    uint32_t length; /* of the bytes that follow */
    int32_t timeout_ms;
    int64_t sent_at_us;
    char type[FRAME_TYPE_BYTES];
    int64_t code;
} frame_header;

_Static_assert(sizeof(frame_header) == 40, "The protocol fixes the header");

bool muster_encode_frame(muster_buffer *out, const muster_frame *frame, muster_timing timing) {
    if (frame->length > DIRECT_BYTES - sizeof(frame_header)) return false;
    frame_header header = {.mark = FRAME_MARK,
                           .length = (uint32_t)frame->length,
                           .timeout_ms = (int32_t)timing.timeout_ms,
                           .sent_at_us = timing.sent_at_us,
                           .code = frame->code};
    memcpy(header.type, frame->type, sizeof header.type);
    out->end = 0;
    muster_reserve(out, sizeof header + frame->length);
    muster_append(out, &header, sizeof header);
    if (frame->length > 0) muster_append(out, frame->bytes, frame->length);
    return true;
}

bool muster_is_frame(const muster_buffer *input) {
    return muster_length(input) > 0 && input->data[input->start] == FRAME_MARK;
}

size_t muster_frame_bytes(const muster_buffer *input) {
    frame_header header;
    if (muster_length(input) < sizeof header) return 0;
    memcpy(&header, input->data + input->start, sizeof header);
    bool is_whole = header.length <= muster_length(input) - sizeof header;
    return is_whole ? sizeof header + header.length : 0;
}

muster_frame *muster_decode_frame(const muster_buffer *input, muster_timing *timing) {
    const char *start = input->data + input->start;
    frame_header header;
    memcpy(&header, start, sizeof header);
    muster_frame *frame = muster_allocated(malloc(sizeof *frame + header.length));
    *frame = (muster_frame){.code = header.code, .length = header.length};
    memcpy(frame->type, header.type, sizeof header.type);
    frame->bytes = memcpy(frame + 1, start + sizeof header, header.length);
    if (timing) *timing = (muster_timing){header.timeout_ms, header.sent_at_us};
    return frame;
}
