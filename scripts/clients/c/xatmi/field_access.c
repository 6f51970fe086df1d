/* The calls on single fields. */
#include "buffers.h"

enum { FML16_NUMBER_BITS = 13 };

/* An id from a header of 16-bit FML is also that of a short field with a high number. So it is
 * refused only if its use shows that it is not meant as one, and no table says otherwise. */
static bool is_16_bit_id(const FBFR32 *buffer, FLDID32 id, bool is_word) {
    FLDID32 old_type = id >> FML16_NUMBER_BITS;
    if (old_type == FLD_SHORT || old_type > FLD_CARRAY) return false;
    size_t size;
    bool is_fml = xatmi_type_of(buffer, &size) == xatmi_type_named("FML");
    bool was_text = old_type == FLD_CHAR || old_type >= FLD_STRING;
    return (is_fml || (is_word && was_text)) && !Fname32(id);
}

bool xatmi_is_field_of(const FBFR32 *fields, FLDID32 id, bool is_word) {
    if (!xatmi_is_fielded(fields) || !xatmi_is_field_id(id)) return false;
    if (!is_16_bit_id(fields, id, is_word)) return true;
    xatmi_field_fail(FBADFLD, "%u is a 16-bit field id: make its header again with mkfldhdr", id);
    return false;
}

static bool are_valid(const FBFR32 *buffer, FLDID32 id) {
    return xatmi_is_field_of(buffer, id, false);
}

static bool has_type(FLDID32 id, bool is_right) {
    return is_right || xatmi_field_fail(FTYPERR, "field %u is a %s", id, Ftype32(id)) == 0;
}

static bool find(FBFR32 *buffer, FLDID32 id, FLDOCC32 occurrence, xatmi_field *field) {
    if (!are_valid(buffer, id)) return false;
    FLDOCC32 before;
    if (occurrence >= 0) *field = xatmi_seek_field(buffer, id, occurrence, &before);
    return (occurrence >= 0 && field->id == id) ||
           xatmi_field_fail(FNOTPRES, "field %u has no occurrence %d", id, occurrence) == 0;
}

size_t xatmi_value_length(int type, const void *value, FLDLEN32 length) {
    if (type == FLD_STRING) return strlen(value) + 1;
    if (type == FLD_FML32) return ((const FBFR32 *)value)->used;
    return type == FLD_CARRAY ? length : xatmi_fixed_length(type);
}

static int compare_buffers(FBFR32 *first, FBFR32 *second) {
    for (xatmi_field a = {0}, b = {0};;) {
        bool has_a = xatmi_next_field(first, &a), has_b = xatmi_next_field(second, &b);
        if (!has_a || !has_b) return has_a - has_b;
        if (a.id != b.id) return a.id < b.id ? -1 : 1;
        int type = xatmi_field_type(a.id);
        int order = xatmi_compare_values(type, a.value, a.length, b.value, b.length);
        if (order != 0) return order;
    }
}

int Fcmp32(FBFR32 *first, FBFR32 *second) {
    if (!xatmi_is_fielded(first) || !xatmi_is_fielded(second)) return -2;
    return compare_buffers(first, second);
}

#define COMPARE_AS(type)                                                                           \
    {                                                                                              \
        type x, y;                                                                                 \
        memcpy(&x, a, sizeof x);                                                                   \
        memcpy(&y, b, sizeof y);                                                                   \
        if (x <= y || x > y) return (x > y) - (x < y);                                             \
        break; /* NaN compares by its bytes. */                                                    \
    }

int xatmi_compare_values(int type, const void *a, size_t a_length, const void *b, size_t b_length) {
    switch (type) {
    case FLD_SHORT: COMPARE_AS(short)
    case FLD_LONG: COMPARE_AS(long)
    case FLD_FLOAT: COMPARE_AS(float)
    case FLD_DOUBLE: COMPARE_AS(double)
    case FLD_FML32: return compare_buffers((FBFR32 *)a, (FBFR32 *)b);
    }
    int order = memcmp(a, b, a_length < b_length ? a_length : b_length);
    return order ? (order > 0) - (order < 0) : (a_length > b_length) - (a_length < b_length);
}

