/* A record as a JSON object by member name. Only the elements and bytes in use are read, so neither
 * padding nor stale data leaves the process, and the receiver needs no equal layout. */
#include "views.h"

#include <limits.h>
#include <math.h>

static cJSON *long_to_json(long value, xatmi_record_form form) {
    if (value >= -XATMI_SAFE_INTEGER && value <= XATMI_SAFE_INTEGER) {
        return cJSON_CreateNumber((double)value);
    }
    return form >= XATMI_TEXT_FORM ? xatmi_long_as_literal(value) : NULL;
}

static cJSON *string_to_json(const char *element, size_t length) {
    char *text = xatmi_allocated(strndup(element, length));
    cJSON *value = xatmi_is_utf8(text) ? cJSON_CreateString(text) : NULL;
    free(text);
    return value;
}

static cJSON *plain_element(int type, const char *element, size_t length, xatmi_record_form form,
                            bool *is_exact) {
    switch (type) {
    case FLD_SHORT: return cJSON_CreateNumber(*(const short *)element);
    case FLD_INT: return cJSON_CreateNumber(*(const int *)element);
    case FLD_LONG: return long_to_json(*(const long *)element, form);
    case FLD_CHAR: return *element & 0x80 ? NULL : cJSON_CreateString((char[]){*element, '\0'});
    case FLD_STRING: return string_to_json(element, length);
    case FLD_CARRAY: return xatmi_to_base64(element, length);
    default: return xatmi_real_to_json(element, type == FLD_FLOAT, is_exact);
    }
}

static cJSON *element_to_json(const xatmi_member *member, const char *record, size_t index,
                              xatmi_record_form form, bool *is_exact) {
    const char *element = xatmi_element(member, record, index);
    size_t length = xatmi_used_bytes(member, record, index);
    bool is_kept = true;
    cJSON *value = plain_element(member->type, element, length, form, &is_kept);
    if (value && is_kept) return value;
    *is_exact = false;
    if (form != XATMI_EXACT_FORM) return value;
    cJSON_Delete(value);
    value = xatmi_object();
    xatmi_put(value, xatmi_member_type_names[member->type], xatmi_to_base64(element, length));
    return value;
}

cJSON *xatmi_record_to_json(const xatmi_view *view, const char *record, xatmi_record_form form,
                            bool *is_exact) {
    cJSON *object = xatmi_object();
    bool follows_count = form >= XATMI_TEXT_FORM && xatmi_is_endurox();
    for (const xatmi_member *member = view->members; member < view->members + view->count;
         member++) {
        size_t count = form == XATMI_SHORT_FORM ? xatmi_filled_count(member, record)
                                                : xatmi_used_count(member, record);
        if (count == 0 && (form == XATMI_SHORT_FORM || follows_count)) continue;
        bool may_repeat = member->count > 1 || (member->has_count && form < XATMI_TEXT_FORM);
        bool is_array = count != 1 || (may_repeat && !follows_count);
        cJSON *array = is_array ? cJSON_CreateArray() : NULL;
        if (is_array) xatmi_put(object, member->name, array);
        for (size_t i = 0; i < count; i++) {
            cJSON *value = element_to_json(member, record, i, form, is_exact);
            if (!value) {
                xatmi_field_fail(FTYPERR, "JSON cannot carry the value of %s", member->name);
                cJSON_Delete(object);
                return NULL;
            }
            if (is_array) cJSON_AddItemToArray(array, value);
            if (!is_array) xatmi_put(object, member->name, value);
        }
    }
    return object;
}

static bool store_bytes(const xatmi_member *member, char *record, size_t index, const cJSON *text) {
    size_t length;
    char *bytes = xatmi_from_base64(text, &length);
    bool fits = bytes && (xatmi_is_sized(member) ? length <= member->size : length == member->size);
    if (member->type == FLD_STRING) fits = fits && length == strlen(bytes) + 1;
    /* Without any bytes it is still null, as the sender's most likely was. */
    if (fits && (length > 0 || !member->has_length)) {
        xatmi_store_element(member, record, index, bytes, length);
    }
    free(bytes);
    return fits;
}

static bool store_value(const xatmi_member *member, char *record, size_t index,
                        const cJSON *value) {
    const char *text = cJSON_GetStringValue(value);
    if (cJSON_IsNull(value)) return true;
    if (cJSON_IsObject(value) || member->type == FLD_CARRAY) {
        const cJSON *tagged = xatmi_get(value, xatmi_member_type_names[member->type]);
        return store_bytes(member, record, index, tagged ? tagged : value);
    }
    long integer = 0;
    float single = (float)value->valuedouble;
    const void *bytes = &integer; /* little-endian */
    size_t length = member->size;
    bool fits = xatmi_long_from_json(value, &integer);
    switch (member->type) {
    case FLD_SHORT: fits = fits && integer >= SHRT_MIN && integer <= SHRT_MAX; break;
    case FLD_INT: fits = fits && integer >= INT_MIN && integer <= INT_MAX; break;
    case FLD_LONG: break;
    case FLD_FLOAT:
        fits = cJSON_IsNumber(value) && isfinite(single);
        bytes = &single;
        break;
    case FLD_DOUBLE:
        fits = cJSON_IsNumber(value) && isfinite(value->valuedouble);
        bytes = &value->valuedouble;
        break;
    default:
        fits = text && strlen(text) + (member->type == FLD_STRING) <= member->size;
        if (fits && member->type == FLD_STRING) length = strlen(text) + 1;
        bytes = text;
    }
    if (fits) xatmi_store_element(member, record, index, bytes, length);
    return fits;
}

static int member_from_json(const xatmi_member *member, const cJSON *value, char *record) {
    if (cJSON_IsNull(value)) return 0;
    bool is_array = cJSON_IsArray(value);
    size_t count = 0;
    for (const cJSON *item = is_array ? value->child : value; item;
         item = is_array ? item->next : NULL) {
        if (count == member->count) {
            return xatmi_field_fail(FNOSPACE, "%s has room for %zu values", member->name, count);
        }
        if (!store_value(member, record, count++, item)) {
            return xatmi_field_fail(FTYPERR, "the value of %s does not fit a %s of %zu bytes",
                                    member->name, xatmi_member_type_names[member->type],
                                    member->size);
        }
    }
    xatmi_set_count(member, record, (long)count);
    return 0;
}

int xatmi_record_from_json(const xatmi_view *view, const cJSON *object, char *record) {
    if (!cJSON_IsObject(object)) return xatmi_field_fail(FTYPERR, "a record is a JSON object");
    const xatmi_member *next = view->members; /* Most senders have the same order. */
    for (const cJSON *value = object->child; value; value = value->next) {
        bool is_next = next < view->members + view->count && strcmp(next->name, value->string) == 0;
        const xatmi_member *member = is_next ? next : xatmi_find_member(view, value->string);
        if (!member || member_from_json(member, value, record) < 0) return -1;
        next = member + 1;
    }
    return 0;
}
