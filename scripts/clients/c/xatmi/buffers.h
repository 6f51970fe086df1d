/* Shared by the files that implement buffers. They need no cluster. Not installed. */
#ifndef XATMI_BUFFERS_H
#define XATMI_BUFFERS_H

#ifndef _GNU_SOURCE
#define _GNU_SOURCE
#endif

#include "include/atmi.h"
#include "include/fml32.h"
#include "include/userlog.h"
#include "bounds.h"

#include <cjson/cJSON.h>
#include <pthread.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#define XATMI_PRINTF(at) __attribute__((format(printf, at, at + 1)))

/* error.c */

/* These set tperrno or Ferror32 with a cause, and return -1. */
int xatmi_fail(int error, const char *format, ...) XATMI_PRINTF(2);
int xatmi_field_fail(int error, const char *format, ...) XATMI_PRINTF(2);
/* The causes of the thread's latest errors. */
const char *xatmi_cause(void);
const char *xatmi_field_cause(void);
/* Aborts if an allocation failed, as libmuster does. Sizes that programs choose do not use it. */
void *xatmi_allocated(void *pointer);

/* buffer.c */

typedef enum xatmi_kind {
    XATMI_STRING,
    XATMI_BYTES,
    XATMI_JSON,
    XATMI_FIELDED,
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

const xatmi_type *xatmi_type_named(const char *name);
/* Returns a zeroed buffer of at least `size` bytes, or NULL. */
char *xatmi_new_buffer(const xatmi_type *type, size_t size);
/* Returns the moved buffer, or NULL. */
char *xatmi_resize_buffer(char *data, size_t size);
void xatmi_free_buffer(char *data);
/* Looks a pointer up without reading from it. Returns NULL unless it is a live buffer. */
const xatmi_type *xatmi_type_of(const void *data, size_t *size);
/* Keeps `*slot` pointing at its buffer when that moves, and sets it to NULL when it is freed. */
void xatmi_track_buffer(char **slot);
/* Checks a program's buffer, which may be NULL, before it is sent. */
int xatmi_outgoing(char *data, long length, xatmi_buffer *buffer);
/* Checks where a program wants to receive. Sets `*type` to that of the buffer there, or NULL. */
int xatmi_check_target(char **target, const long *length, const xatmi_type **type);
/* Fails with TPEOTYPE if TPNOCHANGE forbids `received` in place of a buffer of `type`. */
int xatmi_check_change(const xatmi_buffer *received, const xatmi_type *type, long flags);
/* Moves a received buffer to a checked target. */
void xatmi_deliver(xatmi_buffer *received, char **target, long *length);

/* field_storage.c */

/* A header, then the occurrences in order of id. It has no pointers, so programs may copy it. */
struct xatmi_fields {
    uint64_t magic;
    uint64_t stamp; /* different after each change */
    uint32_t size, used;
    uint32_t last; /* the offset of the last occurrence, or 0 */
    uint32_t count;
};

/* One occurrence. A string's length includes its NUL. The next one is aligned to 8 bytes. */
typedef struct xatmi_field {
    FLDID32 id;
    FLDLEN32 length;
    char value[];
} xatmi_field;

enum { XATMI_NUMBER_BITS = 25 };
static inline int xatmi_field_type(FLDID32 id) { return (int)(id >> XATMI_NUMBER_BITS); }

void xatmi_fields_init(FBFR32 *fields, size_t size);
/* These set Ferror32 if they return false. */
bool xatmi_is_fielded(const FBFR32 *fields);
bool xatmi_is_field_id(FLDID32 id);
/* The size of a type's values; 0 for strings and byte arrays. */
FLDLEN32 xatmi_fixed_length(int type);
size_t xatmi_field_bytes(size_t length);
/* The occurrence after `field`, or the first after NULL. Returns NULL at the end. */
xatmi_field *xatmi_next_field(FBFR32 *fields, const xatmi_field *field);
/* The first occurrence at or after (`id`, `occurrence`), or NULL. `*before` counts the earlier
 * occurrences of `id`. */
xatmi_field *xatmi_seek_field(FBFR32 *fields, FLDID32 id, FLDOCC32 occurrence, FLDOCC32 *before);
/* Sets an occurrence, and adds empty ones before it as needed. -1 appends. */
int xatmi_set_field(FBFR32 *fields, FLDID32 id, FLDOCC32 occurrence, const void *value,
                    size_t length);
void xatmi_remove_fields(FBFR32 *fields, xatmi_field *first, FLDOCC32 count);
int xatmi_copy_fields(FBFR32 *target, const FBFR32 *source);
/* An empty buffer for the library's own use, to be freed with free. */
FBFR32 *xatmi_scratch_fields(size_t size);
/* Makes room for `bytes` more in such a buffer. */
bool xatmi_reserve_fields(FBFR32 **scratch, size_t bytes);

/* field_access.c */

/* The length of a program's value of that type. */
size_t xatmi_value_length(int type, const void *value, FLDLEN32 length);
int xatmi_compare_values(int type, const void *a, size_t a_length, const void *b, size_t b_length);
/* Hands a value to a program as Fget32 and Fgetalloc32 do. */
int xatmi_copy_value(const void *value, FLDLEN32 length, void *target, FLDLEN32 *room);
char *xatmi_clone_value(const void *value, FLDLEN32 length, FLDLEN32 *extra);

/* field_convert.c */

enum { XATMI_NUMBER_TEXT = 40 };
/* The shortest decimal that reads back as the same float or double, in any locale. */
void xatmi_print_number(char text[XATMI_NUMBER_TEXT], double value, bool is_float);
double xatmi_parse_number(const char *text, char **end);

/* field_table.c */

typedef struct xatmi_definition {
    char *name; /* or the text of a "$" line */
    FLDID32 id; /* BADFLDID for a "$" line */
} xatmi_definition;

typedef struct xatmi_table {
    xatmi_definition *items;
    size_t count;
} xatmi_table;

extern const char *const xatmi_field_type_names[FLD_CARRAY + 1];
/* Appends the definitions of a file, also some of them if it fails. */
int xatmi_parse_table(FILE *file, const char *path, xatmi_table *table);
/* The same for a file in the table directories. */
int xatmi_read_table(const char *name, xatmi_table *table);
/* Calls `visit` with each name in FIELDTBLS32 or FIELDTBLS, until it fails. */
int xatmi_each_table(int (*visit)(const char *name, void *data), void *data);
/* Sorts by name, drops "$" lines, and fails if a name has two ids. */
int xatmi_index_table(xatmi_table *table);
void xatmi_free_table(xatmi_table *table);
/* The number of fields in the process's tables, or -1 if they cannot be read. */
long xatmi_load_tables(void);

/* field_wire.c */

/* The portable form of a fielded buffer: id, length and value of each occurrence, little-endian. */
char *xatmi_pack_fields(FBFR32 *fields, size_t *length);
/* Returns a scratch buffer, or NULL. */
FBFR32 *xatmi_unpack_fields(const char *bytes, size_t length);

/* field_json.c */

/* Returns NULL if JSON cannot carry a field. Adds the names' ids to `ids`, unless that is NULL, and
 * clears `*is_exact` if a value would not come back bit for bit. */
cJSON *xatmi_fields_to_json(FBFR32 *fields, cJSON *ids, bool *is_exact);
/* Returns a scratch buffer, or NULL. Names that are not in `ids` come from the tables. */
FBFR32 *xatmi_fields_from_json(const cJSON *object, const cJSON *ids);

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
bool xatmi_is_same_json(const cJSON *a, const cJSON *b);
/* Reads an integer, or a string of decimal digits. */
bool xatmi_long_from_json(const cJSON *value, long *result);
cJSON *xatmi_long_as_string(long value);

/* mapping.c */

/* Returns the buffer as other services see it, or NULL with TPEITYPE. */
cJSON *xatmi_to_plain(const xatmi_buffer *buffer);
/* Returns the body of a request, and sets its metadata. */
cJSON *xatmi_to_request(const xatmi_buffer *buffer, cJSON **meta);
/* Returns one value with the buffer and its descriptor. Unless `for_anyone`, only XATMI programs
 * can read it. */
cJSON *xatmi_seal(const xatmi_buffer *buffer, long urcode, bool for_anyone);
/* The same for a queue or topic, where a mere string or null needs no descriptor. */
cJSON *xatmi_to_stored(const xatmi_buffer *buffer);
/* Makes a new buffer from a plain or sealed value. `descriptor` is that of a request, or NULL.
 * `wanted` may be a type to read a plain value as. Fails with `error`. */
int xatmi_from_json(const cJSON *value, const cJSON *descriptor, const xatmi_type *wanted,
                    int error, xatmi_buffer *buffer);

#endif