int xatmi_copy_value(int type, const void *value, FLDLEN32 length, void *target, FLDLEN32 *room) {
    if (target && type == FLD_FML32) {
        if (xatmi_copy_embedded(target, room, value) < 0) return -1;
    } else if (target && room && *room < length) {
        return xatmi_field_fail(FNOSPACE, "the value has %u bytes, with room for %u", length,
                                *room);
    } else if (target) {
        memmove(target, value, length);
    }
    if (room) *room = length;
    return 0;
}

char *xatmi_clone_value(int type, const void *value, FLDLEN32 length, FLDLEN32 *extra) {
    size_t size = (size_t)length + (extra ? *extra : 0);
    char *copy = size > BUFFER_BYTES ? NULL : malloc(size + 1);
    if (!copy) {
        xatmi_field_fail(FMALLOC, "cannot allocate the value");
        return NULL;
    }
    memcpy(copy, value, length);
    if (type == FLD_FML32) ((FBFR32 *)copy)->size = (uint32_t)size;
    if (extra) *extra = length;
    return copy;
}

int Fchg32(FBFR32 *buffer, FLDID32 id, FLDOCC32 occurrence, const void *value, FLDLEN32 length) {
    if (!are_valid(buffer, id)) return -1;
    if (occurrence < -1) return xatmi_field_fail(FEINVAL, "the occurrence is negative");
    if (!value && occurrence < 0) return xatmi_field_fail(FEINVAL, "the value is NULL");
    if (!value) return Fdel32(buffer, id, occurrence);
    if (xatmi_is_embedded(id) && !xatmi_is_fielded(value)) return -1;
    size_t bytes = xatmi_value_length(xatmi_field_type(id), value, length);
    return xatmi_set_field(buffer, id, occurrence, value, bytes);
}

int Fadd32(FBFR32 *buffer, FLDID32 id, const void *value, FLDLEN32 length) {
    return Fchg32(buffer, id, -1, value, length);
}

int Fappend32(FBFR32 *buffer, FLDID32 id, const void *value, FLDLEN32 length) {
    return Fadd32(buffer, id, value, length);
}

char *Ffind32(FBFR32 *buffer, FLDID32 id, FLDOCC32 occurrence, FLDLEN32 *length) {
    xatmi_field field;
    if (!find(buffer, id, occurrence, &field)) return NULL;
    if (length) *length = field.length;
    return field.value;
}

char *Fvals32(FBFR32 *buffer, FLDID32 id, FLDOCC32 occurrence) {
    if (!are_valid(buffer, id) || !has_type(id, xatmi_field_type(id) == FLD_STRING)) return "";
    char *value = Ffind32(buffer, id, occurrence, NULL);
    return value ? value : "";
}

long Fvall32(FBFR32 *buffer, FLDID32 id, FLDOCC32 occurrence) {
    if (!are_valid(buffer, id) || !has_type(id, xatmi_field_type(id) <= FLD_LONG)) return 0;
    short small = 0;
    long large = 0;
    bool is_short = xatmi_field_type(id) == FLD_SHORT;
    Fget32(buffer, id, occurrence, is_short ? (void *)&small : (void *)&large, NULL);
    return is_short ? small : large;
}

int Fget32(FBFR32 *buffer, FLDID32 id, FLDOCC32 occurrence, void *value, FLDLEN32 *length) {
    xatmi_field field;
    if (!find(buffer, id, occurrence, &field)) return -1;
    return xatmi_copy_value(xatmi_field_type(id), field.value, field.length, value, length);
}

char *Fgetalloc32(FBFR32 *buffer, FLDID32 id, FLDOCC32 occurrence, FLDLEN32 *extra) {
    xatmi_field field;
    if (!find(buffer, id, occurrence, &field)) return NULL;
    return xatmi_clone_value(xatmi_field_type(id), field.value, field.length, extra);
}

FLDOCC32 Foccur32(FBFR32 *buffer, FLDID32 id) {
    FLDOCC32 count = -1;
    if (are_valid(buffer, id)) xatmi_seek_field(buffer, id, INT32_MAX, &count);
    return count;
}

