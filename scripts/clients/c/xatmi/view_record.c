/* The elements of a record, with their null values and their count and length members. */
#include "views.h"

#include <limits.h>

xatmi_member *xatmi_find_member(const xatmi_view *view, const char *name) {
    if (!name || !*name) {
        xatmi_field_fail(FEINVAL, "the name of the member is NULL or empty");
        return NULL;
    }
    for (size_t i = 0; i < view->count; i++) {
        if (strcmp(view->members[i].name, name) == 0) return &view->members[i];
    }
    xatmi_field_fail(FNOCNAME, "the view %s has no member \"%.80s\"", view->name, name);
    return NULL;
}

char *xatmi_element(const xatmi_member *member, const char *record, size_t index) {
    return (char *)record + member->offset + index * member->size;
}

/* Counters are copied by their size, which needs a little-endian machine. */
static uint32_t read_counter(const xatmi_member *member, const char *at) {
    uint32_t value = 0;
    memcpy(&value, at, member->counter_bytes);
    return value;
}

long xatmi_stated_count(const xatmi_member *member, const char *record) {
    if (!member->has_count) return (long)member->count;
    uint32_t value = read_counter(member, record + member->count_offset);
    return member->counter_bytes == 2 ? (int16_t)value : (int32_t)value;
}

static size_t stated_length(const xatmi_member *member, const char *record, size_t index) {
    if (member->type != FLD_CARRAY || !member->has_length) return member->size;
    return read_counter(member, record + member->length_offset + index * member->counter_bytes);
}

size_t xatmi_used_count(const xatmi_member *member, const char *record) {
    long count = xatmi_stated_count(member, record);
    /* Fvftos32 leaves a negative count if the array is full and there were more. */
    return count < 0 || (size_t)count > member->count ? member->count : (size_t)count;
}

size_t xatmi_used_bytes(const xatmi_member *member, const char *record, size_t index) {
    size_t length = member->type == FLD_STRING
                        ? strnlen(xatmi_element(member, record, index), member->size) + 1
                        : stated_length(member, record, index);
    return length < member->size ? length : member->size;
}

size_t xatmi_filled_count(const xatmi_member *member, const char *record) {
    size_t count = xatmi_used_count(member, record);
    while (count > 0 && xatmi_is_null(member, record, count - 1)) count--;
    return count;
}

void xatmi_set_count(const xatmi_member *member, char *record, long count) {
    if (member->counter_bytes == 2 && count < SHRT_MIN) count = SHRT_MIN;
    if (member->has_count) memcpy(record + member->count_offset, &count, member->counter_bytes);
}

void xatmi_set_length(const xatmi_member *member, char *record, size_t index, size_t length) {
    size_t bytes = member->counter_bytes;
    if (bytes == 2 && length > USHRT_MAX) length = USHRT_MAX;
    if (member->has_length) memcpy(record + member->length_offset + index * bytes, &length, bytes);
}

int xatmi_check_member(const xatmi_member *member, const char *record, int error) {
    long count = xatmi_stated_count(member, record);
    if (count > (long)member->count) {
        return xatmi_field_fail(error, "C_%s is %ld, but there are %zu elements", member->name,
                                count, member->count);
    }
    for (size_t i = 0, used = xatmi_used_count(member, record); member->has_length && i < used;) {
        size_t length = stated_length(member, record, i++);
        if (length <= member->size) continue;
        return xatmi_field_fail(error, "L_%s is %zu, but there are %zu bytes", member->name, length,
                                member->size);
    }
    return 0;
}

int xatmi_check_record(const xatmi_view *view, const char *record, int error) {
    for (size_t i = 0; i < view->count; i++) {
        if (xatmi_check_member(&view->members[i], record, error) < 0) return -1;
    }
    return 0;
}

