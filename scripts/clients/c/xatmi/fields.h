/* Shared by the files that implement fielded buffers. Not installed. */
#ifndef XATMI_FIELDS_H
#define XATMI_FIELDS_H

#include "include/fml32.h"
#include "vendor.h"

#include <cjson/cJSON.h>
#include <regex.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>

enum {
    /* Levels of embedded buffers. As JSON each takes two of the JSON_DEPTH levels. */
    EMBEDDED_LEVELS = 16,
};

/* Whether a source file of the program includes xatmi_ported.h, or XATMI_VENDOR is set. */
extern char xatmi_ported_program __attribute__((weak));
static inline bool xatmi_is_ported(void) {
    return &xatmi_ported_program != NULL || xatmi_chosen_vendor() != XATMI_NO_VENDOR;
}
static inline bool xatmi_is_endurox(void) { return xatmi_chosen_vendor() == XATMI_ENDUROX; }

/* field_storage.c */

/* A header, then the occurrences in order of id. It has no pointers, so programs may copy it. */
struct __attribute__((packed, aligned(4))) xatmi_fields {
    uint64_t magic;
    uint64_t stamp; /* different after each change of an offset or length */
    uint32_t size, used;
    uint32_t last; /* the offset of the last occurrence, or 0 */
    uint32_t count;
};

/* A position in a buffer. At the end, and before the start, its id is BADFLDID. */
typedef struct xatmi_field {
    FLDID32 id;
    FLDLEN32 length;   /* includes the NUL of a string */
    char *value;       /* an embedded buffer is a valid FBFR32 */
    uint32_t offset;   /* 0 before the start */
    uint32_t previous; /* the offset of the occurrence before, or 0 */
} xatmi_field;

enum { XATMI_NUMBER_BITS = 25, XATMI_FIELD_TYPES = 16 };
static inline int xatmi_field_type(FLDID32 id) { return (int)(id >> XATMI_NUMBER_BITS); }
static inline bool xatmi_is_embedded(FLDID32 id) { return xatmi_field_type(id) == FLD_FML32; }

/* The name of a type in a field table, also of one that the library lacks. Or NULL. */
const char *xatmi_field_type_name(int type);
void xatmi_fields_init(FBFR32 *fields, size_t size);
/* These set Ferror32 if they return false. */
bool xatmi_is_fielded(const FBFR32 *fields);
bool xatmi_is_field_id(FLDID32 id);
/* The size of a type's values; 0 if it varies. */
static inline FLDLEN32 xatmi_fixed_length(int type) {
    static const FLDLEN32 lengths[] = {sizeof(short), sizeof(long), 1, sizeof(float),
                                       sizeof(double)};
    return type < FLD_STRING ? lengths[type] : 0;
}
/* The most that an occurrence adds to a buffer. */
static inline size_t xatmi_field_bytes(size_t length) { return 12 + (length + 7) / 8 * 8; }
/* Moves to the next occurrence, or from a zeroed `field` to the first. False at the end. */
bool xatmi_next_field(FBFR32 *fields, xatmi_field *field);
/* The first occurrence at or after (`id`, `occurrence`), or the end. `*before` counts the earlier
 * occurrences of `id`. */
xatmi_field xatmi_seek_field(FBFR32 *fields, FLDID32 id, FLDOCC32 occurrence, FLDOCC32 *before);
/* Sets an occurrence, and adds empty ones before it as needed. -1 appends. */
int xatmi_set_field(FBFR32 *fields, FLDID32 id, FLDOCC32 occurrence, const void *value,
                    size_t length);
int xatmi_remove_fields(FBFR32 *fields, xatmi_field first, FLDOCC32 count);
int xatmi_copy_fields(FBFR32 *target, const FBFR32 *source);
/* Copies a buffer to a program's memory, of `*room` bytes if that is known. */
int xatmi_copy_embedded(void *target, const FLDLEN32 *room, const FBFR32 *source);
/* An empty buffer for the library's own use, to be freed with free. */
FBFR32 *xatmi_scratch_fields(size_t size);
/* Makes room for `bytes` more in such a buffer. */
bool xatmi_reserve_fields(FBFR32 **scratch, size_t bytes);
/* Adds an occurrence to such a buffer, which grows as needed. */
bool xatmi_append_field(FBFR32 **scratch, FLDID32 id, const void *value, size_t length);

/* field_access.c */