static FLDOCC32 last_of(FBFR32 *buffer, FLDID32 id, FLDOCC32 *occurrence) {
    FLDOCC32 count = Foccur32(buffer, id);
    if (count > 0 && occurrence) *occurrence = count - 1;
    return count > 0 ? count - 1 : 0;
}

char *Ffindlast32(FBFR32 *buffer, FLDID32 id, FLDOCC32 *occurrence, FLDLEN32 *length) {
    return Ffind32(buffer, id, last_of(buffer, id, occurrence), length);
}

int Fgetlast32(FBFR32 *buffer, FLDID32 id, FLDOCC32 *occurrence, void *value, FLDLEN32 *length) {
    return Fget32(buffer, id, last_of(buffer, id, occurrence), value, length);
}

/* With a length, a string is a regular expression that must match the whole value. */
FLDOCC32 Ffindocc32(FBFR32 *buffer, FLDID32 id, const void *value, FLDLEN32 length) {
    if (!are_valid(buffer, id)) return -1;
    if (!value) return xatmi_field_fail(FEINVAL, "the value is NULL");
    int type = xatmi_field_type(id);
    if (type == FLD_FML32 && !xatmi_is_fielded(value)) return -1;
    bool is_pattern = type == FLD_STRING && length != 0;
    regex_t pattern;
    if (is_pattern && xatmi_compile_search(&pattern, value) < 0) return -1;
    size_t bytes = xatmi_value_length(type, value, length);
    FLDOCC32 occurrence;
    xatmi_field field = xatmi_seek_field(buffer, id, 0, &occurrence);
    for (; field.id == id; xatmi_next_field(buffer, &field), occurrence++) {
        regmatch_t match;
        /* A program may have shortened a string in place. */
        size_t stored = type == FLD_STRING ? strnlen(field.value, field.length - 1) + 1
                                           : field.length;
        if (xatmi_compare_values(type, field.value, stored, value, bytes) == 0) break;
        if (is_pattern && regexec(&pattern, field.value, 1, &match, 0) == 0 && match.rm_so == 0 &&
            !field.value[match.rm_eo]) {
            break;
        }
    }
    if (is_pattern) regfree(&pattern);
    if (field.id == id) return occurrence;
    return xatmi_field_fail(FNOTPRES, "field %u does not have that value", id);
}

int Fpres32(FBFR32 *buffer, FLDID32 id, FLDOCC32 occurrence) {
    if (!are_valid(buffer, id) || occurrence < 0) return 0;
    return xatmi_seek_field(buffer, id, occurrence, &occurrence).id == id;
}

long Flen32(FBFR32 *buffer, FLDID32 id, FLDOCC32 occurrence) {
    xatmi_field field;
    return find(buffer, id, occurrence, &field) ? (long)field.length : -1;
}

int Fdel32(FBFR32 *buffer, FLDID32 id, FLDOCC32 occurrence) {
    xatmi_field field;
    return find(buffer, id, occurrence, &field) ? xatmi_remove_fields(buffer, field, 1) : -1;
}

int Fdelall32(FBFR32 *buffer, FLDID32 id) {
    xatmi_field field;
    if (!find(buffer, id, 0, &field)) return -1;
    return xatmi_remove_fields(buffer, field, Foccur32(buffer, id));
}

int Fnext32(FBFR32 *buffer, FLDID32 *id, FLDOCC32 *occurrence, void *value, FLDLEN32 *length) {
    if (!xatmi_is_fielded(buffer)) return -1;
    if (!id || !occurrence) return xatmi_field_fail(FEINVAL, "the id or occurrence is NULL");
    FLDOCC32 next = *id == FIRSTFLDID || *occurrence < 0 ? 0 : *occurrence;
    if (*id != FIRSTFLDID && *occurrence >= 0 && next < INT32_MAX) next++;
    xatmi_field field = xatmi_seek_field(buffer, *id, next, &next);
    if (!field.id) return 0;
    if (xatmi_copy_value(xatmi_field_type(field.id), field.value, field.length, value, length) < 0)
        return -1;
    *occurrence = field.id == *id ? next : 0;
    *id = field.id;
    /* Moves the thread's cursor there, for the next step. */
    xatmi_seek_field(buffer, *id, *occurrence, &next);
    return 1;
}