int xatmi_check_strings(const xatmi_view *view, const char *record) {
    for (const xatmi_member *member = view->members; member < view->members + view->count;
         member++) {
        for (size_t i = 0; member->type == FLD_STRING && i < xatmi_used_count(member, record);) {
            if (memchr(xatmi_element(member, record, i++), '\0', member->size)) continue;
            return xatmi_field_fail(FEINVAL, "the string %s has no NUL in its %zu bytes",
                                    member->name, member->size);
        }
    }
    return 0;
}

static char null_byte(const xatmi_member *member, size_t at) {
    if (!xatmi_is_sized(member)) return member->null_scalar[at];
    if (at < member->null_length) return member->null[at];
    bool is_end = member->type == FLD_STRING && at + 1 == member->size;
    bool is_filled = member->is_padded && member->null_length > 0 && !is_end;
    return is_filled ? member->null[member->null_length - 1] : '\0';
}

bool xatmi_is_null(const xatmi_member *member, const char *record, size_t index) {
    const char *element = xatmi_element(member, record, index);
    bool is_string = member->type == FLD_STRING;
    for (size_t i = 0; member->has_null && i < member->size; i++) {
        /* A padded string is null with any number of its last character. */
        if (is_string && !element[i]) return i >= member->null_length;
        if (element[i] != null_byte(member, i)) return false;
    }
    return member->has_null;
}

void xatmi_clear_element(const xatmi_member *member, char *record, size_t index) {
    char *element = xatmi_element(member, record, index);
    for (size_t i = 0; i < member->size; i++) element[i] = null_byte(member, i);
    xatmi_set_length(member, record, index, 0);
}

void xatmi_clear_member(const xatmi_member *member, char *record) {
    for (size_t i = 0; i < member->count; i++) xatmi_clear_element(member, record, i);
    xatmi_set_count(member, record, 0);
}

void xatmi_clear_record(const xatmi_view *view, char *record) {
    memset(record, 0, view->size);
    for (size_t i = 0; i < view->count; i++) {
        if (view->members[i].null) xatmi_clear_member(&view->members[i], record);
    }
}

void xatmi_store_element(const xatmi_member *member, char *record, size_t index, const void *value,
                         size_t length) {
    char *element = xatmi_element(member, record, index);
    size_t stored = length < member->size ? length : member->size;
    memmove(element, value, stored);
    memset(element + stored, 0, member->size - stored);
    xatmi_set_length(member, record, index, length);
}

static bool is_int(int type) { return (type & ~XATMI_UBF_FORMAT) == FLD_INT; }

char *xatmi_convert_value(const void *value, FLDLEN32 *length, int type, int new_type) {
    int small;
    long wide;
    if (is_int(type)) {
        memcpy(&small, value, sizeof small);
        wide = small;
        value = &wide;
    }
    char *result = xatmi_convert(length, is_int(new_type) ? FLD_LONG : new_type, value,
                                 is_int(type) ? FLD_LONG : type, *length);
    if (!result || !is_int(new_type)) return result;
    memcpy(&wide, result, sizeof wide);
    small = (int)xatmi_limit(wide, INT_MAX);
    *length = sizeof small;
    return memcpy(result, &small, sizeof small);
}

char *xatmi_convert_element(const xatmi_member *member, const char *record, size_t index, int type,
                            FLDLEN32 *length) {
    *length = (FLDLEN32)xatmi_used_bytes(member, record, index);
    /* A string that fills its array has no NUL. */
    char *copy = xatmi_allocated(calloc(1, *length + 1));
    memcpy(copy, xatmi_element(member, record, index), *length);
    char *result = xatmi_convert_value(copy, length, member->type, type);
    free(copy);
    return result;
}

int xatmi_append_element(FBFR32 **scratch, FLDID32 id, const xatmi_member *member,
                         const char *record, size_t index, int format) {
    FLDLEN32 length;
    int type = xatmi_field_type(id) | format;
    char *value = xatmi_convert_element(member, record, index, type, &length);
    bool is_added = value && xatmi_append_field(scratch, id, value, length);
    free(value);
    return is_added ? 0 : -1;
}