/* Checks a buffer and an id for it. `is_word`: the value is text that is no number. */
bool xatmi_is_field_of(const FBFR32 *fields, FLDID32 id, bool is_word);
/* The length of a program's value of that type. */
size_t xatmi_value_length(int type, const void *value, FLDLEN32 length);
int xatmi_compare_values(int type, const void *a, size_t a_length, const void *b, size_t b_length);
/* Hands a value to a program as Fget32 and Fgetalloc32 do. */
int xatmi_copy_value(int type, const void *value, FLDLEN32 length, void *target, FLDLEN32 *room);
char *xatmi_clone_value(int type, const void *value, FLDLEN32 length, FLDLEN32 *extra);

/* field_convert.c */

enum { XATMI_NUMBER_TEXT = 40 };
/* The shortest decimal that reads back as the same float or double, in any locale. */
void xatmi_print_number(char text[XATMI_NUMBER_TEXT], double value, bool is_float);
/* With that many decimals, unless it would exceed NUMBER_CHARACTERS. */
void xatmi_print_fixed(char text[XATMI_NUMBER_TEXT], double value, bool is_float, int decimals);
/* The same, but with the shortest exact decimal if those would round the value. */
void xatmi_print_exact(char text[XATMI_NUMBER_TEXT], double value, bool is_float, int decimals);
/* Saturates a value before a cast to a narrower type. For Enduro/X, the cast must wrap around. */
long xatmi_limit(long value, long highest);
double xatmi_parse_number(const char *text, char **end);
/* Ftypcvt32, with a result to free. */
char *xatmi_convert(FLDLEN32 *new_length, int new_type, const void *value, int type,
                    FLDLEN32 length);

/* field_pattern.c */

/* For %% and !%. With `is_whole`, the pattern matches only a whole string. */
int xatmi_compile_pattern(regex_t *pattern, const char *text, bool is_whole);
/* For Ffindocc32, to which a server may pass a caller's string with its length. */
int xatmi_compile_search(regex_t *pattern, const char *text);

/* field_table.c */

typedef struct xatmi_definition {
    char *name; /* or the text of a "$" line */
    FLDID32 id; /* BADFLDID for a "$" line */
} xatmi_definition;

typedef struct xatmi_table {
    xatmi_definition *items;
    size_t count;
} xatmi_table;

/* Appends the definitions of a file, also some of them if it fails. */
int xatmi_parse_table(FILE *file, const char *path, xatmi_table *table);
/* The same for a file in the table directories. Returns 1 for a vendor's table without a file. */
int xatmi_read_table(const char *name, xatmi_table *table);
/* Calls `visit` with each name in FIELDTBLS32, and if it returned 1 for all of them, in FIELDTBLS.
 * Stops when it fails. */
int xatmi_each_table(int (*visit)(const char *name, void *data), void *data);
/* Sorts by name, drops "$" lines, and fails if a name has two ids. */
int xatmi_index_table(xatmi_table *table);
void xatmi_free_table(xatmi_table *table);
/* The number of fields in the process's tables, or -1 if they cannot be read. */
long xatmi_load_tables(void);
/* Makes the next use read the tables again. */
void xatmi_unload_tables(void);

/* field_text.c */

/* Returns the text of Fprint32, or of Bprint, without the last empty lines. Or NULL. */
char *xatmi_fields_to_text(FBFR32 *fields, bool is_ubf);

/* expression_compile.c, expression_evaluate.c: Fboolco32 and Fboolev32, which programs may
 * replace. A tree is one read-only block, to be freed with free. */

char *xatmi_compile_expression(const char *text);
int xatmi_test_expression(FBFR32 *buffer, const char *tree);

/* field_wire.c */

/* The portable form of a fielded buffer: id, length and value of each occurrence, little-endian. */
char *xatmi_pack_fields(FBFR32 *fields, size_t *length);
/* Returns a scratch buffer, or NULL. */
FBFR32 *xatmi_unpack_fields(const char *bytes, size_t length);
/* Fwrite32 and Fread32 with a function that returns how many of the bytes it has moved. */
typedef long xatmi_transfer(char *bytes, long length, void *data);
int xatmi_write_fields(FBFR32 *buffer, xatmi_transfer *put, void *data);
int xatmi_read_fields(FBFR32 *buffer, xatmi_transfer *get, void *data);

/* field_json.c */

/* Returns NULL if JSON cannot carry a field. Adds the names' ids to `ids`, unless that is NULL, and
 * clears `*is_exact` if a value would not come back bit for bit. */
cJSON *xatmi_fields_to_json(FBFR32 *fields, cJSON *ids, bool *is_exact);
/* Returns a scratch buffer, or NULL. Names that are not in `ids` come from the tables. */
FBFR32 *xatmi_fields_from_json(const cJSON *object, const cJSON *ids);

#endif
