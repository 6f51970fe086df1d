/* Shared by the files that implement buffers. They need no cluster. Not installed. */
#ifndef XATMI_BUFFERS_H
#define XATMI_BUFFERS_H

#ifndef _GNU_SOURCE
#define _GNU_SOURCE
#endif

#include "../frames.h"
#include "include/atmi.h"
#include "include/fml32.h"
#include "include/userlog.h"
#include "bounds.h"
#include "error.h"
#include "fields.h"

#include <cjson/cJSON.h>
#include <pthread.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

/* buffer.c */

/* Bytes of a type's name that count. */
enum { XATMI_TYPE_BYTES = 8 };

typedef enum xatmi_kind {
    XATMI_STRING,
    XATMI_BYTES,
    XATMI_JSON,
    XATMI_FIELDED,
    XATMI_RECORD,
    XATMI_INIT
} xatmi_kind;

typedef struct xatmi_type {
    const char *name; /* NULL for a buffer of Falloc32 */
    xatmi_kind kind;
} xatmi_type;

/* A buffer and how many of its bytes matter. Without a buffer, all three are zero. */
typedef struct xatmi_buffer {
    char *data;
    const xatmi_type *type;
    size_t length;
} xatmi_buffer;

/* Knows the types without subtypes. */
const xatmi_type *xatmi_type_named(const char *name);
/* Returns a zeroed buffer of at least `size` bytes, or NULL. */
char *xatmi_new_buffer(const xatmi_type *type, size_t size);
/* Returns the buffer, which may have moved, or NULL. */
char *xatmi_resize_buffer(char *data, size_t size);
void xatmi_free_buffer(char *data);
/* Frees a buffer. `successor`, which may be NULL, takes its place in a tracking slot. */
void xatmi_replace_buffer(char *data, char *successor);
void xatmi_retype_buffer(char *data, const xatmi_type *type);
/* Looks a pointer up without reading from it. Returns NULL unless it is a live buffer. */
const xatmi_type *xatmi_type_of(const void *data, size_t *size);
/* Keeps `*slot` pointing at its buffer when that moves, and sets it to NULL when it is freed. */
void xatmi_track_buffer(char **slot);
/* Moves a tracked buffer to another slot, even while another thread resizes it. */
void xatmi_move_tracking(char **from, char **to);
bool xatmi_is_tracked(const char *data);

/* typed_buffer.c */

/* Fails with `error` and returns NULL if there is no such type or view. */
const xatmi_type *xatmi_find_type(const char *name, const char *subtype, int error);
/* Returns an empty buffer of at least `size` bytes and its type's smallest size, or NULL. */
char *xatmi_new_typed_buffer(const xatmi_type *type, size_t size);
/* Checks a program's buffer, which may be NULL, before it is sent. */
int xatmi_outgoing(char *data, long length, xatmi_buffer *buffer);
/* Checks where a program wants to receive. Sets `*type` to that of the buffer there, or NULL. */
int xatmi_check_target(char **target, const long *length, const xatmi_type **type);
/* Fails with TPEOTYPE if TPNOCHANGE forbids `received` in place of a buffer of `type`. */
int xatmi_check_change(const xatmi_buffer *received, const xatmi_type *type, long flags);
/* Moves a received buffer to a checked target. */
void xatmi_deliver(xatmi_buffer *received, char **target, long *length);

/* view_expression.c */

/* Applies a Boolean expression to a record. Returns 1, 0, or -1 with Ferror32. */
int xatmi_test_record(const xatmi_buffer *buffer, const char *expression);

/* json.c */

#define XATMI_SEAL "muster.xatmi"
#define XATMI_SAFE_INTEGER 9007199254740991L

cJSON *xatmi_object(void);
/* Adds a value under a string literal. */
void xatmi_put(cJSON *object, const char *name, cJSON *value);
cJSON *xatmi_get(const cJSON *object, const char *name);
bool xatmi_is_utf8(const char *text);
cJSON *xatmi_to_base64(const void *bytes, size_t length);
/* Returns new bytes with a NUL after them, or NULL unless `text` is a string in base64. */
char *xatmi_from_base64(const cJSON *text, size_t *length);
/* Returns NULL unless the text is JSON whose value would reach another service unchanged. */
cJSON *xatmi_parse_exactly(const char *text);
/* Like cJSON_PrintUnformatted, which rounds some numbers. Free the result with cJSON_free. */
char *xatmi_print_exactly(const cJSON *value);
/* The same with at least six decimals for a number that is not an integer. */
char *xatmi_print_with_decimals(const cJSON *value);
bool xatmi_is_same_json(const cJSON *a, const cJSON *b);
/* Reads an integer, or a string of decimal digits. */
bool xatmi_long_from_json(const cJSON *value, long *result);
/* Returns NULL unless the float or double is finite. Clears `*is_exact` for -0.0. */
cJSON *xatmi_real_to_json(const void *stored, bool is_float, bool *is_exact);
cJSON *xatmi_long_as_string(long value);
/* A number with all its digits, which can only be printed. */
cJSON *xatmi_long_as_literal(long value);

/* mapping.c */

/* Returns the buffer as other services see it, or NULL with TPEITYPE. */
cJSON *xatmi_to_plain(const xatmi_buffer *buffer);
/* Returns the body of a request, and sets its metadata. */
cJSON *xatmi_to_request(const xatmi_buffer *buffer, cJSON **meta);
/* Returns one value with the buffer and its descriptor. Unless `for_anyone`, only XATMI programs
 * can read it, and the descriptor is its first child. */
cJSON *xatmi_seal(const xatmi_buffer *buffer, long urcode, bool for_anyone);
/* The same for a queue or topic, where a mere string or null needs no descriptor. */
cJSON *xatmi_to_stored(const xatmi_buffer *buffer);
/* Makes a new buffer of `type` from its plain value. `ids` may be NULL. Fails with `error`. */
int xatmi_from_plain(const xatmi_type *type, const cJSON *value, const cJSON *ids, int error,
                     xatmi_buffer *buffer);
/* Makes a new buffer from a plain or sealed value. `descriptor` is that of a request, or NULL.
 * `wanted` may be a type to read a plain value as. Fails with `error`. */
int xatmi_from_json(const cJSON *value, const cJSON *descriptor, const xatmi_type *wanted,
                    int error, xatmi_buffer *buffer);
/* Describes a buffer as a frame, which may point to `*packed`: free that afterwards. Returns false
 * for a record, whose layout can differ between programs. */
bool xatmi_to_frame(const xatmi_buffer *buffer, long urcode, muster_frame *frame, char **packed);
/* Makes a new buffer from a frame. Fails with `error`. */
int xatmi_from_frame(const muster_frame *frame, int error, xatmi_buffer *buffer);

#endif
