/* A fielded buffer as a JSON object, with an array for a field that occurs more than once. */
#include "buffers.h"

#include <math.h>

static cJSON *real_to_json(const xatmi_field *field, bool *is_exact) {
    bool is_float = xatmi_field_type(field->id) == FLD_FLOAT;
    const void *stored = field->value;
    double value = is_float ? (double)*(const float *)stored : *(const double *)stored;
    if (!isfinite(value)) return NULL;
    if (value == 0 && signbit(value)) {
        *is_exact = false;
        value = 0;
    } else if (is_float) { /* 0.1, not 0.10000000149011612 */
        char text[XATMI_NUMBER_TEXT];
        xatmi_print_number(text, value, true);
        value = xatmi_parse_number(text, NULL);
    }
    return cJSON_CreateNumber(value);
}

static cJSON *value_to_json(const xatmi_field *field, bool *is_exact) {
    const char *value = field->value;
    switch (xatmi_field_type(field->id)) {
    case FLD_SHORT: return cJSON_CreateNumber(*(const short *)value);
    case FLD_LONG: {
        long number = *(const long *)value;
        bool is_safe = number >= -XATMI_SAFE_INTEGER && number <= XATMI_SAFE_INTEGER;
        return is_safe ? cJSON_CreateNumber((double)number) : NULL;
    }
    case FLD_CHAR: return *value & 0x80 ? NULL : cJSON_CreateString((const char[]){*value, '\0'});
    case FLD_STRING:
        if (!memchr(value, '\0', field->length) || !xatmi_is_utf8(value)) return NULL;
        return cJSON_CreateString(value);
    case FLD_CARRAY: return xatmi_to_base64(value, field->length);
    default: return real_to_json(field, is_exact);
    }
}

cJSON *xatmi_fields_to_json(FBFR32 *fields, cJSON *ids, bool *is_exact) {
    cJSON *object = xatmi_object(), *array = NULL;
    const char *name = NULL;
    for (const xatmi_field *field = xatmi_next_field(fields, NULL), *next; field; field = next) {
        next = xatmi_next_field(fields, field);
        bool has_more = next && next->id == field->id;
        if (!array) name = Fname32(field->id);
        cJSON *value =
            name && strcmp(name, "__proto__") != 0 ? value_to_json(field, is_exact) : NULL;
        if (!value) {
            if (name) xatmi_field_fail(FTYPERR, "JSON cannot carry the value of %s", name);
            cJSON_Delete(object);
            return NULL;
        }
        if (!array) {
            if (ids) xatmi_put(ids, name, cJSON_CreateNumber(field->id));
            if (has_more) array = xatmi_allocated(cJSON_CreateArray());
            xatmi_put(object, name, has_more ? array : value);
        }
        if (array) cJSON_AddItemToArray(array, value);
        if (!has_more) array = NULL;
    }
    return object;
}

static bool append(FBFR32 **fields, FLDID32 id, const void *value, size_t length) {
    return xatmi_reserve_fields(fields, xatmi_field_bytes(length)) &&
           xatmi_set_field(*fields, id, -1, value, length) == 0;
}

static bool add_value(FBFR32 **fields, FLDID32 id, const cJSON *value) {
    const char *text = cJSON_GetStringValue(value);
    long integer = 0;
    bool is_integer = xatmi_long_from_json(value, &integer);
    short small = (short)integer;
    float single = (float)value->valuedouble;
    switch (xatmi_field_type(id)) {
    case FLD_SHORT:
        return is_integer && integer == small && append(fields, id, &small, sizeof(short));
    case FLD_LONG: return is_integer && append(fields, id, &integer, sizeof integer);
    case FLD_CHAR: return text && strlen(text) <= 1 && append(fields, id, text, 1);
    case FLD_FLOAT:
        return cJSON_IsNumber(value) && isfinite(single) &&
               append(fields, id, &single, sizeof(float));
    case FLD_DOUBLE:
        return cJSON_IsNumber(value) && append(fields, id, &value->valuedouble, sizeof(double));
    case FLD_STRING: return text && append(fields, id, text, strlen(text) + 1);
    default: {
        size_t length;
        char *bytes = xatmi_from_base64(value, &length);
        bool is_added = bytes && append(fields, id, bytes, length);
        free(bytes);
        return is_added;
    }
    }
}

typedef struct member {
    FLDID32 id;
    const cJSON *value;
} member;

static int compare_members(const void *a, const void *b) {
    const member *x = a, *y = b;
    return x->id != y->id ? (x->id > y->id) - (x->id < y->id)
                          : strcmp(x->value->string, y->value->string);
}

/* `*listed` is where to look first: the sender lists the ids in the order of the members. */
static FLDID32 id_of(const char *name, const cJSON *ids, const cJSON **listed) {
    const cJSON *found =
        *listed && strcmp((*listed)->string, name) == 0 ? *listed : xatmi_get(ids, name);
    if (!found) return Fldid32(name);
    *listed = found->next;
    long id;
    if (!xatmi_long_from_json(found, &id) || id != (FLDID32)id) id = BADFLDID;
    return xatmi_is_field_id((FLDID32)id) ? (FLDID32)id : BADFLDID;
}

static bool add_member(FBFR32 **fields, const member *each) {
    const cJSON *value = each->value;
    bool is_added =
        cJSON_IsArray(value) || cJSON_IsNull(value) || add_value(fields, each->id, value);
    for (const cJSON *item = value->child; item && is_added; item = item->next) {
        is_added = add_value(fields, each->id, item);
    }
    return is_added || xatmi_field_fail(FTYPERR, "the value of %s does not fit a %s field",
                                        value->string, Ftype32(each->id)) == 0;
}

FBFR32 *xatmi_fields_from_json(const cJSON *object, const cJSON *ids) {
    member *members =
        xatmi_allocated(calloc((size_t)cJSON_GetArraySize(object) + 1, sizeof *members));
    const cJSON *listed = cJSON_IsObject(ids) ? ids->child : NULL;
    size_t count = 0;
    bool is_valid = true;
    for (const cJSON *value = object->child; value && is_valid; value = value->next) {
        if (strcmp(value->string, XATMI_SEAL) == 0) continue;
        members[count] = (member){id_of(value->string, ids, &listed), value};
        is_valid = members[count++].id != BADFLDID;
    }
    /* In order of id, each occurrence goes at the end. */
    qsort(members, count, sizeof *members, compare_members);
    FBFR32 *fields = xatmi_scratch_fields(SMALLEST_BUFFER_BYTES);
    for (size_t i = 0; i < count && is_valid; i++) is_valid = add_member(&fields, &members[i]);
    free(members);
    if (is_valid) return fields;
    free(fields);
    return NULL;
}
